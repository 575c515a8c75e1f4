//! Caches names and series, so that points can share them.
//!
//! The cache has two generations. When the young one is full, it replaces the old one. An entry
//! that is found in the old generation is copied to the young one, so only unused entries are
//! evicted.

use std::hash::Hasher as _;
use std::mem;
use std::sync::Arc;

use hashbrown::HashTable;
use rustc_hash::FxHasher;

use super::selection::Decision;
use crate::text::same;
use crate::{Fields, SortedMap, Str, Tags, Value, hashes};

/// Maximum bytes of keys and values per generation, for names and series separately.
const MAX_BYTES: usize = 16 << 20;

/// A generation has at most one entry for this many of its bytes.
const BYTES_PER_ENTRY: usize = 256;

/// An interner takes up to this many times the bytes of one generation: it has four, and their
/// entries have overhead.
const GENERATIONS_WITH_OVERHEAD: usize = 6;

/// Bytes of a name in a [`Layout`].
const NAME_BYTES: usize = size_of::<Str>() + size_of::<u32>();

/// The number of [`Layouts`], and the most memory that each may keep in use.
const LAYOUT_SLOTS: usize = 128;
const MAX_SLOT_BYTES: usize = 8 << 10;

/// Longer names and series keys are not cached.
pub(super) const MAX_KEY_BYTES: usize = 1_024;

/// Shares names and series among points. One per writer thread; see
/// [`crate::line_protocol::parse`].
#[derive(Default)]
pub struct Interner {
    pub(super) names: Generations<Str>,
    pub(super) series: Generations<Series>,
    /// Field values of the line being read; kept for its capacity.
    pub(super) values: Vec<Value>,
    pub(super) layouts: Layouts,
}

impl Interner {
    pub fn new() -> Self {
        Self::default()
    }

    /// An interner that caches less if it would otherwise take more than `bytes`.
    pub fn within(bytes: usize) -> Self {
        let max_bytes = MAX_BYTES.min(bytes / GENERATIONS_WITH_OVERHEAD);
        let mut interner = Self::new();
        interner.names.max_bytes = max_bytes;
        interner.series.max_bytes = max_bytes;
        interner
    }

    /// Caches the name and tags of a raw series key, which must not be cached yet.
    pub(super) fn remember(&mut self, key: &[u8], name: &Str, tags: &Tags) {
        if key.len() <= MAX_KEY_BYTES && !key.contains(&b'\n') {
            let name = name.clone();
            let tags = tags.clone();
            let layout = self.layouts.for_measurement(&name).clone();
            let wanted = Decision::default();
            let hash = hashes::hash_series_key(&name, &tags);
            self.series.insert(Series { key: key.into(), name, tags, hash, layout, wanted });
        }
    }
}

impl Generations<Str> {
    pub(super) fn intern(&mut self, text: &str) -> Str {
        if let Some(known) = self.find(text.as_bytes()) {
            return known.clone();
        }
        let shared: Str = text.into();
        if text.len() <= MAX_KEY_BYTES {
            self.insert(shared.clone());
        }
        shared
    }
}

/// A parsed series key, and the field names of its last line.
#[derive(Clone)]
pub(super) struct Series {
    key: Box<[u8]>,
    pub(super) name: Str,
    pub(super) tags: Tags,
    /// Of the name and the tags.
    pub(super) hash: u64,
    pub(super) layout: Arc<Layout>,
    pub(super) wanted: Decision,
}

/// The layout that each measurement had last. Its series usually have the same fields, so a new
/// one starts with that layout. Measurements may share a slot, which only costs time.
pub(super) struct Layouts(Vec<Arc<Layout>>);

impl Default for Layouts {
    fn default() -> Self {
        let empty = Arc::<Layout>::default();
        Self(vec![empty; LAYOUT_SLOTS])
    }
}

impl Layouts {
    pub(super) fn for_measurement(&self, measurement: &str) -> &Arc<Layout> {
        &self.0[Self::slot(measurement)]
    }

    pub(super) fn set(&mut self, measurement: &str, layout: &Arc<Layout>) {
        if layout.names.iter().map(|name| NAME_BYTES + name.len()).sum::<usize>() <= MAX_SLOT_BYTES
        {
            self.0[Self::slot(measurement)].clone_from(layout);
        }
    }

    fn slot(measurement: &str) -> usize {
        hash(measurement.as_bytes()) as usize % LAYOUT_SLOTS
    }
}

/// Field names of a line.
#[derive(Clone, Default)]
pub(super) struct Layout {
    /// In the order of the line.
    names: Vec<Str>,
    /// Indexes into `names`, sorted by name, with only the last of equal names. Empty if outdated.
    sorted: Vec<u32>,
    /// The number of names set since the last call of [`Layout::learned`].
    learned: usize,
}

impl Layout {
    /// True until the fast path has read a line with it.
    pub(super) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// The field name at `index` in the previous line.
    pub(super) fn name(&self, index: usize) -> Option<&Str> {
        self.names.get(index)
    }

    /// Replaces or appends a name. All names before `index` must be set.
    pub(super) fn set(&mut self, index: usize, name: Str) {
        self.sorted.clear();
        self.learned += 1;
        if index < self.names.len() {
            self.names[index] = name;
        } else {
            self.names.push(name);
        }
    }

    /// True if the sort order is up to date for this number of fields.
    pub(super) fn is_sorted(&self, fields: usize) -> bool {
        !self.sorted.is_empty() && self.names.len() == fields
    }

    /// Moves the values of a line into its fields. The sort order must be up to date.
    pub(super) fn fields(&self, values: &mut [Value]) -> Fields {
        let take = |at: &u32| {
            let at = *at as usize;
            (self.names[at].clone(), mem::replace(&mut values[at], Value::Nil))
        };
        SortedMap(self.sorted.iter().map(take).collect())
    }

    /// True if names were set since the last call of [`Self::learned`].
    pub(super) fn has_learned(&self) -> bool {
        self.learned > 0
    }

    /// Returns the bytes of the names that were set since the last call.
    pub(super) fn learned(&mut self) -> usize {
        mem::take(&mut self.learned) * NAME_BYTES
    }

    /// Computes the sort order for a line with this number of fields.
    pub(super) fn sort(&mut self, fields: usize) {
        self.names.truncate(fields);
        let name = |at: &u32| &self.names[*at as usize];
        self.sorted.clear();
        self.sorted.extend((0..self.names.len() as u32).rev());
        self.sorted.sort_by(|a, b| name(a).cmp(name(b)));
        self.sorted.dedup_by(|next, kept| name(next) == name(kept));
    }
}

/// A value that can be cached in [`Generations`].
pub(super) trait Keyed: Clone {
    fn key(&self) -> &[u8];
}

impl Keyed for Str {
    fn key(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl Keyed for Series {
    fn key(&self) -> &[u8] {
        &self.key
    }
}

/// A bounded cache.
pub(super) struct Generations<V> {
    young: Generation<V>,
    old: Generation<V>,
    /// For each generation.
    max_bytes: usize,
}

struct Generation<V> {
    /// Indexes into `entries`.
    index: HashTable<u32>,
    entries: Vec<V>,
    bytes: usize,
}

impl<V> Default for Generation<V> {
    fn default() -> Self {
        Self { index: HashTable::new(), entries: Vec::new(), bytes: 0 }
    }
}

impl<V: Keyed> Generation<V> {
    fn find(&self, hash: u64, key: &[u8]) -> Option<usize> {
        let is = |at: &u32| same(self.entries[*at as usize].key(), key);
        self.index.find(hash, is).map(|at| *at as usize)
    }
}

impl<V> Default for Generations<V> {
    fn default() -> Self {
        Self { young: Generation::default(), old: Generation::default(), max_bytes: MAX_BYTES }
    }
}

impl<V: Keyed> Generations<V> {
    pub(super) fn find(&mut self, key: &[u8]) -> Option<&mut V> {
        let hash = hash(key);
        let at = match self.young.find(hash, key) {
            Some(at) => at,
            None => self.promote(hash, key)?,
        };
        Some(&mut self.young.entries[at])
    }

    #[cold]
    fn promote(&mut self, hash: u64, key: &[u8]) -> Option<usize> {
        let at = self.old.find(hash, key)?;
        self.insert(self.old.entries[at].clone());
        self.young.find(hash, key)
    }

    /// The key must not be in the young generation.
    fn insert(&mut self, value: V) {
        self.grow(value.key().len());
        let Generation { index, entries, .. } = &mut self.young;
        let new = hash(value.key());
        let at = entries.len() as u32;
        entries.push(value);
        index.insert_unique(new, at, |at| hash(entries[*at as usize].key()));
    }

    /// Accounts for a new or larger entry, and starts a new generation if the young one is full.
    pub(super) fn grow(&mut self, bytes: usize) {
        if self.young.entries.len() >= self.max_bytes / BYTES_PER_ENTRY
            || self.young.bytes + bytes > self.max_bytes
        {
            mem::swap(&mut self.old, &mut self.young);
            self.young.index.clear();
            self.young.entries.clear();
            self.young.bytes = 0;
        }
        self.young.bytes += bytes;
    }
}

fn hash(key: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(key);
    hasher.finish()
}

/// If `text` starts with `name=`, returns the rest.
pub(super) fn after_name<'a>(text: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let (start, rest) = text.split_at_checked(name.len())?;
    let rest = rest.strip_prefix(b"=")?;
    same(start, name.as_bytes()).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Time;
    use crate::line_protocol::{Precision, parse};

    fn len<V>(cache: &Generations<V>) -> usize {
        cache.young.entries.len() + cache.old.entries.len()
    }

    #[test]
    fn the_interner_is_bounded() {
        let name = "d".into();
        for (mut interner, most) in [(Interner::new(), 131_072), (Interner::within(6 << 20), 8_192)]
        {
            for chunk in 0..20 {
                let body: String =
                    (0..10_000).map(|i| format!("m,h={chunk}x{i} v=1 1\n")).collect();
                parse(body.as_bytes(), Time(0), Precision::Nanos, &mut interner, &name, &name)
                    .expect("valid");
            }
            assert!(len(&interner.names) <= most && len(&interner.series) <= most);
        }
    }
}
