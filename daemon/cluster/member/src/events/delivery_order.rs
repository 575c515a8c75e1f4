//! The order in which members may deliver an event. All members must compute the same order.

mod holds;
mod tasks;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::{AnonymousTopic, Event};
use dedup::{Cluster, Next, Waiting, order};
use model::{MemberId, Str};
use notify::{InhibitionRules, Release, ReleaseReason, Silences};

pub(crate) use self::tasks::TaskInstance;
use self::tasks::{AwaitedProgress, instance_on};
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
mod tests;
