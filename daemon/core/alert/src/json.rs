//! JSON as Go's `encoding/json` writes it: HTML-safe, with shortest floats. All functions append to
//! a `String`, so a document needs only one buffer.

use std::fmt::Write as _;

use model::{Str, Tags, Time, Value};

/// A point or batch that can be appended as one JSON document in row form.
pub trait Document {
    fn write_json(&self, out: &mut String);
}

/// The first byte of U+2028, U+2029 and some other three-byte characters.
const FIRST_OF_SEPARATORS: u8 = 0xe2;

/// Appends `text` as a JSON string: `< > &` and the line separators U+2028, U+2029 are escaped.
pub(crate) fn write_string(out: &mut String, text: &str) {
    out.reserve(text.len() + 2);
    out.push('"');
    let bytes = text.as_bytes();
    let mut start = 0;
    loop {
        let is_special =
            |b: &u8| matches!(*b, ..0x20 | b'"' | b'\\' | b'<' | b'>' | b'&' | FIRST_OF_SEPARATORS);
        let at = bytes[start..].iter().position(is_special).map_or(bytes.len(), |at| start + at);
        if start < at {
            out.push_str(&text[start..at]);
        }
        let Some(&b) = bytes.get(at) else { break };
        start = at + 1;
        match b {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            0x08 => out.push_str("\\b"),
            0x0c => out.push_str("\\f"),
            b'<' => out.push_str("\\u003c"),
            b'>' => out.push_str("\\u003e"),
            b'&' => out.push_str("\\u0026"),
            FIRST_OF_SEPARATORS => {
                start = at + 3;
                match &text[at..start] {
                    "\u{2028}" => out.push_str("\\u2028"),
                    "\u{2029}" => out.push_str("\\u2029"),
                    other => out.push_str(other),
                }
            }
            _ => {
                let _ = write!(out, "\\u{b:04x}");
            }
        }
    }
    out.push('"');
}

pub(crate) fn write_int(out: &mut String, value: i64) {
    let _ = write!(out, "{value}");
}

/// Integral floats below this magnitude are written as integers.
const EXACT: f64 = 9_007_199_254_740_992.0;

/// Appends a float with the fewest digits that round-trip, in exponent form below 1e-6 and from
/// 1e21 (`1e-7`, `1e+21`). NaN and infinities become `null`.
pub(crate) fn write_float(out: &mut String, value: f64) {
    if !value.is_finite() {
        out.push_str("null");
        return;
    }
    let size = value.abs();
    if size < EXACT && value.trunc() == value && (value != 0.0 || value.is_sign_positive()) {
        write_int(out, value as i64);
    } else if value != 0.0 && !(1e-6..1e21).contains(&size) {
        let start = out.len();
        let _ = write!(out, "{value:e}");
        if size >= 1.0 {
            let e = out[start..].find('e').expect("exponent form has an e") + start;
            out.insert(e + 1, '+');
        }
    } else {
        let _ = write!(out, "{value}");
    }
}

pub fn write_value(out: &mut String, value: &Value) {
    match value {
        Value::Float(f) => write_float(out, *f),
        Value::Int(i) => write_int(out, *i),
        Value::Str(s) => write_string(out, s),
        Value::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
        Value::Duration(d) => write_int(out, d.0),
        Value::Nil => out.push_str("null"),
    }
}

/// Appends a time as an RFC 3339 string in UTC, without trailing zeros.
pub(crate) fn write_time(out: &mut String, time: Time) {
    let _ = write!(out, "\"{time}\"");
}

/// Appends tags or fields as an object.
pub(crate) fn write_object<'a, V: 'a>(
    out: &mut String,
    members: impl Iterator<Item = &'a (Str, V)>,
    write: impl Fn(&mut String, &V),
) {
    out.push('{');
    for (i, (name, value)) in members.enumerate() {
        if i > 0 {
            out.push(',');
        }
        write_string(out, name);
        out.push(':');
        write(out, value);
    }
    out.push('}');
}

pub(crate) fn write_tags(out: &mut String, tags: &Tags) {
    write_object(out, tags.iter(), |out, value| write_string(out, value));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_escaped_as_gos_encoder_does() {
        for (text, json) in [
            ("", r#""""#),
            ("kiln", r#""kiln""#),
            ("a<b>&\"c\"\\", r#""a\u003cb\u003e\u0026\"c\"\\""#),
            ("\n\r\t\u{8}\u{c}\u{1}\u{1f}", r#""\n\r\t\b\f\u0001\u001f""#),
            (
                "a text of more than sixteen bytes, then <",
                r#""a text of more than sixteen bytes, then \u003c""#,
            ),
            ("é € \u{2028}\u{2029}\u{7f}", "\"é € \\u2028\\u2029\u{7f}\""),
        ] {
            let mut out = String::new();
            write_string(&mut out, text);
            assert_eq!(out, json);
        }
    }

    #[test]
    fn floats_are_written_as_gos_encoder_does() {
        for (value, json) in [
            (0.0, "0"),
            (-0.0, "-0"),
            (35.0, "35"),
            (-2.5, "-2.5"),
            (20.333333333333332, "20.333333333333332"),
            (1e20, "100000000000000000000"),
            (1e21, "1e+21"),
            (1.5e300, "1.5e+300"),
            (1e-6, "0.000001"),
            (1e-7, "1e-7"),
            (1.25e-9, "1.25e-9"),
            (9007199254740993.0, "9007199254740992"),
            (f64::NAN, "null"),
            (f64::NEG_INFINITY, "null"),
        ] {
            let mut out = String::new();
            write_float(&mut out, value);
            assert_eq!(out, json);
        }
    }

    #[test]
    fn integers_and_times_have_their_whole_range() {
        for (value, text) in [(0, "0"), (-1, "-1"), (i64::MIN, "-9223372036854775808")] {
            let mut out = String::new();
            write_int(&mut out, value);
            assert_eq!(out, text);
        }
        for ns in [0, 1, -1, 1_500_000_010_500_000_000, i64::MAX, i64::MIN, 100] {
            let mut out = String::new();
            write_time(&mut out, Time(ns));
            assert_eq!(out, format!("\"{}\"", Time(ns)));
        }
    }
}
