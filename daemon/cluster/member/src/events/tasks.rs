//! What follows when a task starts, makes progress or stops, here or on another member: its inline
//! handlers come and go, its delivery order changes, and the others are told.

use std::collections::BTreeSet;

use alert::{AnonymousTopic, Event, HandlerName};
use model::{MemberId, Str};
use rpc::{AnnouncedTask, TaskList, TaskProgress};

use super::availability::Reason;
use super::delivery_order::TaskInstance;
use super::{Effect, Events};
use crate::input::TaskStarted;
use crate::output::{Output, Severity};

impl Events {
    pub(crate) fn start_task(&mut self, task: TaskStarted) {
        let TaskStarted { id, inline, version, progress, default_ids } = task;
        let topics = inline.keys().cloned().collect();
        let mut loaded = Vec::new();
        for (topic, specs) in inline {
            self.states.show_topic(&topic);
            for spec in specs {
                let name = HandlerName { topic: topic.clone(), handler: spec.id.as_str().into() };
                if let Err(why) = self.put_handler(&name, spec) {
                    let message = "failed to load a task's handler";
                    self.output(Output::log(
                        Severity::Error,
                        message,
                        &[("handler", &name), ("reason", &why)],
                    ));
                } else {
                    self.handlers.mark_inline(name.clone());
                    loaded.push(name);
                }
            }
        }
        self.availability.remove_failure(&id);
        self.order.put_local_task(&id, version, progress);
        self.tasks.start(id.clone(), topics);
        self.rivals.set_task(&id, default_ids);
        self.follow_script_edit(&id);
        for name in &loaded {
            self.resume_edited(name);
        }
        self.drop_retired();
        self.tasks_changed([id]);
    }

    pub(crate) fn set_progress(&mut self, id: &Str, progress: TaskProgress) {
        if let Some(task) = self.order.task(self.me, id).filter(|task| task.progress != progress) {
            self.restart_undecided(id, task.progress.is_ready() && !progress.is_ready());
            self.order.put_local_task(id, task.version, progress);
            self.tasks_changed([id.clone()]);
        }
    }

    pub(crate) fn task_caught_up(&mut self, id: Str) {
        self.order.catch_up_wait.note_caught_up(self.now, id);
    }

    pub(crate) fn task_failed(&mut self, id: Str) {
        let is_news = self.availability.add_failure(id);
        if is_news {
            self.tasks_changed([]);
        }
    }

    /// Announces that other members should take over the tasks of this one, or revokes that.
    pub(crate) fn set_leaving(&mut self, is_leaving: bool) {
        self.set_unavailable(Reason::Departure, is_leaving);
    }

    pub(crate) fn set_disk_failing(&mut self, is_failing: bool) {
        self.set_unavailable(Reason::Disk, is_failing);
    }

    pub(crate) fn set_influxdb_failing(&mut self, is_failing: bool) {
        self.set_unavailable(Reason::InfluxDb, is_failing);
    }

    fn set_unavailable(&mut self, reason: Reason, applies: bool) {
        let is_news = self.availability.set_reason(reason, applies);
        if is_news {
            self.tasks_changed([]);
        }
    }

    /// Ignores the events of a shared task of the cluster that this member has left, until
    /// [`Events::shared_tasks_stopped`].
    pub(crate) fn leave_task_behind(&mut self, id: Str) {
        self.tasks.leave_behind(id);
    }

    pub(crate) fn shared_tasks_stopped(&mut self) {
        self.tasks.forget_left_behind();
    }

    /// Retires the inline handlers of a task that stops or restarts. Returns their topics.
    pub(crate) fn stop_task(&mut self, id: &Str) -> Vec<Str> {
        let had_failed = self.availability.remove_failure(id);
        if had_failed {
            self.tasks_changed([]);
        }
        let Some(topics) = self.tasks.stop(id) else { return Vec::new() };
        self.restart_undecided(id, false);
        self.order.stop_local_task(id);
        self.rivals.set_task(id, Vec::new());
        self.effects.push_back(Effect::TasksChanged);
        for topic in &topics {
            self.handlers.retire(topic);
            self.hide_unless_running(topic);
        }
        topics
    }

    /// An anonymous topic is listed only while its task runs here, even if other members send its
    /// states or events. If tasks are spread, it is enough that the task runs anywhere.
    pub(super) fn hide_unless_running(&mut self, topic: &Str) {
        let is_running = |task: &str| match self.tasks.topics_if_running(task) {
            Some(inline) => inline.contains(topic),
            None => {
                let mut members = self.order.instances(task);
                self.availability.spreads_tasks() && members.any(|(id, _)| *id != self.me)
            }
        };
        if AnonymousTopic::is(topic) && !AnonymousTopic::task_of(topic).is_some_and(is_running) {
            self.states.hide_topic(topic);
            self.unindex_hidden_topic(topic);
        }
    }

    /// Drops retired handlers and stopped tasks that have no pending events left.
    pub(crate) fn drop_retired(&mut self) {
        self.carry_retired_handlers();
        for name in self.handlers.retired_in(|topic| !self.dedup.is_busy(topic)) {
            self.remove_handler(&name);
        }
        let done = self.tasks.remove_finished(|topic| self.handlers.has_retired(topic));
        for id in &done {
            self.order.remove_task(self.me, id);
        }
        if !done.is_empty() {
            self.tasks_changed(done);
        }
    }

    /// Announces the task list of this member. The tasks `reordered` have a new delivery order.
    fn tasks_changed(&mut self, reordered: impl IntoIterator<Item = Str>) {
        self.reorder(self.me, &reordered.into_iter().collect());
        self.effects.push_back(Effect::TasksChanged);
    }

    /// Starts the waits for the events of these tasks anew, and offers them again to the member on
    /// which they have changed. The waits of other tasks go on: a deployment of many tasks would
    /// otherwise hold them up.
    fn reorder(&mut self, member: MemberId, tasks: &BTreeSet<Str>) {
        let is_affected = |event: &Event| tasks.contains(&event.body.data.task);
        self.dedup.order_changed(self.now.elapsed, is_affected, |id| id == member, &self.order);
        self.placement_changed();
    }

    /// The anonymous topics of a task that have states.
    pub(crate) fn topics_of(&self, id: &str) -> BTreeSet<Str> {
        self.states.index().topics(|topic| AnonymousTopic::task_of(topic) == Some(id))
    }

    /// The task list of this member, without its version.
    pub(crate) fn task_list(&self) -> TaskList {
        let describe = |id: &Str| {
            let TaskInstance { version, progress, .. } = self.order.task(self.me, id)?;
            Some(AnnouncedTask { id: id.clone(), version, progress })
        };
        TaskList {
            tasks: self.tasks.announced().filter_map(describe).collect(),
            failed: self.availability.failed_here().cloned().collect(),
            is_leaving: self.availability.is_leaving(self.me),
            behaviour: TaskList::BEHAVIOUR,
            default_ids: self.rivals.announced(),
            ..TaskList::default()
        }
    }

    /// Call this when a peer has left the roster.
    pub(crate) fn forget_tasks_of(&mut self, peer: MemberId) {
        self.set_tasks_of(peer, TaskList::default());
        self.rivals.remove_peer(peer);
    }

    pub(crate) fn set_tasks_of(&mut self, peer: MemberId, list: TaskList) {
        let sent_by_peer = self.dedup.waiting().filter(|pending| pending.worker == Some(peer));
        let worked_on = sent_by_peer.map(|pending| pending.event.body.data.task.clone()).collect();
        let changed = self.order.set_tasks_of(peer, list.tasks, &worked_on);
        self.availability.set_peer(peer, list.failed, list.is_leaving);
        self.rivals.set_peer(peer, list.behaviour, list.default_ids);
        if self.availability.spreads_tasks() {
            let anonymous: Vec<Str> = self.states.topics().anonymous().cloned().collect();
            for topic in anonymous {
                self.states.show_topic(&topic);
                self.hide_unless_running(&topic);
            }
        }
        self.reorder(peer, &changed);
    }
}
