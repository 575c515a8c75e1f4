//! Finds the group of a point, and stores a node's state per group.

use std::hash::BuildHasher as _;
use std::ops::Range;
use std::sync::Arc;

use hashbrown::HashTable;
use model::{Dimensions, Group, Point, Str, Tags};
use rustc_hash::FxBuildHasher;

use crate::graph::Out;
use crate::size::{self, Measurement};
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder};

/// Groups that a [`Grouper`] always caches. Beyond this, it drops those that are no longer
/// referenced. Groups compare by value, so the cache affects only memory and speed.
const REMEMBERED: usize = 1 << 14;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Grouping {
    /// Tag names, sorted and unique.
    Tags(Vec<Str>),
    /// `*`: all tags of a point except these.
    Star(Vec<Str>),
}

impl Grouping {
    pub(crate) fn tags(mut names: Vec<Str>) -> Self {
        names.sort();
        names.dedup();
        Self::Tags(names)
    }
}

/// Finds the group of a point. Points of one series share their tags, so a recent series is found
/// by address. Otherwise the dimension values are hashed. Allocates only for a new group.
pub(crate) struct Grouper {
    by: Grouping,
    none: Group,
    known: HashTable<Group>,
    /// The group created last. The next one usually differs only in its tag values.
    last: Group,
    /// The size of `known` at which unused groups are dropped.
    limit: usize,
    /// Recent tags with their group, by the address of the tags. It is emptied when it is full.
    recent: HashTable<(Tags, Group)>,
}

/// The maximum size of `Grouper::recent`: what a table with 4 096 buckets holds.
const MAX_RECENT: usize = 3_584;

/// The maximum size of `Grouper::recent` for each known group, so that small tasks stay small.
const RECENT_PER_GROUP: usize = 4;

impl Grouper {
    pub(crate) fn new(by: Grouping) -> Self {
        let none = Group::none();
        let known = HashTable::new();
        Self { by, last: none.clone(), none, known, limit: REMEMBERED, recent: HashTable::new() }
    }

    /// Returns the group of data with this measurement and these tags.
    pub(crate) fn group_of(&mut self, by_name: bool, name: &Str, tags: &Tags) -> Group {
        self.group_if(by_name, name, tags, |_| true).expect("every group is admitted")
    }

    /// Returns the group of a point, unless it is new and the task has no memory for it.
    #[inline]
    pub(crate) fn admit(
        &mut self,
        by_name: bool,
        point: &Point,
        out: &mut Out<'_>,
    ) -> Option<Group> {
        let Point { name, tags, time, .. } = point;
        self.group_if(by_name, name, tags, |group| out.admit_group(group, name, *time))
    }

    /// `admit` decides about a group that is not cached.
    #[inline]
    fn group_if(
        &mut self,
        by_name: bool,
        name: &Str,
        tags: &Tags,
        admit: impl FnOnce(&Group) -> bool,
    ) -> Option<Group> {
        if !by_name && matches!(&self.by, Grouping::Tags(names) if names.is_empty()) {
            return Some(self.none.clone());
        }
        let hash = address_hash(tags);
        let matches =
            |(seen, group): &(Tags, Group)| seen.is_same(tags) && is_named(group, by_name, name);
        if let Some((_, group)) = self.recent.find(hash, matches) {
            return Some(group.clone());
        }
        let group = self.find(by_name, name, tags, admit)?;
        if self.recent.len() >= MAX_RECENT.min(RECENT_PER_GROUP * self.known.len()) {
            self.recent.clear();
        }
        self.recent
            .insert_unique(hash, (tags.clone(), group.clone()), |(tags, _)| address_hash(tags));
        Some(group)
    }

    /// Hands out the restored groups from now on, because nodes find those faster than equal
    /// copies.
    pub(crate) fn adopt(&mut self, groups: &[Group]) {
        let fits = |group: &&Group| match &self.by {
            Grouping::Tags(names) => *names == group.dimensions().tags,
            Grouping::Star(_) => true,
        };
        let is_ordinary = |group: &&Group| group.kept_id().is_none() && **group != self.none;
        for group in groups.iter().filter(is_ordinary).filter(fits) {
            self.known.insert_unique(group.key_hash(), group.clone(), Group::key_hash);
        }
        self.limit = REMEMBERED.max(2 * self.known.len());
    }

    pub(crate) fn measure(&self, measurement: &mut Measurement) {
        measurement.add_once(|| {
            size::list(self.known.capacity(), self.known.iter())
                + size::list(self.recent.capacity(), self.recent.iter())
        });
    }

    fn find(
        &mut self,
        by_name: bool,
        name: &Str,
        tags: &Tags,
        admit: impl FnOnce(&Group) -> bool,
    ) -> Option<Group> {
        let hash = self.hash(by_name, name, tags);
        let known = self.known.find(hash, |group| self.is(group, by_name, name, tags));
        if let Some(group) = known {
            return Some(group.clone());
        }
        if self.known.len() >= self.limit {
            self.forget_unused();
        }
        let group = self.make(by_name, name, tags);
        if !admit(&group) {
            return None;
        }
        self.known.insert_unique(hash, group.clone(), Group::key_hash);
        self.last = group.clone();
        Some(group)
    }

    fn make(&self, by_name: bool, name: &Str, tags: &Tags) -> Group {
        let names = match &self.by {
            Grouping::Tags(names) => names.clone(),
            Grouping::Star(except) => tags
                .iter()
                .map(|(key, _)| key.clone())
                .filter(|key| !except.contains(key))
                .collect(),
        };
        let dimensions = Dimensions { by_name, tags: names };
        if is_named(&self.last, by_name, name) && *self.last.dimensions() == dimensions {
            return self.last.beside(tags);
        }
        Group::new(&dimensions, name, tags)
    }

    /// Drops groups for which no node keeps state.
    pub(crate) fn forget_unused(&mut self) {
        self.recent.clear();
        self.known.retain(|group| group.owners() > 1);
        self.limit = REMEMBERED.max(2 * self.known.len());
        self.known.shrink_to(self.limit, Group::key_hash);
    }

    fn hash(&self, by_name: bool, name: &Str, tags: &Tags) -> u64 {
        let name = by_name.then_some(name);
        match &self.by {
            Grouping::Tags(names) => {
                let values = names.iter().map(|key| tags.get(key).map_or("", |value| value));
                Group::hash_of(name, values)
            }
            Grouping::Star(except) => {
                let left = tags.iter().filter(|(key, _)| !except.contains(key));
                Group::hash_of(name, left.map(|(_, value)| &**value))
            }
        }
    }

    fn is(&self, group: &Group, by_name: bool, name: &Str, tags: &Tags) -> bool {
        is_named(group, by_name, name)
            && match &self.by {
                Grouping::Tags(names) => names
                    .iter()
                    .zip(group.tags())
                    .all(|(key, (_, value))| tags.get(key).map_or("", |v| v) == &**value),
                Grouping::Star(except) => {
                    tags.iter().filter(|(k, _)| !except.contains(k)).eq(group.tags().iter())
                }
            }
    }
}

fn address_hash(tags: &Tags) -> u64 {
    FxBuildHasher.hash_one(tags.address())
}

fn is_named(group: &Group, by_name: bool, name: &Str) -> bool {
    group.name().map_or(!by_name, |known| by_name && known == name)
}

/// A node's state per group. Lookup is by hash, and iteration is in order of appearance.
///
/// A clone shares the states. They are copied piece by piece when they change, so that a snapshot
/// of many groups does not hold up the task.
#[derive(Clone, Debug)]
pub(crate) struct Groups<S> {
    /// Positions in `pieces`.
    index: HashTable<u32>,
    pieces: Vec<Piece<S>>,
    /// Slots in use, including those of removed groups.
    places: usize,
    /// The position of the state that was last changed, from which the next one is guessed.
    last: usize,
}

/// A group with its state; `None` once it is removed.
type Slot<S> = Option<(Group, S)>;

type Piece<S> = Arc<[Slot<S>; PIECE]>;

/// Slots per piece. More make a clone faster, but a write that touches many groups then copies much
/// more.
const PIECE: usize = 4;

impl<S> Default for Groups<S> {
    fn default() -> Self {
        Self { index: HashTable::new(), pieces: Vec::new(), places: 0, last: 0 }
    }
}

fn slot<S>(pieces: &[Piece<S>], at: usize) -> Option<&(Group, S)> {
    pieces.get(at / PIECE)?[at % PIECE].as_ref()
}

impl<S: Clone> Groups<S> {
    /// Returns the state of `group`, created with `make` if the group is new.
    #[inline]
    pub(crate) fn entry(&mut self, group: &Group, make: impl FnOnce() -> S) -> &mut S {
        let at = match self.position(group) {
            Some(at) => at,
            None => self.add(group.clone(), make()),
        };
        self.last = at;
        let (_, state) = self.slot_mut(at).as_mut().expect("the index names only filled slots");
        state
    }

    #[inline]
    fn slot_mut(&mut self, at: usize) -> &mut Slot<S> {
        // Unlike `make_mut`, `get_mut` is small enough to be inlined.
        let piece = &mut self.pieces[at / PIECE];
        if Arc::strong_count(piece) > 1 {
            std::hint::cold_path();
            Arc::make_mut(piece);
        }
        &mut Arc::get_mut(piece).expect("only the owner shares a piece")[at % PIECE]
    }

    /// Appends a new group and returns its position.
    #[inline(never)]
    fn add(&mut self, group: Group, state: S) -> usize {
        let at = self.places;
        if at.is_multiple_of(PIECE) {
            self.pieces.push(Arc::default());
        }
        self.places += 1;
        let Self { index, pieces, .. } = self;
        let hash = |at: &u32| slot(pieces, *at as usize).map_or(0, |(group, _)| group.key_hash());
        index.insert_unique(group.key_hash(), at as u32, hash);
        *self.slot_mut(at) = Some((group, state));
        at
    }

    pub(crate) fn get(&self, group: &Group) -> Option<&S> {
        slot(&self.pieces, self.position(group)?).map(|(_, state)| state)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, group: &Group) -> Option<&mut S> {
        let at = self.position(group)?;
        self.last = at;
        self.slot_mut(at).as_mut().map(|(_, state)| state)
    }

    #[inline]
    fn position(&self, group: &Group) -> Option<usize> {
        // Data usually arrives in the same order as before, or in runs of one group.
        let guesses = [self.last + 1, self.last];
        let is_same =
            |at: &usize| slot(&self.pieces, *at).is_some_and(|(known, _)| known.is_same(group));
        guesses.into_iter().find(is_same).or_else(|| self.find(group))
    }

    #[inline(never)]
    fn find(&self, group: &Group) -> Option<usize> {
        let is_equal =
            |at: &u32| slot(&self.pieces, *at as usize).is_some_and(|(known, _)| known == group);
        self.index.find(group.key_hash(), is_equal).map(|at| *at as usize)
    }

    pub(crate) fn remove(&mut self, group: &Group) -> Option<S> {
        let at = self.position(group)?;
        let found = self.index.find_entry(group.key_hash(), |known| *known as usize == at);
        found.ok()?.remove();
        let state = self.slot_mut(at).take().map(|(_, state)| state);
        if self.places > 16 && self.index.len() * 4 < self.places * 3 {
            for (group, state) in self.take() {
                self.add(group, state);
            }
        }
        state
    }

    /// Removes a group and, if it was known, forwards the deletion.
    pub(crate) fn delete(&mut self, group: &Group, out: &mut Out<'_>) {
        if self.remove(group).is_some() {
            out.delete_group(group);
        }
    }

    /// Iterates in order of appearance.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Group, &S)> {
        self.pieces
            .iter()
            .flat_map(|piece| piece.iter())
            .flatten()
            .map(|(group, state)| (group, state))
    }

    /// Removes all groups and returns them in order of appearance.
    pub(crate) fn take(&mut self) -> impl Iterator<Item = (Group, S)> + use<S> {
        std::mem::take(self).pieces.into_iter().flat_map(Arc::unwrap_or_clone).flatten()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&Group, &mut S)> {
        self.pieces
            .iter_mut()
            .flat_map(Arc::make_mut)
            .flatten()
            .map(|(group, state)| (&*group, state))
    }

    pub(crate) fn len(&self) -> usize {
        self.index.len()
    }
}

impl<S: Codec + Clone> Groups<S> {
    /// The memory of the slots at these positions, with their parts of the index and of their
    /// pieces.
    fn bytes_at(&self, places: Range<usize>) -> usize {
        let each = size_of::<Slot<S>>() + 2 * size_of::<usize>();
        places.map(|at| each + slot(&self.pieces, at).map_or(0, Codec::heap_bytes)).sum()
    }
}

impl<S: Codec + Clone> Codec for Groups<S> {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.pairs(self.len(), self.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        let mut groups = Self::default();
        for _ in 0..from.read::<usize>()? {
            groups.add(from.read()?, from.read()?);
        }
        Ok(groups)
    }

    fn heap_bytes(&self) -> usize {
        self.bytes_at(0..self.places)
    }

    fn measure(&self, measurement: &mut Measurement) {
        measurement.add_groups(self.places, |places| self.bytes_at(places));
    }

    fn visit_groups(&self, visit: &mut dyn FnMut(&Group)) {
        self.iter().for_each(|(group, _)| visit(group));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags(pairs: &[(&str, &str)]) -> Tags {
        pairs.iter().map(|(k, v)| (Str::from(*k), Str::from(*v))).collect()
    }

    #[test]
    fn a_known_group_is_handed_out_again() {
        let mut by = Grouper::new(Grouping::Tags(vec!["a".into(), "b".into()]));
        let one = by.group_of(false, &"m".into(), &tags(&[("a", "1")]));
        assert_eq!(one.id(), "a=1,b=");
        assert_eq!(one, by.group_of(false, &"n".into(), &tags(&[("a", "1"), ("c", "2")])));
        assert_ne!(one, by.group_of(true, &"m".into(), &tags(&[("a", "1")])));
        assert_ne!(one, by.group_of(false, &"m".into(), &tags(&[("b", "1")])));
        assert_eq!(by.known.len(), 3);
        let shared = tags(&[("a", "1"), ("b", "2")]);
        let plain = by.group_of(false, &"m".into(), &shared);
        assert_eq!(plain, by.group_of(false, &"n".into(), &shared));
        let named = by.group_of(true, &"m".into(), &shared);
        assert_ne!(named, by.group_of(true, &"n".into(), &shared));
        assert_eq!(plain, by.group_of(false, &"m".into(), &shared));
    }

    #[test]
    fn groups_that_nobody_has_any_more_are_forgotten() {
        let mut by = Grouper::new(Grouping::Tags(vec!["a".into()]));
        let mut group = |name: String| by.group_of(false, &"m".into(), &tags(&[("a", &name)]));
        let kept: Vec<Group> = (0..100).map(|i| group(format!("kept{i}"))).collect();
        for i in 0..10 * REMEMBERED {
            group(format!("gone{i}"));
        }
        let again = group("kept7".to_owned());
        assert!(again == kept[7] && again.tags().is_same(kept[7].tags()), "the shared key");
        assert!((100..=REMEMBERED).contains(&by.known.len()), "{}", by.known.len());
        assert!(by.known.capacity() < 4 * REMEMBERED, "{}", by.known.capacity());
    }

    #[test]
    fn star_groups_by_all_tags_but_the_excluded() {
        let mut by = Grouper::new(Grouping::Star(vec!["x".into()]));
        let one = by.group_of(false, &"m".into(), &tags(&[("a", "1"), ("x", "2")]));
        assert_eq!(one.id(), "a=1");
        assert_eq!(one, by.group_of(false, &"m".into(), &tags(&[("a", "1"), ("x", "3")])));
        assert_ne!(one, by.group_of(false, &"m".into(), &tags(&[("b", "1")])));
    }

    #[test]
    fn groups_are_listed_in_order_of_appearance_after_removals() {
        let mut by = Grouper::new(Grouping::Tags(vec!["a".into()]));
        let mut state = Groups::default();
        let all: Vec<Group> = (0..40)
            .map(|i| by.group_of(false, &"m".into(), &tags(&[("a", &i.to_string())])))
            .collect();
        for (i, group) in all.iter().enumerate() {
            *state.entry(group, || 0) += i;
        }
        for group in &all[..30] {
            assert!(state.remove(group).is_some());
        }
        assert_eq!(state.remove(&all[0]), None);
        *state.entry(&all[39], || 0) += 1;
        *state.entry(&all[0], || 7) += 0;
        let left: Vec<usize> = state.iter().map(|(_, s)| *s).collect();
        assert_eq!(left, [30, 31, 32, 33, 34, 35, 36, 37, 38, 40, 7]);
        assert_eq!(state.len(), 11);
    }
}
