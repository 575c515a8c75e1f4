//! `printf`: Go's verbs `v s q d x X e f g t T`, with flags, widths and error markers.

use std::ops::Range;

use crate::datum::{Basic, Datum};
use crate::print::spaced;
use crate::{Value, float_format};

/// Larger widths and precisions are ignored. Go has the same limit.
const MAX_WIDTH: usize = 1_000_000;

/// Maximum length of the result.
const MAX_BYTES: usize = 4 << 20;

pub(super) fn sprintf(text: &str, args: &[Datum<'_>]) -> Result<String, String> {
    format(text, args, |_, _| {})
}

/// Calls `locate` with each argument and its place in the result. Surplus arguments count as one
/// missing value.
pub(crate) fn format(
    mut format: &str,
    args: &[Datum<'_>],
    mut locate: impl FnMut(&Datum<'_>, Range<usize>),
) -> Result<String, String> {
    let mut out = String::with_capacity(format.len() + 16);
    let mut args = args.iter();
    while let Some((text, mut rest)) = format.split_once('%') {
        out.push_str(text);
        let flags = Flags::read(&mut rest);
        let mut chars = rest.chars();
        let formatted = match chars.next() {
            None => "%!(NOVERB)".to_owned(),
            Some('%') => "%".to_owned(),
            Some(verb) if let Some(arg) = args.next() => {
                let formatted = argument(verb, arg, &flags);
                locate(arg, out.len()..out.len() + formatted.len());
                formatted
            }
            Some(verb) => format!("%!{verb}(MISSING)"),
        };
        out.push_str(&formatted);
        format = chars.as_str();
        if out.len() > MAX_BYTES {
            return Err("the result exceeds 4 MiB".to_owned());
        }
    }
    out.push_str(format);
    if args.len() > 0 {
        let typed = |arg: &Datum<'_>| format!("{}={arg}", arg.type_name());
        let extra = args.map(|arg| if arg.is_nil() { arg.to_string() } else { typed(arg) });
        let start = out.len();
        out.extend(["%!(EXTRA ", &extra.collect::<Vec<_>>().join(", "), ")"]);
        locate(&Datum::Missing, start..out.len());
    }
    Ok(out)
}

/// Formats one argument. For a list or map, the verb applies to each element.
fn argument(verb: char, datum: &Datum<'_>, flags: &Flags) -> String {
    let each = |element: Datum<'_>| argument(verb, &element, flags);
    let plain = || flags.pad(&datum.to_string());
    let formatted = match (verb, datum) {
        ('T', _) => Some(flags.pad(datum.type_name())),
        _ if datum.is_nil() && verb != 'v' => Some(format!("%!{verb}(<nil>)")),
        // Types with a `String` method.
        (
            'v' | 's' | 'q',
            Datum::Value(Value::Duration(_) | Value::Time(_) | Value::Named { .. })
            | Datum::Local(..),
        ) => text(verb, &datum.to_string(), flags),
        (_, Datum::Value(Value::List(items))) => {
            Some(format!("[{}]", spaced(items.iter().map(|item| each(item.into())))))
        }
        (_, Datum::Value(Value::Map(_) | Value::Tags(_))) => datum.entries().map(|entries| {
            let entries = entries.map(|(key, item)| format!("{}:{}", each(key), each(item)));
            format!("map[{}]", spaced(entries))
        }),
        _ => match datum.basic() {
            Basic::Bool(_) => matches!(verb, 'v' | 't').then(plain),
            Basic::Int(value) => integer(verb, value, flags),
            Basic::Float(value) if value.is_finite() => float(verb, value, flags),
            Basic::Float(_) => Some(plain()),
            Basic::Text(value) => text(verb, value, flags),
            Basic::Other => (verb == 'v').then(plain),
        },
    };
    formatted.unwrap_or_else(|| format!("%!{verb}({}={})", datum.type_name(), plain()))
}

fn text(verb: char, text: &str, flags: &Flags) -> Option<String> {
    let end = flags.precision.and_then(|count| text.char_indices().nth(count));
    let cut = end.map_or(text, |(at, _)| &text[..at]);
    match verb {
        'v' | 's' => Some(flags.pad(cut)),
        'q' => Some(flags.pad(&format!("{cut:?}"))),
        _ => None,
    }
}

fn integer(verb: char, value: i64, flags: &Flags) -> Option<String> {
    let digits = match verb {
        'v' | 'd' => value.unsigned_abs().to_string(),
        'x' => format!("{:x}", value.unsigned_abs()),
        'X' => format!("{:X}", value.unsigned_abs()),
        _ => return None,
    };
    let zeros = "0".repeat(flags.precision.unwrap_or(0).saturating_sub(digits.len()));
    Some(flags.pad_number(value < 0, &format!("{zeros}{digits}")))
}

fn float(verb: char, value: f64, flags: &Flags) -> Option<String> {
    let size = value.abs();
    let digits = match verb {
        'v' | 'g' => float_format::general(size, flags.precision),
        'e' => float_format::exponential(size, flags.precision.unwrap_or(6)),
        'f' => float_format::fixed(size, flags.precision.unwrap_or(6)),
        _ => return None,
    };
    Some(flags.pad_number(value.is_sign_negative(), &digits))
}

/// The part of a directive between `%` and the verb.
struct Flags {
    /// Any of `+`, `-`, space and `0`, each at most once.
    signs: String,
    width: usize,
    precision: Option<usize>,
}

impl Flags {
    fn read(rest: &mut &str) -> Self {
        let given = take_while(rest, |c| "+- 0".contains(c));
        let signs = "+- 0".matches(|c| given.contains(c)).collect();
        let width = count(rest);
        let precision = rest.strip_prefix('.').map(|digits| {
            *rest = digits;
            count(rest)
        });
        Self { signs, width, precision }
    }

    /// Pads to the width in characters.
    fn pad(&self, text: &str) -> String {
        let blanks = " ".repeat(self.width.saturating_sub(text.chars().count()));
        if self.signs.contains('-') { format!("{text}{blanks}") } else { format!("{blanks}{text}") }
    }

    /// Adds the sign, and pads with zeros if the flag `0` is set.
    fn pad_number(&self, is_negative: bool, digits: &str) -> String {
        let plus = ["+", " "].into_iter().find(|sign| self.signs.contains(sign));
        let sign = if is_negative { "-" } else { plus.unwrap_or_default() };
        let missing = self.width.saturating_sub(sign.len() + digits.len());
        let zeros = if self.signs.contains('0') && !self.signs.contains('-') { missing } else { 0 };
        self.pad(&format!("{sign}{}{digits}", "0".repeat(zeros)))
    }
}

/// Reads a width or precision; 0 if it is missing or too large.
fn count(rest: &mut &str) -> usize {
    let digits = take_while(rest, |c| c.is_ascii_digit());
    digits.parse().ok().filter(|count| *count <= MAX_WIDTH).unwrap_or(0)
}

fn take_while<'f>(rest: &mut &'f str, accept: fn(char) -> bool) -> &'f str {
    let (taken, after) = rest.split_at(rest.len() - rest.trim_start_matches(accept).len());
    *rest = after;
    taken
}
