//! The tasks of this member, from their start until their last event is done.

use std::collections::{BTreeMap, BTreeSet};

use model::Str;

#[derive(Debug, Default)]
pub(crate) struct LocalTasks {
    /// The topics of the inline handlers of each task. Other members see all of these tasks.
    inline_topics: BTreeMap<Str, Vec<Str>>,
    /// The tasks in `inline_topics` that were stopped, but may still have pending events.
    stopped: BTreeSet<Str>,
    /// The shared tasks of the cluster that this member has left, until the daemon has stopped
    /// them. Their events are ignored, because that cluster sends them.
    left_behind: BTreeSet<Str>,
}

impl LocalTasks {
    pub(super) fn start(&mut self, id: Str, inline_topics: Vec<Str>) {
        self.stopped.remove(&id);
        self.inline_topics.insert(id, inline_topics);
    }

    /// Returns the topics of the task's inline handlers, or `None` if the task is unknown.
    pub(super) fn stop(&mut self, id: &Str) -> Option<Vec<Str>> {
        let topics = self.inline_topics.get(id)?;
        self.stopped.insert(id.clone());
        Some(topics.clone())
    }

    /// Removes and returns the stopped tasks that have no busy topic.
    pub(super) fn remove_finished(&mut self, is_busy: impl Fn(&Str) -> bool) -> Vec<Str> {
        let is_finished = |id: &Str| !self.inline_topics[id].iter().any(&is_busy);
        let finished: Vec<Str> = self.stopped.extract_if(.., is_finished).collect();
        for id in &finished {
            self.inline_topics.remove(id);
        }
        finished
    }

    /// The tasks that other members are told about, including the stopped ones.
    pub(super) fn announced(&self) -> impl Iterator<Item = &Str> {
        self.inline_topics.keys()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.inline_topics.is_empty()
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Str> {
        self.announced().filter(|id| !self.stopped.contains(*id))
    }

    /// True if a task runs that does not belong to a cluster that this member has left.
    pub(crate) fn runs_own_task(&self) -> bool {
        self.running().any(|id| !self.is_left_behind(id))
    }

    pub(crate) fn is_running(&self, id: &str) -> bool {
        self.topics_if_running(id).is_some()
    }

    /// The topics of the inline handlers of a running task.
    pub(super) fn topics_if_running(&self, id: &str) -> Option<&[Str]> {
        let topics = self.inline_topics.get(id)?;
        (!self.stopped.contains(id)).then_some(topics.as_slice())
    }

    pub(super) fn leave_behind(&mut self, id: Str) {
        self.left_behind.insert(id);
    }

    pub(super) fn is_left_behind(&self, id: &str) -> bool {
        self.left_behind.contains(id)
    }

    pub(super) fn forget_left_behind(&mut self) {
        self.left_behind.clear();
    }
}
