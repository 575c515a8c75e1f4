//! The arithmetic of aggregates and selectors. Ties and the times of results follow the original.

use std::cmp::Ordering::{Greater, Less};

use model::{Duration, Str, Tags, Time, Value, ValueKind};
use rustc_hash::FxHashSet;

use super::holt_winters::HoltWinters;
use super::{add, forecast, subtract};
use crate::column::{Reading, Selects};
use crate::selector::{Selector, order, total_order};
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder, codec};

#[derive(Clone, Copy)]
pub(super) enum Aggregate {
    /// 0 for an empty batch.
    Count,
    /// The float 0 for an empty batch.
    Sum,
    /// Always a float. Integers are summed as integers first.
    Mean,
    /// The maximum minus the minimum.
    Spread,
    /// The sample standard deviation. It is NaN for a single point, so no condition holds for it.
    Stddev,
    /// The middle value as a float, or the mean of the two middle values.
    Median,
    /// The most frequent value.
    Mode,
    /// One point per value, in order of the time at which each value first appeared.
    Distinct,
    Select(Selector),
    /// Selects the point with the rank `floor(n·p/100 + 0.5)`, if there is one.
    Percentile(f64),
    /// The points with the greatest values, greatest first. Of equal values the earlier comes
    /// first.
    Top(usize),
    /// Like `Top`, with the smallest values.
    Bottom(usize),
    HoltWinters(HoltWinters),
    /// The value of the least-squares line, `ahead` after the last point. The points must cover
    /// most of `period`, which is that of the batches.
    Forecast {
        ahead: Duration,
        period: Duration,
    },
}

impl Aggregate {
    /// True for NaN, if the other values still give a meaningful result. That isn't so for a sum.
    #[inline]
    pub(super) fn skips(self, value: &Value) -> bool {
        matches!(value, Value::Float(number) if number.is_nan())
            && matches!(
                self,
                Self::Mean | Self::Spread | Self::Stddev | Self::Median | Self::Forecast { .. }
            )
    }

    pub(super) fn reading(self, field: &Str) -> Reading {
        let selects = match self {
            Self::Select(selector) => Selects::Best(selector),
            Self::Percentile(_) => Selects::Any,
            _ => Selects::Nothing,
        };
        Reading { field: field.clone(), selects }
    }
}

/// A point that a selector may pass on.
#[derive(Clone)]
pub(super) struct Selected<P> {
    /// The value of the function's field.
    pub(super) value: Value,
    pub(super) time: Time,
    /// The point's fields and tags, or its index in the batch.
    pub(super) point: P,
}

codec!(Selected<P> { value, time, point });

#[derive(Clone)]
pub(super) struct Sample {
    pub(super) value: Value,
    pub(super) time: Time,
    /// `None` stands for the tags of the group.
    pub(super) tags: Option<Tags>,
}

codec!(Sample { value, time, tags });

impl Sample {
    pub(super) fn new(value: Value, time: Time) -> Self {
        Self { value, time, tags: None }
    }
}

pub(super) enum Outcome<P> {
    /// A computed value, and its time under `usePointTimes` if that is not the batch's time. As
    /// recorded from the original, it is either 1970 or the time of the only point.
    Value(Value, Option<Time>),
    Selected(Selected<P>),
    /// Emitted as a batch.
    Many(Vec<Sample>),
}

/// The state of a function over one batch, or one time of a stream. Each function uses only a few
/// fields.
#[derive(Clone, Default)]
pub(super) struct Accumulator<P> {
    /// The type of all values; `None` before the first.
    pub(super) kind: Option<ValueKind>,
    count: i64,
    sum: Option<Value>,
    /// Minimum and maximum.
    range: Option<(Value, Value)>,
    deviations: Deviations,
    samples: Vec<Sample>,
    /// All points for `percentile`, the best so far for other selectors.
    points: Vec<Selected<P>>,
    seen: FxHashSet<Key>,
}

codec!(Accumulator<P> { kind, count, sum, range, deviations, samples, points, seen });

/// The running mean, and the sum of squared deviations from it (Welford's algorithm).
#[derive(Clone, Copy, Default)]
struct Deviations {
    count: f64,
    mean: f64,
    squares: f64,
}

codec!(Deviations { count, mean, squares });

impl Deviations {
    fn with(self, value: f64) -> Self {
        let count = self.count + 1.0;
        let distance = value - self.mean;
        let mean = self.mean + distance / count;
        Self { count, mean, squares: self.squares + distance * (value - mean) }
    }
}

/// A hashable value.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Key {
    Number(u64),
    Text(Str),
}

impl Codec for Key {
    fn encode(&self, to: &mut Encoder<'_>) {
        match self {
            Self::Number(bits) => Value::Int(*bits as i64).encode(to),
            Self::Text(text) => Value::Str(text.clone()).encode(to),
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.read().map(|value| Self::from_value(&value))
    }

    fn heap_bytes(&self) -> usize {
        if let Self::Text(text) = self { text.heap_bytes() } else { 0 }
    }
}

impl Key {
    fn from_value(value: &Value) -> Self {
        match value {
            // Adding 0 makes 0 and -0 the same key.
            Value::Float(f) => Self::Number((f + 0.0).to_bits()),
            Value::Int(i) => Self::Number(*i as u64),
            Value::Bool(b) => Self::Number(u64::from(*b)),
            Value::Str(text) => Self::Text(text.clone()),
            Value::Nil | Value::Duration(_) => Self::Number(0),
        }
    }
}

impl Accumulator<usize> {
    /// The state after these values, if the function only does arithmetic. Much faster than adding
    /// them one by one. Returns `None` if some may have to be [skipped](Aggregate::skips).
    pub(super) fn from_floats(
        function: Aggregate,
        floats: impl ExactSizeIterator<Item = f64>,
    ) -> Option<Self> {
        let mut state = Self { count: floats.len() as i64, ..Self::default() };
        match function {
            Aggregate::Count => {}
            Aggregate::Sum | Aggregate::Mean => {
                state.sum = Some(Value::Float(floats.fold(0.0, |sum, value| sum + value)));
            }
            Aggregate::Stddev => state.deviations = floats.fold(state.deviations, Deviations::with),
            _ => return None,
        }
        let result = state.sum.clone().unwrap_or(Value::Float(state.deviations.squares));
        (!function.skips(&result)).then_some(state)
    }
}

impl<P> Accumulator<P> {
    #[inline]
    pub(super) fn add(
        &mut self,
        function: Aggregate,
        value: &Value,
        time: Time,
        tags: &Tags,
        point: impl FnOnce() -> P,
    ) {
        let sample = || Sample::new(value.clone(), time);
        let selected = || Selected { value: value.clone(), time, point: point() };
        self.count += 1;
        match function {
            Aggregate::Count => {}
            Aggregate::Sum | Aggregate::Mean => add(&mut self.sum, value),
            Aggregate::Spread => {
                let (low, high) = self.range.get_or_insert_with(|| (value.clone(), value.clone()));
                for (bound, beyond) in [(low, Less), (high, Greater)] {
                    // Nothing compares with NaN, so such a bound would never be replaced otherwise.
                    if order(value, bound) == Some(beyond)
                        || bound.as_float().is_some_and(f64::is_nan)
                    {
                        *bound = value.clone();
                    }
                }
            }
            Aggregate::Stddev => {
                self.deviations = self.deviations.with(value.as_float().unwrap_or_default());
            }
            Aggregate::Median
            | Aggregate::Mode
            | Aggregate::HoltWinters(_)
            | Aggregate::Forecast { .. } => {
                self.samples.push(sample());
            }
            Aggregate::Distinct => {
                let is_new = self.seen.insert(Key::from_value(value));
                if is_new {
                    self.samples.push(sample());
                }
            }
            Aggregate::Select(selector) => {
                let beats =
                    |best: &Selected<P>| selector.prefers((value, time), (&best.value, best.time));
                if self.points.first().is_none_or(beats) {
                    self.points.clear();
                    self.points.push(selected());
                }
            }
            Aggregate::Percentile(_) => self.points.push(selected()),
            Aggregate::Top(count) | Aggregate::Bottom(count) => {
                self.samples.push(Sample { tags: Some(tags.clone()), ..sample() });
                // Trimming only at twice the count bounds the memory without ranking the samples at
                // each point.
                if self.samples.len() / 2 > count.max(32) {
                    keep_best(function, count, &mut self.samples);
                }
            }
        }
    }

    pub(super) fn finish(self, function: Aggregate) -> Option<Outcome<P>> {
        let Self { count, sum, range, deviations, mut samples, mut points, .. } = self;
        let float = |number: f64| Outcome::Value(Value::Float(number), None);
        Some(match function {
            Aggregate::Count => Outcome::Value(Value::Int(count), None),
            // With `usePointTimes`, the original dates a sum 1970.
            Aggregate::Sum => Outcome::Value(sum.unwrap_or(Value::Float(0.0)), Some(Time(0))),
            _ if count == 0 => return None,
            Aggregate::Mean => float(sum?.as_float()? / count as f64),
            Aggregate::Spread => {
                Outcome::Value(range.and_then(|(low, high)| subtract(&high, &low))?, None)
            }
            Aggregate::Stddev => float((deviations.squares / (count - 1) as f64).sqrt()),
            Aggregate::Median => median(samples)?,
            Aggregate::Mode => mode(samples)?,
            Aggregate::Distinct => {
                samples.sort_by(|a, b| a.time.cmp(&b.time).then(total_order(&a.value, &b.value)));
                Outcome::Many(samples)
            }
            Aggregate::Select(_) => Outcome::Selected(points.pop()?),
            Aggregate::Percentile(percent) => Outcome::Selected(percentile(points, percent)?),
            Aggregate::Top(count) | Aggregate::Bottom(count) => {
                keep_best(function, count, &mut samples);
                Outcome::Many(samples)
            }
            Aggregate::Forecast { period, .. } if !forecast::has_enough(&samples, period) => {
                return None;
            }
            Aggregate::Forecast { ahead, .. } => float(forecast::linear(&samples, ahead)?),
            Aggregate::HoltWinters(model) => {
                Outcome::Many(model.forecast(&samples).unwrap_or_default())
            }
        })
    }
}

/// The index of a percentile among `count` sorted points.
pub(super) fn percentile_rank(count: usize, percent: f64) -> Option<usize> {
    let rank = (count as f64 * percent / 100.0 + 0.5).floor() as usize;
    rank.checked_sub(1).filter(|rank| *rank < count)
}

/// Points with equal values rank in order of arrival.
fn percentile<P>(mut points: Vec<Selected<P>>, percent: f64) -> Option<Selected<P>> {
    let rank = percentile_rank(points.len(), percent)?;
    let mut indexes: Vec<usize> = (0..points.len()).collect();
    let (_, index, _) = indexes.select_nth_unstable_by(rank, |a, b| {
        total_order(&points[*a].value, &points[*b].value).then(a.cmp(b))
    });
    Some(points.swap_remove(*index))
}

/// Sorts the samples of `top` or `bottom` and keeps the first `count`.
fn keep_best(function: Aggregate, count: usize, samples: &mut Vec<Sample>) {
    samples.sort_by(|a, b| {
        let (low, high) = if matches!(function, Aggregate::Top(_)) { (b, a) } else { (a, b) };
        total_order(&low.value, &high.value).then(a.time.cmp(&b.time))
    });
    samples.truncate(count);
}

fn median<P>(mut samples: Vec<Sample>) -> Option<Outcome<P>> {
    let compare = |a: &Sample, b: &Sample| total_order(&a.value, &b.value);
    let count = samples.len();
    let (_, low, above) = samples.select_nth_unstable_by((count - 1) / 2, compare);
    let mut median = low.value.as_float()?;
    if count.is_multiple_of(2) {
        let high = above.iter().min_by(|a, b| compare(a, b))?;
        median += subtract(&high.value, &low.value)?.as_float()? / 2.0;
    }
    let time = (count == 1 && low.value.kind() == ValueKind::Float).then_some(low.time);
    Some(Outcome::Value(Value::Float(median), time))
}

/// Walks the sorted values. A value takes the lead when its run is longer than the leader's, or
/// equally long and began no later than the leader's run ended.
fn mode<P>(mut samples: Vec<Sample>) -> Option<Outcome<P>> {
    samples.sort_by(|a, b| total_order(&a.value, &b.value));
    let mut leader = samples.first()?;
    let mut longest = 0;
    let mut run_start = leader;
    let mut run = 0;
    for sample in &samples {
        if sample.value != run_start.value {
            run_start = sample;
            run = 1;
            continue;
        }
        run += 1;
        if run > longest || (run == longest && run_start.time <= leader.time) {
            leader = sample;
            longest = run;
        }
    }
    Some(Outcome::Value(leader.value.clone(), (samples.len() == 1).then_some(leader.time)))
}
