//! The values of lambda expressions.

use model::{Duration, Str, Time, Value};

use crate::Pattern;

/// A value inside a lambda.
#[derive(Clone, Debug, PartialEq)]
pub enum LValue {
    Bool(bool),
    Int(i64),
    Float(f64),
    Str(Str),
    Duration(Duration),
    /// `"time"` or `now()`
    Time(Time),
    Regex(Pattern),
    /// A reference to a name that does not exist.
    Missing,
}

/// The type of an [`LValue`]. `Display` gives the name in Kapacitor's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum LKind {
    #[strum(serialize = "boolean")]
    Bool,
    Int,
    Float,
    #[strum(serialize = "string")]
    Str,
    Duration,
    Time,
    Regex,
    Missing,
}

impl LValue {
    pub fn kind(&self) -> LKind {
        match self {
            Self::Bool(_) => LKind::Bool,
            Self::Int(_) => LKind::Int,
            Self::Float(_) => LKind::Float,
            Self::Str(_) => LKind::Str,
            Self::Duration(_) => LKind::Duration,
            Self::Time(_) => LKind::Time,
            Self::Regex(_) => LKind::Regex,
            Self::Missing => LKind::Missing,
        }
    }

    pub(super) fn is_nan(&self) -> bool {
        matches!(self, Self::Float(value) if value.is_nan())
    }

    /// Converts to a field value; `None` for times, regexes and missing values.
    pub fn into_field(self) -> Option<Value> {
        match self {
            Self::Bool(v) => Some(Value::Bool(v)),
            Self::Int(v) => Some(Value::Int(v)),
            Self::Float(v) => Some(Value::Float(v)),
            Self::Str(v) => Some(Value::Str(v)),
            Self::Duration(v) => Some(Value::Duration(v)),
            Self::Time(_) | Self::Regex(_) | Self::Missing => None,
        }
    }
}

/// A field that was filled with null counts as missing.
impl From<&Value> for LValue {
    fn from(value: &Value) -> Self {
        match value {
            Value::Float(v) => Self::Float(*v),
            Value::Int(v) => Self::Int(*v),
            Value::Str(v) => Self::Str(v.clone()),
            Value::Bool(v) => Self::Bool(*v),
            Value::Duration(v) => Self::Duration(*v),
            Value::Nil => Self::Missing,
        }
    }
}
