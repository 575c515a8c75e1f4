//! Follows one aggregate in one group: evaluates its argument, and knows whether it has enough
//! history.

use model::{Duration, Str, Time, Value};
use rustc_hash::FxHashMap;
use tick::ast::ExprKind;
use tick::lambda::{Aggregate, PointScope, Reduction, Scope as _};
use tick::limit::Work;

use super::buckets::Buckets;
use crate::graph::Out;
use crate::lambda::{EvalError, Expected, Expression, FunctionState, LValue};
use crate::message::PointView;
use crate::snapshot::codec::codec;
use crate::task::Settings;

/// An aggregate with its compiled argument.
pub(super) struct Formula {
    pub(super) aggregate: Aggregate,
    argument: Expression,
    /// Set if the argument is just a name.
    field: Option<Str>,
}

impl Formula {
    pub(super) fn compile(aggregate: &Aggregate, settings: &Settings) -> Result<Self, String> {
        let argument = Expression::compile(&aggregate.argument, Expected::Any, settings)
            .map_err(|error| format!("Failed to compile {}: {error}", aggregate.name))?;
        let field = match &aggregate.argument.expr.kind {
            ExprKind::Reference(name) => Some(name.clone()),
            _ => None,
        };
        Ok(Self { aggregate: aggregate.clone(), argument, field })
    }

    /// Returns `None` if the aggregate skips the point. A missing field is no error, because the
    /// series of a group may have different ones.
    #[inline]
    fn value(
        &self,
        point: PointView<'_>,
        state: &mut FunctionState,
        out: &mut Out<'_>,
    ) -> Option<f64> {
        let Aggregate { name, reduction, .. } = &self.aggregate;
        let is_count = *reduction == Reduction::Count;
        let number = match self.field.as_ref().and_then(|name| point.fields.get(name)) {
            Some(Value::Float(number)) => *number,
            Some(Value::Int(number)) => *number as f64,
            _ if self.argument.skips(out) => return None,
            _ => {
                match self.argument.evaluate(point, &[], out.script_now(), &Work::default(), state)
                {
                    Ok(LValue::Float(number)) => number,
                    Ok(LValue::Int(number)) => number as f64,
                    Ok(LValue::Bool(false)) if is_count => return None,
                    Ok(LValue::Bool(holds)) => f64::from(holds),
                    Ok(_) if is_count => 1.0,
                    Ok(other) => {
                        out.error(format_args!(
                            "{name} needs a number, but got a {}",
                            other.kind()
                        ));
                        return None;
                    }
                    Err(EvalError::Missing(_)) => return None,
                    Err(error) => {
                        self.argument.report(&error, point, name, out);
                        return None;
                    }
                }
            }
        };
        number.is_finite().then_some(if is_count { 1.0 } else { number })
    }
}

/// A point as all aggregates of its group get it.
pub(super) struct Sample<'a> {
    pub(super) point: PointView<'a>,
    /// The time at which it counts.
    pub(super) time: Time,
    /// The previous reading of a counter counts for at least this long.
    pub(super) reading_age: Duration,
    /// Caches a hash of its tags.
    pub(super) series: Option<u64>,
}

#[derive(Clone)]
pub(super) struct Tracker {
    /// The name of its aggregate.
    pub(super) name: Str,
    /// The time since which it has had the points of its group, without a long outage.
    since: Time,
    /// The time since which it would have had them, if there had been any.
    watching_since: Time,
    pub(super) buckets: Buckets,
    functions: FunctionState,
    /// For an increase: the last reading of each series.
    readings: Option<Box<FxHashMap<u64, (Time, f64)>>>,
}

codec!(Tracker { name, since, watching_since, buckets, functions, readings });

/// The `since` of a tracker that has had no point.
const NOT_YET: Time = Time(i64::MAX);

/// With points at this many times, a series shows whether it's sampled.
const FEW_BUCKETS: usize = 3;

impl Tracker {
    pub(super) fn new(name: Str, watching_since: Time) -> Self {
        Self {
            name,
            since: NOT_YET,
            watching_since,
            buckets: Buckets::default(),
            functions: FunctionState::default(),
            readings: None,
        }
    }

    /// Returns false if the point is too old to count.
    #[inline]
    pub(super) fn add(
        &mut self,
        formula: &Formula,
        sample: &mut Sample<'_>,
        out: &mut Out<'_>,
    ) -> bool {
        if self.since == NOT_YET {
            self.since = sample.time;
        }
        let aggregate = &formula.aggregate;
        let mut value = formula.value(sample.point, &mut self.functions, out);
        if aggregate.reduction == Reduction::Increase {
            value = value.and_then(|reading| self.increase(reading, aggregate.period, sample));
        }
        value.is_none_or(|value| self.buckets.add(aggregate, sample.time, value))
    }

    /// The increase of a series' counter since its previous reading. A counter that has decreased
    /// was reset, and has counted from zero.
    fn increase(&mut self, value: f64, period: Duration, sample: &mut Sample<'_>) -> Option<f64> {
        let PointView { fields, tags, .. } = sample.point;
        let time = sample.time;
        let series =
            *sample.series.get_or_insert_with(|| PointScope { fields, tags, time }.counter_id(""));
        let readings = self.readings.get_or_insert_default();
        let Some(last) = readings.get_mut(&series) else {
            if readings.len().is_power_of_two() {
                readings.retain(|_, (then, _)| time.since(*then) <= period);
            }
            readings.insert(series, (time, value));
            return None;
        };

        // The later reading has already counted the increase up to a late one.
        let (then, before) = *last;
        if time < then {
            return None;
        }
        *last = (time, value);
        let increase = if value >= before { value - before } else { value };
        (time.since(then) <= period.max(sample.reading_age)).then_some(increase)
    }

    /// Starts the history over if an outage that lasted this long has left too little of it. A
    /// counter makes up for an outage that is shorter than the period.
    pub(super) fn note_outage(&mut self, aggregate: &Aggregate, length: Duration, end: Time) {
        let period = aggregate.period.0;
        let limit = if aggregate.reduction == Reduction::Increase { period } else { period / 4 };
        if length.0 > limit && self.since != NOT_YET {
            self.since = self.since.max(end);
        }
    }

    /// The time from which the aggregate has a whole period of history. After `silent_since`, a lack
    /// of points is no lack of history.
    #[inline]
    pub(super) fn known_from(&self, aggregate: &Aggregate, silent_since: Option<Time>) -> Time {
        let needs_points = match aggregate.reduction {
            Reduction::Increase | Reduction::Forecast => true,
            // The very first samples of a measurement can't be told from events.
            Reduction::Mean => self.buckets.len() < FEW_BUCKETS,
            // These need only the knowledge that there were no earlier points.
            Reduction::Sum | Reduction::Count | Reduction::Min | Reduction::Max => false,
        };
        let silent_since = silent_since.filter(|_| !needs_points);
        let watched = silent_since.map_or(NOT_YET, |since| since.max(self.watching_since));
        self.since.min(watched).plus(aggregate.period)
    }

    /// True if `other` lacks a whole period at this time, and this one has more.
    pub(super) fn knows_more(&self, other: &Self, period: Duration, time: Time) -> bool {
        self.since < other.since && time.since(other.since) < period
    }

    pub(super) fn rewind(&mut self, by: Duration, period: Duration) {
        if self.since != NOT_YET {
            self.since = self.since.minus(by);
        }
        self.watching_since = self.watching_since.minus(by);
        self.buckets.rewind(by, period);
        let readings = self.readings.iter_mut().flat_map(|readings| readings.values_mut());
        readings.for_each(|(time, _)| *time = time.minus(by));
    }
}
