//! The tasks that run on each member, and the inline handlers of the local ones.

use std::collections::BTreeSet;
use std::time::Duration;

use alert::{HandlerName, Topics};
use model::{MemberId, Str};
use rpc::RunningTask;

use super::delivery_order::TaskInstance;
use super::{Effect, Events};
use crate::input::TaskStarted;
use crate::output::{Output, Severity};

/// After becoming ready or starting a task, a member sends nothing for this long, so that all others learn its new
/// place in the delivery order first.
const SPREAD_TIME: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct LocalTask {
    /// The topics of its inline handlers.
    inline: Vec<Str>,
    /// True if it was stopped but still has pending events. Until they are done, other members see it as running.
    stopped: bool,
}

impl Events {
    pub(crate) fn start_task(&mut self, task: TaskStarted) {
        let TaskStarted { id, inline, version, ready } = task;
        let topics = inline.keys().cloned().collect();
        for (topic, specs) in inline {
            self.topics.touch(&topic);
            for spec in specs {
                let name = HandlerName { topic: topic.clone(), handler: spec.id.as_str().into() };
                if let Err(why) = self.put_handler(&name, spec) {
                    let message = "failed to load a handler of a task";
                    self.output(Output::log(
                        Severity::Error,
                        message,
                        &[("handler", &name), ("reason", &why)],
                    ));
                }
            }
        }
        let instance = TaskInstance { version, ready, not_before: self.spread_at() };
        self.order.put_task(self.me, &id, instance);
        self.tasks.insert(id, LocalTask { inline: topics, stopped: false });
        self.drop_retired();
        self.tasks_changed();
    }

    /// Notes that the windows of a local task have filled.
    pub(crate) fn task_ready(&mut self, id: &Str) {
        if let Some(task) = self.order.task(self.me, id).filter(|task| !task.ready) {
            let not_before = self.spread_at();
            self.order.put_task(self.me, id, TaskInstance { ready: true, not_before, ..task });
            self.tasks_changed();
        }
    }

    /// Retires the inline handlers of a task that stops or restarts. Returns their topics.
    pub(crate) fn stop_task(&mut self, id: &str) -> Vec<Str> {
        let Some(task) = self.tasks.get_mut(id) else { return Vec::new() };
        task.stopped = true;
        let topics = task.inline.clone();
        for topic in &topics {
            self.handlers.retire(topic);
            self.hide_unless_running(topic);
        }
        topics
    }

    /// The time by which all other members know about a change that is announced now.
    pub(crate) fn spread_at(&self) -> Duration {
        if self.alone_from.is_some() { Duration::ZERO } else { self.now.elapsed + SPREAD_TIME }
    }

    /// An anonymous topic is listed only while its task runs here, even if other members send its states or events.
    pub(super) fn hide_unless_running(&mut self, topic: &Str) {
        let is_running = || {
            let task = task_of(topic).and_then(|task| self.tasks.get(task));
            task.is_some_and(|task| !task.stopped && task.inline.contains(topic))
        };
        if Topics::is_anonymous(topic) && !is_running() {
            self.topics.close(topic);
        }
    }

    /// Drops retired handlers and stopped tasks that have no pending events left.
    pub(crate) fn drop_retired(&mut self) {
        for name in self.handlers.retired_in(|topic| !self.dedup.is_busy(topic)) {
            self.remove_handler(&name);
        }
        let count = self.tasks.len();
        let is_retiring = |topic: &Str| self.handlers.has_retired(topic);
        self.tasks.retain(|_, task| !task.stopped || task.inline.iter().any(is_retiring));
        if self.tasks.len() < count {
            self.order.remove_tasks(self.me, |id| !self.tasks.contains_key(id));
            self.tasks_changed();
        }
    }

    fn tasks_changed(&mut self) {
        self.cluster_changed();
        self.effects.push_back(Effect::TasksChanged);
    }

    /// The anonymous topics of a task that have states.
    pub(crate) fn topics_of(&self, id: &str) -> BTreeSet<Str> {
        self.states.topics(|topic| task_of(topic) == Some(id))
    }

    pub(crate) fn local_tasks(&self) -> Vec<RunningTask> {
        let describe = |id: &Str| {
            let TaskInstance { version, ready, .. } = self.order.task(self.me, id)?;
            Some(RunningTask { id: id.clone(), version, ready })
        };
        self.tasks.keys().filter_map(describe).collect()
    }

    pub(crate) fn set_tasks_of(&mut self, peer: MemberId, tasks: Vec<RunningTask>) {
        self.order.remove_tasks(peer, |_| true);
        for RunningTask { id, version, ready } in tasks {
            self.order.put_task(
                peer,
                &id,
                TaskInstance { version, ready, not_before: Duration::ZERO },
            );
        }
        self.cluster_changed();
    }
}

/// Extracts the task from a topic named `main:TASK:NODE`.
fn task_of(topic: &str) -> Option<&str> {
    topic.strip_prefix("main:")?.rsplit_once(':').map(|(task, _)| task)
}
