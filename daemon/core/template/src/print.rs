//! Prints values like Go's `%v`.

use std::fmt::{self, Display};

use crate::datum::{Datum, fields};
use crate::{Value, float_format, time_format};

impl Display for Datum<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => Value::Nil.fmt(f),
            Self::Root(object) => {
                write!(f, "{{{}}}", spaced(fields(*object).map(|(_, value)| value)))
            }
            Self::Value(value) => value.fmt(f),
            Self::Int(value) => value.fmt(f),
            Self::Local(at, zone) => f.write_str(&time_format::text(*at, Some(zone))),
        }
    }
}

impl Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nil => f.write_str("<nil>"),
            Self::Bool(value) => value.fmt(f),
            Self::Int(value) => value.fmt(f),
            Self::Float(value) => f.write_str(&float_format::general(*value, None)),
            Self::Str(text) => f.write_str(text),
            Self::Named { name, .. } => f.write_str(name),
            Self::Time(at) => f.write_str(&time_format::text(*at, None)),
            Self::Duration(nanos) => f.write_str(&model::Duration(*nanos).to_go_string()),
            Self::List(items) => write!(f, "[{}]", spaced(items.iter())),
            Self::Map(map) | Self::Tags(map) => {
                write!(f, "map[{}]", spaced(map.iter().map(|(key, item)| format!("{key}:{item}"))))
            }
            Self::Object(object) => Datum::Root(&**object).fmt(f),
        }
    }
}

/// Joins the items with spaces.
pub(crate) fn spaced(items: impl Iterator<Item = impl Display>) -> String {
    items.map(|item| item.to_string()).collect::<Vec<_>>().join(" ")
}

/// Go's `Sprint`: puts a space between two arguments if neither is a string.
pub(crate) fn sprint(args: &[Datum<'_>]) -> String {
    let is_text = |arg: &Datum<'_>| matches!(arg, Datum::Value(Value::Str(_)));
    args.chunk_by(|a, b| !is_text(a) && !is_text(b)).map(|run| spaced(run.iter())).collect()
}
