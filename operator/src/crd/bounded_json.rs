//! Parses schemaless JSON with a limit on its size. A list of small values takes hundreds of times
//! its bytes in memory, and the operator caches every resource.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Number, Value};

/// Maximum number of values, including nested ones. A pod with ten extra containers has a few
/// hundred.
pub const MAX_VALUES: usize = 5000;

/// Maximum number of values in the overrides of a task. A usual override has five or six.
pub const MAX_OVERRIDE_VALUES: usize = 10_000;

/// Maximum nesting. The parser fails at 128 levels, and Kubernetes accepts more.
const MAX_DEPTH: usize = 32;

/// Replaces JSON that is too large or too deep. The schema allows only objects and lists, so this
/// value is unambiguous.
pub const TOO_LARGE: Value = Value::Bool(false);

/// Reads any JSON, or [`TOO_LARGE`]. An error would hide the rest of the spec.
pub(crate) fn value<'de, D: Deserializer<'de>>(from: D) -> Result<Value, D::Error> {
    within(MAX_VALUES, from)
}

/// Like [`value`], with the limit for overrides.
pub(crate) fn overrides<'de, D: Deserializer<'de>>(from: D) -> Result<Value, D::Error> {
    within(MAX_OVERRIDE_VALUES, from)
}

fn within<'de, D: Deserializer<'de>>(mut left: usize, from: D) -> Result<Value, D::Error> {
    let read = Bounded { left: &mut left, depth: 0 }.deserialize(from)?;
    Ok(if left == 0 { TOO_LARGE } else { read })
}

/// Reads one value within the limits.
struct Bounded<'a> {
    /// The number of values that may still be read.
    left: &'a mut usize,
    depth: usize,
}

impl Bounded<'_> {
    /// The reader for a value inside this one.
    fn nested(&mut self) -> Bounded<'_> {
        Bounded { left: self.left, depth: self.depth + 1 }
    }
}

impl<'de> DeserializeSeed<'de> for Bounded<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Value, D::Error> {
        if self.depth > MAX_DEPTH {
            *self.left = 0;
            return from.deserialize_ignored_any(IgnoredAny).map(|_| Value::Null);
        }
        *self.left = self.left.saturating_sub(1);
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Bounded<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any JSON")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(Number::from_f64(value).map_or(Value::Null, Value::Number))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut from: A) -> Result<Value, A::Error> {
        let mut entries = Vec::new();
        while *self.left > 0 {
            let Some(entry) = from.next_element_seed(self.nested())? else { break };
            entries.push(entry);
        }
        while *self.left == 0 && from.next_element::<IgnoredAny>()?.is_some() {}
        Ok(entries.into())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut from: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while *self.left > 0 {
            let Some(name) = from.next_key::<String>()? else { break };
            fields.insert(name, from.next_value_seed(self.nested())?);
        }
        while *self.left == 0 && from.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
        Ok(fields.into())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_is_too_large_is_not_kept_and_all_else_is_as_it_was() {
        let read = |json: &Value| value(json).expect("never an error");
        let fine = json!({"a": [1, -1, 1.5, "b", true, null, {"c": []}]});
        assert_eq!(read(&fine), fine);
        let many =
            |n: usize| json!({"tolerations": vec![json!({}); n], "nodeSelector": {"a": "b"}});
        assert_eq!(read(&many(MAX_VALUES - 10)), many(MAX_VALUES - 10));
        assert_eq!(read(&many(MAX_VALUES)), TOO_LARGE);
        assert_eq!(read(&json!([many(MAX_VALUES), many(1)])), TOO_LARGE);
        let deep = "[".repeat(1000) + &"]".repeat(1000);
        assert_eq!(value(&mut serde_json::Deserializer::from_str(&deep)).ok(), Some(TOO_LARGE));
    }
}
