//! Field values and their types, and Go's conversions of numbers.

use std::fmt;
use std::num::{IntErrorKind, ParseIntError};

use serde::{Deserialize, Serialize};

use crate::{Duration, Str};

/// A field value of InfluxDB 1.x, or one of two types that only nodes create.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Value {
    /// NaN and infinities are valid inside a task but cannot be written as JSON.
    Float(f64),
    Int(i64),
    Str(Str),
    Bool(bool),
    /// A value that a join filled with null.
    Nil,
    /// A duration created by `eval`. Outside lambdas, it is treated as an int of nanoseconds.
    Duration(Duration),
}

/// The type of a [`Value`]. `Display` gives the Go type, as in Kapacitor's errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ValueKind {
    Float,
    Int,
    Str,
    Bool,
    Nil,
    Duration,
}

impl Value {
    pub fn kind(&self) -> ValueKind {
        match self {
            Self::Float(_) => ValueKind::Float,
            Self::Int(_) => ValueKind::Int,
            Self::Str(_) => ValueKind::Str,
            Self::Bool(_) => ValueKind::Bool,
            Self::Nil => ValueKind::Nil,
            Self::Duration(_) => ValueKind::Duration,
        }
    }

    /// The value as a float, if it is a number.
    pub fn as_float(&self) -> Option<f64> {
        match self {
            Self::Float(f) => Some(*f),
            Self::Int(i) => Some(*i as f64),
            _ => None,
        }
    }
}

/// Compares type and value. Two NaNs are equal, so that sets of values can be compared.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Float(a), Self::Float(b)) => a == b || (a.is_nan() && b.is_nan()),
            (Self::Int(a), Self::Int(b)) => a == b,
            (Self::Str(a), Self::Str(b)) => a == b,
            (Self::Bool(a), Self::Bool(b)) => a == b,
            (Self::Nil, Self::Nil) => true,
            (Self::Duration(a), Self::Duration(b)) => a == b,
            _ => false,
        }
    }
}

impl From<f64> for Value {
    fn from(v: f64) -> Self {
        Self::Float(v)
    }
}
impl From<i64> for Value {
    fn from(v: i64) -> Self {
        Self::Int(v)
    }
}
impl From<bool> for Value {
    fn from(v: bool) -> Self {
        Self::Bool(v)
    }
}
impl From<&str> for Value {
    fn from(v: &str) -> Self {
        Self::Str(v.into())
    }
}
impl From<Str> for Value {
    fn from(v: Str) -> Self {
        Self::Str(v)
    }
}

impl fmt::Display for ValueKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Float => "float64",
            Self::Int => "int64",
            Self::Str => "string",
            Self::Bool => "bool",
            Self::Nil => "<nil>",
            Self::Duration => "time.Duration",
        })
    }
}

/// Formats a float like Go's `FormatFloat(value, 'f', -1, 64)`: the shortest decimal, without an
/// exponent.
pub fn format_float(value: f64) -> String {
    match value {
        f64::INFINITY => "+Inf".to_owned(),
        f64::NEG_INFINITY => "-Inf".to_owned(),
        _ => value.to_string(),
    }
}

/// Parses a decimal integer.
///
/// # Errors
/// If the text is not an integer, or is out of range. The text is that of Go's `ParseInt`.
pub fn parse_int(text: &str) -> Result<i64, String> {
    text.parse().map_err(|error: ParseIntError| {
        let overflows =
            matches!(error.kind(), IntErrorKind::PosOverflow | IntErrorKind::NegOverflow);
        let reason = if overflows { "value out of range" } else { "invalid syntax" };
        format!("strconv.ParseInt: parsing {text:?}: {reason}")
    })
}
