//! Moments of the monotonic clock, as a type that cannot be mistaken for a length of time.

use std::ops::{Add, Sub};
use std::time::Duration;

use model::Time;

use crate::Now;

/// A reading of a member's monotonic clock. All arithmetic saturates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(Duration);

impl Instant {
    /// The start of the process.
    pub const START: Self = Self(Duration::ZERO);
    pub const NEVER: Self = Self(Duration::MAX);

    /// The time from `earlier` to this moment, or zero.
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }

    /// The moment at which the wall clock shows this time.
    pub fn from_wall(time: Time, now: Now) -> Self {
        Self(now.at(time))
    }

    /// The readings of both clocks at this moment, or now if it is still to come.
    pub fn with_wall(self, now: Now) -> Now {
        let age = Self::from(now).since(self);
        let wall = now.wall.minus(model::Duration(age.as_nanos() as i64));
        Now { elapsed: self.0.min(now.elapsed), wall }
    }

    /// The next multiple of an interval. Tasks that poll at such moments wake their thread once.
    ///
    /// # Panics
    /// If `interval` is zero.
    pub fn next_multiple(self, interval: Duration) -> Self {
        let into_interval = self.0.as_nanos() % interval.as_nanos();
        self + interval - Duration::from_nanos(into_interval as u64)
    }
}

impl From<Now> for Instant {
    fn from(now: Now) -> Self {
        Self(now.elapsed)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, length: Duration) -> Self {
        Self(self.0.saturating_add(length))
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, length: Duration) -> Self {
        Self(self.0.saturating_sub(length))
    }
}
