//! The values of expressions: the caller's [`Value`]s, plus the types that Go's literals, functions
//! and methods produce.

use std::sync::Arc;

use jiff::tz::TimeZone;

use crate::{Object, Value};

#[derive(Clone)]
pub(crate) enum Datum<'a> {
    /// No value at all, as for a missing map key.
    Missing,
    /// The data that the template is rendered with.
    Root(&'a dyn Object),
    Value(Value),
    /// Go's `int`, as opposed to `int64`: literals, lengths, and the results of most methods.
    Int(i64),
    /// The result of `.Local`, in nanoseconds since the Unix epoch.
    Local(i64, &'a TimeZone),
}

/// The underlying Go type of a datum.
pub(crate) enum Basic<'d> {
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(&'d str),
    Other,
}

impl From<&Value> for Datum<'_> {
    fn from(value: &Value) -> Self {
        Self::Value(value.clone())
    }
}

impl Datum<'_> {
    pub(crate) fn text(text: impl Into<Arc<str>>) -> Self {
        Self::Value(Value::Str(text.into()))
    }

    pub(crate) fn bool(value: bool) -> Self {
        Self::Value(Value::Bool(value))
    }

    pub(crate) fn is_nil(&self) -> bool {
        matches!(self, Self::Missing | Self::Value(Value::Nil))
    }

    pub(crate) fn basic(&self) -> Basic<'_> {
        match self {
            Self::Value(Value::Bool(value)) => Basic::Bool(*value),
            Self::Value(
                Value::Int(value) | Value::Duration(value) | Value::Named { number: value, .. },
            )
            | Self::Int(value) => Basic::Int(*value),
            Self::Value(Value::Float(value)) => Basic::Float(*value),
            Self::Value(Value::Str(text)) => Basic::Text(text),
            _ => Basic::Other,
        }
    }

    pub(crate) fn as_str(&self) -> Result<&str, String> {
        if let Basic::Text(text) = self.basic() { Ok(text) } else { Err(self.wrong_type("string")) }
    }

    pub(crate) fn object(&self) -> Option<&dyn Object> {
        match self {
            Self::Root(object) => Some(*object),
            Self::Value(Value::Object(object)) => Some(&**object),
            _ => None,
        }
    }

    /// The length of a string, list or map.
    pub(crate) fn length(&self) -> Option<usize> {
        match self {
            Self::Value(Value::Str(text)) => Some(text.len()),
            Self::Value(Value::List(items)) => Some(items.len()),
            Self::Value(Value::Map(map) | Value::Tags(map)) => Some(map.len()),
            _ => None,
        }
    }

    /// True unless the value is nil, zero or empty, as in Go.
    pub(crate) fn is_true(&self) -> bool {
        match self.basic() {
            Basic::Bool(value) => value,
            Basic::Int(value) => value != 0,
            Basic::Float(value) => value != 0.0,
            Basic::Text(_) | Basic::Other => !self.is_nil() && self.length() != Some(0),
        }
    }

    /// The keys and items that `range` visits; `None` if the value is not iterable.
    pub(crate) fn entries(&self) -> Option<Box<dyn Iterator<Item = (Self, Self)> + '_>> {
        let int64 = |value| Self::Value(Value::Int(value));
        Some(match self {
            Self::Value(Value::List(items)) => {
                Box::new((0..).map(Self::Int).zip(items.iter().map(Self::from)))
            }
            Self::Value(Value::Map(map) | Value::Tags(map)) => {
                Box::new(map.iter().map(|(key, item)| (Self::text(key.as_str()), item.into())))
            }
            Self::Int(count) => Box::new((0..*count).map(|i| (Self::Int(i), Self::Int(i)))),
            Self::Value(Value::Int(count)) => {
                Box::new((0..*count).map(move |i| (int64(i), int64(i))))
            }
            _ if self.is_nil() => Box::new(std::iter::empty()),
            _ => return None,
        })
    }

    /// The name of the Go type.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Missing | Self::Value(Value::Nil) => "<nil>",
            Self::Root(object) => object.type_name(),
            Self::Int(_) => "int",
            Self::Local(..) | Self::Value(Value::Time(_)) => "time.Time",
            Self::Value(Value::Bool(_)) => "bool",
            Self::Value(Value::Int(_)) => "int64",
            Self::Value(Value::Float(_)) => "float64",
            Self::Value(Value::Str(_)) => "string",
            Self::Value(Value::Duration(_)) => "time.Duration",
            Self::Value(Value::List(_)) => "[]interface {}",
            Self::Value(Value::Map(_)) => "map[string]interface {}",
            Self::Value(Value::Tags(_)) => "map[string]string",
            Self::Value(Value::Named { type_name, .. }) => type_name,
            Self::Value(Value::Object(object)) => object.type_name(),
        }
    }

    /// Go's error for an argument that is not of type `expected`.
    pub(crate) fn wrong_type(&self, expected: &str) -> String {
        if self.is_nil() {
            return format!("invalid value; expected {expected}");
        }
        format!("wrong type for value; expected {expected}; got {}", self.type_name())
    }

    /// The bytes that a function may have to read, counting 16 extra for each value.
    pub(crate) fn weight(&self) -> usize {
        match self {
            Self::Value(value) => weight(value),
            Self::Root(object) => fields(*object).map(|(_, value)| weight(&value)).sum(),
            _ => 0,
        }
    }
}

fn weight(value: &Value) -> usize {
    16 + match value {
        Value::Str(text) => text.len(),
        Value::List(items) => items.iter().map(weight).sum(),
        Value::Map(map) | Value::Tags(map) => {
            map.iter().map(|(key, value)| key.len() + weight(value)).sum()
        }
        Value::Object(object) => Datum::Root(&**object).weight(),
        _ => 0,
    }
}

/// The names and values of a struct's fields, in declaration order.
pub(crate) fn fields(object: &dyn Object) -> impl Iterator<Item = (&'static str, Value)> {
    object.fields().iter().map(|name| (*name, object.field(name).unwrap_or(Value::Nil)))
}
