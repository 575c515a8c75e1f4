//! The tasks that each member runs, and their progress.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{MemberId, Str};
use rpc::{AnnouncedTask, TaskProgress};

use super::{DeliveryOrder, SPREAD_TIME};

/// A task on one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TaskInstance {
    /// Hash of the script and vars.
    pub(in crate::events) version: u64,
    pub(crate) progress: TaskProgress,
    /// When this member learned of that progress.
    pub(crate) since: Duration,
    /// For local tasks only: none of its events are sent before this time.
    pub(super) not_before: Duration,
}

/// A task has just stopped or fallen behind on `peer`. The events that it may have sent wait for
/// its progress.
#[derive(Debug)]
pub(super) struct AwaitedProgress {
    pub(super) peer: MemberId,
    pub(super) until: Duration,
    /// True if `peer` was sending events of the task, which it can also do from a later place in
    /// the order.
    pub(super) was_worker: bool,
}

impl DeliveryOrder {
    /// Notes that a local task has started or made progress. Its events wait until the other
    /// members know that.
    pub(in crate::events) fn put_local_task(
        &mut self,
        task: &Str,
        version: u64,
        progress: TaskProgress,
    ) {
        let instance = TaskInstance {
            version,
            progress,
            since: self.now.elapsed,
            not_before: self.spread_at(),
        };
        self.put_task(self.me, task, instance);
    }

    /// Marks a local task as stopped. It keeps its place for the events that it has raised.
    pub(in crate::events) fn stop_local_task(&mut self, task: &Str) {
        let mut instance = self.task(self.me, task).expect("each local task is in the order");
        instance.progress.is_stopped = true;
        self.put_task(self.me, task, instance);
    }

    /// Replaces the tasks of a peer, and returns those that have changed. `worked_on` are the tasks
    /// whose events the peer is sending.
    pub(in crate::events) fn set_tasks_of(
        &mut self,
        peer: MemberId,
        tasks: Vec<AnnouncedTask>,
        worked_on: &BTreeSet<Str>,
    ) -> BTreeSet<Str> {
        let mut listed: BTreeMap<Str, AnnouncedTask> =
            tasks.into_iter().map(|task| (task.id.clone(), task)).collect();
        let ids = self.tasks.keys().chain(listed.keys());
        let differs = |id: &&Str| {
            let known = self.task(peer, id).map(|task| (task.version, task.progress));
            known != listed.get(*id).map(|task| (task.version, task.progress))
        };
        let changed: BTreeSet<Str> = ids.filter(differs).cloned().collect();
        self.drop_expired_waits();
        for id in &changed {
            let was_ready = self.is_ready_on(peer, id);
            match listed.remove(id) {
                Some(task) => self.put_peer_task(peer, task),
                None => self.remove_task(peer, id),
            }
            if was_ready && !self.is_ready_on(peer, id) {
                let until = self.now.elapsed + SPREAD_TIME;
                let was_worker = worked_on.contains(id);
                self.await_progress(id, AwaitedProgress { peer, until, was_worker });
            }
        }
        changed
    }

    fn put_peer_task(&mut self, peer: MemberId, task: AnnouncedTask) {
        let AnnouncedTask { id, version, progress } = task;
        let unchanged = self.task(peer, &id).filter(|known| known.progress == progress);
        let since = unchanged.map_or(self.now.elapsed, |known| known.since);
        let instance = TaskInstance { version, progress, since, not_before: Duration::ZERO };
        self.put_task(peer, &id, instance);
    }

    pub(super) fn put_task(&mut self, member: MemberId, task: &Str, instance: TaskInstance) {
        let instances = self.tasks.entry(task.clone()).or_insert_with(|| Vec::with_capacity(1));
        match instances.binary_search_by_key(&member, |(id, _)| *id) {
            Ok(at) => instances[at] = (member, instance),
            Err(at) => instances.insert(at, (member, instance)),
        }
    }

    pub(in crate::events) fn remove_task(&mut self, member: MemberId, task: &str) {
        let Some(instances) = self.tasks.get_mut(task) else { return };
        instances.retain(|(id, _)| *id != member);
        if instances.is_empty() {
            self.tasks.remove(task);
        }
    }

    pub(crate) fn task(&self, member: MemberId, task: &str) -> Option<TaskInstance> {
        instance_on(member, self.tasks.get(task)?)
    }

    /// The tasks that run on any member, ordered by id.
    pub(crate) fn task_ids(&self) -> impl ExactSizeIterator<Item = &Str> {
        self.tasks.keys()
    }

    /// The members that run a task, whether up or down, ordered by id.
    pub(crate) fn instances(&self, task: &str) -> impl Iterator<Item = &(MemberId, TaskInstance)> {
        self.tasks.get(task).into_iter().flatten()
    }

    fn is_ready_on(&self, member: MemberId, task: &str) -> bool {
        self.task(member, task).is_some_and(|instance| instance.progress.is_ready())
    }

    pub(super) fn await_progress(&mut self, task: &Str, wait: AwaitedProgress) {
        self.awaited_progress.entry(task.clone()).or_default().push(wait);
    }

    fn drop_expired_waits(&mut self) {
        self.awaited_progress.retain(|_, awaited| {
            awaited.retain(|wait| self.now.elapsed < wait.until);
            !awaited.is_empty()
        });
    }
}

pub(super) fn instance_on(
    member: MemberId,
    instances: &[(MemberId, TaskInstance)],
) -> Option<TaskInstance> {
    instances.iter().find(|(id, _)| *id == member).map(|(_, instance)| *instance)
}
