//! What holds an event back on this member: a change of the order, a silence, or a shortage of CPU.

use std::time::Duration;

use alert::Event;
use dedup::{Cluster as _, Waiting, order};
use model::{MemberId, Time};
use notify::Muting;

use super::{DeliveryOrder, SPREAD_TIME};

impl DeliveryOrder {
    /// The time by which all other members know about a change that is announced now.
    pub(crate) fn spread_at(&self) -> Duration {
        if self.is_alone() { Duration::ZERO } else { self.now.elapsed + SPREAD_TIME }
    }

    /// Lets this member send nothing before that time. `Duration::MAX` means until further notice.
    pub(in crate::events) fn hold_until(&mut self, end: Duration) {
        self.not_before = end;
    }

    /// Ends the hold as soon as the others know this member's place in the order.
    pub(in crate::events) fn shorten_hold(&mut self) {
        self.not_before = self.spread_at().min(self.not_before);
    }

    pub(in crate::events) fn is_held(&self) -> bool {
        self.now.elapsed < self.not_before
    }

    /// The end of the current hold, if it has one.
    pub(in crate::events) fn held_until(&self) -> Option<Duration> {
        (self.is_held() && self.not_before < Duration::MAX).then_some(self.not_before)
    }

    /// The end of the silence that currently holds the event back.
    pub(crate) fn silenced_until(&self, event: &Event) -> Option<Time> {
        self.silences.active_until(event, self.now.wall)
    }

    pub(in crate::events) fn muting(&self) -> Muting<'_> {
        Muting { silences: &self.silences, inhibition_rules: &self.inhibition_rules }
    }

    /// The end of the silence or inhibition that holds or has held a waiting event back. For the
    /// message of a group, the reporter has dealt with those.
    pub(super) fn silence_end(&self, Waiting { event, since }: &Waiting) -> Option<Duration> {
        if event.group.is_some() || event.farewell().is_some() {
            return None;
        }
        let waited = self.now.elapsed.saturating_sub(*since);
        let since = self.now.wall.minus(model::Duration(waited.as_nanos() as i64));
        self.muting().end_for(event, since, self.now.wall).map(|end| self.now.at(end))
    }

    /// The earliest start of this member's wait for its turn. By then, all members agree on the
    /// order.
    pub(super) fn may_send_from(&self, event: &Event) -> Duration {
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
    pub(super) fn deferred_until(&self, Waiting { event, since }: &Waiting) -> Duration {
        if !self.slow.is_slow(self.me, *since) {
            return Duration::ZERO;
        }
        // A member whose task is behind has time to spare, but does not raise the event.
        let is_ready = |member| {
            self.task(member, &event.body.data.task).is_none_or(|task| task.progress.is_ready())
        };
        self.slow.deferred_until(*since, &self.order(event), is_ready)
    }
}
