//! Fires the timers of groups, and passes on what nodes conclude from a lack of points.

use std::ops::Range;

use model::{Duration, Group, Str, Time};

use super::{Graph, Limited, Out, Slot, dispatch, first};
use crate::message::Message;
use crate::plan::Link;
use crate::snapshot::codec::codec;
use crate::source::Sources;
use crate::task::{NoTopics, TimeSlice, World};
use crate::timers::{Basis, Timer};

/// A message that an alert node has left until it is confirmed.
#[derive(Clone)]
pub(crate) struct Deferred {
    node: Str,
    message: Message,
}

codec!(Deferred { node, message });

/// How the lack of some points may have changed a result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Distortion {
    /// It's a total, so it may be too low.
    Low,
    /// The same after an outage, which concerns a rule without groups too.
    Outage,
    /// It's an average, so it may be too low or too high.
    Any,
}

impl Graph {
    /// The wall-clock time at which the frontier reaches the first timer of a group.
    pub(crate) fn next_timer(&self) -> Option<Timer> {
        let frontier = &self.context.frontier;
        let timer = self.context.timers.first().filter(|_| frontier.is_shared())?;
        Some(Timer { due: frontier.releases(timer.due)?, ..timer })
    }

    /// The wall-clock time at which to wake a node.
    pub(crate) fn wake_time(&self, slot: &Slot) -> Option<Time> {
        let frontier = &self.context.frontier;
        let due = slot.node.wakes_at()?;
        let waits = slot.node.follows_frontier() && frontier.is_shared();
        if waits { frontier.releases(due) } else { Some(due) }
    }

    /// Fires the timers of groups that are due by `until`, for one time slice.
    pub(crate) fn fire_timers(&mut self, until: Time, world: &dyn World) {
        let mut slice = None;
        while self.next_timer().is_some_and(|timer| timer.due <= until)
            && let Some(Timer { due, .. }) = self.context.timers.first()
            && let Some((id, group)) = self.context.timers.pop()
        {
            if let Some(release) = self.last_release_before(id, &group) {
                let due = release.max(until.plus(Duration(1)));
                self.context.timers.set(id, &group, Some(Timer { due, basis: Basis::OtherPoints }));
            } else {
                let (node, mut out) = self.node(id, world);
                node.pass_silence(&group, due, &mut out);
            }
            if slice.get_or_insert_with(|| TimeSlice::begin(world)).is_over(world) {
                return;
            }
        }
    }

    /// When the last data is due that is still on its way to a node, and concerns the group's timer
    /// there. The group isn't silent until then.
    fn last_release_before(&self, id: usize, group: &Group) -> Option<Time> {
        let until = self.slots[id].node.awaited_time(group);
        let slots = self.slots[..=id].iter();
        let releases = slots.filter_map(|slot| {
            let release =
                slot.stages().filter_map(|stage| stage.last_release(group, until)).max()?;
            self.leads_to(slot.info.id, id).then_some(release)
        });
        releases.max()
    }

    /// True if the data of one node can reach another.
    fn leads_to(&self, from: usize, to: usize) -> bool {
        let mut is_reached = vec![false; self.slots.len()];
        is_reached[from] = true;
        for slot in &self.slots[from..to] {
            if is_reached[slot.info.id] {
                slot.info.children.iter().for_each(|link| is_reached[link.node] = true);
            }
        }
        is_reached[to]
    }

    /// Sets all timers anew, after the nodes or the sources have got another state.
    pub(crate) fn reset_timers(&mut self, now: Time) {
        self.context.timers = <_>::default();
        self.context.now = now;
        for id in 0..self.slots.len() {
            let (node, mut out) = self.node(id, &NoTopics);
            node.set_timers(&mut out);
        }
    }

    /// The time of the last call.
    pub(crate) fn now(&self) -> Time {
        self.context.now
    }
}

impl Out<'_> {
    pub(crate) fn sources(&self) -> Option<&Sources> {
        self.context.sources.as_deref()
    }

    /// The wall-clock time at which the frontier passes an arrival, if there is no outage.
    pub(crate) fn frontier_at(&self, arrival: Time) -> Time {
        arrival.plus(self.context.frontier.lateness())
    }

    /// When the last member lost InfluxDB in the latest outage.
    #[inline]
    pub(crate) fn outage_began(&self) -> Option<Time> {
        Some(self.context.frontier.outage.as_ref()?.reached_elsewhere)
    }

    /// See [`crate::Outage::dark_time`].
    #[inline]
    pub(crate) fn dark_time(&self, range: Range<Time>) -> Option<Range<Time>> {
        let always = Time(i64::MIN)..Time(i64::MAX);
        self.context.frontier.outage.as_ref()?.dark_time(range, always, self.now())
    }

    /// The same for a node that knows only the points within the range.
    pub(crate) fn dark_time_within(&self, range: Range<Time>) -> Option<Range<Time>> {
        self.context.frontier.outage.as_ref()?.dark_time(range.clone(), range, self.now())
    }

    /// Replaces the timer of a group: see [`crate::node::RunningNode::pass_silence`].
    pub(crate) fn set_timer(&mut self, group: &Group, timer: Option<Timer>) {
        self.context.timers.set(self.info.id, group, timer);
    }

    /// False while older members run the task, too. They raise no events for silence.
    pub(crate) fn acts_on_silence(&self) -> bool {
        self.context.frontier.is_shared()
    }

    /// Emits results for a time in which a group has had no points. They reach only alerts, and are
    /// neither written nor counted.
    pub(crate) fn silence(&mut self, emit: impl FnOnce(&mut Self)) {
        self.silence_with(false, emit);
    }

    /// Like [`Out::silence`]. The group `has_others` if it had points that a filter has rejected.
    pub(crate) fn silence_with(&mut self, has_others: bool, emit: impl FnOnce(&mut Self)) {
        let limited = self.context.limited.replace(Limited::Silence { has_others });
        let filled = std::mem::replace(&mut self.context.filled, true);
        emit(self);
        self.context.filled = filled;
        self.context.limited = limited;
    }

    /// True if the current message comes from [`Out::silence`].
    pub(crate) fn is_silence(&self) -> bool {
        matches!(self.context.limited, Some(Limited::Silence { .. }))
    }

    /// True for such a message if the group's host may be gone.
    pub(crate) fn may_be_gone(&self) -> bool {
        self.context.limited == Some(Limited::Silence { has_others: false })
    }

    /// Emits a result to all nodes. An alert hands it back instead of changing its level, if that may
    /// be due to the `distortion`.
    pub(crate) fn unconfirmed(
        &mut self,
        distortion: Option<Distortion>,
        emit: impl FnOnce(&mut Self),
    ) -> Vec<Deferred> {
        self.context.distortion = distortion;
        emit(self);
        self.context.distortion = None;
        std::mem::take(&mut self.context.deferred)
    }

    /// `None` unless the current message comes from [`Out::unconfirmed`].
    pub(crate) fn distortion(&self) -> Option<Distortion> {
        self.context.distortion
    }

    /// Hands an unconfirmed message back.
    pub(crate) fn defer(&mut self, message: Message) {
        self.context.deferred.push(Deferred { node: self.info.name.clone(), message });
    }

    /// True if this node has handed the current message back.
    pub(crate) fn has_deferred(&self) -> bool {
        self.context.deferred.last().is_some_and(|deferred| deferred.node == self.info.name)
    }

    /// Gives alerts the messages that they have handed back.
    pub(crate) fn confirm(&mut self, deferred: &[Deferred]) {
        for Deferred { node, message } in deferred {
            // An edit may have removed the node since a snapshot.
            let Some(at) = self.tail.iter().position(|slot| slot.info.name == *node) else {
                continue;
            };
            let (alert, out) = first(&mut self.tail[at..], self.context, self.world);
            dispatch(alert, out, message.borrowed());
        }
    }

    /// See [`crate::node::RunningNode::query_answered`].
    pub(crate) fn report_answered(&mut self, Link { node, input }: Link, next: Time) {
        let slots = &mut self.tail[node - self.info.id - 1..];
        let (join, mut out) = first(slots, self.context, self.world);
        join.query_answered(input, next, &mut out);
    }

    /// True if an alert of this group is firing or pending in a later node.
    pub(crate) fn has_active_alert(&self, group: &Group) -> bool {
        let mut nodes = self.tail.iter().filter(|slot| slot.info.gets_silence);
        nodes.any(|slot| slot.node.needs_group(group))
    }
}
