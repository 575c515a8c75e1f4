//! `rate`: the increase of a counter per second, since the previous point or over a period.
//!
//! All counters of a lambda are read before it is evaluated, so that `AND` and `OR` hide no point
//! from them.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

use super::function::{Body, Function, function};
use super::{EvalError, Found, FunctionState, LKind as K, Scope};
use crate::ast::{Call, Expr, ExprKind};

const NAME: &str = "rate";

pub(super) const ALL: &[Function] = &[function(
    NAME,
    &[
        (&[K::Float], K::Float),
        (&[K::Int], K::Float),
        (&[K::Float, K::Duration], K::Float),
        (&[K::Int, K::Duration], K::Float),
    ],
    Body::Rate,
)];

/// A counter keeps about this many readings for its period, which bounds its memory.
const STEPS: i64 = 10;

/// The value at which a 32-bit counter wraps around to zero.
const WRAP: f64 = 4_294_967_296.0;

/// A decrease is a wraparound if the rate that this implies differs from the previous one by at
/// most this factor.
const WRAP_TOLERANCE: f64 = 2.0;

/// True if data that spans `covered` is enough to judge a period: three quarters of it. Less would
/// turn a single event into a high rate, or into a steep trend.
pub fn covers_most(covered: Duration, period: Duration) -> bool {
    covered.0 >= period.0 - period.0 / 4
}

/// The arguments of a call of `rate`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Counter {
    pub(super) field: Str,
    /// The span over which the rate is taken. Zero means since the previous point.
    pub(super) period: Duration,
}

/// The rate of each counter that the point has.
pub(super) type Rates<'a> = Vec<(&'a Counter, f64)>;

/// The last reading of each counter, by [`Scope::counter_id`] and period.
pub(super) type Readings = BTreeMap<u64, Reading>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Reading {
    time: Time,
    value: f64,
    /// `None` until there is an earlier reading, and the readings cover most of the period.
    rate: Option<f64>,
    /// For a period: the times of some earlier readings, oldest first, each with the increase since
    /// then.
    earlier: Vec<(Time, f64)>,
}

impl Reading {
    fn first(time: Time, value: f64) -> Self {
        Self { time, value, rate: None, earlier: Vec::new() }
    }

    fn advance(&mut self, time: Time, value: f64, period: Duration) {
        match time.cmp(&self.time) {
            // A point may be evaluated more than once.
            Ordering::Equal => {}
            // Starting over at an earlier time keeps a point from the future from blocking all
            // others.
            Ordering::Less => *self = Self::first(time, value),
            Ordering::Greater => {
                let increase = self.increase_until(time, value);
                let (since, increase) = match period {
                    Duration(0) => (self.time, increase),
                    _ => self.add_to_period(time, increase, period),
                };
                let covered = time.since(since);
                self.rate = covers_most(covered, period).then(|| increase / covered.as_secs_f64());
                self.time = time;
                self.value = value;
            }
        }
    }

    /// A counter that has decreased was reset, and has counted from zero. But it has wrapped around
    /// if it has 32 bits, and its previous rate would have taken it about there.
    fn increase_until(&self, time: Time, value: f64) -> f64 {
        if value >= self.value {
            return value - self.value;
        }
        let wrapped = WRAP - self.value + value;
        let implied = wrapped / time.since(self.time).as_secs_f64();
        let is_close =
            |rate: f64| (rate / WRAP_TOLERANCE..=rate * WRAP_TOLERANCE).contains(&implied);
        // The rate of late may be far from that of the whole period, and the reverse.
        let rate_since =
            |(then, increase): &(Time, f64)| increase / self.time.since(*then).as_secs_f64();
        let mut rates = self.rate.into_iter().chain(self.earlier.last().map(rate_since));
        if self.value < WRAP && rates.any(is_close) { wrapped } else { value }
    }

    /// Returns the latest reading that is at least a period old, or else the first, and the
    /// increase since then.
    fn add_to_period(&mut self, time: Time, increase: f64, period: Duration) -> (Time, f64) {
        let step = Duration(period.0 / STEPS);
        if self.earlier.last().is_none_or(|(last, _)| self.time.since(*last) >= step) {
            self.earlier.push((self.time, 0.0));
        }
        self.earlier.iter_mut().for_each(|(_, total)| *total += increase);
        let old = self.earlier.partition_point(|(then, _)| time.since(*then) >= period);
        self.earlier.drain(..old.saturating_sub(1));
        self.earlier[0]
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.earlier.capacity() * size_of::<(Time, f64)>()
    }
}

/// Rejects a `rate` of anything but a field, because each counter has its own resets.
pub(super) fn check_argument(call: &Call) -> Result<(), String> {
    if &*call.name == NAME && counter_of(call).is_none() {
        let text = r#"rate takes a field in double quotes and an optional period, such as rate("requests", 5m)"#;
        return Err(text.to_owned());
    }
    Ok(())
}

/// The arguments of all calls of `rate`, except those that an aggregate evaluates.
pub(super) fn counters(expr: &Expr) -> impl Iterator<Item = Counter> {
    super::outside_aggregates(expr).filter_map(|expr| match &expr.kind {
        ExprKind::Call(call) if &*call.name == NAME => counter_of(call),
        _ => None,
    })
}

/// The longest period of the calls of `rate`, or `None` if there are no such calls.
pub fn rate_period(expr: &Expr) -> Option<Duration> {
    counters(expr).map(|counter| counter.period).max()
}

fn counter_of(call: &Call) -> Option<Counter> {
    let (Expr { kind: ExprKind::Reference(field), .. }, rest) = call.args.split_first()? else {
        return None;
    };
    let period = match rest {
        [] => Duration(0),
        [Expr { kind: ExprKind::Duration { value, .. }, .. }] if value.0 >= 0 => *value,
        _ => return None,
    };
    Some(Counter { field: field.clone(), period })
}

/// Reads the counters of a point. One that is missing or not a number is left to the evaluation,
/// which reports it.
pub(super) fn read<'a>(
    counters: &'a [Counter],
    state: &mut FunctionState,
    scope: &impl Scope,
) -> Result<Rates<'a>, EvalError> {
    let mut rates = Rates::new();
    let mut is_first = false;
    for counter @ Counter { field: name, period } in counters {
        let value = match scope.lookup(name) {
            Found::Value(value) => value.as_float(),
            Found::Computed(value) => value.clone().into_field().and_then(|field| field.as_float()),
            _ => None,
        };
        let Some((value, time)) = value.zip(scope.time()) else { continue };
        if !value.is_finite() {
            rates.push((counter, f64::NAN));
            continue;
        }
        let readings = &mut state.memory().readings;
        let id = scope.counter_id(name).wrapping_add_signed(period.0);
        let reading = readings.entry(id).or_insert_with(|| Reading::first(time, value));
        reading.advance(time, value, *period);
        match reading.rate {
            Some(rate) => rates.push((counter, rate)),
            None => is_first = true,
        }
    }
    if is_first { Err(EvalError::FirstReading) } else { Ok(rates) }
}
