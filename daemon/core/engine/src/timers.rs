//! The timers of all groups of a task, in one table. They fire when the [frontier](crate::frontier)
//! has passed a time at which a group has had no point.
//!
//! The table isn't saved, because each node can set its timers again from its state. A group without
//! a timer costs nothing.

use std::collections::{BTreeMap, VecDeque};

use hashbrown::HashTable;
use model::{Duration, Group, Time};

/// Timers are rounded up to this, so that one wake-up serves many groups.
const PRECISION: Duration = Duration::from_secs(1);

/// The memory of a timer, with the spare room of both tables.
const TIMER_BYTES: usize = 64;

/// The memory of a list of timers that are due together.
const LIST_BYTES: usize = 128;

/// What a timer concludes from a lack of points.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Basis {
    /// That the group was silent, which is wrong if the task has a gap.
    Silence,
    /// Nothing. It looks at points that the task has had, but that didn't reach the node.
    OtherPoints,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timer {
    /// By the wall clock, if there is no outage.
    pub(crate) due: Time,
    pub(crate) basis: Basis,
}

/// One setting of the timer of a group in a node.
#[derive(Clone)]
struct Entry {
    group: Group,
    node: u32,
    /// Tells this setting from the earlier ones. It wraps.
    number: u32,
}

impl Entry {
    fn hash(&self) -> u64 {
        self.group.key_hash().wrapping_add(self.node.into())
    }

    fn has_same_owner(&self, other: &Self) -> bool {
        self.node == other.node && self.group == other.group
    }

    fn is_in(&self, current: &HashTable<Self>) -> bool {
        let found = current.find(self.hash(), |other| self.has_same_owner(other));
        found.is_some_and(|other| other.number == self.number)
    }
}

#[derive(Default)]
pub(crate) struct Timers {
    /// The entries that are due together, in the order in which they were set. Some may have been
    /// replaced, but never the very first. No list is empty.
    queue: BTreeMap<(Time, Basis), VecDeque<Entry>>,
    /// The entries that haven't been replaced.
    current: HashTable<Entry>,
    /// The number of the other entries in `queue`.
    replaced: usize,
    last_number: u32,
}

impl Timers {
    /// Replaces the timer of a group in a node.
    pub(crate) fn set(&mut self, node: usize, group: &Group, timer: Option<Timer>) {
        if timer.is_none() && self.current.is_empty() {
            return;
        }
        self.last_number = self.last_number.wrapping_add(1);
        let entry = Entry { group: group.clone(), node: node as u32, number: self.last_number };
        if let Ok(old) = self.current.find_entry(entry.hash(), |old| entry.has_same_owner(old)) {
            old.remove();
            self.replaced += 1;
        }
        if let Some(Timer { due, basis }) = timer {
            let due = due.minus(Duration(1)).truncate(PRECISION).plus(PRECISION);
            self.queue.entry((due, basis)).or_default().push_back(entry.clone());
            self.current.insert_unique(entry.hash(), entry, Entry::hash);
        }
        self.drop_replaced();
    }

    pub(crate) fn first(&self) -> Option<Timer> {
        self.queue.keys().next().map(|&(due, basis)| Timer { due, basis })
    }

    /// Removes the [first](Self::first) timer. Returns its node and its group.
    pub(crate) fn pop(&mut self) -> Option<(usize, Group)> {
        let Entry { group, node, .. } = self.queue.values().next()?.front()?.clone();
        self.set(node as usize, &group, None);
        Some((node as usize, group))
    }

    /// Drops the replaced entries at the front, and all of them once they are the majority.
    fn drop_replaced(&mut self) {
        let Self { queue, current, replaced, .. } = self;
        if *replaced > current.len() {
            queue.retain(|_, entries| {
                entries.retain(|entry| entry.is_in(current));
                entries.shrink_to_fit();
                !entries.is_empty()
            });
            current.shrink_to(2 * current.len(), Entry::hash);
            *replaced = 0;
        }
        while *replaced > 0
            && let Some(mut first) = queue.first_entry()
            && first.get_mut().pop_front_if(|entry| !entry.is_in(current)).is_some()
        {
            *replaced -= 1;
            if first.get().is_empty() {
                first.remove();
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.current.len() * TIMER_BYTES + self.queue.len() * LIST_BYTES
    }
}

#[cfg(test)]
mod tests {
    use model::Dimensions;

    use super::*;

    #[test]
    fn timers_fire_once_in_the_order_of_their_last_setting() {
        let dimensions = Dimensions { by_name: false, tags: vec!["host".into()] };
        let group = |host: i64| {
            let tags = [("host".into(), host.to_string().into())].into_iter().collect();
            Group::new(&dimensions, &"m".into(), &tags)
        };
        let mut timers = Timers::default();
        let mut expected = Vec::new();
        for step in 0..1_000 {
            let owner = (usize::from(step % 3 == 0), group(step * step % 17));
            let due = Time(step * 7 % 5 * PRECISION.0);
            let timer = (step % 11 > 0).then_some(Timer { due, basis: Basis::Silence });
            timers.set(owner.0, &owner.1, timer);
            expected.retain(|(_, other)| *other != owner);
            expected.extend(timer.map(|timer| (timer, owner)));
            expected.sort_by_key(|(timer, _)| timer.due);

            if step % 13 == 12 {
                assert_eq!(timers.first().zip(timers.pop()), Some(expected.remove(0)));
            }
            assert!(timers.queue.values().flatten().count() <= 2 * expected.len());
        }
        let rest: Vec<_> = std::iter::from_fn(|| timers.first().zip(timers.pop())).collect();
        assert_eq!(rest, expected);
    }
}
