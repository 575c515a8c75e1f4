//! Numbers of the line protocol: common ones are parsed in one pass, and all are rounded correctly.

use crate::{Value, parse_int};

/// Powers of ten, by exponent.
static POWERS: [Power; LONG_DIGITS] = {
    let mut powers = [Power::from_exponent(0); LONG_DIGITS];
    let mut exponent = 0;
    while exponent < LONG_DIGITS {
        powers[exponent] = Power::from_exponent(exponent as u32);
        exponent += 1;
    }
    powers
};

/// Any number with this many digits fits in 53 bits.
const EXACT_DIGITS: usize = 15;

/// Any number with this many digits fits in a u64.
const LONG_DIGITS: usize = 19;

/// Any number with this many digits fits in an i64.
const INT_DIGITS: usize = 18;

/// Reads the plain number (sign, digits, fraction, exponent, `i` or `u`) that `text` starts with.
/// Returns the value and the rest, or `None` if the parser must decide.
pub(super) fn common(text: &[u8]) -> Option<(Value, &[u8])> {
    let unsigned = text.strip_prefix(b"-");
    let negative = unsigned.is_some();
    let unsigned = unsigned.unwrap_or(text);
    let (mut mantissa, whole) = digits(unsigned, 0);
    if whole == 0 {
        return None;
    }
    let mut rest = &unsigned[whole..];
    let mut fraction = 0;
    match rest {
        [b'i', after @ ..] if whole <= INT_DIGITS && ends_value(after) => {
            let value = mantissa as i64;
            return Some((Value::Int(if negative { -value } else { value }), after));
        }
        [b'u', after @ ..] if !negative && whole <= INT_DIGITS && ends_value(after) => {
            return Some((Value::Int(mantissa as i64), after));
        }
        [b'i' | b'u', ..] => return None,
        [b'.', after @ ..] => {
            (mantissa, fraction) = digits(after, mantissa);
            rest = &after[fraction..];
        }
        _ => {}
    }
    if ends_value(rest) && whole + fraction <= LONG_DIGITS {
        let value = if whole + fraction <= EXACT_DIGITS || mantissa == 0 {
            // Mantissa and power are exact, so one division rounds correctly.
            mantissa as f64 / POWERS[fraction].float
        } else {
            divide(mantissa, &POWERS[fraction])
        };
        return Some((Value::Float(if negative { -value } else { value }), rest));
    }
    let more = |c: &u8| matches!(c, b'0'..=b'9' | b'e' | b'E' | b'+' | b'-');
    let rest = &rest[rest.iter().take_while(|c| more(c)).count()..];
    if !ends_value(rest) {
        return None;
    }
    let number = &text[..text.len() - rest.len()];
    let value: f64 = std::str::from_utf8(number).ok()?.parse().ok()?;
    value.is_finite().then_some((Value::Float(value), rest))
}

/// A power of ten, prepared for division.
#[derive(Clone, Copy)]
struct Power {
    integer: u64,
    float: f64,
    /// The leading zeros of the integer.
    shift: u32,
    /// 2^126 divided by the integer without its leading zeros, rounded down.
    reciprocal: u64,
}

impl Power {
    const fn from_exponent(exponent: u32) -> Self {
        let integer = 10_u64.pow(exponent);
        let shift = integer.leading_zeros();
        let reciprocal = ((1 << 126) / (integer << shift) as u128) as u64;
        Self { integer, float: integer as f64, shift, reciprocal }
    }
}

/// The correctly rounded quotient of a positive integer and a power of ten. Most of Telegraf's
/// floats have too many digits for a division of doubles, and a division of integers is slow.
fn divide(dividend: u64, power: &Power) -> f64 {
    let shift = dividend.leading_zeros();
    let dividend = u128::from(dividend << shift);
    let divisor = u128::from(power.integer << power.shift);
    // This is `(dividend << 62) / divisor`, or one less.
    let estimate = (dividend * u128::from(power.reciprocal)) >> 64;
    let remainder = (dividend << 62) - estimate * divisor;
    let quotient = estimate as i64 + i64::from(remainder >= divisor);
    let is_exact = remainder == 0 || remainder == divisor;
    // The quotient has 62 or 63 bits, of which 53 are kept. The lowest one decides what would
    // otherwise be a tie.
    let rounded = (quotient | i64::from(!is_exact)) as f64;
    let biased_exponent = 1023 + power.shift - shift - 62;
    rounded * f64::from_bits(u64::from(biased_exponent) << 52)
}

/// Appends the digits that `text` starts with to the decimal number `value`, modulo 2^64. Also
/// returns their count.
#[inline]
pub(super) fn digits(text: &[u8], mut value: u64) -> (u64, usize) {
    let mut count = 0;
    // Short numbers are faster digit by digit.
    if text.get(2).is_some_and(u8::is_ascii_digit) && text[1].is_ascii_digit() {
        while let Some(chunk) = text[count..].first_chunk() {
            let (number, length) = leading_digits(*chunk);
            value = value.wrapping_mul(POWERS[length].integer).wrapping_add(number);
            if length < chunk.len() {
                return (value, count + length);
            }
            count += chunk.len();
        }
    }
    while let Some(c) = text.get(count).filter(|c| c.is_ascii_digit()) {
        value = value.wrapping_mul(10).wrapping_add(u64::from(c - b'0'));
        count += 1;
    }
    (value, count)
}

/// Converts the digits that eight bytes start with, all at once. Also returns their count.
fn leading_digits(text: [u8; 8]) -> (u64, usize) {
    // A digit's byte becomes its value, and adding 0x76 sets the high bit of any other byte.
    let word = u64::from_le_bytes(text) ^ 0x3030_3030_3030_3030;
    let others = (word.wrapping_add(0x7676_7676_7676_7676) | word) & 0x8080_8080_8080_8080;
    let count = others.trailing_zeros() / 8;
    // Pad the digits with leading zeros.
    let word = word.unbounded_shl(64 - 8 * count);
    // Combine neighboring digits into pairs, then the four pairs into the number.
    let pairs = (word * 10).wrapping_add(word >> 8);
    let outer = (pairs & 0x0000_00FF_0000_00FF).wrapping_mul(0x000F_4240_0000_0064);
    let inner = ((pairs >> 16) & 0x0000_00FF_0000_00FF).wrapping_mul(0x0000_2710_0000_0001);
    (outer.wrapping_add(inner) >> 32, count as usize)
}

fn ends_value(rest: &[u8]) -> bool {
    matches!(rest.first(), None | Some(b',' | b' ' | b'\n' | b'\r'))
}

/// Parses all of `text`, which starts with a digit, `.`, `-`, `N` or `n`.
pub(super) fn any(text: &str) -> Result<Value, String> {
    let all_digits = |text: &str| text.bytes().all(|c| c.is_ascii_digit());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    if unsigned.strip_suffix('i').is_some_and(|digits| !digits.is_empty() && all_digits(digits)) {
        let integer = &text[..text.len() - 1];
        let error = |error| format!("unable to parse integer {integer}: {error}");
        return parse_int(integer).map(Value::Int).map_err(error);
    }
    if let Some(digits) = text.strip_suffix('u').filter(|rest| !rest.is_empty() && all_digits(rest))
    {
        let error = |_| format!("unable to parse unsigned {digits}: value out of range");
        let number: u64 = digits.parse().map_err(error)?;
        // TICKscript has no unsigned integers.
        return Ok(i64::try_from(number).map_or(Value::Float(number as f64), Value::Int));
    }
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, ""));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let exponent = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
    if matches!(mantissa, "" | ".") || ![whole, fraction, exponent].into_iter().all(all_digits) {
        return Err("invalid number".to_owned());
    }
    match text.parse::<f64>() {
        Ok(value) if value.is_finite() => Ok(Value::Float(value)),
        _ => Err("invalid float".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Any digits, and numbers at or next to the middle between two doubles.
    fn long_numbers() -> impl Strategy<Value = String> {
        let middle = (1_u64 << 52..1 << 53, 0..3_usize)
            .prop_map(|(whole, side)| format!("{whole}.{}", ["499", "5", "501"][side]));
        prop_oneof!["-?[0-9]{1,5}\\.[0-9]{1,18}", "[0-9]{16,20}", "0\\.0{10,18}[0-9]{0,3}", middle]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20_000))]
        #[test]
        fn long_numbers_are_rounded_correctly(text in long_numbers(), rest in "(,[0-9a-zé=]{0,9})?") {
            let parsed = common(format!("{text}{rest}").as_bytes()).and_then(|(value, _)| value.as_float());
            prop_assert_eq!(parsed.map(f64::to_bits), text.parse().ok().map(f64::to_bits));
        }
    }
}
