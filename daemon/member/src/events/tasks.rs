//! The tasks that run on each member, and the inline handlers of the local ones.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::{AnonymousTopic, Event, HandlerName};
use model::{MemberId, Str};
use rpc::{AnnouncedTask, TaskList, TaskProgress};

use super::delivery_order::{AwaitedReports, TaskInstance};
use super::{Effect, Events};
use crate::input::TaskStarted;
use crate::output::{Output, Severity};

/// A member that moves up in the delivery order sends nothing for this long. By then the others
/// know its new place, and it has their reports of the alerts that they were sending.
pub(super) const SPREAD_TIME: Duration = Duration::from_secs(1);

impl Events {
    pub(crate) fn start_task(&mut self, task: TaskStarted) {
        let TaskStarted { id, inline, version, progress } = task;
        let topics = inline.keys().cloned().collect();
        for (topic, specs) in inline {
            self.topics.write().touch(&topic);
            for spec in specs {
                let name = HandlerName { topic: topic.clone(), handler: spec.id.as_str().into() };
                if let Err(why) = self.put_handler(&name, spec) {
                    let message = "failed to load a handler of a task";
                    self.output(Output::log(
                        Severity::Error,
                        message,
                        &[("handler", &name), ("reason", &why)],
                    ));
                } else {
                    self.handlers.mark_inline(name);
                }
            }
        }
        let instance = TaskInstance {
            version,
            progress,
            since: self.now.elapsed,
            not_before: self.spread_at(),
        };
        self.failed.entry(self.me).or_default().remove(&id);
        self.order.put_task(self.me, &id, instance);
        self.stopped_tasks.remove(&id);
        self.tasks.insert(id.clone(), topics);
        self.drop_retired();
        self.tasks_changed([id]);
    }

    pub(crate) fn set_progress(&mut self, id: &Str, progress: TaskProgress) {
        if let Some(task) = self.order.task(self.me, id).filter(|task| task.progress != progress) {
            let since = self.now.elapsed;
            let not_before = self.spread_at();
            self.order.put_task(self.me, id, TaskInstance { progress, since, not_before, ..task });
            self.tasks_changed([id.clone()]);
        }
    }

    pub(crate) fn task_failed(&mut self, id: Str) {
        if self.spreads_tasks && self.failed.entry(self.me).or_default().insert(id) {
            self.tasks_changed([]);
        }
    }

    pub(crate) fn has_failed(&self, member: MemberId, task: &str) -> bool {
        self.failed.get(&member).is_some_and(|tasks| tasks.contains(task))
    }

    /// Announces that other members should take over the tasks of this one, or revokes that.
    pub(crate) fn set_leaving(&mut self, is_leaving: bool) {
        self.is_handing_over = is_leaving;
        self.announce_leaving();
    }

    /// A member whose disk fails sends no alerts, so others should run its tasks.
    pub(crate) fn set_disk_failing(&mut self, is_failing: bool) {
        self.is_disk_failing = is_failing;
        self.announce_leaving();
    }

    fn announce_leaving(&mut self) {
        let is_leaving = self.is_handing_over || self.is_disk_failing;
        if self.spreads_tasks && self.is_leaving(self.me) != is_leaving {
            self.note_leaving(self.me, is_leaving);
            self.tasks_changed([]);
        }
    }

    fn note_leaving(&mut self, member: MemberId, is_leaving: bool) {
        self.leaving.remove(&member);
        self.leaving.extend(is_leaving.then_some(member));
    }

    pub(crate) fn is_leaving(&self, member: MemberId) -> bool {
        self.leaving.contains(&member)
    }

    pub(crate) fn is_running(&self, task: &str) -> bool {
        self.tasks.contains_key(task) && !self.stopped_tasks.contains(task)
    }

    pub(crate) fn running_tasks(&self) -> impl Iterator<Item = &Str> {
        self.tasks.keys().filter(|id| !self.stopped_tasks.contains(*id))
    }

    /// Retires the inline handlers of a task that stops or restarts. Returns their topics.
    pub(crate) fn stop_task(&mut self, id: &str) -> Vec<Str> {
        if self.failed.entry(self.me).or_default().remove(id) {
            self.tasks_changed([]);
        }
        let Some((id, topics)) = self.tasks.get_key_value(id) else { return Vec::new() };
        self.stopped_tasks.insert(id.clone());
        let topics = topics.clone();
        let mut instance = self.order.task(self.me, id).expect("each local task is in the order");
        instance.progress.is_stopped = true;
        self.order.put_task(self.me, id, instance);
        self.effects.push_back(Effect::TasksChanged);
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

    /// An anonymous topic is listed only while its task runs here, even if other members send its
    /// states or events. If tasks are spread, it is enough that the task runs anywhere.
    pub(super) fn hide_unless_running(&mut self, topic: &Str) {
        let is_running = |task: &str| match self.tasks.get(task).filter(|_| self.is_running(task)) {
            Some(inline) => inline.contains(topic),
            None => {
                let mut members = self.order.tasks.get(task).into_iter().flatten();
                self.spreads_tasks && members.any(|(id, _)| *id != self.me)
            }
        };
        if AnonymousTopic::is(topic) && !AnonymousTopic::task_of(topic).is_some_and(is_running) {
            self.topics.write().close(topic);
        }
    }

    /// Drops retired handlers and stopped tasks that have no pending events left.
    pub(crate) fn drop_retired(&mut self) {
        for name in self.handlers.retired_in(|topic| !self.dedup.is_busy(topic)) {
            self.remove_handler(&name);
        }
        let is_retiring = |topic: &Str| self.handlers.has_retired(topic);
        let is_done = |id: &Str| !self.tasks[id].iter().any(is_retiring);
        let done: Vec<Str> = self.stopped_tasks.extract_if(.., is_done).collect();
        for id in &done {
            self.tasks.remove(id);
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
    /// which they have changed. Those of other tasks go on: a deployment of many tasks would
    /// otherwise hold them up.
    fn reorder(&mut self, member: MemberId, tasks: &BTreeSet<Str>) {
        let is_affected = |event: &Event| tasks.contains(&event.body.data.task);
        self.dedup.order_changed(self.now.elapsed, is_affected, |id| id == member, &self.order);
        self.placement_changed();
    }

    /// The anonymous topics of a task that have states.
    pub(crate) fn topics_of(&self, id: &str) -> BTreeSet<Str> {
        self.states.topics(|topic| AnonymousTopic::task_of(topic) == Some(id))
    }

    /// The task list of this member, without its version.
    pub(crate) fn local_tasks(&self) -> TaskList {
        let describe = |id: &Str| {
            let TaskInstance { version, progress, .. } = self.order.task(self.me, id)?;
            Some(AnnouncedTask { id: id.clone(), version, progress })
        };
        TaskList {
            tasks: self.tasks.keys().filter_map(describe).collect(),
            failed: self.failed.get(&self.me).into_iter().flatten().cloned().collect(),
            is_leaving: self.is_leaving(self.me),
            ..TaskList::default()
        }
    }

    pub(crate) fn set_tasks_of(&mut self, peer: MemberId, list: TaskList) {
        let mut listed: BTreeMap<Str, AnnouncedTask> =
            list.tasks.into_iter().map(|task| (task.id.clone(), task)).collect();
        let ids = self.order.tasks.keys().chain(listed.keys());
        let differs = |id: &&Str| {
            let known = self.order.task(peer, id).map(|it| (it.version, it.progress));
            known != listed.get(*id).map(|it| (it.version, it.progress))
        };
        let changed: BTreeSet<Str> = ids.filter(differs).cloned().collect();
        self.order.drop_expired_waits();
        let sent_by_peer = self.dedup.waiting().filter(|it| it.worker == Some(peer));
        let worked_on: BTreeSet<Str> =
            sent_by_peer.map(|it| it.event.body.data.task.clone()).collect();
        for id in &changed {
            let was_ready = self.is_ready_on(peer, id);
            self.set_task_of(peer, id, listed.remove(id));
            if was_ready && !self.is_ready_on(peer, id) {
                let until = self.now.elapsed + SPREAD_TIME;
                let was_worker = worked_on.contains(id);
                self.order.await_reports(id, AwaitedReports { peer, until, was_worker });
            }
        }
        self.failed.insert(peer, list.failed.into_iter().collect());
        self.note_leaving(peer, list.is_leaving);
        if self.spreads_tasks {
            let anonymous: Vec<Str> = self.topics.read().anonymous().cloned().collect();
            for topic in anonymous {
                self.topics.write().touch(&topic);
                self.hide_unless_running(&topic);
            }
        }
        self.reorder(peer, &changed);
    }

    fn is_ready_on(&self, member: MemberId, task: &str) -> bool {
        self.order.task(member, task).is_some_and(|it| it.progress.is_ready())
    }

    fn set_task_of(&mut self, peer: MemberId, id: &Str, task: Option<AnnouncedTask>) {
        let now = self.now.elapsed;
        let known = self.order.task(peer, id);
        let Some(AnnouncedTask { version, progress, .. }) = task else {
            return self.order.remove_task(peer, id);
        };
        let since = known.filter(|it| it.progress == progress).map_or(now, |it| it.since);
        let instance = TaskInstance { version, progress, since, not_before: Duration::ZERO };
        self.order.put_task(peer, id, instance);
    }
}
