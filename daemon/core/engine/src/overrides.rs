//! Overrides, which give some groups of a task other vars, and how a group finds its own.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Str, Tags};
use rustc_hash::FxHashMap;
use tick::Var;

/// Other values of a task's vars, for the groups that pass all of its matchers.
#[derive(Clone)]
pub struct Override {
    /// Its matchers as text: `host=db* path=/data`.
    pub label: Str,
    pub matchers: Vec<TagMatcher>,
    /// Only the vars that it sets.
    pub vars: BTreeMap<String, Var>,
}

/// A condition on one tag. A missing tag has the empty value.
#[derive(Clone)]
pub struct TagMatcher {
    pub tag: Str,
    /// Set if it accepts just this value.
    pub only_value: Option<Str>,
    pub accepts: Arc<dyn Fn(&str) -> bool + Send + Sync>,
}

/// The index of a *variant*: what a node becomes with other vars. Overrides with equal vars share
/// one.
pub(crate) type VariantIndex = u16;

/// Finds the first override that matches a group.
#[derive(Default)]
pub(crate) struct OverrideTable {
    entries: Vec<Entry>,
    /// The entries that need a certain value, by tag and value. All lists are ascending.
    by_value: BTreeMap<Str, FxHashMap<Str, Vec<usize>>>,
    others: Vec<usize>,
}

pub(crate) struct Entry {
    pub(crate) label: Str,
    pub(crate) variant: VariantIndex,
    matchers: Box<[TagMatcher]>,
}

impl OverrideTable {
    pub(crate) fn push(
        &mut self,
        Override { label, matchers, .. }: &Override,
        variant: VariantIndex,
    ) {
        let exact =
            matchers.iter().find_map(|one| Some((one.tag.clone(), one.only_value.clone()?)));
        let list = match exact {
            Some((tag, value)) => self.by_value.entry(tag).or_default().entry(value).or_default(),
            None => &mut self.others,
        };
        list.push(self.entries.len());
        self.entries.push(Entry { label: label.clone(), variant, matchers: matchers[..].into() });
    }

    pub(crate) fn first_match(&self, tags: &Tags) -> Option<&Entry> {
        let value_of = |tag: &Str| tags.get(tag).map_or("", |value| &**value);
        let is_match = |index: &&usize| {
            let mut matchers = self.entries[**index].matchers.iter();
            matchers.all(|matcher| (matcher.accepts)(value_of(&matcher.tag)))
        };
        let lists = self.by_value.iter().filter_map(|(tag, lists)| lists.get(value_of(tag)));
        let first = lists.chain([&self.others]).filter_map(|list| list.iter().find(is_match)).min();
        first.map(|index| &self.entries[*index])
    }

    pub(crate) fn variant_for(&self, tags: &Tags) -> Option<VariantIndex> {
        self.first_match(tags).map(|entry| entry.variant)
    }

    pub(crate) fn entries(&self) -> &[Entry] {
        &self.entries
    }
}

/// The variants of an alert node.
pub(crate) struct Variants<T> {
    pub(crate) table: Arc<OverrideTable>,
    pub(crate) all: Box<[T]>,
}
