//! Adds a point's field names or types to an error, so that a wrong name or type can be seen at
//! once.
//!
//! The texts are computed only when they are displayed, because most errors are just counted.

use std::fmt;

use model::{Str, Value};

use crate::lambda::EvalError;
use crate::message::PointView;

/// Maximum number of names in a text.
const SHOWN: usize = 8;

/// Displays as ` (did you mean "value"?)`, or as ` (the point has a, b)`.
pub(crate) fn for_missing<'a>(name: &'a str, point: PointView<'a>) -> impl fmt::Display {
    fmt::from_fn(move |f| write!(f, " ({})", what_it_has(name, point)))
}

fn what_it_has<'a>(name: &'a str, point: PointView<'a>) -> impl fmt::Display {
    fmt::from_fn(move |f| {
        let fields = || point.fields.iter().map(|(name, _)| &**name);
        let tags = point.tags.iter().map(|(key, _)| &**key);
        match model::nearest(name, fields().chain(tags)) {
            Some(near) if near != name => write!(f, "did you mean {near:?}?"),
            _ => {
                let more = if fields().count() > SHOWN { ", …" } else { "" };
                let shown: Vec<_> = fields().take(SHOWN).collect();
                write!(f, "the point has {}{more}", shown.join(", "))
            }
        }
    })
}

/// Explains the `error` of a lambda with these references: the one that is missing, or else their
/// types.
pub(crate) fn for_lambda<'a>(
    error: &'a EvalError,
    references: &'a [Str],
    point: PointView<'a>,
) -> impl fmt::Display {
    fmt::from_fn(move |f| {
        write!(f, "{error}")?;
        // A field that is null counts as missing, too. Its type says more than its name.
        let is_absent = |name: &&Str| references.contains(name) && type_of(name, point).is_none();
        if let EvalError::Missing(missing) = error
            && let Some(name) = missing.names.iter().find(is_absent)
        {
            let is_text = |value: &Value| matches!(value, Value::Str(text) if text == name);
            let is_value = point.tags.iter().any(|(_, value)| value == name)
                || point.fields.iter().any(|(_, value)| is_text(value));
            let quotes = format!("; a string needs single quotes: '{name}'");
            let quotes = if is_value { &*quotes } else { "" };
            return write!(f, " ({}{quotes})", what_it_has(name, point));
        }
        let describe = |name: &Str| Some(format!("{name:?} is {}", type_of(name, point)?));
        let types: Vec<_> = references.iter().filter_map(describe).take(SHOWN).collect();
        if types.is_empty() { Ok(()) } else { write!(f, " ({})", types.join(", ")) }
    })
}

fn type_of(name: &str, point: PointView<'_>) -> Option<&'static str> {
    match point.fields.get(name) {
        Some(value) => Some(type_name(value)),
        None => point.tags.get(name).map(|_| "a tag, which is always a string"),
    }
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Float(_) => "a float",
        Value::Int(_) => "an integer",
        Value::Str(_) => "a string",
        Value::Bool(_) => "a boolean",
        Value::Duration(_) => "a duration",
        Value::Nil => "null",
    }
}
