//! Methods of times and durations.

use jiff::tz::TimeZone;

use crate::datum::Datum;
use crate::{Value, time_format};

const MONTHS: &str =
    "January February March April May June July August September October November December";

const DAYS: &str = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday";

/// Methods that take one argument; the others take none.
const WITH_ARGUMENT: [&str; 8] =
    ["Format", "Add", "Sub", "After", "Before", "Equal", "Truncate", "Round"];

/// The result of a method; `None` if there is no such method.
type Called<'a> = Result<Option<Datum<'a>>, String>;

/// Calls a method. `zone` is the zone of `.Local`.
pub(super) fn call<'a>(
    value: &Datum<'a>,
    name: &str,
    args: &[Datum<'a>],
    zone: &'a TimeZone,
) -> Called<'a> {
    let want = usize::from(WITH_ARGUMENT.contains(&name));
    let got = args.len();
    if got != want {
        return Err(format!("wrong number of args for {name}: want {want} got {got}"));
    }
    match value {
        Datum::Value(Value::Time(_) | Value::Duration(_) | Value::Named { .. })
        | Datum::Local(..)
            if name == "String" =>
        {
            Ok(Some(Datum::text(value.to_string())))
        }
        Datum::Value(Value::Time(at)) | Datum::Local(at, _) if name == "Local" => {
            Ok(Some(Datum::Local(*at, zone)))
        }
        Datum::Value(Value::Time(at)) => time_method(*at, None, name, args),
        Datum::Local(at, zone) => time_method(*at, Some(zone), name, args),
        Datum::Value(Value::Duration(nanos)) => duration_method(*nanos, name, args),
        _ => Ok(None),
    }
}

fn duration_method<'a>(nanos: i64, name: &str, args: &[Datum<'a>]) -> Called<'a> {
    // Go converts the whole units and the remainder separately, which affects the last digits.
    let in_unit = |unit: i64| (nanos / unit) as f64 + (nanos % unit) as f64 / unit as f64;
    let truncate = |nanos: i64, unit: i64| if unit > 0 { nanos - nanos % unit } else { nanos };
    Ok(Some(Datum::Value(match name {
        "Hours" => Value::Float(in_unit(3_600_000_000_000)),
        "Minutes" => Value::Float(in_unit(60_000_000_000)),
        "Seconds" => Value::Float(in_unit(1_000_000_000)),
        "Milliseconds" => Value::Int(nanos / 1_000_000),
        "Microseconds" => Value::Int(nanos / 1_000),
        "Nanoseconds" => Value::Int(nanos),
        "Truncate" => Value::Duration(truncate(nanos, duration(&args[0])?)),
        "Round" => {
            let unit = duration(&args[0])?.max(0);
            Value::Duration(truncate(nanos.saturating_add(unit / 2 * nanos.signum()), unit))
        }
        _ => return Ok(None),
    })))
}

fn time_method<'a>(
    at: i64,
    zone: Option<&'a TimeZone>,
    name: &str,
    args: &[Datum<'a>],
) -> Called<'a> {
    let moment = time_format::zoned(at, zone);
    let int64 = |value: i64| Datum::Value(Value::Int(value));
    let named = |names: &'static str, number: i8, first: i8, type_name| {
        let name = names.split(' ').nth((number - first) as usize).unwrap_or_default();
        Datum::Value(Value::Named { number: number.into(), name, type_name })
    };
    Ok(Some(match name {
        "Unix" => int64(at.div_euclid(1_000_000_000)),
        "UnixMilli" => int64(at.div_euclid(1_000_000)),
        "UnixMicro" => int64(at.div_euclid(1_000)),
        "UnixNano" => int64(at),
        "Format" => Datum::text(time_format::format(&moment, args[0].as_str()?)),
        "UTC" => Datum::Value(Value::Time(at)),
        "Year" => Datum::Int(moment.year().into()),
        "Month" => named(MONTHS, moment.month(), 1, "time.Month"),
        "Day" => Datum::Int(moment.day().into()),
        "Hour" => Datum::Int(moment.hour().into()),
        "Minute" => Datum::Int(moment.minute().into()),
        "Second" => Datum::Int(moment.second().into()),
        "Weekday" => named(DAYS, moment.weekday().to_sunday_zero_offset(), 0, "time.Weekday"),
        "Add" => {
            let at = at.saturating_add(duration(&args[0])?);
            zone.map_or(Datum::Value(Value::Time(at)), |zone| Datum::Local(at, zone))
        }
        "Sub" => Datum::Value(Value::Duration(at.saturating_sub(time(&args[0])?))),
        "After" => Datum::bool(at > time(&args[0])?),
        "Before" => Datum::bool(at < time(&args[0])?),
        "Equal" => Datum::bool(at == time(&args[0])?),
        _ => return Ok(None),
    }))
}

fn duration(value: &Datum<'_>) -> Result<i64, String> {
    match value {
        Datum::Value(Value::Duration(nanos)) | Datum::Int(nanos) => Ok(*nanos),
        _ => Err(value.wrong_type("time.Duration")),
    }
}

fn time(value: &Datum<'_>) -> Result<i64, String> {
    match value {
        Datum::Value(Value::Time(at)) | Datum::Local(at, _) => Ok(*at),
        _ => Err(value.wrong_type("time.Time")),
    }
}
