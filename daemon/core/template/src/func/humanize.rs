//! `humanize`, `humanizeBytes` and `humanizeDuration`. They show four significant digits, as in
//! Prometheus.

use crate::Value;
use crate::datum::{Basic, Datum};

const LARGE: [&str; 9] = ["", "k", "M", "G", "T", "P", "E", "Z", "Y"];
const SMALL: [&str; 9] = ["", "m", "u", "n", "p", "f", "a", "z", "y"];
const BYTES: [&str; 9] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB", "ZiB", "YiB"];

/// `1.235M`, `250m`
pub(super) fn number(value: &Datum<'_>) -> Result<String, String> {
    let value = float(value)?;
    let (value, prefix) = if value.abs() < 1.0 { small(value) } else { large(value, 1e3, LARGE) };
    Ok(digits(value) + prefix)
}

/// `1.5 GiB`
pub(super) fn bytes(value: &Datum<'_>) -> Result<String, String> {
    let (value, unit) = large(float(value)?, 1024.0, BYTES);
    Ok(format!("{} {unit}", digits(value)))
}

/// `1d 2h 3m 4s`, `1.5s`, `250ms`. A number is in seconds.
pub(super) fn duration(value: &Datum<'_>) -> Result<String, String> {
    let seconds = match value {
        Datum::Value(Value::Duration(nanos)) => *nanos as f64 / 1e9,
        other => float(other)?,
    };
    if !seconds.is_finite() {
        return Ok(digits(seconds));
    }
    if seconds.abs() < 60.0 {
        let (value, prefix) = small(seconds);
        return Ok(format!("{}{prefix}s", digits(value)));
    }
    let all = seconds.abs() as u64;
    let parts =
        [(all / 86_400, 'd'), (all / 3_600 % 24, 'h'), (all / 60 % 60, 'm'), (all % 60, 's')];
    let shown = parts.into_iter().skip_while(|(count, _)| *count == 0);
    let shown: Vec<_> = shown.map(|(count, unit)| format!("{count}{unit}")).collect();
    Ok(format!("{}{}", if seconds < 0.0 { "-" } else { "" }, shown.join(" ")))
}

/// A string is parsed, because tags are strings.
fn float(value: &Datum<'_>) -> Result<f64, String> {
    match value.basic() {
        Basic::Float(number) => Ok(number),
        Basic::Int(number) => Ok(number as f64),
        Basic::Text(text) => text.parse().map_err(|_| format!("{text:?} is not a number")),
        Basic::Bool(_) | Basic::Other => Err(value.wrong_type("number")),
    }
}

fn large(mut value: f64, base: f64, units: [&'static str; 9]) -> (f64, &'static str) {
    let mut index = 0;
    while value.is_finite() && value.abs() >= base && index + 1 < units.len() {
        value /= base;
        index += 1;
    }
    (value, units[index])
}

fn small(mut value: f64) -> (f64, &'static str) {
    let mut index = 0;
    while value != 0.0 && value.abs() < 1.0 && index + 1 < SMALL.len() {
        value *= 1e3;
        index += 1;
    }
    (value, SMALL[index])
}

/// Rounds to four significant digits.
fn digits(value: f64) -> String {
    format!("{value:.3e}").parse().unwrap_or(value).to_string()
}
