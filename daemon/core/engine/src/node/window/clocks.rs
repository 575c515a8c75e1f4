//! Lets the windows of a group follow a [clock](crate::node::clocks) that is far ahead.
//!
//! The group's window begins anew on that clock, and again when the clock is corrected. Each time,
//! its alerts keep their levels until it has filled.

use model::{Duration, Group, Time};

use super::TimeWindow;
use super::buffer::Held;
use crate::graph::Out;

impl<H: Held> TimeWindow<H> {
    /// Takes the time of a point from the far future. Returns true if its group follows that clock.
    #[cold]
    pub(super) fn follow_clock(&mut self, group: &Group, time: Time, out: &mut Out<'_>) -> bool {
        if !self.follows_clocks || !out.acts_on_silence() {
            return false;
        }
        if self.clocks.follows(group, time, out) {
            return true;
        }

        // The points in the window may be those of other hosts, which report less often.
        let has_points = self.groups.get(group).is_some_and(|buffer| buffer.points.count() > 0);
        let span = Duration(self.window.period.0.saturating_add(self.window.every.0));
        let has_begun = self.clocks.begin_following(group, time, has_points.then_some(span), out);
        if has_begun {
            self.groups.remove(group);
            self.late.remove(group);
            self.unwatch(group, out);
        }
        has_begun
    }
}
