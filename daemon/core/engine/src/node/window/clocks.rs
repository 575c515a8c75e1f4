//! Lets the windows of a group follow a clock that is far ahead of the member's.
//!
//! A point from the far future is dropped, because it would stall its group until that time. But if
//! a group has only such points, and they keep pace with the member's clock, then they come from a
//! host with a wrong clock. The group's window begins anew on that clock, and again when the clock
//! is corrected. Each time, its alerts keep their levels until it has filled.

use model::{Duration, Group, Time};

use super::TimeWindow;
use super::buffer::Held;
use crate::graph::{Filling, Out};
use crate::group::Groups;
use crate::order::Timing;
use crate::snapshot::codec::codec;
use crate::task::MAX_AHEAD;

/// It takes this many different times to show a clock.
const STEADY_POINTS: u8 = 3;

/// Those times must span at least this long.
const STEADY_SPAN: Duration = Duration::from_secs(60);

/// The groups that have had points from the far future.
#[derive(Clone, Default)]
pub(crate) struct Clocks {
    followed: Groups<Clock>,
    /// The points that each group has dropped since it last emitted any.
    candidates: Groups<Clock>,
}

codec!(
    #[versioned]
    Clocks { followed, candidates }
);

#[derive(Clone, Copy)]
struct Clock {
    /// How far it is ahead of the member's clock. Zero once it has been corrected.
    offset: Duration,
    /// The time from which it has all points.
    origin: Time,
    newest: Time,
    /// The number of different times. It saturates.
    points: u8,
}

codec!(Clock { offset, origin, newest, points });

impl Clock {
    fn new(time: Time, now: Time) -> Self {
        Self { offset: time.since(now), origin: time, newest: time, points: 1 }
    }

    /// Adds the time of a point. Returns false if it is from another clock.
    fn add(&mut self, time: Time, now: Time) -> bool {
        let plausible = self.newest.minus(MAX_AHEAD)..=now.plus(self.offset).plus(MAX_AHEAD);
        let is_plausible = plausible.contains(&time);
        if is_plausible && time > self.newest {
            self.newest = time;
            self.points = self.points.saturating_add(1);
        }
        is_plausible
    }

    /// The times of the points decide, so that all members agree. The member's clock only rules out
    /// points that were written at once, such as a forecast.
    fn has_run_for(&self, span: Duration, now: Time) -> bool {
        let elapsed = now.plus(self.offset).since(self.origin);
        self.points >= STEADY_POINTS
            && self.newest.since(self.origin) >= span
            && elapsed.0 >= span.0 / 2
    }
}

impl Clocks {
    /// How far the window that starts at this time has filled, if its group has changed its clock.
    /// Such a group says nothing about the others.
    #[inline]
    pub(super) fn filling(&mut self, group: &Group, start: Time) -> Option<Filling> {
        if self.followed.len() == 0 {
            return None;
        }
        let clock = self.followed.get(group)?;
        let is_partial = start < clock.origin;
        if !is_partial && clock.offset.0 == 0 {
            // The group is like any other again.
            self.followed.remove(group);
        }
        Some(Filling { is_partial, is_short: is_partial, has_run: true })
    }

    /// Call this when a group emits points, which shows that its clock is still running.
    pub(super) fn confirm(&mut self, group: &Group) {
        if self.candidates.len() > 0 {
            self.candidates.remove(group);
        }
    }

    /// Takes a point of the present, for a group whose window is in the far future. Returns true if
    /// the window is to begin anew with it.
    pub(super) fn correct(&mut self, group: &Group, time: Time, out: &Out<'_>) -> bool {
        let Some(clock) = self.followed.get_mut(group) else { return true };
        // A gap is read by timestamps, so it has the points that this host wrote long before it.
        if out.sending().is_gap() {
            return false;
        }
        *clock = Clock::new(time, time);
        true
    }

    /// The task has missed the points until `now`. It can't read those that are in the future.
    pub(super) fn miss_points_until(&mut self, now: Time) {
        for (_, clock) in self.followed.iter_mut().filter(|(_, clock)| clock.offset.0 > 0) {
            clock.origin = now.plus(clock.offset);
        }
    }

    pub(super) fn remove(&mut self, group: &Group) {
        self.followed.remove(group);
        self.candidates.remove(group);
    }
}

impl<H: Held> TimeWindow<H> {
    /// Takes the time of a point from the far future. Returns true if its group follows that clock.
    #[cold]
    pub(super) fn follow_clock(&mut self, group: &Group, time: Time, out: &mut Out<'_>) -> bool {
        if !self.follows_clocks || !out.acts_on_silence() {
            return false;
        }
        let now = out.now();
        if self.clocks.followed.get_mut(group).is_some_and(|clock| clock.add(time, now)) {
            return true;
        }

        // No stage waits for points from the future, so hosts that overtake each other would leave
        // every result incomplete. That happens if it is the member's clock that is wrong.
        let candidate = self.clocks.candidates.entry(group, || Clock::new(time, now));
        let is_overtaken = time < candidate.newest && out.timing() != Timing::LateInSeries;
        if is_overtaken || !candidate.add(time, now) {
            *candidate = Clock::new(time, now);
        }

        // The points in the window may be those of other hosts, which report less often.
        let has_points = self.groups.get(group).is_some_and(|buffer| buffer.points.count() > 0);
        let needed = Duration(self.window.period.0.saturating_add(self.window.every.0));
        if !candidate.has_run_for(if has_points { needed.max(MAX_AHEAD) } else { STEADY_SPAN }, now)
        {
            return false;
        }

        self.clocks.remove(group);
        self.clocks.followed.entry(group, || Clock::new(time, now));
        self.groups.remove(group);
        self.late.remove(group);
        self.unwatch(group, out);
        true
    }
}
