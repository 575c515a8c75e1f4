//! The life cycle of an alert. [`Evaluator::advance`] makes the transitions in this diagram.
//!
//! ```text
//!     ┌─────────────────────────── false for .keepFor() ───────────────────────────┐
//!     ▼                                                                            │
//!  ┌──────┐ ── true ───▶ ┌─────────┐   true for    ┌────────┐ ── false ──▶ ┌───────┴────┐
//!  │  OK  │              │ pending │ ── .for() ──▶ │ firing │              │ recovering │
//!  └──────┘ ◀── false ── └────┬────┘               └───┬────┘ ◀── true ─── └───────┬────┘
//!     ▲                       │                        │                           │
//!     │                       └────────────────────────┼───────────────────────────┘
//!     │                                                │ no data for .expire()
//!     │                                                ▼
//!     │                                           ┌─────────┐
//!     └───────── the group is forgotten ──────────┤ expired │
//!                                                 └─────────┘
//! ```
//!
//! "True" and "false" are the results of the alert's condition. Without `.for()`, an alert skips
//! the pending phase, and without `.keepFor()` it skips the recovering phase. Receivers first
//! hear of an alert when it fires, and get its recovery when it returns to OK or expires.
//!
//! Each level has its own timers. For example, an alert can be firing at WARNING while it waits for
//! CRITICAL. That's why the [`Phase`] isn't stored, but derived from the level and the timers.
//!
//! Outside of this cycle, a level can be [restored from the topics](super::topics), an
//! [edit](super::edit) can drop state, and a [long interruption] of the data restarts the timers of
//! `.for()`.
//!
//! [long interruption]: crate::node::alert::pending::Delay::is_interrupted

use std::cmp::Ordering;
use std::sync::Arc;

use alert::{Body, Level};
use model::{Duration, Time};

use super::{Evaluator, Subject};
use crate::graph::{Distortion, Doubt, Out};
use crate::message::{Message, PointView};
use crate::node::alert::conditions::Judgement;
use crate::node::alert::judged_values::ValueLog;
use crate::node::alert::level_tracker::LevelChange;
use crate::node::alert::pending::Pending;
use crate::node::alert::resets::TimerReset;
use crate::node::alert::states::{AlertState, StateSlot};
use crate::order::Timing;
use crate::task::DropReason;

/// Where an alert is in its life cycle. An expired alert has no phase, because it has no state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Ok,
    /// A condition is true, but `.for()` still holds the level at OK.
    Pending,
    /// The level is above OK, and the conditions confirm it.
    Firing,
    /// The conditions give a lower level, but `.keepFor()` still holds the current one.
    Recovering,
}

impl AlertState {
    pub(super) fn phase(&self) -> Phase {
        match self.tracker.level() {
            Level::Ok if self.pending.is_some() => Phase::Pending,
            Level::Ok => Phase::Ok,
            level if self.true_level() < level => Phase::Recovering,
            _ => Phase::Firing,
        }
    }
}

/// What moves an alert through its life cycle.
#[derive(Clone, Copy)]
pub(super) enum Input {
    /// The conditions have judged a point or a batch. A [timer](super::barrier) repeats the last
    /// judgement when it is due.
    Judged(Judgement),
    End(Ending),
}

/// Why an alert ends although its conditions haven't found it OK.
#[derive(Clone, Copy)]
pub(super) enum Ending {
    /// Its group has had no data for this long, which is the limit of `.expire()`.
    NoData(Duration),
    /// Since an edit, a filter [rejects](super::rejected) all points of its group.
    Rejected,
}

impl Evaluator {
    /// Moves an alert to its next phase, and publishes the result. Returns the event if its data is
    /// to be forwarded.
    pub(super) fn advance(
        &mut self,
        slot: &mut StateSlot,
        input: Input,
        subject: Subject<'_>,
        out: &mut Out<'_>,
    ) -> Option<Arc<Body>> {
        // OK → OK. An alert gets its state as soon as one of its conditions is true.
        let state = slot.as_mut()?;
        let point = subject.point;

        let judgement = match input {
            Input::Judged(judgement) => judgement,
            // Any phase → expired.
            Input::End(why) => {
                self.end(state, point, why, out);
                return None;
            }
        };

        let current = state.tracker.level();
        let mut level = judgement.level;
        let mut time = out.plausible(point.time);
        state.last.update(point, out.now());
        if level != Level::Ok && current.max(state.tracker.published()) == Level::Ok {
            self.gain_tags(state, point, out);
        }
        if !self.admits(current, level, subject, out)
            || self.ignores_silence(state, level, point, out)
        {
            return None;
        }
        if out.distortion().is_some_and(|how| self.needs_confirmation(state, level, point, how)) {
            defer(subject, out);
            return None;
        }

        if subject.is_late {
            // Late data runs no timer, and its event must not go back in time.
            time = time.max(state.tracker.last());
            // Recovering → firing, at a higher level.
            if level > current {
                state.kept = None;
            }
        } else {
            let end = subject.batch.map_or(time, |batch| out.plausible(batch.tmax));
            // OK ⇄ pending → firing: `.for()` delays a higher level.
            if let Some(delay) = self.delay_for(point.group) {
                let id = || self.id(point);
                let pending = state.pending.as_deref().filter(|_| current == Level::Ok);
                let awaited = pending.and_then(Pending::next);
                level = delay.apply(&mut state.pending, current, judgement, end, id, out);
                if let Some(awaited) = awaited
                    && (level != Level::Ok || state.pending.is_none())
                {
                    self.leave_pending(awaited, level, point, end);
                }
            }
            // Firing ⇄ recovering → OK: `.keepFor()` delays a lower level.
            if let Some(keeping) = self.keeping_for(point.group) {
                level = keeping.apply(&mut state.kept, current, level, end, out);
            }
        }

        let change = self.record(state, level, subject, time, out);
        let event = self.publish(state, change, subject, time, out);

        // Most alerts are OK and have nothing to remember, so they take no memory.
        if event.is_none() && change.previous == Level::Ok && state.is_idle() {
            *slot = None;
        }
        event
    }

    /// Remembers whether a pending alert has fired or returned to OK, which `next` tells.
    #[cold]
    fn leave_pending(
        &mut self,
        (since, level): (Time, Level),
        next: Level,
        point: PointView<'_>,
        at: Time,
    ) {
        let is_of_whole_group = self.templates.group_determines_id(point, point.name);
        let tags = if is_of_whole_group { point.group.tags() } else { point.tags };
        if next == Level::Ok {
            self.resets.add(TimerReset { tags: tags.clone(), level, since, at });
        } else {
            self.resets.remove(tags);
        }
    }

    /// True if the data may take an alert from `current` to `judged`. Otherwise it is ignored.
    fn admits(
        &self,
        current: Level,
        judged: Level,
        subject: Subject<'_>,
        out: &mut Out<'_>,
    ) -> bool {
        // A task that lacks its history keeps a level until it has seen enough to change it.
        match out.doubt() {
            Doubt::Incomplete if judged != current => return false,
            Doubt::LowerBound if judged < current => return false,
            _ => {}
        }
        // A point that comes again after a step of its clock is older than the one that set the level.
        if judged < current && out.has_passed_before() && out.acts_on_silence() {
            return false;
        }
        if !subject.is_late {
            return true;
        }

        // A late point can raise a level, but cannot lower one that a newer point has set. Nor can
        // it show for how long a condition has held, which `.for()` needs.
        let has_delay =
            self.delay_for(subject.point.group).is_some_and(|delay| delay.duration.0 > 0);
        if has_delay && judged > current && out.timing() == Timing::LateInSeries {
            out.report_out_of_order(subject.point);
            return false;
        }
        if has_delay || judged < current {
            out.count_dropped(DropReason::OutOfOrder, subject.point);
            return false;
        }
        true
    }

    /// True for a result for a time without points, unless it ends something or confirms a high value
    /// that is pending. It can also raise the level of a rule without groups, or of a group that has
    /// other points. Otherwise it would page for each group that has gone.
    fn ignores_silence(
        &self,
        state: &AlertState,
        judged: Level,
        point: PointView<'_>,
        out: &Out<'_>,
    ) -> bool {
        out.is_silence()
            && match judged.cmp(&state.tracker.level()) {
                Ordering::Less => false,
                Ordering::Equal => state.pending.is_none() && state.kept.is_none(),
                Ordering::Greater if state.pending.is_some() && !self.alert.has_lower_limit() => {
                    false
                }
                Ordering::Greater => out.may_be_gone() && !point.group.tags().is_empty(),
            }
    }

    /// True if a result may change the level only because of the `distortion`. Like a zero, a low
    /// result can raise the level of a rule without groups even if its hosts have stopped.
    #[cold]
    fn needs_confirmation(
        &self,
        state: &AlertState,
        judged: Level,
        point: PointView<'_>,
        distortion: Distortion,
    ) -> bool {
        let has_groups = !point.group.tags().is_empty();
        self.low_result_levels.is_some_and(|low| {
            match (judged.cmp(&state.tracker.level()), distortion) {
                (Ordering::Less, _) => state.kept.is_none(),
                (Ordering::Equal, _) => false,
                (Ordering::Greater, Distortion::Low) => low[judged as usize - 1] && has_groups,
                (Ordering::Greater, Distortion::Outage) => low[judged as usize - 1],
                (Ordering::Greater, Distortion::Any) => has_groups,
            }
        })
    }

    /// Records the alert's new level, along with the tags and values of its data.
    fn record(
        &self,
        state: &mut AlertState,
        level: Level,
        subject: Subject<'_>,
        time: Time,
        out: &Out<'_>,
    ) -> LevelChange {
        let current = state.tracker.level();
        if level > current.min(state.tracker.published()) && !subject.is_late {
            self.update_gained_tags(state, subject.point);
        }
        if state.inhibition.is_none() && !self.alert.inhibits.is_empty() {
            // An edit may have added `inhibit` to a firing alert.
            self.inhibit(state, current != Level::Ok);
        }
        self.record_values(&mut state.values, level, subject.point, out);
        state.tracker.note_time(time, out.now());
        state.tracker.step(&self.rules, time, level)
    }

    fn record_values(&self, log: &mut ValueLog, level: Level, point: PointView<'_>, out: &Out<'_>) {
        let names = self.conditions_for(point.group).references();
        if let Some(ended) = log.record(level, point, names, || self.id(point))
            && let Some(id) = ended.id()
        {
            out.note_recovered(&self.task, id, &|| ended.explain(self.alert_for(point.group)));
        }
    }
}

#[cold]
fn defer(Subject { point, batch, .. }: Subject<'_>, out: &mut Out<'_>) {
    let message = match batch {
        Some(batch) => Message::Batch(batch.clone()),
        None => Message::Point(out.new_point(point.name, point.group, point.to_batch_point())),
    };
    out.defer(message);
}
