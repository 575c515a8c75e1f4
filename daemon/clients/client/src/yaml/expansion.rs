//! Measures a YAML text with its aliases expanded, without building its values.

use std::fmt;

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess as _,
    Visitor,
};

use super::{SEPARATORS, VALUE_BYTES};

/// How many times larger than the text its values may be. With a fixed limit alone, each of many
/// small files could take the time and memory of a large one.
const MAX_GROWTH: usize = 20;

/// Returns the size of all values. Fails if the text is malformed, or if the size exceeds
/// `max_bytes` or [`MAX_GROWTH`].
pub(super) fn measure(text: &str, max_bytes: usize) -> Result<usize, serde_yaml::Error> {
    let digits = |part: &str| part.bytes().filter(u8::is_ascii_digit).count();
    let longest_number = text.split(SEPARATORS).map(digits).max().unwrap_or(0);
    let bytes = max_bytes.min(text.len() * MAX_GROWTH + VALUE_BYTES);
    let mut budget = Budget { bytes, numbers: max_bytes / longest_number.max(1) };
    for document in serde_yaml::Deserializer::from_str(text) {
        budget.deserialize(document)?;
    }
    Ok(bytes - budget.bytes)
}

/// What the rest of the text may still expand to.
struct Budget {
    bytes: usize,
    /// Numbers are limited separately, because the parser doesn't say how long each one was.
    numbers: usize,
}

impl Budget {
    fn count_number<E: Error>(&mut self) -> Result<(), E> {
        spend(&mut self.numbers, 1)
    }
}

fn spend<E: Error>(left: &mut usize, amount: usize) -> Result<(), E> {
    let exceeded = || E::custom("the YAML is too large after expanding aliases: use fewer aliases");
    *left = left.checked_sub(amount).ok_or_else(exceeded)?;
    Ok(())
}

impl<'de> DeserializeSeed<'de> for &mut Budget {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<(), D::Error> {
        spend(&mut self.bytes, VALUE_BYTES)?;
        value.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Budget {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        spend(&mut self.bytes, text.len())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        while entries.next_key_seed(&mut *self)?.is_some() {
            entries.next_value_seed(&mut *self)?;
        }
        Ok(())
    }

    /// A value with a tag, as in `!name value`.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        let ((), value) = tagged.variant_seed(&mut *self)?;
        value.newtype_variant_seed(self)
    }

    fn visit_i64<E: Error>(self, _: i64) -> Result<(), E> {
        self.count_number()
    }

    fn visit_u64<E: Error>(self, _: u64) -> Result<(), E> {
        self.count_number()
    }

    fn visit_i128<E: Error>(self, _: i128) -> Result<(), E> {
        self.count_number()
    }

    fn visit_u128<E: Error>(self, _: u128) -> Result<(), E> {
        self.count_number()
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<(), E> {
        self.count_number()
    }

    fn visit_bool<E: Error>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_none<E: Error>(self) -> Result<(), E> {
        Ok(())
    }
}
