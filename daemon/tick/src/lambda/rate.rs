//! `rate`: the increase of a counter per second.
//!
//! All counters of a lambda are read before it is evaluated, so that `AND` and `OR` hide no point from them.

use std::collections::BTreeMap;

use model::{Str, Time};
use serde::{Deserialize, Serialize};

use super::function::{Body, Function, function};
use super::{EvalError, Found, FunctionState, LKind as K, Scope};
use crate::ast::{Call, Expr, ExprKind};

const NAME: &str = "rate";

pub(super) const ALL: &[Function] =
    &[function(NAME, &[(&[K::Float], K::Float), (&[K::Int], K::Float)], Body::Rate)];

/// The rate of each counter that the point has.
pub(super) type Rates<'a> = Vec<(&'a str, f64)>;

/// The last reading of each counter, by [`Scope::counter_id`].
pub(super) type Readings = BTreeMap<u64, Reading>;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Reading {
    time: Time,
    value: f64,
    /// `None` if there was no earlier reading.
    rate: Option<f64>,
}

impl Reading {
    fn next(last: Option<Self>, time: Time, value: f64) -> Self {
        match last {
            // A point may be evaluated more than once.
            Some(last) if last.time == time => last,
            Some(last) if last.time < time => {
                let increase = if value < last.value { value } else { value - last.value };
                Self { time, value, rate: Some(increase / time.since(last.time).as_secs_f64()) }
            }
            // Starting over at an earlier time keeps a point from the future from blocking all others.
            _ => Self { time, value, rate: None },
        }
    }
}

/// Rejects a `rate` of anything but a field, because each counter has its own resets.
pub(super) fn check_argument(call: &Call) -> Result<(), String> {
    if &*call.name == NAME && counter_of(call).is_none() {
        return Err(r#"rate takes one field in double quotes, such as rate("requests")"#.to_owned());
    }
    Ok(())
}

/// The fields of all calls of `rate`.
pub(super) fn counters(expr: &Expr) -> impl Iterator<Item = &Str> {
    expr.walk().filter_map(|expr| match &expr.kind {
        ExprKind::Call(call) if &*call.name == NAME => counter_of(call),
        _ => None,
    })
}

fn counter_of(call: &Call) -> Option<&Str> {
    match &call.args[..] {
        [Expr { kind: ExprKind::Reference(name), .. }] => Some(name),
        _ => None,
    }
}

/// Reads the counters of a point. One that is missing or not a number is left to the evaluation, which reports it.
pub(super) fn read<'a>(
    counters: &'a [Str],
    state: &mut FunctionState,
    scope: &impl Scope,
) -> Result<Rates<'a>, EvalError> {
    let mut rates = Rates::new();
    let mut is_first = false;
    for name in counters {
        let value = match scope.lookup(name) {
            Found::Value(value) => value.as_float(),
            Found::Computed(value) => value.clone().into_field().and_then(|it| it.as_float()),
            _ => None,
        };
        let Some((value, time)) = value.zip(scope.time()) else { continue };
        let readings = &mut state.memory().readings;
        let id = scope.counter_id(name);
        let reading = Reading::next(readings.get(&id).copied(), time, value);
        readings.insert(id, reading);
        match reading.rate {
            Some(rate) => rates.push((name, rate)),
            None => is_first = true,
        }
    }
    if is_first { Err(EvalError::FirstReading) } else { Ok(rates) }
}
