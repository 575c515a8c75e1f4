//! The order in which members may deliver an event. All members must compute the same order.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::{AnonymousTopic, Event};
use dedup::{Cluster, Next, Waiting, order};
use model::{MemberId, Str, Time};
use notify::{InhibitionRules, Muting, Release, ReleaseReason, Silences};
use rpc::{AnnouncedTask, TaskProgress};

use super::catch_up_wait::CatchUpWait;
use super::farewells;
use super::introductions::Introductions;
use super::provisional::Provisional;
use super::slow_members::SlowMembers;
use crate::input::Now;

/// The longest time by which another member may be ahead in receiving the same points.
pub(super) const DATA_LAG: Duration = Duration::from_secs(10);
/// A member that moves up in the delivery order sends nothing for this long. By then the others
/// know its new place, and it has their progress on the alerts that they were sending.
pub(super) const SPREAD_TIME: Duration = Duration::from_secs(1);

/// The members that are up and the tasks they run, as far as this member knows.
#[derive(Debug)]
pub(crate) struct DeliveryOrder {
    me: MemberId,
    /// The members that are up, including this one. The value is true if the member is ready.
    members: BTreeMap<MemberId, bool>,
    /// Set if the roster has no other member. From that time on, no other member can have sent an
    /// event that is raised here.
    alone_from: Option<Duration>,
    /// The members that run each task, sorted by id. A map for each task would take ten times the
    /// memory.
    tasks: BTreeMap<Str, Vec<(MemberId, TaskInstance)>>,
    pub(crate) slow: SlowMembers,
    /// The progress that the events of each task wait for.
    awaited_progress: BTreeMap<Str, Vec<AwaitedProgress>>,
    /// `[alert] deduplicate-inline`.
    deduplicate_inline: bool,
    /// This member sends nothing before this time.
    not_before: Duration,
    pub(crate) silences: Silences,
    pub(crate) inhibition_rules: InhibitionRules,
    pub(super) provisional: Provisional,
    pub(super) introductions: Introductions,
    pub(super) catch_up_wait: CatchUpWait,
    now: Now,
}

/// A task on one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TaskInstance {
    /// Hash of the script and vars.
    pub(super) version: u64,
    pub(crate) progress: TaskProgress,
    /// When this member learned of that progress.
    pub(crate) since: Duration,
    /// For local tasks only: none of its events are sent before this time.
    not_before: Duration,
}

/// A task has just stopped or fallen behind on `peer`. The events that it may have sent wait for
/// its progress.
#[derive(Debug)]
struct AwaitedProgress {
    peer: MemberId,
    until: Duration,
    /// True if `peer` was sending events of the task, which it can also do from a later place in
    /// the order.
    was_worker: bool,
}

impl DeliveryOrder {
    pub(super) fn new(me: MemberId, deduplicate_inline: bool, now: Now) -> Self {
        Self {
            me,
            members: [(me, true)].into(),
            alone_from: Some(Duration::ZERO),
            tasks: BTreeMap::new(),
            slow: SlowMembers::new(me),
            awaited_progress: BTreeMap::new(),
            deduplicate_inline,
            not_before: Duration::ZERO,
            silences: Silences::default(),
            inhibition_rules: InhibitionRules::default(),
            provisional: Provisional::default(),
            introductions: Introductions::default(),
            catch_up_wait: CatchUpWait::new(now),
            now,
        }
    }

    pub(super) fn set_now(&mut self, now: Now) {
        self.now = now;
    }

    /// Sets the members that are up, and which of them are ready. Returns those that have changed.
    pub(super) fn set_members(&mut self, members: BTreeMap<MemberId, bool>) -> BTreeSet<MemberId> {
        assert!(members.contains_key(&self.me), "a member is in its own delivery order");
        let all = self.members.keys().chain(members.keys()).copied();
        let changed = all.filter(|id| self.members.get(id) != members.get(id)).collect();
        self.members = members;
        changed
    }

    /// The other members that are up.
    pub(crate) fn peers(&self) -> impl Iterator<Item = MemberId> {
        self.members.keys().copied().filter(|id| *id != self.me)
    }

    pub(super) fn set_alone(&mut self, is_alone: bool) {
        let from = self.alone_from.unwrap_or(self.now.elapsed + DATA_LAG);
        self.alone_from = is_alone.then_some(from);
    }

    /// True if the roster has no other member, whether up or down.
    pub(super) fn is_alone(&self) -> bool {
        self.alone_from.is_some()
    }

    /// True if no other member, not even a former one, can have sent an event that is raised now.
    pub(super) fn is_only_sender(&self) -> bool {
        self.alone_from.is_some_and(|from| from <= self.now.elapsed)
    }

    /// The time by which all other members know about a change that is announced now.
    pub(crate) fn spread_at(&self) -> Duration {
        if self.is_alone() { Duration::ZERO } else { self.now.elapsed + SPREAD_TIME }
    }

    /// Lets this member send nothing before that time. `Duration::MAX` means until further notice.
    pub(super) fn hold_until(&mut self, end: Duration) {
        self.not_before = end;
    }

    /// Ends the hold as soon as the others know this member's place in the order.
    pub(super) fn shorten_hold(&mut self) {
        self.not_before = self.spread_at().min(self.not_before);
    }

    pub(super) fn is_held(&self) -> bool {
        self.now.elapsed < self.not_before
    }

    /// The end of the current hold, if it has one.
    pub(super) fn held_until(&self) -> Option<Duration> {
        (self.is_held() && self.not_before < Duration::MAX).then_some(self.not_before)
    }

    /// Notes that a local task has started or made progress. Its events wait until the other
    /// members know that.
    pub(super) fn put_local_task(&mut self, task: &Str, version: u64, progress: TaskProgress) {
        let instance = TaskInstance {
            version,
            progress,
            since: self.now.elapsed,
            not_before: self.spread_at(),
        };
        self.put_task(self.me, task, instance);
    }

    /// Marks a local task as stopped. It keeps its place for the events that it has raised.
    pub(super) fn stop_local_task(&mut self, task: &Str) {
        let mut instance = self.task(self.me, task).expect("each local task is in the order");
        instance.progress.is_stopped = true;
        self.put_task(self.me, task, instance);
    }

    /// Replaces the tasks of a peer, and returns those that have changed. `worked_on` are the tasks
    /// whose events the peer is sending.
    pub(super) fn set_tasks_of(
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

    fn put_task(&mut self, member: MemberId, task: &Str, instance: TaskInstance) {
        let instances = self.tasks.entry(task.clone()).or_insert_with(|| Vec::with_capacity(1));
        match instances.binary_search_by_key(&member, |(id, _)| *id) {
            Ok(at) => instances[at] = (member, instance),
            Err(at) => instances.insert(at, (member, instance)),
        }
    }

    pub(super) fn remove_task(&mut self, member: MemberId, task: &str) {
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

    fn await_progress(&mut self, task: &Str, wait: AwaitedProgress) {
        self.awaited_progress.entry(task.clone()).or_default().push(wait);
    }

    fn drop_expired_waits(&mut self) {
        self.awaited_progress.retain(|_, awaited| {
            awaited.retain(|wait| self.now.elapsed < wait.until);
            !awaited.is_empty()
        });
    }

    /// The members that are up, in the hash order of a topic.
    pub(crate) fn for_topic(&self, topic: &str) -> Vec<MemberId> {
        order(topic, self.members.keys().copied())
    }

    pub(crate) fn first_ready(&self, topic: &str) -> Option<MemberId> {
        self.for_topic(topic).into_iter().find(|id| self.members[id])
    }

    /// True if this member takes part in its cluster.
    pub(crate) fn is_ready(&self) -> bool {
        self.members.get(&self.me) == Some(&true)
    }

    /// True if this member's states and reports are fit to decide that a message of a group is due.
    pub(super) fn may_report(&self) -> bool {
        self.is_ready() && !self.is_held() && !self.provisional.awaits_verdict()
    }

    /// Like [`Self::may_report`], but also false if this member may hear of alerts or reports late.
    pub(crate) fn is_up_to_date(&self) -> bool {
        self.may_report()
            && !self.provisional.is_cut_off()
            && (self.is_alone() || !self.slow.is_slow(self.me, self.now.elapsed))
    }

    /// True if the event's task is ready on another member but not here, so that the event may be
    /// false.
    pub(super) fn is_ready_only_elsewhere(&self, event: &Event) -> bool {
        let is_ready = |member: MemberId| {
            let task = self.task(member, &event.body.data.task)?;
            (task.version == event.version && !task.progress.is_stopped)
                .then_some(task.progress.is_ready())
        };
        is_ready(self.me) == Some(false)
            && !event.body.source.is_replay()
            && self.members.iter().any(|(id, ready)| *ready && is_ready(*id) == Some(true))
    }

    /// The end of the silence that currently holds the event back.
    pub(crate) fn silenced_until(&self, event: &Event) -> Option<Time> {
        self.silences.active_until(event, self.now.wall)
    }

    pub(super) fn muting(&self) -> Muting<'_> {
        Muting { silences: &self.silences, inhibition_rules: &self.inhibition_rules }
    }

    /// The end of the silence or inhibition that holds or has held a waiting event back. For the
    /// message of a group, the reporter has dealt with those.
    fn silence_end(&self, Waiting { event, since }: &Waiting) -> Option<Duration> {
        if event.group.is_some() || event.farewell().is_some() {
            return None;
        }
        let waited = self.now.elapsed.saturating_sub(*since);
        let since = self.now.wall.minus(model::Duration(waited.as_nanos() as i64));
        self.muting().end_for(event, since, self.now.wall).map(|end| self.now.at(end))
    }

    /// The earliest start of this member's wait for its turn. By then, all members agree on the
    /// order.
    fn may_send_from(&self, event: &Event) -> Duration {
        if self.provisional.holds(event)
            || (event.group.is_some() && self.provisional.awaits_verdict())
        {
            return Duration::MAX;
        }
        let id = &event.body.data.task;
        let Some(task) = self.task(self.me, id) else { return self.not_before };
        let is_ahead_of = |peer: MemberId| {
            self.members.get(&self.me) == Some(&true)
                && task.progress.is_ready()
                && task.version == event.version
                && order(&event.topic, [self.me, peer])[0] == self.me
        };
        let awaited = self.awaited_progress.get(id).into_iter().flatten();
        let reported_at = awaited
            .filter(|wait| wait.was_worker || !is_ahead_of(wait.peer))
            .map(|wait| wait.until);
        reported_at.fold(task.not_before.max(self.not_before), Duration::max)
    }

    /// The time until which this member, if it is short of CPU, leaves an event to the others.
    fn deferred_until(&self, Waiting { event, since }: &Waiting) -> Duration {
        if !self.slow.is_slow(self.me, *since) {
            return Duration::ZERO;
        }
        // A member whose task is behind has time to spare, but does not raise the event.
        let is_ready = |member| {
            self.task(member, &event.body.data.task).is_none_or(|task| task.progress.is_ready())
        };
        self.slow.deferred_until(*since, &self.order(event), is_ready)
    }

    /// False if each member that raises the event also sends it.
    pub(super) fn is_deduplicated(&self, event: &Event) -> bool {
        let is_replayed = event.body.source.is_replay() && event.forced.is_none();
        !is_replayed && (self.deduplicate_inline || !AnonymousTopic::is(&event.topic))
    }

    /// The member that writes a task's output points, which are the same on all members that run
    /// it.
    pub(crate) fn writer_of(&self, task: &str) -> Option<MemberId> {
        let up = self.tasks.get(task)?.iter().filter(|(id, _)| self.members.contains_key(id));
        let best = up.clone().map(|(_, instance)| instance.progress.rank()).min()?;
        let candidates = up.filter(|(_, instance)| instance.progress.rank() == best);
        order(task, candidates.map(|(id, _)| *id)).first().copied()
    }
}

fn instance_on(member: MemberId, instances: &[(MemberId, TaskInstance)]) -> Option<TaskInstance> {
    instances.iter().find(|(id, _)| *id == member).map(|(_, instance)| *instance)
}

impl Cluster for DeliveryOrder {
    /// First come the members on which the task is ready, then those on which it is starting or
    /// warming up, then the rest. The rest cannot deliver for inline handlers.
    fn order(&self, event: &Event) -> Vec<MemberId> {
        if !self.is_deduplicated(event) {
            return vec![self.me];
        }
        if event.forced.is_some() || event.group.is_some() {
            // The task of a forced recovery is changing, so members would not agree on who runs it.
            // The message of a group comes from many tasks.
            let mut order = self.for_topic(&event.topic);
            order.sort_by_key(|id| !self.members[id]);
            return order;
        }

        let inline = AnonymousTopic::is(&event.topic);
        let instances = self.tasks.get(&event.body.data.task);
        let rank = |id: &MemberId| {
            let instance = instances.and_then(|instances| instance_on(*id, instances));
            match instance.filter(|instance| instance.version == event.version) {
                Some(instance) if instance.progress.is_ready() && self.members[id] => Some(0),
                Some(_) => Some(1),
                // The members on which a task was replaced still deliver the events that it raised.
                None if inline => instance.map(|_| 2),
                None => Some(if self.members[id] { 2 } else { 3 }),
            }
        };

        // The sort is stable, so members of the same rank stay in the topic's hash order.
        let mut order = self.for_topic(&event.topic);
        order.retain(|id| rank(id).is_some());
        order.sort_by_key(rank);
        order
    }

    /// All members that are up, because any of them may have just started the task, and have raised
    /// the event, too.
    fn audience(&self, event: &Event) -> Vec<MemberId> {
        if self.is_deduplicated(event) {
            self.members.keys().copied().collect()
        } else {
            vec![self.me]
        }
    }

    fn next<'a>(&self, waiting: impl Iterator<Item = &'a Waiting>) -> Option<Next> {
        let mut waiting = waiting.peekable();
        let oldest = waiting.peek()?;
        let after_change =
            farewells::not_before(oldest).max(self.introductions.not_before(&oldest.event));
        let deferred_until = self.deferred_until(oldest).max(after_change);
        let events = waiting.map(|waiting| (&waiting.event, self.silence_end(waiting)));
        let Release { event, reason, superseded } = notify::release(self.now.elapsed, events)?;
        let (due, is_skipped) = match reason {
            ReleaseReason::NotSilenced | ReleaseReason::Recovery => (Duration::ZERO, false),
            ReleaseReason::SilenceEnds(at) => (at, false),
            ReleaseReason::LevelUnchanged(at) | ReleaseReason::Recovering(at) => (at, true),
        };
        Some(Next {
            not_before: self.may_send_from(&event).max(due).max(deferred_until),
            event,
            is_skipped,
            superseded,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::tests::world::{event, member_id};

    fn run(version: u64, ready: bool) -> TaskInstance {
        let progress = TaskProgress { is_warm: ready, ..TaskProgress::READY };
        TaskInstance { version, progress, since: Duration::ZERO, not_before: Duration::ZERO }
    }

    /// The order for an event of version 1 of task `t`, as member 0 sees it, as member numbers.
    fn order_of(topic: &str, up: &[(usize, bool)], runs: &[(usize, TaskInstance)]) -> Vec<usize> {
        let mut order = DeliveryOrder::new(member_id(0), true, Now::default());
        order.members = up.iter().map(|(n, ready)| (member_id(*n), *ready)).collect();
        for (n, run) in runs {
            order.put_task(member_id(*n), &"t".into(), *run);
        }
        let event = Event { version: 1, ..event(topic, "a", 1) };
        let number = |id| (0..9).find(|n| member_id(*n) == id).expect("one of them");
        order.order(&event).into_iter().map(number).collect()
    }

    #[test]
    fn members_that_run_the_task_go_first_and_those_that_are_ready_before_others() {
        let all: Vec<_> = (0..4).map(|n| (n, true)).collect();
        let hashed = order_of("cpu", &all, &[]);
        let last = hashed[3];
        let moved = |first: usize| {
            let others = hashed.iter().copied().filter(|n| *n != first);
            std::iter::once(first).chain(others).collect::<Vec<_>>()
        };
        assert_eq!(order_of("cpu", &all, &[(last, run(1, true))]), moved(last));
        assert_eq!(order_of("cpu", &all, &[(last, run(2, true))]), hashed, "that is another task");
        let filling = (hashed[2], run(1, false));
        let ready = (last, run(1, true));
        assert_eq!(order_of("cpu", &all, &[filling, ready])[..2], [last, hashed[2]]);
        let starting: Vec<_> = all.iter().map(|(n, _)| (*n, *n != hashed[0])).collect();
        assert_eq!(order_of("cpu", &starting, &[]).last(), Some(&hashed[0]));
    }

    #[test]
    fn handlers_of_a_script_are_known_only_where_the_task_runs() {
        let all: Vec<_> = (0..3).map(|n| (n, true)).collect();
        assert!(order_of("main:t:alert2", &all, &[]).is_empty());
        assert_eq!(order_of("main:t:alert2", &all, &[(1, run(1, true))]), [1]);
        let replaced = order_of("main:t:alert2", &all, &[(0, run(2, true)), (1, run(1, true))]);
        assert_eq!(replaced, [1, 0], "for events raised before the task was replaced");
        let everywhere: Vec<_> = (0..3).map(|n| (n, run(2, true))).collect();
        let hashed = order_of("main:t:alert2", &all, &[0, 1, 2].map(|n| (n, run(1, true))));
        assert_eq!(order_of("main:t:alert2", &all, &everywhere), hashed, "they still take turns");
    }

    #[test]
    fn only_a_member_that_was_ahead_of_a_stopped_task_goes_on_without_its_progress() {
        let until = Duration::from_secs(1);
        let event = Event { version: 1, ..event("cpu", "a", 1) };
        let hashed = order("cpu", [member_id(0), member_id(1)]);
        for (place, is_ready, task, was_worker, waits) in [
            (0, true, run(1, true), false, false),
            (1, true, run(1, true), false, true),
            (0, false, run(1, true), false, true),
            (0, true, run(2, true), false, true),
            (0, true, run(1, false), false, true),
            (0, true, run(1, true), true, true),
        ] {
            let me = hashed[place];
            let peer = hashed[1 - place];
            let id = &event.body.data.task;
            let mut order = DeliveryOrder::new(me, true, Now::default());
            order.members.insert(me, is_ready);
            order.put_task(me, id, task);
            order.await_progress(id, AwaitedProgress { peer, until, was_worker });
            let case = (place, is_ready, task, was_worker);
            assert_eq!(order.may_send_from(&event) == until, waits, "{case:?}");
        }
    }

    #[test]
    fn a_replay_is_delivered_by_this_member_only() {
        let mut order = DeliveryOrder::new(member_id(0), true, Now::default());
        order.members.insert(member_id(1), true);
        let mut event = event("cpu", "a", 1);
        Arc::make_mut(&mut event.body).source = alert::Source::for_node(Some("r1"), "t", "alert2");
        assert_eq!(order.order(&event), [member_id(0)]);
        assert_eq!(order.audience(&event), [member_id(0)]);
    }
}
