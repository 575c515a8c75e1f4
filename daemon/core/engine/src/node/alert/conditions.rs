//! The conditions of an alert node, and how they determine the next level.

use std::ops::Range;

use alert::Level;
use model::Str;
use tick::Lambda;

use super::Alert;
use super::repeats;
use crate::graph::Out;
use crate::lambda::{Expected, Expression, FunctionState, Undecided};
use crate::message::PointView;
use crate::node::StartContext;
use crate::snapshot::codec::codec;
use crate::task::Settings;

const CONTEXT: &str = "error evaluating expression for level";

/// The compiled conditions and reset conditions for INFO, WARNING and CRITICAL.
#[derive(Default)]
pub(super) struct Conditions {
    enter: [Option<Box<Expression>>; 3],
    reset: [Option<Box<Expression>>; 3],
    /// One of the conditions calls `rate`.
    has_counters: bool,
    /// The levels that a window can't raise until it's full: see [`crate::Plan::levels_at_zero`].
    levels_at_zero: [bool; 3],
    /// The names that the conditions read, if they only test them for equality or a pattern.
    state_names: Vec<Str>,
}

/// The level that the conditions give to a point or a batch.
#[derive(Clone, Copy, Default)]
pub(super) struct Judgement {
    pub(super) level: Level,
    /// For INFO, WARNING and CRITICAL: true if the condition had no result.
    pub(super) undecided: [bool; 3],
}

/// The state of the stateful functions in the conditions, for one alert.
#[derive(Clone, Default)]
pub(super) struct ConditionState {
    enter: [FunctionState; 3],
    reset: [FunctionState; 3],
}

codec!(ConditionState { enter, reset });

impl ConditionState {
    pub(super) fn is_empty(&self) -> bool {
        self.enter.iter().chain(&self.reset).all(FunctionState::is_empty)
    }

    /// Drops the state of each condition for which `keeps` is false, in the order of
    /// [`Alert::function_calls`].
    pub(super) fn retain(&mut self, keeps: &[bool]) {
        let states = self.enter.iter_mut().chain(&mut self.reset);
        for (state, is_kept) in states.zip(keeps) {
            if !is_kept {
                *state = FunctionState::default();
            }
        }
    }
}

impl Conditions {
    /// Compiles the conditions of a node, or of one of its variants.
    pub(super) fn start(alert: &Alert, start: &StartContext<'_>) -> Result<Self, String> {
        let mut conditions = Self::compile(alert, start.settings)?;
        if start.lateness().0 > 0 {
            conditions.levels_at_zero = start.plan.levels_at_zero(start.name, alert);
        }
        Ok(conditions)
    }

    /// A reset condition is ignored if its level has no condition.
    pub(super) fn compile(alert: &Alert, settings: &Settings) -> Result<Self, String> {
        let mut conditions = Self::default();
        for (i, name) in ["info", "warn", "crit"].into_iter().enumerate() {
            let compile = |lambda: &Lambda, suffix: &str| {
                Expression::compile(lambda, Expected::Bool, settings).map(Box::new).map_err(|e| {
                    format!("Failed to compile stateful expression for {name}{suffix}: {e}")
                })
            };
            let Some(lambda) = &alert.conditions[i] else { continue };
            conditions.enter[i] = Some(compile(lambda, "")?);
            conditions.reset[i] =
                alert.resets[i].as_ref().map(|reset| compile(reset, "Reset")).transpose()?;
        }
        let mut all = conditions.enter.iter().chain(&conditions.reset).flatten();
        conditions.has_counters = all.any(|condition| condition.has_counters());
        if alert
            .conditions
            .iter()
            .flatten()
            .all(|lambda| repeats::tests_only_equality(&lambda.expr))
        {
            conditions.state_names = conditions.references().cloned().collect();
        }
        Ok(conditions)
    }

    /// See [`repeats::state_of`].
    pub(super) fn state_of(&self, point: PointView<'_>) -> u16 {
        repeats::state_of(&self.state_names, point)
    }

    /// The fields and tags that the conditions refer to, highest level first, with repetitions.
    pub(super) fn references(&self) -> impl Iterator<Item = &Str> {
        self.enter.iter().rev().flatten().flat_map(|condition| condition.references())
    }

    /// Like [`Self::next_level`], and tells which conditions had no result.
    pub(super) fn judge(
        &self,
        point: PointView<'_>,
        current: Level,
        state: &mut ConditionState,
        out: &mut Out<'_>,
    ) -> Option<Judgement> {
        out.note_judged(point);
        if self.has_counters {
            let states = state.enter.iter_mut().chain(&mut state.reset);
            for (condition, state) in self.enter.iter().chain(&self.reset).zip(states) {
                if let Some(condition) = condition
                    && !condition.skips(out)
                {
                    condition.read_counters(point, state);
                }
            }
        }
        let mut undecided = [false; 3];
        let level = self.next_level(point, current, state, &mut undecided, out)?;
        Some(Judgement { level, undecided })
    }

    /// Returns the level after a point. Returns `None` if the condition or reset of the current
    /// level has no result, or the level to fall to is unknown, so that the level stays. Any other
    /// condition without a result counts as false.
    ///
    /// If the current level's condition is false, it is evaluated twice: before and after the
    /// reset. Stateful functions depend on that (recorded case `alert__stateful_condition`).
    fn next_level(
        &self,
        point: PointView<'_>,
        current: Level,
        state: &mut ConditionState,
        undecided: &mut [bool; 3],
        out: &mut Out<'_>,
    ) -> Option<Level> {
        // The condition of level number n has the index n - 1.
        let above = current as usize;
        let higher = self.highest_true(above..self.enter.len(), true, point, state, undecided, out);
        let higher = higher.unwrap_or(Level::Ok);
        if higher != Level::Ok || current == Level::Ok {
            return Some(higher);
        }
        let mut test =
            |condition: &Option<Box<Expression>>, state: &mut FunctionState, unset: bool| {
                condition.as_ref().map_or(Some(unset), |condition| {
                    condition.decide(point, state, CONTEXT, out).ok()
                })
            };
        let i = above - 1;
        if test(&self.enter[i], &mut state.enter[i], false)?
            || !test(&self.reset[i], &mut state.reset[i], true)?
        {
            return Some(current);
        }
        self.highest_true(0..above, false, point, state, undecided, out)
    }

    /// Returns `None` if no condition is true, and one is unknown.
    fn highest_true(
        &self,
        indexes: Range<usize>,
        would_raise: bool,
        point: PointView<'_>,
        state: &mut ConditionState,
        undecided: &mut [bool; 3],
        out: &mut Out<'_>,
    ) -> Option<Level> {
        let mut is_unknown = false;
        for i in indexes.rev() {
            let Some(condition) = &self.enter[i] else { continue };
            let result = condition.decide(point, &mut state.enter[i], CONTEXT, out);
            let waits = result == Ok(true) && would_raise && self.waits_for_window(i, out);
            undecided[i] = waits || result.is_err();
            if result == Ok(true) && !waits {
                return Some(Level::ALL[i + 1]);
            }
            is_unknown |= result == Err(Undecided::Unknown);
        }
        (!is_unknown).then_some(Level::Ok)
    }

    /// True if the condition with this index may hold only because a total lacks points.
    fn waits_for_window(&self, index: usize, out: &Out<'_>) -> bool {
        self.levels_at_zero[index] && out.is_short() && out.acts_on_silence()
    }
}
