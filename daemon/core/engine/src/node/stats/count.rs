//! The points that `stats` has counted for one group.
//!
//! For a point that was read from InfluxDB, only a span is known in which it arrived. If that span
//! crosses the end of an interval, the group keeps its state: it neither falls silent because of
//! the doubt, nor ends a silence early.

use std::ops::Range;

use model::{Duration, Time};

use crate::snapshot::codec::codec;

#[derive(Clone)]
pub(super) struct Count {
    /// The total so far.
    pub(super) points: i64,
    pub(super) newest: Time,
    intervals: Intervals,
}

codec!(Count { points, newest; ..Self::new(Time(0)) });

/// Which intervals have points. After a restore, [`Count::resume`] derives that from their times.
#[derive(Clone, Copy, Default)]
struct Intervals {
    previous_has_points: bool,
    current: Evidence,
    next_may_have_points: bool,
    /// The points that count in the next interval.
    deferred: u32,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    #[default]
    None,
    /// A point may have arrived. It counts as one if there is no other.
    Possible,
    Counted,
}

impl Count {
    pub(super) fn new(newest: Time) -> Self {
        Self { points: 0, newest, intervals: Intervals::default() }
    }

    fn is_silent(&self) -> bool {
        let Intervals { previous_has_points, current, .. } = self.intervals;
        self.points > 0 && !previous_has_points && current == Evidence::None
    }

    /// True if the group had points in the previous interval, and has none yet in this one.
    pub(super) fn is_awaited(&self) -> bool {
        self.intervals.previous_has_points && self.intervals.current < Evidence::Counted
    }

    pub(super) fn add(&mut self, points: i64) {
        self.points += points;
        if points > 0 {
            self.intervals.current = Evidence::Counted;
        }
    }

    /// Takes a point that came at some time in `arrival`. Returns true if it counts in `interval`.
    pub(super) fn admits(&mut self, arrival: &Range<Time>, interval: &Range<Time>) -> bool {
        if arrival.end < interval.start {
            return false;
        }
        let is_silent = self.is_silent();
        if interval.end < arrival.end {
            self.intervals.next_may_have_points = true;
            self.intervals.deferred += u32::from(is_silent);
            return !is_silent;
        }
        interval.start <= arrival.start || !is_silent
    }

    /// A copy shows that a writer is sending its buffer, so the newer points of the group may still
    /// be in there.
    pub(super) fn note_copy(&mut self) {
        if self.intervals.previous_has_points {
            self.intervals.current = self.intervals.current.max(Evidence::Possible);
        }
    }

    /// Ends the interval, and returns the total to report for it.
    pub(super) fn close(&mut self) -> i64 {
        let Intervals { current, next_may_have_points, deferred, .. } = self.intervals;
        self.points += i64::from(current == Evidence::Possible);
        let total = self.points;
        self.intervals = Intervals {
            previous_has_points: current != Evidence::None,
            current: if next_may_have_points { Evidence::Possible } else { Evidence::None },
            ..Intervals::default()
        };
        self.add(deferred.into());
        total
    }

    /// The current interval has begun at `start`.
    pub(super) fn resume(&mut self, start: Time, interval: Duration) {
        self.intervals.previous_has_points |= start.minus(interval) <= self.newest;
        if start <= self.newest {
            self.intervals.current = Evidence::Counted;
        }
    }
}
