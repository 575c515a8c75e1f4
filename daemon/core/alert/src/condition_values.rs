//! The values that the conditions of an alert have read, for rules without a message of their own.

use std::fmt;

use model::{Fields, Str, Value};
use serde::{Deserialize, Serialize};

use crate::head;

/// Maximum number of values.
const MAX_VALUES: usize = 3;

/// A longer string is cut, in bytes.
const MAX_TEXT: usize = 60;

/// A few fields of the point that raised an event. Unlike all of its fields, these are part of the
/// alert's state, so every member has them, also after a restart.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ConditionValues(Fields);

// A `Value` equals itself, even if it is NaN.
impl Eq for ConditionValues {}

impl ConditionValues {
    /// Takes the first of `names` that `fields` has. A name may be repeated.
    pub fn from_fields<'a>(fields: &Fields, names: impl Iterator<Item = &'a Str>) -> Self {
        let mut values: Vec<(Str, Value)> = Vec::new();
        for name in names {
            if values.len() == MAX_VALUES || values.iter().any(|(known, _)| known == name) {
                continue;
            }
            match fields.get(name) {
                Some(Value::Str(text)) => values.push((name.clone(), head(text, MAX_TEXT).into())),
                Some(value) => values.push((name.clone(), value.clone())),
                None => {}
            }
        }
        Self(Fields::from_unsorted(values))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// `errors=3, mean=50.13`
impl fmt::Display for ConditionValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, (name, value)) in self.0.iter().enumerate() {
            write!(f, "{}{name}=", if i == 0 { "" } else { ", " })?;
            match value {
                Value::Float(number) => write!(f, "{}", rounded(*number)),
                Value::Int(number) => write!(f, "{number}"),
                Value::Str(text) => write!(f, "{text:?}"),
                Value::Bool(is_true) => write!(f, "{is_true}"),
                Value::Nil => f.write_str("null"),
                Value::Duration(duration) => f.write_str(&duration.to_go_string()),
            }?;
        }
        Ok(())
    }
}

/// Keeps four significant digits, and all digits before the decimal point.
fn rounded(number: f64) -> f64 {
    if number.abs() >= 1000.0 {
        return number.round();
    }
    format!("{number:.3e}").parse().unwrap_or(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_fields_that_are_read_are_shown_once_and_rounded() {
        let fields = [
            ("a", Value::Float(50.126_87)),
            ("b", Value::Float(123_456.7)),
            ("c", Value::Float(0.000_123_456)),
            ("d", Value::Int(3)),
            ("e", "failed".into()),
        ];
        let fields: Fields = fields.into_iter().map(|(name, value)| (name.into(), value)).collect();
        for (names, expected) in [
            ("a host a", "a=50.13"),
            ("e d", r#"d=3, e="failed""#),
            ("c b a d", "a=50.13, b=123457, c=0.0001235"),
            ("host", ""),
        ] {
            let names: Vec<Str> = names.split(' ').map(Str::from).collect();
            assert_eq!(ConditionValues::from_fields(&fields, names.iter()).to_string(), expected);
        }
    }
}
