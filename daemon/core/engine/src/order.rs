//! Event time: gives a node its points once, and in the order of their times.
//!
//! The planner puts a [`Stage`] on the edges that need one (`plan/order_stages.rs`). A stage first
//! *holds* a point for as long as older ones may be under way, and then *admits* it, unless it is a
//! repeat or stale. [`timeline`] makes both decisions. `docs/time.md` describes the rules.

mod fingerprints;
mod holding;
mod laggards;
mod output;
mod repeated_or_stale;
mod run;
mod stamp;
mod timeline;

use std::collections::VecDeque;

use model::{Duration, Group, Time};
use serde::{Deserialize, Serialize};

pub(crate) use self::holding::Held;
use self::holding::{Holding, Lane};
pub(crate) use self::laggards::Laggards;
pub(crate) use self::output::Output;
pub(crate) use self::repeated_or_stale::Lag;
use self::stamp::Occurrences;
pub(crate) use self::stamp::Stamp;
use self::timeline::{Timeline, Verdict};
use crate::graph::Marks;
use crate::group::Groups;
use crate::message::{Message, MessageRef};
use crate::snapshot::codec::{Codec as _, codec};
use crate::source::NEVER;
use crate::task::DropReason;

/// The default of `[task] lateness`.
pub const DEFAULT_LATENESS: Duration = Duration::from_secs(30);

/// The maximum of `[task] lateness` and `stream.lateness()`.
pub(crate) const MAX_LATENESS: Duration = Duration::from_secs(3_600);

/// How a message relates to those that its node has had before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Timing {
    #[default]
    InOrder,
    /// Another series of its group has had a newer point.
    LateInGroup,
    /// Its own series has had a newer point.
    LateInSeries,
    /// The message is older than the lateness, in a branch that only writes. Nodes take it as it comes.
    Backfill,
}

impl Timing {
    pub(crate) fn is_late(self) -> bool {
        matches!(self, Self::LateInGroup | Self::LateInSeries)
    }
}

/// The job of a stage, which follows from its place in the script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Role {
    /// The stage is the first on its path, and so the one that drops repeats and stale points.
    pub(crate) is_first: bool,
    /// The stage's node combines the series of a group.
    pub(crate) combines: bool,
    /// The stage's node merges the batches of all groups, so each group counts as one series of a
    /// single group.
    pub(crate) merges_groups: bool,
    /// The stage's branch writes points, and has no alert and no total, so all old points pass.
    pub(crate) keeps_stale: bool,
}

/// The settings of a stage.
#[derive(Clone, Copy)]
pub(crate) struct Policy {
    pub(crate) role: Role,
    /// How long a point may wait for older ones. Always positive.
    pub(crate) lateness: Duration,
    /// Points wait for the lateness even in a group of one series, because the script asks for it.
    pub(crate) always_waits: bool,
    /// Points that are further ahead of the clock pass without moving any time.
    pub(crate) max_ahead: Duration,
    /// Bounds the held points, the kept points of a minute, and the series of each group.
    pub(crate) max_bytes: usize,
    /// Set while the budget is spent: the memory that held points may take. Further series of a
    /// group are then refused by the first stage, and not remembered by later ones.
    pub(crate) restriction: Option<usize>,
}

/// The part of a stage that a snapshot contains.
#[derive(Clone, Default)]
pub(crate) struct StageState {
    timelines: Groups<Timeline>,
    /// Points that are too far ahead of the clock are compared only with each other.
    ahead: Groups<Timeline>,
    holding: Holding,
    outputs: VecDeque<Output>,
    /// The time at which `outputs` were due. It matters if the node has left some of them for its
    /// next time slice.
    outputs_due: Time,
}

codec!(StageState { timelines, ahead, holding, outputs, outputs_due });

/// Orders the messages of one edge.
///
/// After [`Stage::handle_data`], [`Stage::handle_signal`] and [`Stage::handle_timeout`], call
/// [`Stage::poll_output`] until it returns `None`. After a timeout, that may wait until the next
/// message comes. Times are those of the wall clock.
pub(crate) struct Stage {
    pub(crate) policy: Policy,
    pub(crate) state: StageState,
    occurrences: Occurrences,
    /// The stage has delayed points in order to combine series.
    has_waited: bool,
    /// The time by which the last such point has also waited for [`Laggards`].
    extra_wait: Duration,
    /// The current minute of the wall clock, and the bytes of the points that were kept in it.
    kept_minute: Time,
    kept_bytes: usize,
    /// A rough size of all series that were ever added to a known group.
    series_bytes: usize,
}

/// A point or batch that reaches a stage.
#[derive(Clone, Copy)]
pub(crate) struct Arrival<'a> {
    pub(crate) message: MessageRef<'a>,
    /// The group within which the message is ordered.
    pub(crate) group: &'a Group,
    pub(crate) stamp: Stamp,
    pub(crate) marks: Marks,
    /// True if the time of its arrival can show that its series is one of the [`Laggards`].
    pub(crate) shows_lag: bool,
}

impl Arrival<'_> {
    fn to_held(self) -> Held {
        Held { message: self.message.owned(), stamp: self.stamp, marks: self.marks }
    }
}

impl Stage {
    pub(crate) fn new(policy: Policy) -> Self {
        Self {
            policy,
            state: StageState::default(),
            occurrences: Occurrences::default(),
            has_waited: false,
            extra_wait: Duration(0),
            kept_minute: Time(0),
            kept_bytes: 0,
            series_bytes: 0,
        }
    }

    /// The following points belong to another write.
    pub(crate) fn begin_write(&mut self) {
        self.occurrences.clear();
    }

    /// A shortcut for nearly all points: admits one that is simply the next of its group. If it
    /// returns false, call [`Stage::handle_data`].
    #[inline]
    pub(crate) fn admit_next(&mut self, now: Time, group: &Group, stamp: Stamp) -> bool {
        let Self { policy, state: StageState { timelines, holding, outputs, .. }, .. } = self;
        let is_admitted = stamp.time <= now.plus(policy.max_ahead)
            && !policy.always_waits
            && !holding.has(group)
            && outputs.is_empty()
            && timelines
                .entry(group, || Timeline::new(stamp.series))
                .admit_next(now, stamp, policy);
        if is_admitted && policy.role.is_first {
            self.occurrences.add_first(stamp);
        }
        is_admitted
    }

    /// Returns true if the data is in order, and goes on at once. There is no output then.
    pub(crate) fn handle_data(&mut self, now: Time, mut arrival: Arrival<'_>) -> bool {
        let Self { policy, state: StageState { timelines, ahead, holding, .. }, .. } = self;
        let Arrival { group, stamp: Stamp { series, time, .. }, .. } = arrival;
        if policy.role.is_first {
            self.occurrences.number(&mut arrival.stamp);
        }

        // A point from the far future must not move the time of its group, or all later points
        // would be late.
        let horizon = now.plus(policy.max_ahead);
        if time > horizon {
            return self.admit_ahead(now, arrival);
        }

        let timeline = timelines.entry(group, || Timeline::new(series));
        if timeline.newest() > horizon {
            // This member's clock was ahead, and has been set back.
            *timeline = Timeline::new(series);
        }

        // The group's nodes have had only points from the future, which this timeline does not
        // know. It would take an old point for the first one, and so for one in order.
        let has_only_future = timeline.newest() == NEVER && ahead.get(group).is_some();
        if has_only_future && time < now.minus(policy.max_ahead) && !policy.role.keeps_stale {
            self.carry_out(now, group, arrival.to_held(), Verdict::Pass(Timing::LateInSeries));
            return false;
        }
        if timeline.refuses(&arrival, policy) {
            self.carry_out(now, group, arrival.to_held(), Verdict::Refused);
            return false;
        }

        timeline.include(series, now);
        self.series_bytes += timeline.bytes_to_add(series, policy);
        timeline.note_arrival(arrival.stamp, policy);
        if timeline.waits_for_series(policy) {
            let arrived = arrival.shows_lag.then_some(now);
            self.extra_wait = timeline.note_age(arrival.stamp, arrived, policy);
        }

        let lane = timeline.lane(series, policy);
        let last = holding.last_in_lane(group, lane);
        // Points that fill a hole wait for the end of their write, which may have more of them.
        let due = timeline.deadline(now, &arrival, last, policy).or(last.map(|_| now));
        let requested = timeline.requested_deadline(now, time, policy);
        if let Some(due) = due.max(requested) {
            self.has_waited |= requested.is_some() || timeline.waits_for_series(policy);
            self.hold(now, group, lane, arrival.to_held(), due);
            return false;
        }

        let verdict = timeline.admit(now, arrival.stamp, policy);
        let is_in_order = matches!(verdict, Verdict::Pass(Timing::InOrder));
        if !is_in_order {
            self.carry_out(now, group, arrival.to_held(), verdict);
        }
        is_in_order
    }

    /// Takes a barrier, which has a time, or the deletion of a group. Both queue behind held data.
    pub(crate) fn handle_signal(&mut self, now: Time, group: &Group, message: Message) {
        let timeline = self.state.timelines.get(group);
        let waits = timeline.is_some_and(|timeline| timeline.waits_for_series(&self.policy));
        let requested = |time| timeline?.requested_deadline(now, time, &self.policy);
        let last = self.state.holding.last(group);

        let place = match &message {
            // A barrier waits as long as a point of its time, because any series may still have
            // older ones.
            Message::Barrier(_, time) if waits => timeline
                .map(|timeline| (*time, timeline.complete_at(now, now.min(*time), &self.policy))),
            Message::Barrier(_, time) => {
                last.map(|last| last.due).max(requested(*time)).map(|due| (*time, due))
            }
            _ => last.map(|last| (last.time, last.due)),
        };

        let Some((time, due)) = place else {
            self.pass_signal(message, false);
            return;
        };
        let held = Held { message, stamp: Stamp::for_signal(time), marks: Marks::default() };
        self.hold(now, group, Lane::Group, held, due);
    }

    /// When the next points are due.
    pub(crate) fn poll_timeout(&self) -> Option<Time> {
        let StageState { holding, outputs, outputs_due, .. } = &self.state;
        if outputs.is_empty() { holding.next_due() } else { Some(*outputs_due) }
    }

    /// Releases the points of one lane that are due at [`Stage::poll_timeout`], even if that time
    /// has not come yet.
    pub(crate) fn handle_timeout(&mut self, now: Time) {
        self.state.outputs_due = self.poll_timeout().unwrap_or(now);
        let Some((group, lane, mut up_to)) = self.state.holding.pop_deadline() else { return };

        // The points behind the released ones may have waited for the same hole. They follow at
        // once, up to the next hole.
        loop {
            self.release(now, &group, lane, up_to);
            let timeline = self.state.timelines.get(&group);
            let is_ready = |time| {
                timeline.is_none_or(|timeline| {
                    timeline.is_next(lane, time, &self.policy)
                        && timeline.requested_deadline(now, time, &self.policy).is_none()
                })
            };
            match self.state.holding.oldest(&group, lane) {
                Some(oldest) if is_ready(oldest) => up_to = oldest,
                _ => break,
            }
        }
    }

    /// When the last held message of a group is due, unless all of them are later than `until`.
    pub(crate) fn last_release(&self, group: &Group, until: Option<Time>) -> Option<Time> {
        let holding = &self.state.holding;
        let last = holding.last(group)?;
        until.is_none_or(|until| holding.has_until(group, until)).then_some(last.due)
    }

    pub(crate) fn has_output(&self) -> bool {
        !self.state.outputs.is_empty()
    }

    /// True if the next output is a point in order, with the group and the time of this one.
    pub(crate) fn has_peer_of(&self, message: &Message) -> bool {
        match (message, self.state.outputs.front()) {
            (Message::Point(one), Some(Output::Message(Message::Point(next), marks))) => {
                one.point.time == next.point.time
                    && one.group == next.group
                    && marks.timing == Timing::InOrder
            }
            _ => false,
        }
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output> {
        let output = self.state.outputs.pop_front();
        if output.is_none() {
            self.state.outputs.shrink_to_fit();
        }
        output
    }

    /// Moves all deadlines, after a downtime or a step of the clock.
    pub(crate) fn postpone(&mut self, by: Duration) {
        self.state.outputs_due = self.state.outputs_due.plus(by);
        self.state.holding.postpone(by);
    }

    /// Makes all held points wait at least until this time.
    pub(crate) fn hold_until(&mut self, until: Time) {
        self.state.holding.hold_until(until);
    }

    /// Lets a group begin anew, because it was rewound or forgotten.
    pub(crate) fn forget(&mut self, group: &Group) {
        self.state.timelines.remove(group);
        self.state.ahead.remove(group);
    }

    pub(crate) fn forget_idle_series(&mut self) {
        for (_, timeline) in self.state.timelines.iter_mut() {
            timeline.forget_idle_series(&self.policy);
        }
    }

    pub(crate) fn visit_groups(&self, visit: &mut dyn FnMut(&Group)) {
        self.state.visit_groups(visit);
    }

    /// Limits the held points to the memory that they take now, or to `min_bytes` if that is more.
    /// `None` lifts the limit.
    pub(crate) fn restrict(&mut self, min_bytes: Option<usize>) {
        let held = self.policy.restriction.unwrap_or(self.state.holding.total_bytes());
        self.policy.restriction = min_bytes.map(|bytes| bytes.max(held));
    }

    /// A number that rises with each held or kept point, and each further series of a group.
    pub(crate) fn rough_bytes(&self) -> usize {
        self.state.holding.total_bytes()
            + self.kept_bytes.min(self.policy.max_bytes)
            + self.series_bytes
    }

    /// The time by which the stage delays results that combine series.
    pub(crate) fn delay(&self) -> Duration {
        let wait = Duration(self.policy.lateness.0 + self.extra_wait.0);
        if self.has_waited { wait } else { Duration(0) }
    }

    /// Like [`Stage::handle_data`], for data that is too far ahead of the clock. It never waits,
    /// and never makes other data stale.
    fn admit_ahead(&mut self, now: Time, arrival: Arrival<'_>) -> bool {
        let Arrival { group, stamp, .. } = arrival;
        let timeline = self.state.ahead.entry(group, || Timeline::new(stamp.series));
        timeline.include(stamp.series, now);
        match timeline.admit(now, stamp, &self.policy) {
            verdict @ (Verdict::Repeat | Verdict::Pass(Timing::LateInSeries)) => {
                self.carry_out(now, group, arrival.to_held(), verdict);
                false
            }
            Verdict::Pass(_) | Verdict::Refused | Verdict::Stale | Verdict::Restart { .. } => true,
        }
    }

    fn hold(&mut self, now: Time, group: &Group, lane: Lane, held: Held, due: Time) {
        self.state.holding.push(group, lane, held, due);

        // If memory is short, the points that are due first go on early. None is dropped.
        while self.state.holding.bytes() > self.policy.max_bytes
            || self.policy.restriction.is_some_and(|max| self.state.holding.total_bytes() > max)
        {
            self.handle_timeout(now);
        }
    }

    fn release(&mut self, now: Time, group: &Group, lane: Lane, up_to: Time) {
        for held in self.state.holding.take(group, lane, up_to) {
            if held.is_signal() {
                let has_more = self.state.holding.last(group).is_some();
                self.pass_signal(held.message, has_more);
            } else {
                self.admit(now, group, held);
            }
        }
    }

    /// `has_more` is true if later data of the group is held.
    fn pass_signal(&mut self, message: Message, has_more: bool) {
        // Later data keeps the group alive, and still needs its timeline.
        if let Message::DeleteGroup(group) = &message
            && !has_more
        {
            self.forget(group);
        }
        self.state.outputs.push_back(Output::Message(message, Marks::default()));
    }

    fn admit(&mut self, now: Time, group: &Group, held: Held) {
        let series = held.stamp.series;
        let timeline = self.state.timelines.entry(group, || Timeline::new(series));
        timeline.include(series, now);
        let verdict = timeline.admit(now, held.stamp, &self.policy);
        self.carry_out(now, group, held, verdict);
    }

    fn carry_out(&mut self, now: Time, group: &Group, held: Held, verdict: Verdict) {
        // The point may only seem old, because its writer's clock was set back.
        if let Verdict::Pass(Timing::LateInSeries) | Verdict::Repeat | Verdict::Stale = verdict {
            self.keep(now, group, &held, matches!(verdict, Verdict::Pass(_)));
        }

        let output = match verdict {
            Verdict::Pass(timing) => Output::Message(held.message, Marks { timing, ..held.marks }),
            Verdict::Repeat => Output::Dropped(held.message, DropReason::Repeated),
            Verdict::Refused => Output::Dropped(held.message, DropReason::Refused),
            Verdict::Stale => Output::Dropped(held.message, DropReason::Stale),
            Verdict::Restart { rewind, mut kept } => {
                self.state.outputs.extend(rewind.map(|by| Output::Rewind(group.clone(), by)));
                kept.push(held);
                self.restart(now, group, kept);
                return;
            }
        };
        self.state.outputs.push_back(output);
    }

    /// Keeps an old point in case its series begins anew with it, unless a large import is under
    /// way.
    fn keep(&mut self, now: Time, group: &Group, held: &Held, has_passed: bool) {
        let timeline = self.state.timelines.get_mut(group);
        let room = timeline.and_then(|timeline| timeline.room_to_keep(held.stamp, &self.policy));
        let Some(kept) = room else { return };

        let minute = now.truncate(Duration::from_secs(60));
        if self.kept_minute != minute {
            self.kept_minute = minute;
            self.kept_bytes = 0;
        }
        self.kept_bytes += held.bytes();
        if self.kept_bytes <= self.policy.max_bytes {
            let marks = Marks { has_passed_before: has_passed, ..held.marks };
            kept.push(Held { marks, ..held.clone() });
        }
    }

    /// Queues the points with which a series begins anew. Other series of its host follow soon.
    fn restart(&mut self, now: Time, group: &Group, points: Vec<Held>) {
        let Some(timeline) = self.state.timelines.get(group) else { return };
        let waits = timeline.waits_for_series(&self.policy);
        let due = if waits { now.plus(self.policy.lateness) } else { now };
        for held in points {
            let lane = timeline.lane(held.stamp.series, &self.policy);
            self.state.holding.push(group, lane, held, due);
        }
    }
}
