//! Knows which windows of a new task begin before the first point of their group.
//!
//! Their counts and sums are too low, because the task has missed the earlier points. Each group
//! goes by its own first point, so the order in which hosts report makes no difference. A group that
//! appears after the first period has missed nothing.

use model::{Duration, Group, Time};

use crate::group::Groups;
use crate::snapshot::codec::codec;

#[derive(Clone, Default)]
pub(crate) struct FirstPeriod {
    /// The earliest time at which a group began.
    start: Option<Time>,
    /// When each group began, until it has had a whole window.
    groups: Groups<Time>,
}

codec!(
    #[versioned]
    FirstPeriod { start, groups }
);

impl FirstPeriod {
    pub(super) fn has_begun(&self) -> bool {
        self.start.is_some()
    }

    /// Notes the first point of a group, which has arrived `now`.
    pub(super) fn add(
        &mut self,
        group: &Group,
        time: Time,
        now: Time,
        period: Duration,
        lateness: Duration,
    ) {
        // A host with a wrong clock counts by its arrival, so that it can't move the period.
        let seen = time.min(now);
        let earliest = seen.max(now.minus(lateness));
        let start = self.start.map_or(earliest, |start| start.min(earliest));
        self.start = Some(start);

        // After the lateness, no group can arrive that would move the start.
        if seen < start.plus(period.max(lateness)) {
            self.groups.entry(group, || time);
        }
    }

    /// Call this for each window that is due. Returns true if it starts before its group did.
    #[inline]
    pub(super) fn cuts_short(&mut self, group: &Group, start: Time) -> bool {
        if self.groups.len() == 0 {
            return false;
        }
        let is_short = self.groups.get(group).is_some_and(|first| start < *first);
        if !is_short {
            self.remove(group);
        }
        is_short
    }

    /// The first point of a group that has yet to have a whole window.
    pub(super) fn start_of(&self, group: &Group) -> Option<Time> {
        self.groups.get(group).copied()
    }

    pub(super) fn rewind(&mut self, group: &Group, by: Duration) {
        if let Some(first) = self.groups.get_mut(group) {
            *first = first.minus(by);
        }
    }

    pub(super) fn remove(&mut self, group: &Group) {
        if self.groups.remove(group).is_some() && self.groups.len() == 0 {
            self.groups = Groups::default();
        }
    }
}
