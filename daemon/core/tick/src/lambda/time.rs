//! Time functions: `now`, `unixNano`, and the parts of a time in the member's zone.

use super::function::{Body, Function, Signature, function, invalid_arguments};
use super::{LKind as K, LValue};

const PART: &[Signature] = &[(&[K::Time], K::Int)];

pub(super) const ALL: &[Function] = &[
    function("now", &[(&[], K::Time)], Body::Env(|_, env| Ok(LValue::Time(env.now)))),
    function("unixNano", PART, Body::Pure(unix_nano)),
    function("minute", PART, Body::TimePart(|at| at.minute().into())),
    function("hour", PART, Body::TimePart(|at| at.hour().into())),
    function("weekday", PART, Body::TimePart(|at| at.weekday().to_sunday_zero_offset().into())),
    function("day", PART, Body::TimePart(|at| at.day().into())),
    function("month", PART, Body::TimePart(|at| at.month().into())),
    function("year", PART, Body::TimePart(|at| at.year().into())),
];

fn unix_nano(args: &[LValue]) -> Result<LValue, String> {
    let [LValue::Time(time)] = args else { return Err(invalid_arguments()) };
    Ok(LValue::Int(time.0))
}
