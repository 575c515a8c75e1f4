//! Renders points as lines.

use std::fmt::Write as _;

use super::Precision;
use crate::{Fields, Point, Str, Tags, Time, Value};

/// The parts of a point that appear in its line.
#[derive(Clone, Copy, Debug)]
pub struct LineParts<'a> {
    /// Measurement.
    pub name: &'a Str,
    /// Tags with empty values are omitted.
    pub tags: &'a Tags,
    pub fields: &'a Fields,
    pub time: Time,
}

/// Appends `point` as [`render_row`] does.
pub fn render(point: &Point, precision: Precision, out: &mut String) -> bool {
    let Point { name, tags, fields, time, .. } = point;
    render_row(&LineParts { name, tags, fields, time: *time }, precision, out)
}

/// Appends one line, including its line feed. Omits values that the protocol cannot represent (NaN,
/// infinities, null). If no field remains, appends nothing and returns false.
pub fn render_row(row: &LineParts<'_>, precision: Precision, out: &mut String) -> bool {
    let start = out.len();
    escape(row.name, b", ", out);
    for (key, value) in row.tags.iter().filter(|(_, value)| !value.is_empty()) {
        out.push(',');
        escape(key, b",= ", out);
        out.push('=');
        escape(value, b",= ", out);
    }
    let mut separator = ' ';
    for (name, value) in row.fields {
        if matches!(value, Value::Nil) || matches!(value, Value::Float(f) if !f.is_finite()) {
            continue;
        }
        out.push(separator);
        separator = ',';
        escape(name, b",= \"", out);
        out.push('=');
        match value {
            Value::Float(f) => float(*f, out),
            Value::Int(i) => int(*i, out),
            Value::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
            Value::Str(text) => {
                out.push('"');
                escape(text, b"\"\\", out);
                out.push('"');
            }
            Value::Duration(d) => int(d.0, out),
            Value::Nil => {}
        }
    }
    if separator == ' ' {
        out.truncate(start);
        return false;
    }
    out.push(' ');
    out.push_str(itoa::Buffer::new().format(row.time.0.div_euclid(precision.nanos())));
    out.push('\n');
    true
}

fn int(value: i64, out: &mut String) {
    out.push_str(itoa::Buffer::new().format(value));
    out.push('i');
}

/// The shortest decimal, without an exponent.
fn float(value: f64, out: &mut String) {
    let mut buffer = zmij::Buffer::new();
    let text = buffer.format_finite(value);
    if text.contains('e') {
        write!(out, "{value}").expect("writing to a string cannot fail");
    } else {
        out.push_str(text.strip_suffix(".0").unwrap_or(text));
    }
}

/// Appends `text` with a backslash before each of these ASCII characters.
fn escape<const N: usize>(mut text: &str, special: &[u8; N], out: &mut String) {
    while let Some(at) = text.bytes().position(|byte| special.contains(&byte)) {
        out.push_str(&text[..at]);
        out.push('\\');
        out.push_str(&text[at..=at]);
        text = &text[at + 1..];
    }
    out.push_str(text);
}
