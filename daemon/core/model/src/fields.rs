//! Sorted, shared maps from names to values: the tags and fields of a point.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{Str, Value, same_text};

pub type Fields = SortedMap<Value>;

pub type Tags = SortedMap<Str>;

/// An immutable map with unique names, sorted bytewise. Clones share the entries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SortedMap<V>(pub(crate) Arc<[(Str, V)]>);

impl<V: Clone> SortedMap<V> {
    pub fn empty() -> Self {
        Self(Arc::default())
    }

    /// Sorts the entries. If a name is repeated, the last value wins.
    pub fn from_unsorted(mut entries: Vec<(Str, V)>) -> Self {
        Self::drain_from(&mut entries)
    }

    /// Like [`Self::from_unsorted`], but leaves the empty vector for reuse.
    pub fn drain_from(entries: &mut Vec<(Str, V)>) -> Self {
        if !entries.is_sorted_by(|a, b| a.0 < b.0) {
            entries.reverse();
            entries.sort_by(|a, b| a.0.cmp(&b.0));
            entries.dedup_by(|next, kept| next.0 == kept.0);
        }
        Self(entries.drain(..).collect())
    }

    /// True if the maps share their entries. Maps that do not may still be equal.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The address of the shared entries. It identifies the map only while a clone is alive.
    pub fn address(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    /// The number of maps that share these entries.
    pub fn owners(&self) -> usize {
        Arc::strong_count(&self.0)
    }

    #[inline]
    pub fn get(&self, name: &str) -> Option<&V> {
        if self.0.len() <= 16 {
            return self.0.iter().find(|(n, _)| same_text(n, name)).map(|(_, v)| v);
        }
        self.search(name)
    }

    #[inline(never)]
    fn search(&self, name: &str) -> Option<&V> {
        self.0.binary_search_by(|(n, _)| (**n).cmp(name)).ok().map(|i| &self.0[i].1)
    }

    /// Returns a copy with `name` set to `value`.
    pub fn with(&self, name: Str, value: V) -> Self {
        let (before, rest) = self.0.split_at(self.0.partition_point(|(n, _)| *n < name));
        let after = if rest.first().is_some_and(|(n, _)| *n == name) { &rest[1..] } else { rest };
        Self(before.iter().cloned().chain([(name, value)]).chain(after.iter().cloned()).collect())
    }

    /// Returns a copy without `name`.
    pub fn without(&self, name: &str) -> Self {
        let Some(at) = self.0.iter().position(|(n, _)| &**n == name) else { return self.clone() };
        Self(self.0[..at].iter().chain(&self.0[at + 1..]).cloned().collect())
    }

    /// Returns a map with the same names. Calls `change` in the order of the names.
    pub fn map_values(&self, mut change: impl FnMut(&V) -> V) -> Self {
        Self(self.0.iter().map(|(name, value)| (name.clone(), change(value))).collect())
    }

    /// The entries, sorted by name.
    pub fn iter(&self) -> std::slice::Iter<'_, (Str, V)> {
        self.0.iter()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Tags {
    /// Like `==`, but fast if the two maps share their entries.
    #[inline]
    pub fn is_equal(&self, other: &Self) -> bool {
        let same =
            |(a, b): (&(Str, Str), &(Str, Str))| same_text(&a.1, &b.1) && same_text(&a.0, &b.0);
        self.is_same(other) || (self.len() == other.len() && self.iter().zip(other).all(same))
    }
}

impl<V: Clone> Default for SortedMap<V> {
    fn default() -> Self {
        Self::empty()
    }
}

impl<V: Clone> FromIterator<(Str, V)> for SortedMap<V> {
    fn from_iter<I: IntoIterator<Item = (Str, V)>>(iter: I) -> Self {
        Self::from_unsorted(iter.into_iter().collect())
    }
}

impl<'a, V> IntoIterator for &'a SortedMap<V> {
    type Item = &'a (Str, V);
    type IntoIter = std::slice::Iter<'a, (Str, V)>;
    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_value_of_a_repeated_name_wins() {
        let f = Fields::from_unsorted(vec![
            ("b".into(), 1i64.into()),
            ("a".into(), 2i64.into()),
            ("b".into(), 3i64.into()),
        ]);
        assert_eq!(f.len(), 2);
        assert_eq!(f.get("b"), Some(&Value::Int(3)));
        assert_eq!(f.with("a".into(), 9i64.into()).get("a"), Some(&Value::Int(9)));
        assert_eq!(f.with("ab".into(), 9i64.into()).len(), 3);
        assert_eq!(f.without("b").get("b"), None);
    }
}
