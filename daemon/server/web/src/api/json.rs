//! Writes JSON as the original does: `<`, `>`, `&`, U+2028 and U+2029 are escaped, and floats are
//! spelled as in Go (`1`, not `1.0`).

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::{CompactFormatter, Formatter, PrettyFormatter, Serializer};

/// Indents by four spaces, without a final newline. Nearly all responses use this.
pub(super) fn indented(value: &impl Serialize) -> Vec<u8> {
    write(value, PrettyFormatter::with_indent(b"    "))
}

/// Writes one line with a final newline, as in `/config` and `/service-tests`.
pub(super) fn compact(value: &impl Serialize) -> Vec<u8> {
    [write(value, CompactFormatter), vec![b'\n']].concat()
}

fn write(value: &impl Serialize, layout: impl Formatter) -> Vec<u8> {
    let mut serializer = Serializer::with_formatter(Vec::new(), Go(layout));
    value.serialize(&mut serializer).expect("responses have only string keys");
    serializer.into_inner()
}

/// Wraps a layout, and changes the spelling where Go's encoder differs.
struct Go<F>(F);

macro_rules! delegate {
    ($($name:ident ( $($arg:ident : $ty:ty),* );)*) => {
        $(fn $name<W: ?Sized + Write>(&mut self, w: &mut W $(, $arg: $ty)*) -> io::Result<()> {
            self.0.$name(w $(, $arg)*)
        })*
    };
}

impl<F: Formatter> Formatter for Go<F> {
    delegate! {
        begin_array();
        end_array();
        begin_array_value(first: bool);
        end_array_value();
        begin_object();
        end_object();
        begin_object_key(first: bool);
        end_object_key();
        begin_object_value();
        end_object_value();
    }

    fn write_f64<W: ?Sized + Write>(&mut self, w: &mut W, value: f64) -> io::Result<()> {
        if value == value.trunc() && value.abs() < 1e15 {
            return write!(w, "{value:.0}");
        }
        self.0.write_f64(w, value)
    }

    fn write_string_fragment<W: ?Sized + Write>(
        &mut self,
        w: &mut W,
        mut s: &str,
    ) -> io::Result<()> {
        while let Some(at) = s.find(['<', '>', '&', '\u{2028}', '\u{2029}']) {
            let c = s[at..].chars().next().expect("found above");
            write!(w, "{}\\u{:04x}", &s[..at], c as u32)?;
            s = &s[at + c.len_utf8()..];
        }
        w.write_all(s.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn answers_look_as_go_writes_them() {
        let value =
            json!({"error": "a<b> & \u{2028}c", "n": 1.0, "f": 0.5, "none": [], "deep": {"x": 1}});
        assert_eq!(
            String::from_utf8(indented(&value)).unwrap(),
            "{\n    \"error\": \"a\\u003cb\\u003e \\u0026 \\u2028c\",\n    \"n\": 1,\n    \"f\": 0.5,\n    \
             \"none\": [],\n    \"deep\": {\n        \"x\": 1\n    }\n}"
        );
        assert_eq!(compact(&json!({"a": 2.0})), b"{\"a\":2}\n");
    }
}
