//! Specific data that waits for matched data, by time.
//!
//! Many groups are often deleted in a row, when they all go silent. To avoid a scan for each, the
//! data of a deleted group is only skipped at first, and removed later for many groups at once.

use std::collections::BTreeMap;

use model::{Group, Time};
use rustc_hash::FxHashMap;

use super::Arrival;
use crate::snapshot::codec::codec;

/// Specific data. `is_sent` is true once it has been passed to its join.
#[derive(Clone)]
pub(super) struct Waiting {
    pub(super) arrival: Arrival,
    pub(super) is_sent: bool,
    number: u64,
}

codec!(Waiting { arrival, is_sent, number });

/// The waiting data in one group of the `on` tags.
#[derive(Clone, Default)]
pub(super) struct Specific {
    by_time: BTreeMap<Time, Vec<Waiting>>,
    length: usize,
    /// The sequence number of the next entry.
    next: u64,
    /// Deleted groups. Their entries with a smaller sequence number are dead.
    deleted: FxHashMap<Group, u64>,
}

codec!(Specific { by_time, length, next, deleted });

/// Dead entries are removed when there is one deleted group for this many entries.
const WAITING_PER_DELETED: usize = 8;

fn is_live(deleted: &FxHashMap<Group, u64>, waiting: &Waiting) -> bool {
    deleted.get(&waiting.arrival.group).is_none_or(|next| waiting.number >= *next)
}

impl Specific {
    pub(super) fn push(&mut self, arrival: Arrival, is_sent: bool) {
        let waiting = Waiting { arrival, is_sent, number: self.next };
        self.by_time.entry(waiting.arrival.time).or_default().push(waiting);
        self.next += 1;
        self.length += 1;
    }

    pub(super) fn at(&mut self, time: Time) -> impl Iterator<Item = &mut Waiting> {
        let Self { by_time, deleted, .. } = self;
        let all = by_time.get_mut(&time).into_iter().flatten();
        all.filter(|waiting| is_live(deleted, waiting))
    }

    /// The time of the oldest entry that is later than `time`.
    pub(super) fn first_after(&self, time: Option<Time>) -> Option<Time> {
        super::stalled::first_after(&self.by_time, time)
    }

    /// Removes the entries of one time and returns their number.
    pub(super) fn remove(&mut self, time: Time) -> usize {
        let count = self.by_time.remove(&time).map_or(0, |waiting| waiting.len());
        self.length -= count;
        count
    }

    /// Removes the entries older than `mark`, passes the live ones to `each`, and returns the
    /// number removed.
    pub(super) fn pass(&mut self, mark: Time, each: impl FnMut(Waiting)) -> usize {
        let later = self.by_time.split_off(&mark);
        let passed = std::mem::replace(&mut self.by_time, later);
        let before = self.length;
        self.length -= passed.values().map(Vec::len).sum::<usize>();
        let all = passed.into_values().flatten();
        all.filter(|waiting| is_live(&self.deleted, waiting)).for_each(each);
        before - self.length
    }

    /// Deletes a group and returns the number of entries removed now.
    pub(super) fn delete(&mut self, group: &Group) -> usize {
        self.deleted.insert(group.clone(), self.next);
        if self.deleted.len() * WAITING_PER_DELETED < self.length {
            return 0;
        }
        let Self { by_time, deleted, .. } = self;
        let before = self.length;
        by_time.retain(|_, waiting| {
            waiting.retain(|waiting| is_live(deleted, waiting));
            !waiting.is_empty()
        });
        self.length = by_time.values().map(Vec::len).sum();
        deleted.clear();
        before - self.length
    }
}

#[cfg(test)]
mod tests {
    use model::{Dimensions, Tags};

    use super::*;
    use crate::message::Message;

    #[test]
    fn data_of_deleted_groups_are_passed_over_and_what_comes_after_is_not() {
        let group = |host: usize| {
            let tags: Tags = [("host".into(), host.to_string().into())].into_iter().collect();
            let dimensions = Dimensions { by_name: false, tags: vec!["host".into()] };
            Group::new(&dimensions, &"m".into(), &tags)
        };
        let mut all = Specific::default();
        let push = |all: &mut Specific, host: usize, time: i64| {
            let group = group(host);
            let time = Time(time);
            let message = Message::Barrier(group.clone(), time);
            all.push(Arrival { time, input: 0, group, message }, false);
        };
        (0..100).for_each(|host| push(&mut all, host, 1 + (host % 2) as i64));
        let mut gone = 0;
        for host in (0..90).filter(|host| host % 3 > 0) {
            gone += all.delete(&group(host));
        }
        assert!((1..=60).contains(&gone), "{gone}: not one by one, but soon");
        push(&mut all, 4, 1);
        assert_eq!(all.at(Time(1)).count(), 50 - 30 + 1);
        let mut left = 0;
        gone += all.pass(Time(2), |_| left += 1);
        assert_eq!(left, 21);
        assert_eq!(all.at(Time(2)).count(), 50 - 30);
        assert_eq!(gone + all.remove(Time(2)), 101);
    }
}
