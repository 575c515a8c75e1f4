//! Completes `.for()` and `.keepFor()` when a group's next point doesn't come.
//!
//! `.for()` completes only for a sensor that reports changes: see [`repeats`]. `.keepFor()` completes
//! after any healthy point. A sampled series first gets the time to send its next one.
//!
//! [`repeats`]: crate::node::alert::repeats

use model::{Duration, Group, Time};

use super::{AlertNode, Evaluator};
use crate::graph::Out;
use crate::last_seen::SeriesKey;
use crate::message::{GroupedPoint, PointView};
use crate::node::alert::conditions::Judgement;
use crate::node::alert::repeats::SharedRepeats;
use crate::node::alert::states::{StateSlot, Tracked};
use crate::timers::{Basis, Timer};

/// The next step of an alert that waits.
#[derive(Clone, Copy)]
struct Wait {
    /// The time of its event.
    time: Time,
    /// The wall-clock time at which no point can prevent it any more.
    due: Time,
}

/// The point with which an alert waits.
fn held_point(slot: &StateSlot) -> Option<&GroupedPoint> {
    let state = slot.as_ref()?;
    match &state.kept {
        Some(kept) => kept.point.as_ref(),
        None => state.pending.as_ref()?.point.as_ref(),
    }
}

pub(super) fn has_point(slot: &StateSlot) -> bool {
    held_point(slot).is_some()
}

impl AlertNode {
    pub(super) fn set_timer(&mut self, group: &Group, out: &mut Out<'_>) {
        let shared = self.states.repeats;
        let alerts = self.states.in_group_mut(group);
        let waits = alerts.filter_map(|tracked| self.evaluator.plan_wait(tracked, shared, out));
        let due = waits.map(|wait| wait.due).min();
        out.set_timer(group, due.map(|due| Timer { due, basis: Basis::Silence }));
    }

    /// Takes the steps of a group's alerts that are due.
    pub(super) fn complete_waits(&mut self, group: &Group, due: Time, out: &mut Out<'_>) {
        let Self { states, evaluator, .. } = self;
        let shared = states.repeats;
        let mut next = None;
        for tracked in states.in_group_mut(group) {
            let mut passed = None;
            while let Some(wait) = evaluator.plan_wait(tracked, shared, out)
                && passed < Some(wait.time)
            {
                if wait.due > due {
                    next = Some(wait.due.min(next.unwrap_or(wait.due)));
                    break;
                }
                evaluator.pass_time(&mut tracked.slot, wait.time, out);
                passed = Some(wait.time);
            }
            evaluator.drop_passing_value(tracked, shared, out);
        }
        out.set_timer(group, next.map(|due| Timer { due, basis: Basis::Silence }));
    }
}

impl Evaluator {
    /// Call this before the alert advances. If the point ends a value that has held for long enough,
    /// the alert first takes the level that its timer hasn't given it yet.
    pub(super) fn note_judgement(
        &mut self,
        tracked: &mut Tracked,
        shared: &mut SharedRepeats,
        point: PointView<'_>,
        judgement: Judgement,
        out: &mut Out<'_>,
    ) {
        if tracked.repeats.differs(judgement.level)
            && tracked.slot.as_ref().is_some_and(|state| state.kept.is_none())
            && out.acts_on_silence()
            && self.next_wait(tracked, *shared, out).is_some()
        {
            let until = out.plausible(point.time).minus(Duration(1));
            self.pass_time(&mut tracked.slot, until, out);
        }
        let state = self.conditions_for(point.group).state_of(point);
        tracked.repeats.add(judgement.level, state, point.time, shared);
    }

    /// Drops the point of a pending alert unless its value holds.
    pub(super) fn drop_passing_value(
        &self,
        tracked: &mut Tracked,
        shared: SharedRepeats,
        out: &Out<'_>,
    ) {
        let is_pending = tracked.slot.as_ref().is_some_and(|state| state.pending.is_some());
        if is_pending
            && self.next_wait(tracked, shared, out).is_none()
            && let Some(pending) = tracked.slot.as_mut().and_then(|state| state.pending.as_mut())
        {
            pending.point = None;
        }
    }

    /// Like [`Self::next_wait`], and lets a pending alert show when it fires.
    fn plan_wait(
        &self,
        tracked: &mut Tracked,
        shared: SharedRepeats,
        out: &Out<'_>,
    ) -> Option<Wait> {
        let wait = self.next_wait(tracked, shared, out);
        if let Some(pending) = tracked.slot.as_mut().and_then(|state| state.pending.as_mut()) {
            pending.fires_at = wait.map(|wait| wait.due);
        }
        wait
    }

    /// Returns `None` if the alert waits for nothing, or for a point.
    fn next_wait(&self, tracked: &Tracked, shared: SharedRepeats, out: &Out<'_>) -> Option<Wait> {
        let silence = self.silence?;
        let held = held_point(&tracked.slot)?;
        let series = SeriesKey::from_point(&held.point);
        let source = out.sources()?.describe(series, &held.point.name, &held.group)?;
        let holds = tracked.repeats.holds(shared, source);
        let is_kept = tracked.slot.as_ref().is_some_and(|state| state.kept.is_some());
        let may_complete = is_kept || (holds && silence.holds_values);
        if !may_complete {
            return None;
        }

        let (next, _) = self.next_due(&tracked.slot)?;
        let time = next.point.time;
        if !is_kept && silence.may_have_ended(source, held.point.time, time) {
            return None;
        }
        let overdue = source.own.cadence().overdue_at().max(source.whole.cadence().overdue_at());
        let silent_until = if source.is_sampled && !holds { time.max(overdue) } else { time };
        let due = out.frontier_at(source.arrival(silent_until.plus(silence.precision)));
        Some(Wait { time, due })
    }
}
