//! Knows which windows begin before the first point of their group.
//!
//! Their counts and sums are too low, because the task or the host is new. Each group goes by its
//! own first point, so the order in which hosts report makes no difference.

use model::{Duration, Group, Time};

use crate::group::Groups;
use crate::snapshot::codec::codec;

#[derive(Clone, Default)]
pub(crate) struct FirstPeriod {
    /// When each group began, until it has had a whole window.
    pub(crate) groups: Groups<Time>,
}

codec!(
    #[versioned]
    FirstPeriod { groups }
);

impl FirstPeriod {
    /// Notes the first point of a group.
    pub(super) fn add(&mut self, group: &Group, time: Time) {
        self.groups.entry(group, || time);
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
