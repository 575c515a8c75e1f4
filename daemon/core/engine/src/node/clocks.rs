//! Lets a group of a window or a join follow a clock that is far ahead of the member's.
//!
//! A point from the far future is dropped, because it would stall its group until that time. But if
//! a group has only such points, and they keep pace with the member's clock, then they come from a
//! host with a wrong clock.

use model::{Duration, Group, Time};

use crate::graph::{Filling, Out};
use crate::group::Groups;
use crate::order::Timing;
use crate::snapshot::codec::codec;
use crate::source::Source;
use crate::task::MAX_AHEAD;

/// It takes three different times to show a clock, and they must span at least this long.
const STEADY_SPAN: Duration = Duration::from_secs(60);

/// The groups that have had points from the far future. The origin of each clock is the time from
/// which the group has all its points.
#[derive(Clone, Default)]
pub(crate) struct Clocks {
    followed: Groups<Source>,
    /// The points that each group has dropped since it last emitted any.
    candidates: Groups<Source>,
}

codec!(
    #[versioned]
    Clocks { followed, candidates }
);

/// Adds the time of a point. Returns false if it is from another clock.
fn add(clock: &mut Source, time: Time, now: Time) -> bool {
    let is_plausible =
        clock.newest().minus(MAX_AHEAD) <= time && clock.drift(time, now) <= MAX_AHEAD;
    if is_plausible {
        clock.add(time, now, MAX_AHEAD);
    }
    is_plausible
}

/// The times of the points decide, so that all members agree. The member's clock only rules out
/// points that were written at once, such as a forecast.
fn has_run_for(clock: &Source, span: Duration) -> bool {
    clock.cadence.has_two_steps()
        && clock.newest().since(clock.origin) >= span
        && clock.has_lasted(Duration(span.0 / 2))
}

/// How far a clock was ahead of the member's at its origin. Zero once it has been corrected.
fn lead(clock: &Source) -> Duration {
    clock.origin.since(clock.since)
}

impl Clocks {
    /// Takes the time of a point from the far future. Returns true if its group follows that clock.
    pub(super) fn follows(&mut self, group: &Group, time: Time, out: &Out<'_>) -> bool {
        self.followed.get_mut(group).is_some_and(|clock| add(clock, time, out.now()))
    }

    /// Takes the time of another such point. Returns true if the group follows its clock from now on.
    /// If the group has had other points, `other_span` is how long those may take to come again.
    pub(super) fn begin_following(
        &mut self,
        group: &Group,
        time: Time,
        other_span: Option<Duration>,
        out: &mut Out<'_>,
    ) -> bool {
        // No stage waits for points from the future, so hosts that overtake each other would leave
        // every result incomplete. That happens if it is the member's clock that is wrong.
        let now = out.now();
        let candidate = self.candidates.entry(group, || Source::new(time, now));
        let is_overtaken = time < candidate.newest() && out.timing() != Timing::LateInSeries;
        if is_overtaken || !add(candidate, time, now) {
            *candidate = Source::new(time, now);
        }
        if !has_run_for(candidate, other_span.map_or(STEADY_SPAN, |span| span.max(MAX_AHEAD))) {
            return false;
        }

        self.remove(group);
        self.followed.entry(group, || Source::new(time, now));
        out.withdraw_ahead(group);
        true
    }

    pub(super) fn is_empty(&self) -> bool {
        self.followed.len() == 0 && self.candidates.len() == 0
    }

    /// How far the window that starts at this time has filled, if its group has changed its clock.
    /// Such a group says nothing about the others.
    #[inline]
    pub(super) fn filling(&mut self, group: &Group, start: Time) -> Option<Filling> {
        if self.followed.len() == 0 {
            return None;
        }
        let clock = self.followed.get(group)?;
        let is_partial = start < clock.origin;
        if !is_partial && lead(clock).0 == 0 {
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
        *clock = Source::new(time, time);
        true
    }

    /// The task has missed the points until `now`. It can't read those that are in the future.
    pub(super) fn miss_points_until(&mut self, now: Time) {
        for (_, clock) in self.followed.iter_mut().filter(|(_, clock)| lead(clock).0 > 0) {
            clock.resume(now.plus(lead(clock)), now);
        }
    }

    pub(super) fn remove(&mut self, group: &Group) {
        self.followed.remove(group);
        self.candidates.remove(group);
    }
}
