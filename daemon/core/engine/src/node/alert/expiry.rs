//! `.expire()`: finds the groups that have had no data for some time, while their source had.
//!
//! That time is measured by arrival, so a host that flushes its buffer makes no other look old.

use model::{Duration, Group, Time};

use crate::ClockStep;
use crate::group::Groups;
use crate::snapshot::codec::codec;

/// A time in which the source has no data counts for at most the limit divided by this. So an
/// outage ends no alert, and yet time passes between the points of slow series.
const IDLE_DIVISOR: i64 = 3;

/// A search visits all groups, so the next one waits for the limit divided by this.
const SEARCH_DIVISOR: i64 = 100;

/// The shortest time between two checks of the database.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Default)]
pub(super) struct Expiry {
    /// A clock that runs only while the source has data.
    clock: Time,
    /// The wall-clock time at which `clock` was last updated.
    updated: Time,
    /// The time of `clock` at which to search for expired groups.
    next_search: Time,
    groups: Groups<Heard>,
}

codec!(Expiry { clock, updated, next_search, groups });

#[derive(Clone)]
struct Heard {
    /// [`Expiry::clock`] when the last data of the group arrived.
    at: Time,
    /// The time of its newest data, which is the same on all members.
    newest: Time,
}

codec!(Heard { at, newest });

impl Expiry {
    /// Records data with this `time`, which has arrived `now`.
    pub(super) fn note_data(&mut self, group: &Group, time: Time, now: Time, limit: Duration) {
        self.advance(now, limit);
        let at = self.clock;
        let heard = self.groups.entry(group, || Heard { at, newest: time });
        *heard = Heard { at, newest: heard.newest.max(time) };
    }

    /// Lets the clock run until `now`, because the source has data.
    pub(super) fn advance(&mut self, now: Time, limit: Duration) {
        let idle = now.since(self.updated).clamp(Duration(0), Duration(limit.0 / IDLE_DIVISOR));
        self.clock = self.clock.plus(idle);
        self.updated = now;
    }

    /// The wall-clock time at which to call [`Self::check_database`].
    pub(super) fn next_check(&self, limit: Duration) -> Option<Time> {
        let interval = Duration(limit.0 / SEARCH_DIVISOR).max(MIN_CHECK_INTERVAL);
        (self.groups.len() > 0).then(|| self.updated.plus(interval))
    }

    /// Lets the clock run until `now` if the database has had a recent write.
    pub(super) fn check_database(
        &mut self,
        now: Time,
        limit: Duration,
        has_write_since: impl FnOnce(Time) -> bool,
    ) {
        if has_write_since(now.minus(Duration(limit.0 / IDLE_DIVISOR))) {
            self.advance(now, limit);
        } else {
            self.updated = now;
        }
    }

    pub(super) fn clock_stepped(&mut self, step: ClockStep) {
        self.updated = step.moved(self.updated, Duration(0));
    }

    /// Starts the timer of a group, unless it is running.
    pub(super) fn watch(&mut self, group: &Group, newest: Time) {
        let at = self.clock;
        self.groups.entry(group, || Heard { at, newest });
    }

    /// Makes the next search due at once, because an edit may have shortened the limit.
    pub(super) fn search_soon(&mut self) {
        self.next_search = self.clock;
    }

    /// The wall-clock time at which to call [`Self::search`].
    pub(super) fn due(&self) -> Option<Time> {
        (self.groups.len() > 0 && self.clock >= self.next_search).then_some(self.updated)
    }

    /// Returns the expired groups, each with the time of its newest data.
    pub(super) fn search(&mut self, limit: Duration) -> Vec<(Group, Time)> {
        let mut expired = Vec::new();
        let mut oldest = self.clock;
        for (group, heard) in self.groups.iter() {
            if self.clock.since(heard.at) >= limit {
                expired.push((group.clone(), heard.newest));
            } else {
                oldest = oldest.min(heard.at);
            }
        }
        let earliest = self.clock.plus(Duration(limit.0 / SEARCH_DIVISOR));
        self.next_search = oldest.plus(limit).max(earliest);
        expired
    }

    pub(super) fn remove(&mut self, group: &Group) {
        self.groups.remove(group);
    }
}
