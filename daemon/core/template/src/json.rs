//! `json` and `jsonCompact`: Go's JSON encoding, which escapes `<`, `>` and `&`.

use std::io::{self, Write};

use model::Time;
use serde::ser::{Error as _, Serialize, Serializer};

use crate::Value;
use crate::datum::{Datum, fields};

pub(crate) fn compact(datum: &Datum<'_>) -> Result<String, String> {
    let mut serializer = serde_json::Serializer::with_formatter(Vec::new(), GoFormatter);
    datum.serialize(&mut serializer).map_err(|error| error.to_string())?;
    Ok(String::from_utf8(serializer.into_inner()).expect("JSON is UTF-8"))
}

impl Serialize for Datum<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Missing | Self::Value(Value::Nil) => out.serialize_none(),
            Self::Int(value) | Self::Value(Value::Int(value) | Value::Duration(value)) => {
                out.serialize_i64(*value)
            }
            Self::Local(at, _) | Self::Value(Value::Time(at)) => out.collect_str(&Time(*at)),
            Self::Value(Value::Bool(value)) => out.serialize_bool(*value),
            Self::Value(Value::Float(value)) if value.is_finite() => out.serialize_f64(*value),
            Self::Value(Value::Float(_)) => {
                Err(S::Error::custom(format_args!("json: unsupported value: {self}")))
            }
            Self::Value(Value::Str(_) | Value::Named { .. }) => out.collect_str(self),
            Self::Value(Value::List(items)) => out.collect_seq(items.iter().map(Self::from)),
            Self::Value(Value::Map(map) | Value::Tags(map)) => {
                out.collect_map(map.iter().map(|(key, item)| (key, Self::from(item))))
            }
            Self::Value(Value::Object(object)) => Datum::Root(&**object).serialize(out),
            Self::Root(object) => out.collect_map(
                fields(*object)
                    .filter(|(name, _)| !object.json_omits(name))
                    .map(|(name, value)| (object.json_name(name), Self::Value(value))),
            ),
        }
    }
}

struct GoFormatter;

impl serde_json::ser::Formatter for GoFormatter {
    fn write_f64<W: Write + ?Sized>(&mut self, out: &mut W, value: f64) -> io::Result<()> {
        match value.abs() {
            0.0 | 1e-6..1e21 => write!(out, "{value}"),
            ..1e-6 => write!(out, "{value:e}"),
            _ => out.write_all(format!("{value:e}").replace('e', "e+").as_bytes()),
        }
    }

    fn write_string_fragment<W: Write + ?Sized>(
        &mut self,
        out: &mut W,
        text: &str,
    ) -> io::Result<()> {
        text.chars().try_for_each(|c| match c {
            '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => write!(out, "\\u{:04x}", u32::from(c)),
            c => out.write_all(c.encode_utf8(&mut [0; 4]).as_bytes()),
        })
    }
}
