//! The tags that the latest points of each group share, which its alert gains.
//!
//! Windows, aggregates, joins and `deadman` keep only the tags of a group. So the alert node
//! observes the points before the first such node: see `plan/tags.rs`.

use model::{Group, Str, Tags, Time};

use crate::group::Groups;
use crate::snapshot::codec::codec;

const NANOSECONDS_PER_MINUTE: i64 = 60_000_000_000;

#[derive(Clone, Default)]
pub(super) struct SharedTags {
    /// Only the groups that have had a point with further tags.
    groups: Groups<Latest>,
}

codec!(SharedTags { groups });

/// The tags that a group's points shared in each of the last two minutes in which it had points.
/// One minute is not enough, because some series may not have reported in it yet. For a single
/// series, both sets share the memory of its points' tags.
#[derive(Clone)]
struct Latest {
    /// In minutes since 1970.
    minute: i64,
    current: Tags,
    previous: Tags,
}

codec!(Latest { minute, current, previous });

impl SharedTags {
    pub(super) fn add(&mut self, group: &Group, tags: &Tags, time: Time) {
        if tags.is_equal(group.tags()) && self.groups.get(group).is_none() {
            return;
        }
        let minute = time.0.div_euclid(NANOSECONDS_PER_MINUTE);
        let first = || Latest { minute, current: tags.clone(), previous: tags.clone() };
        let latest = self.groups.entry(group, first);
        if minute > latest.minute {
            latest.minute = minute;
            latest.previous = latest.current.clone();
            if !latest.current.is_equal(tags) {
                latest.current = tags.clone();
            }
        } else if minute + 1 >= latest.minute
            && !latest.current.is_equal(tags)
            && !latest.current.iter().all(|tag| has(tags, tag))
        {
            latest.current = latest.current.iter().filter(|tag| has(tags, tag)).cloned().collect();
        }
    }

    pub(super) fn for_group(&self, group: &Group) -> impl Iterator<Item = &(Str, Str)> {
        let latest = self.groups.get(group).into_iter();
        latest.flat_map(|latest| latest.current.iter().filter(|tag| has(&latest.previous, tag)))
    }

    pub(super) fn remove(&mut self, group: &Group) {
        self.groups.remove(group);
    }
}

fn has(tags: &Tags, (name, value): &(Str, Str)) -> bool {
    tags.get(name) == Some(value)
}
