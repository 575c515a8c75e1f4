//! Finds a key that a map has twice, in YAML or JSON. The parsers would keep only its last value.
//!
//! They give a position only with an error. So the search fails on purpose at the second
//! occurrence, and is repeated to fail at the first one.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, IgnoredAny, MapAccess, SeqAccess,
    VariantAccess as _, Visitor,
};

use crate::SyntaxError;

/// One pass over a text. Its keys are numbered in the order in which they appear.
#[derive(Default)]
pub(crate) struct Search {
    /// The number of the next key.
    next: usize,
    /// The number of a key at which the pass fails.
    stop_at: Option<usize>,
    /// The key that is repeated, and the number of its first occurrence.
    repeated: Option<(String, usize)>,
}

/// `run` deserializes the whole text with a search as the seed.
///
/// # Errors
/// Only for a repeated key. A malformed text is left to its parser.
pub(crate) fn check(
    run: impl Fn(&mut Search) -> Result<(), SyntaxError>,
) -> Result<(), SyntaxError> {
    let mut search = Search::default();
    let position = run(&mut search).err().and_then(|error| error.position);
    let Some((key, number)) = search.repeated else { return Ok(()) };

    let first = run(&mut Search { stop_at: Some(number), ..Search::default() });
    let first = first.err().and_then(|error| error.position);
    let lines = match first.zip(position) {
        Some((first, second)) if first.line == second.line => format!(" on line {}", first.line),
        Some((first, second)) => format!(", on lines {} and {}", first.line, second.line),
        None => String::new(),
    };
    let message = format!(
        "the key `{key}` appears twice{lines}: remove one, or use a file for each definition"
    );
    Err(SyntaxError { message, position, is_from_parser: false })
}

/// Reads the next key of a map.
struct Key<'a> {
    search: &'a mut Search,
    /// The earlier keys of the map, with their numbers.
    earlier: &'a mut BTreeMap<String, usize>,
}

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, key: D) -> Result<(), D::Error> {
        key.deserialize_str(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E: Error>(self, key: &str) -> Result<(), E> {
        let Self { search, earlier } = self;
        let number = search.next;
        search.next += 1;
        if let Some(first) = earlier.insert(key.to_owned(), number) {
            search.repeated = Some((key.to_owned(), first));
        }
        let is_done = search.repeated.is_some() || search.stop_at == Some(number);
        if is_done { Err(E::custom("the search has ended")) } else { Ok(()) }
    }
}

impl<'de> DeserializeSeed<'de> for &mut Search {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<(), D::Error> {
        value.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Search {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let mut earlier = BTreeMap::new();
        while entries.next_key_seed(Key { search: &mut *self, earlier: &mut earlier })?.is_some() {
            entries.next_value_seed(&mut *self)?;
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    /// A value with a tag, as in `!name value`.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        let (IgnoredAny, value) = tagged.variant()?;
        value.newtype_variant_seed(self)
    }

    fn visit_str<E: Error>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E: Error>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E: Error>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_i128<E: Error>(self, _: i128) -> Result<(), E> {
        Ok(())
    }

    fn visit_u128<E: Error>(self, _: u128) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<(), E> {
        Ok(())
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

#[cfg(test)]
mod tests {
    use std::path::Path;

    use serde_json::Value as Json;

    use crate::document;
    use crate::yaml::Limit;

    fn parse(name: &str, text: &str) -> Result<Json, String> {
        document::parse(Path::new(name), text, Limit::Definition).map_err(|error| error.message)
    }

    #[test]
    fn a_repeated_key_is_an_error_with_both_lines() {
        for (name, text, expected) in [
            ("a.yaml", "id: a\nkind: log\n\nid: b\n", "`id` appears twice, on lines 1 and 4"),
            ("a.yaml", "a: 1\nvars:\n  a: 1\n  'a': 2", "`a` appears twice, on lines 3 and 4"),
            ("a.yaml", "- 1\n- {to: a, to: b}", "`to` appears twice on line 2"),
            ("a.json", "{\n\"id\": 1,\n\"id\": 2\n}", "`id` appears twice, on lines 2 and 3"),
        ] {
            let error = parse(name, text).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn different_maps_may_have_the_same_key() {
        for text in ["a: {a: 1}\nb: {a: 1}", "- a: 1\n- a: 2", "a: &x {b: 1}\nb: *x"] {
            assert!(parse("a.yaml", text).is_ok(), "{text}");
        }
    }
}
