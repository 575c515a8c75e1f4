//! Remembers which sets have the result of a window that began before its group's first point.
//!
//! Such a set may be emitted much later, so the message that completes it doesn't tell.

use model::{Group, Time};

use super::matching::Matching;
use crate::group::Groups;
use crate::snapshot::codec::codec;

#[derive(Clone, Default)]
pub(crate) struct ShortSets {
    /// The time of the last such result, until its group has emitted a later set.
    until: Groups<Time>,
}

codec!(
    #[versioned]
    ShortSets { until }
);

impl ShortSets {
    pub(super) fn add(&mut self, group: &Group, time: Time) {
        let until = self.until.entry(group, || time);
        *until = time.max(*until);
    }

    /// Call this for each set that is emitted.
    pub(super) fn includes(
        &mut self,
        group: &Group,
        time: Time,
        matching: Option<&mut Matching>,
    ) -> bool {
        if self.until.len() == 0 {
            return false;
        }
        let is_short = |group: &Group| self.until.get(group).is_some_and(|until| time <= *until);
        if is_short(group) || matching.is_some_and(|matching| is_short(&matching.on(group))) {
            return true;
        }
        self.remove(group);
        false
    }

    pub(super) fn remove(&mut self, group: &Group) {
        self.until.remove(group);
    }
}
