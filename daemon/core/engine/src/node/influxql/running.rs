//! Functions that produce a result for each point, with that point's time.
//!
//! State is kept per group and reset after each batch. `usePointTimes` has no effect. NaN and
//! infinities are skipped, because they would stay in the state.

use std::collections::VecDeque;

use model::{Batch, BatchPoint, Duration, Time, Value, ValueKind};

use super::{Call, add, subtract};
use crate::graph::Out;
use crate::message::PointView;
use crate::node::{Step, Transform};
use crate::snapshot::codec::codec;

#[derive(Clone, Copy)]
pub(super) enum Running {
    /// The time since the previous point, in whole units. Negative for a late point.
    Elapsed(Duration),
    /// The value minus the previous one. Skips a point with the same time as the previous one.
    Difference,
    /// The mean of the last n points as a float, starting with the n-th point.
    MovingAverage(usize),
    CumulativeSum,
}

pub(super) struct RunningFunctionNode {
    pub(super) function: Running,
    pub(super) call: Call,
}

#[derive(Clone, Default)]
pub(super) struct GroupState {
    kind: Option<ValueKind>,
    previous: Option<(Value, Time)>,
    sum: Option<Value>,
    window: VecDeque<Value>,
    /// The last result. As in the original, all functions but `difference` repeat it after an
    /// invalid point, with its old time.
    result: Option<(Value, Time)>,
}

codec!(GroupState { kind, previous, sum, window, result });

impl GroupState {
    fn step(&mut self, function: Running, value: &Value, time: Time) -> Option<Value> {
        // Saved state may hold NaN, and a sum can overflow.
        if !self.sum.as_ref().is_none_or(is_finite) {
            self.sum = None;
            self.window.retain(is_finite);
            self.window.iter().for_each(|value| add(&mut self.sum, value));
        }
        match function {
            Running::Elapsed(unit) => {
                let (_, then) = self.previous.replace((Value::Nil, time))?;
                Some(Value::Int(time.since(then).0 / unit.0))
            }
            Running::Difference
                if self.previous.as_ref().is_some_and(|(_, then)| *then == time) =>
            {
                None
            }
            Running::Difference => {
                let (previous, _) = self.previous.replace((value.clone(), time))?;
                subtract(value, &previous)
            }
            Running::MovingAverage(count) => {
                if self.window.len() == count {
                    self.sum = subtract(self.sum.as_ref()?, &self.window.pop_front()?);
                }
                self.window.push_back(value.clone());
                add(&mut self.sum, value);
                let mean = self.sum.as_ref()?.as_float()? / count as f64;
                (self.window.len() == count).then_some(Value::Float(mean))
            }
            Running::CumulativeSum => {
                add(&mut self.sum, value);
                self.sum.clone()
            }
        }
    }
}

fn is_finite(value: &Value) -> bool {
    !matches!(value, Value::Float(number) if !number.is_finite())
}

impl Transform for RunningFunctionNode {
    type State = GroupState;

    fn skips_late_points(&self) -> bool {
        matches!(self.function, Running::Elapsed(_) | Running::Difference)
    }

    fn rewind(state: &mut GroupState, by: Duration) {
        if let Some((_, time)) = &mut state.previous {
            *time = time.minus(by);
        }
    }

    fn apply(&mut self, state: &mut GroupState, point: PointView<'_>, out: &mut Out<'_>) -> Step {
        match self.call.input(point, &mut state.kind, out) {
            Some(value) if !is_finite(value) && !matches!(self.function, Running::Elapsed(_)) => {
                out.count_unusable_number();
                return Step::Drop;
            }
            Some(value) => {
                state.result = state.step(self.function, value, point.time).zip(Some(point.time));
            }
            None if matches!(self.function, Running::Difference) => return Step::Drop,
            None => {}
        }
        let Some((value, time)) = state.result.clone() else { return Step::Drop };
        let fields = self.call.output(value);
        let tags = point.group.tags().clone();
        Step::Replace(BatchPoint { fields, tags, time })
    }

    fn end_batch(state: &mut GroupState, batch: &mut Batch) {
        *state = GroupState::default();
        batch.tmax = batch.points.iter().map(|point| point.time).fold(batch.tmax, Time::max);
    }
}
