//! Tells a sensor that reports changes from a log or a host, by how its points repeat their level.
//!
//! The last point of such a sensor holds until the next one. That of a log was a single event, and
//! that of a host was a sample. Both repeat their levels all the time, whereas a sensor does so only
//! in its heartbeats.

use alert::Level;
use model::{Duration, Time};

use super::pending::seconds;
use crate::snapshot::codec::codec;
use crate::source::MISSED_REPORTS;

/// Repeats at a shorter interval than this, in seconds, are samples rather than heartbeats.
const MIN_HEARTBEAT: u32 = 300;

/// A heartbeat may be off by its interval divided by this.
const JITTER_DIVISOR: u32 = 50;

/// Bounds the number of changes that it takes to count as a sensor again.
const MAX_DOUBT: u8 = 8;

/// An alert with fewer points is also judged by the other alerts of its node.
const FEW_POINTS: u8 = 3;

/// The repeats of one alert. Its times are seconds since 1970, to save memory.
#[derive(Clone, Copy, Default)]
pub(crate) struct Repeats {
    /// The time of the last repeat, or zero.
    last: u32,
    /// The time between the last two repeats.
    interval: u32,
    /// True if the repeats have come at that interval more than once.
    has_heartbeat: bool,
    /// True if the last change came at the time of a heartbeat, as that of a sample does.
    is_on_schedule: bool,
    /// The number of the level that the last point has had.
    level: u8,
    /// The number of points so far. It saturates.
    points: u8,
    /// Rises with each repeat that is no heartbeat, and falls with each other point.
    doubt: u8,
}

codec!(
    #[versioned]
    Repeats { last, interval, has_heartbeat, is_on_schedule, level, points, doubt }
);

/// The repeats of all alerts of a node.
#[derive(Clone, Copy, Default)]
pub(crate) struct SharedRepeats {
    /// Like [`Repeats::doubt`].
    doubt: u8,
}

codec!(
    #[versioned]
    SharedRepeats { doubt }
);

impl Repeats {
    /// True if a point with this level is a change.
    pub(super) fn differs(&self, level: Level) -> bool {
        self.level != level as u8
    }

    /// Records the level that the conditions have given to a point.
    pub(super) fn add(&mut self, level: Level, time: Time, shared: &mut SharedRepeats) {
        let time = seconds(time.0);
        let gap = time.saturating_sub(self.last);
        let jitter = self.interval / JITTER_DIVISOR;
        let doubt = if self.points == 0 {
            0
        } else if self.differs(level) {
            self.is_on_schedule = self.has_heartbeat
                && (gap.saturating_add(jitter) % self.interval.max(1)) <= 2 * jitter;
            -1
        } else {
            self.last = time;
            if self.interval >= MIN_HEARTBEAT && gap.abs_diff(self.interval) <= jitter {
                self.has_heartbeat = true;
                -2
            } else if self.has_heartbeat && gap > self.interval {
                // The heartbeat was lost, or the sensor has restarted its timer at a change.
                0
            } else {
                self.has_heartbeat = false;
                self.interval = gap;
                1
            }
        };
        for total in [&mut self.doubt, &mut shared.doubt] {
            *total = total.saturating_add_signed(doubt).min(MAX_DOUBT);
        }
        self.level = level as u8;
        self.points = self.points.saturating_add(1);
    }

    /// True if the last level holds until the next point. `is_sampled` tells whether the series
    /// reports at regular intervals.
    pub(super) fn holds(&self, shared: SharedRepeats, is_sampled: bool) -> bool {
        // Regular steps prove nothing for a series that has never repeated itself, and are expected
        // for one with a heartbeat.
        self.is_undoubted(shared)
            && !self.is_on_schedule
            && (self.last == 0 || self.has_heartbeat || !is_sampled)
    }

    /// True if the last level is still valid after this silence. It isn't for a log, or for a series
    /// that is overdue.
    pub(super) fn is_valid_after(&self, silence: Duration, shared: SharedRepeats) -> bool {
        let limit = Duration::from_secs(MISSED_REPORTS * i64::from(self.interval));
        self.is_undoubted(shared) && (!self.has_heartbeat || silence <= limit)
    }

    fn is_undoubted(&self, shared: SharedRepeats) -> bool {
        self.doubt == 0 && (self.points >= FEW_POINTS || shared.doubt == 0)
    }
}
