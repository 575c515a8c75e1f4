//! Scopes, which provide the values of references.

use model::{Fields, Str, Tags, Time, Value};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::LValue;

/// The result of looking up a name.
#[derive(Clone, Copy, Debug)]
pub enum Found<'a> {
    Missing,
    /// A field.
    Value(&'a Value),
    Tag(&'a Str),
    /// The result of an earlier expression.
    Computed(&'a LValue),
    /// Both a field and a tag, which is an error.
    TagAndField,
}

/// The names an expression may refer to.
pub trait Scope {
    /// Looks up a name. Never called for `time`.
    fn lookup(&self, name: &str) -> Found<'_>;

    /// The value of `"time"`.
    fn time(&self) -> Option<Time>;

    /// All names, for messages.
    fn names(&self) -> Vec<String>;

    /// The fields of the point, if the scope is one.
    fn fields(&self) -> Option<&Fields> {
        None
    }

    /// Identifies a field of this series. Snapshots contain the result.
    fn counter_id(&self, field: &str) -> u64 {
        xxh3_64(field.as_bytes())
    }

    /// Calls a function of [`super::Extra`].
    fn call(&self, _function: &str) -> Option<LValue> {
        None
    }
}

/// A point's fields, tags and time.
#[derive(Clone, Copy, Debug)]
pub struct PointScope<'a> {
    pub fields: &'a Fields,
    pub tags: &'a Tags,
    pub time: Time,
}

impl Scope for PointScope<'_> {
    fn lookup(&self, name: &str) -> Found<'_> {
        match (self.fields.get(name), self.tags.get(name)) {
            (Some(value), None) => Found::Value(value),
            (None, Some(tag)) => Found::Tag(tag),
            (None, None) => Found::Missing,
            (Some(_), Some(_)) => Found::TagAndField,
        }
    }

    fn fields(&self) -> Option<&Fields> {
        Some(self.fields)
    }

    fn time(&self) -> Option<Time> {
        Some(self.time)
    }

    fn counter_id(&self, field: &str) -> u64 {
        let parts = self.tags.iter().flat_map(|(key, value)| [key, value]);
        parts.fold(xxh3_64(field.as_bytes()), |id, part| xxh3_64_with_seed(part.as_bytes(), id))
    }

    fn names(&self) -> Vec<String> {
        let fields = self.fields.iter().map(|(name, _)| name.to_string());
        let mut names: Vec<_> =
            fields.chain(self.tags.iter().map(|(key, _)| key.to_string())).collect();
        names.sort_unstable();
        names
    }
}
