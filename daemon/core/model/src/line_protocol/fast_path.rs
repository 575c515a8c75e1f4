//! Reads a plain line of a known series in one pass. Does not handle escapes.
//!
//! Returns `None` for anything else, without adding a point; the parser then reads the line.

use std::sync::Arc;

use super::intern::{Generations, Interner, Layout, MAX_KEY_BYTES, Series, after_name};
use super::{Context, Precision, Selection, number};
use crate::text::same;
use crate::{Hashes, Point, Str, Time, Value};

/// The last time that was read, and its text.
pub(super) type Recent<'a> = Option<(&'a [u8], Time)>;

/// Adds the line that `text` starts with to `selection`, and returns the rest.
pub(super) fn read<'a>(
    text: &'a [u8],
    context: &Context<'_>,
    recent: &mut Recent<'a>,
    interner: &mut Interner,
    selection: &mut Selection,
) -> Option<&'a [u8]> {
    let furthest = text.len().min(MAX_KEY_BYTES + 1);
    // Stop at the end of the line; otherwise each line without a space would scan the lines after
    // it.
    let space = memchr::memchr2(b' ', b'\n', &text[..furthest])?;
    if text[space] == b'\n' {
        return None;
    }

    let Interner { names, series, values, layouts } = interner;
    let Series { name, tags, hash, layout, wanted, .. } = series.find(&text[..space])?;
    // A series begins with the fields that are known for its measurement.
    if layout.is_empty() {
        layout.clone_from(layouts.for_measurement(name));
    }

    // The fields of an unwanted line are checked, too, but their values are not kept.
    let measurement = selection.index_of(name, context.wanted);
    let measurement = &mut selection.measurements[measurement];
    values.clear();
    let is_wanted = measurement.wants(tags, wanted, context);
    let kept = is_wanted.then_some(&mut *values);
    let end = fields(&text[space..], layout, names, kept)
        .and_then(|rest| end_of_line(rest, context, recent));

    if let Some((time, _)) = end {
        measurement.count(time, context);
        if is_wanted {
            if !layout.is_sorted(values.len()) {
                Arc::make_mut(layout).sort(values.len());
            }
            let fields = layout.fields(values);
            selection.points.push(Arc::new(Point {
                database: context.database.clone(),
                retention_policy: context.retention_policy.clone(),
                name: name.clone(),
                tags: tags.clone(),
                fields,
                time,
                hashes: Hashes::for_known_series(context.dbrp_hash, *hash),
            }));
        }
    }

    if layout.has_learned() {
        let learned = Arc::make_mut(layout).learned();
        layouts.set(name, layout);
        series.grow(learned);
    }
    end.map(|(_, rest)| rest)
}

/// Reads a space and the fields. Appends their values to `values`, and returns the rest.
fn fields<'a>(
    mut text: &'a [u8],
    layout: &mut Arc<Layout>,
    names: &mut Generations<Str>,
    mut values: Option<&mut Vec<Value>>,
) -> Option<&'a [u8]> {
    for index in 0.. {
        let field = &text[1..];
        let known = layout.name(index).and_then(|name| after_name(field, name));
        let value = match known {
            Some(value) => value,
            None => {
                let (name, value) = field_name(field)?;
                Arc::make_mut(layout).set(index, names.intern(name));
                value
            }
        };
        let (value, rest) = field_value(value, values.is_some())?;
        if let Some(values) = &mut values {
            values.push(value);
        }
        text = rest;
        if text.first() != Some(&b',') {
            break;
        }
    }
    Some(text)
}

/// Returns the field name that `text` starts with, and the text after its `=`.
fn field_name(text: &[u8]) -> Option<(&str, &[u8])> {
    let length = text
        .iter()
        .position(|c| matches!(c, b'=' | b',' | b' ' | b'\\' | b'"' | b'\n' | b'\r' | b'\t' | 0))?;
    if text[length] != b'=' || length == 0 || length > super::MAX_KEY_BYTES / 2 {
        return None;
    }
    Some((std::str::from_utf8(&text[..length]).ok()?, &text[length + 1..]))
}

/// Returns the value that `text` starts with, and the rest. An unwanted string is checked but not
/// copied.
fn field_value(text: &[u8], is_wanted: bool) -> Option<(Value, &[u8])> {
    match text {
        [b'0'..=b'9' | b'-', ..] => number::common(text),
        [b'"', quoted @ ..] => {
            let length = memchr::memchr2(b'"', b'\\', quoted)?;
            if quoted[length] != b'"' {
                return None;
            }
            let text = std::str::from_utf8(&quoted[..length]).ok()?;
            let value = if is_wanted { text.into() } else { Value::Nil };
            Some((value, &quoted[length + 1..]))
        }
        [b't' | b'T' | b'f' | b'F', ..] => {
            let letters = text.iter().take_while(|c| c.is_ascii_alphabetic()).count();
            let (word, rest) = text.split_at(letters);
            Some((Value::Bool(super::parser::boolean(word)?), rest))
        }
        _ => None,
    }
}

/// Reads from the end of the fields. Returns the time of the line, and the text after the line.
fn end_of_line<'a>(
    text: &'a [u8],
    context: &Context<'_>,
    recent: &mut Recent<'a>,
) -> Option<(Time, &'a [u8])> {
    let (time, rest) = match text {
        [b' ', count @ ..] => timestamp(count, context.precision, recent)?,
        _ => (context.default_time(), text),
    };
    match rest {
        [] | [b'\r'] => Some((time, &[])),
        [b'\n', rest @ ..] | [b'\r', b'\n', rest @ ..] => Some((time, rest)),
        _ => None,
    }
}

/// Returns the time that `text` starts with, and the rest. It often equals that of the previous
/// line.
fn timestamp<'a>(
    text: &'a [u8],
    precision: Precision,
    recent: &mut Recent<'a>,
) -> Option<(Time, &'a [u8])> {
    if let Some((known, time)) = recent
        && let Some((count, rest)) = text.split_at_checked(known.len())
        && same(count, known)
        && !rest.first().is_some_and(u8::is_ascii_digit)
    {
        return Some((*time, rest));
    }
    let unsigned = text.strip_prefix(b"-");
    let digits = unsigned.unwrap_or(text);
    let (count, length) = number::digits(digits, 0);
    // Nineteen digits fit a u64.
    if length == 0 || length > 19 {
        return None;
    }
    let count = i64::try_from(count).ok()?;
    let time = precision.time(if unsigned.is_some() { -count } else { count })?;
    let (known, rest) = text.split_at(text.len() - digits.len() + length);
    *recent = Some((known, time));
    Some((time, rest))
}
