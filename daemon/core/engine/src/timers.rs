//! The timers of all groups of a task, in one table. They fire when the [frontier](crate::frontier)
//! has passed a time at which a group has had no point.
//!
//! The table isn't saved, because each node can set its timers again from its state. A group without
//! a timer costs nothing.

use std::collections::BTreeMap;

use model::{Duration, Group, Time};
use rustc_hash::FxHashMap;

/// Timers are rounded up to this, so that one wake-up serves many groups.
const PRECISION: Duration = Duration::from_secs(1);

/// The memory of a timer, with the spare room of both tables.
const TIMER_BYTES: usize = 160;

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

/// The id of a node, and one of its groups.
type Owner = (usize, Group);

/// Orders the timers. The last part counts them, so that those of one time keep their order.
type Place = (Time, Basis, u64);

#[derive(Default)]
pub(crate) struct Timers {
    queue: BTreeMap<Place, Owner>,
    places: FxHashMap<Owner, Place>,
    count: u64,
}

impl Timers {
    /// Replaces the timer of a group in a node.
    pub(crate) fn set(&mut self, node: usize, group: &Group, timer: Option<Timer>) {
        if timer.is_none() && self.places.is_empty() {
            return;
        }
        let owner = (node, group.clone());
        if let Some(place) = self.places.remove(&owner) {
            self.queue.remove(&place);
        }
        if let Some(Timer { due, basis }) = timer {
            self.count += 1;
            let due = due.minus(Duration(1)).truncate(PRECISION).plus(PRECISION);
            let place = (due, basis, self.count);
            self.queue.insert(place, owner.clone());
            self.places.insert(owner, place);
        }
    }

    pub(crate) fn first(&self) -> Option<Timer> {
        self.queue.keys().next().map(|&(due, basis, _)| Timer { due, basis })
    }

    /// Removes the [first](Self::first) timer.
    pub(crate) fn pop(&mut self) -> Option<Owner> {
        let (_, owner) = self.queue.pop_first()?;
        self.places.remove(&owner);
        if self.places.is_empty() {
            self.places.shrink_to_fit();
        }
        Some(owner)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.queue.len() * TIMER_BYTES
    }
}
