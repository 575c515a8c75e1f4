//! Formats floats like Go.

/// Without a precision, `%g` switches to scientific notation at this exponent.
const SHORTEST_LIMIT: usize = 6;

/// No float has more decimal places than this. Larger precisions only add zeros, and Rust's
/// formatter rejects them.
const MAX_PLACES: usize = 1100;

/// `%e` of a finite number.
pub(crate) fn exponential(value: f64, places: usize) -> String {
    let (mantissa, exponent) = scientific(value, Some(places));
    format!("{mantissa}{}e{exponent:+03}", extra_zeros(places))
}

/// `%f` of a finite number.
pub(crate) fn fixed(value: f64, places: usize) -> String {
    format!("{value:.*}{}", places.min(MAX_PLACES), extra_zeros(places))
}

/// `%g` and `%v`. Without a precision, uses the fewest digits that identify the number.
pub(crate) fn general(value: f64, precision: Option<usize>) -> String {
    if !value.is_finite() {
        return model::format_float(value);
    }
    let digits = precision.map(|precision| precision.max(1));
    let (mantissa, exponent) = scientific(value, digits.map(|digits| digits - 1));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((&mantissa, ""));
    let fraction = fraction.trim_end_matches('0');
    if (-4..digits.unwrap_or(SHORTEST_LIMIT) as i32).contains(&exponent) {
        return fixed(value, (fraction.len() as i32 - exponent).max(0) as usize);
    }
    let dot = if fraction.is_empty() { "" } else { "." };
    format!("{whole}{dot}{fraction}e{exponent:+03}")
}

/// Returns the mantissa and the exponent.
fn scientific(value: f64, places: Option<usize>) -> (String, i32) {
    let text = match places {
        Some(places) => format!("{value:.*e}", places.min(MAX_PLACES)),
        None => format!("{value:e}"),
    };
    let (mantissa, exponent) = text.split_once('e').expect("a finite number has an exponent");
    (mantissa.to_owned(), exponent.parse().expect("an exponent is a number"))
}

fn extra_zeros(places: usize) -> String {
    "0".repeat(places.saturating_sub(MAX_PLACES))
}
