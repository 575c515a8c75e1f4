//! Groups: the value of a point's dimensions.

use std::hash::{Hash, Hasher};
use std::sync::{Arc, LazyLock};

use crate::{Str, Tags};

/// The tag names that data is grouped by, and optionally the measurement. `*` is already expanded.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Dimensions {
    /// `groupByMeasurement()`.
    pub by_name: bool,
    /// Tag names, sorted bytewise.
    pub tags: Vec<Str>,
}

/// The group a point or batch belongs to. Equality compares names and tags, not [`Group::id`]: the
/// id does not escape tag values, so different groups can have the same id.
///
/// A task may have a million groups, so a group stores nothing that can be shared or recomputed.
#[derive(Clone, Debug)]
pub struct Group(Arc<Key>);

#[derive(Debug)]
struct Key {
    shared: Arc<Shared>,
    tags: Tags,
    hash: u64,
}

/// The part of a key that many groups share.
#[derive(Debug, Default)]
struct Shared {
    dimensions: Dimensions,
    name: Option<Str>,
    /// Overrides the id, for a group whose tags were replaced.
    id: Option<String>,
}

impl Group {
    /// The group of data without dimensions.
    pub fn none() -> Self {
        static SHARED: LazyLock<Arc<Shared>> = LazyLock::new(Arc::default);
        Self::keyed(SHARED.clone(), Tags::empty())
    }

    /// The group that a point of measurement `name` with `tags` has under `dimensions`. A missing
    /// dimension tag counts as the empty string.
    pub fn new(dimensions: &Dimensions, name: &Str, tags: &Tags) -> Self {
        let name = dimensions.by_name.then(|| name.clone());
        Self::under(Arc::new(Shared { dimensions: dimensions.clone(), name, id: None }), tags)
    }

    /// The group for other tags, with the same measurement and dimensions. Shares them with `self`.
    pub fn beside(&self, tags: &Tags) -> Self {
        Self::under(self.0.shared.clone(), tags)
    }

    fn under(shared: Arc<Shared>, tags: &Tags) -> Self {
        let keys = &shared.dimensions.tags;
        let tags = if tags.iter().map(|(key, _)| key).eq(keys) {
            tags.clone()
        } else {
            let value = |key: &Str| tags.get(key).cloned().unwrap_or_default();
            keys.iter().map(|key| (key.clone(), value(key))).collect()
        };
        Self::keyed(shared, tags)
    }

    fn keyed(shared: Arc<Shared>, tags: Tags) -> Self {
        let hash = Self::hash_of(shared.name.as_ref(), tags.iter().map(|(_, value)| &**value));
        Self(Arc::new(Key { shared, tags, hash }))
    }

    /// Replaces the tags, but keeps the id and the dimensions. For nodes that set the tags of a
    /// whole batch.
    pub fn showing(&self, tags: Tags) -> Self {
        Self::from_parts(self.dimensions().clone(), self.name().cloned(), Some(self.id()), tags)
    }

    /// The id that [`Self::showing`] kept, if this group comes from there.
    pub fn kept_id(&self) -> Option<&str> {
        self.0.shared.id.as_deref()
    }

    /// Rebuilds a group from its dimensions, [`Self::name`], [`Self::kept_id`] and tags.
    pub fn from_parts(
        dimensions: Dimensions,
        name: Option<Str>,
        id: Option<String>,
        tags: Tags,
    ) -> Self {
        if dimensions == Dimensions::default() && name.is_none() && id.is_none() && tags.is_empty()
        {
            return Self::none();
        }
        Self::keyed(Arc::new(Shared { dimensions, name, id }), tags)
    }

    /// Text for ids and logs: `cpu\nhost=a,dc=b`, `host=a`, or empty. Not unique.
    pub fn id(&self) -> String {
        let Key { shared, tags, .. } = &*self.0;
        let Shared { name, id, .. } = &**shared;
        if let Some(id) = id {
            return id.clone();
        }
        let length = tags.iter().map(|(key, value)| key.len() + value.len() + 2).sum::<usize>();
        let mut id = String::with_capacity(name.as_ref().map_or(0, |name| name.len()) + length);
        id.push_str(name.as_deref().unwrap_or_default());
        let mut separator = if name.is_some() { "\n" } else { "" };
        for (key, value) in tags {
            for part in [separator, key, "=", value] {
                id.push_str(part);
            }
            separator = ",";
        }
        id
    }

    /// The dimension tags with this group's values.
    pub fn tags(&self) -> &Tags {
        &self.0.tags
    }

    pub fn dimensions(&self) -> &Dimensions {
        &self.0.shared.dimensions
    }

    /// The measurement, if it is part of the group.
    pub fn name(&self) -> Option<&Str> {
        self.0.shared.name.as_ref()
    }

    /// True if one is a clone of the other. Groups that are not may still be equal.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The number of clones of this group, including itself.
    pub fn owners(&self) -> usize {
        Arc::strong_count(&self.0)
    }

    /// The bytes that all clones take together, without the tags. Dimensions count in equal parts
    /// for the groups that share them.
    pub fn key_bytes(&self) -> usize {
        let Shared { dimensions, id, .. } = &*self.0.shared;
        let shared = size_of::<Shared>()
            + size_of_val(&*dimensions.tags)
            + id.as_ref().map_or(0, String::capacity);
        size_of::<Key>() + shared / Arc::strong_count(&self.0.shared)
    }

    /// A hash of the name and the tag values, computed once.
    pub fn key_hash(&self) -> u64 {
        self.0.hash
    }

    /// The [`Self::key_hash`] of a group with this name, if any, and these tag values.
    pub fn hash_of<'a>(name: Option<&Str>, values: impl Iterator<Item = &'a str>) -> u64 {
        let mut hasher = rustc_hash::FxHasher::default();
        name.hash(&mut hasher);
        values.for_each(|value| value.hash(&mut hasher));
        hasher.finish()
    }
}

impl PartialEq for Group {
    fn eq(&self, other: &Self) -> bool {
        self.is_same(other)
            || (self.0.hash == other.0.hash
                && self.name() == other.name()
                && self.0.tags == other.0.tags)
    }
}

impl Eq for Group {}

impl Hash for Group {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0.hash);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_that_print_alike_stay_different() {
        let dims = Dimensions { by_name: false, tags: vec!["a".into(), "b".into()] };
        let tags = |a: &str, b: &str| -> Tags {
            [("a".into(), a.into()), ("b".into(), b.into())].into_iter().collect()
        };
        let one = Group::new(&dims, &"m".into(), &tags("x,b=y", "z"));
        let two = Group::new(&dims, &"m".into(), &tags("x", "y,b=z"));
        assert_eq!(one.id(), "a=x,b=y,b=z");
        assert_eq!(two.id(), "a=x,b=y,b=z");
        assert_ne!(one, two);
        assert_eq!(one, Group::new(&dims, &"other".into(), &tags("x,b=y", "z")));
    }
}
