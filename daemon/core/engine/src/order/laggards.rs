//! The series whose points steadily come too late for the others of their group, as those of a
//! host with a slow clock do. A node that combines the series waits for them.
//!
//! A retry, a backlog or a slow request is late too, but the next point isn't as late.

use model::{Duration, Time};

use super::Stamp;
use crate::last_seen::SeriesKey;
use crate::snapshot::codec::codec;

/// No group waits for a series whose points are older than this when they arrive.
const MAX_AGE: Duration = Duration::from_secs(300);

/// A group follows only this many series. The slowest one decides its wait.
const MAX_SERIES: usize = 16;

/// A series is forgotten once it has missed this many points.
const MISSED_POINTS: i64 = 3;

/// This many points in a row make a lag steady, if they also span the lateness.
const STEADY_POINTS: u8 = 3;

#[derive(Clone, Default)]
pub(crate) struct Laggards {
    series: Vec<Laggard>,
}

codec!(
    #[versioned]
    Laggards { series }
);

/// The latest points of a series that have had about the same age on arrival.
#[derive(Clone)]
struct Laggard {
    key: SeriesKey,
    age: Duration,
    points: u8,
    /// The wall-clock times at which the first and the last of these points arrived.
    first: Time,
    last: Time,
    /// The time of the series' newest point of any age, and its distance from the one before.
    newest: Time,
    step: Duration,
}

codec!(Laggard { key, age, points, first, last, newest, step });

impl Laggards {
    /// Notes a point on its arrival, which is `None` if it isn't live. The group's points up to
    /// `present` have gone on.
    pub(super) fn note(
        &mut self,
        stamp: Stamp,
        arrival: Option<Time>,
        present: Time,
        lateness: Duration,
    ) {
        let Stamp { series: key, time, .. } = stamp;
        // Flushes and polls make the age vary.
        let tolerance = lateness.0 / 2;
        let mut is_known = false;
        self.series.retain_mut(|laggard| {
            if laggard.key != key || time <= laggard.newest {
                is_known |= laggard.key == key;
                return !laggard.has_stopped(present, lateness);
            }
            laggard.step = time.since(laggard.newest);
            laggard.newest = time;
            let Some(now) = arrival else { return true };

            let age = now.since(time);
            let change = age.0.saturating_sub(laggard.age.0);
            if change.saturating_abs() > tolerance || age > MAX_AGE {
                // The series still lags after the backlog of an outage.
                return change > 0 && laggard.is_steady(lateness);
            }
            laggard.age = age;
            laggard.points = laggard.points.saturating_add(1);
            laggard.last = now;
            is_known = true;
            true
        });

        let Some(now) = arrival.filter(|_| !is_known && time < present) else { return };
        let age = now.since(time);
        let new =
            Laggard { key, age, points: 1, first: now, last: now, newest: time, step: MAX_AGE };
        if age > MAX_AGE {
            return;
        }
        if self.series.len() < MAX_SERIES {
            self.series.push(new);
        } else if let Some(quickest) = self.series.iter_mut().min_by_key(|laggard| laggard.age)
            && quickest.age.0.saturating_add(tolerance) < age.0
        {
            *quickest = new;
        }
    }

    /// The age at which the points of the slowest steady series arrive, or zero.
    pub(super) fn wait(&self, lateness: Duration) -> Duration {
        let steady = self.series.iter().filter(|laggard| laggard.is_steady(lateness));
        steady.map(|laggard| laggard.age).fold(Duration(0), Duration::max)
    }
}

impl Laggard {
    fn is_steady(&self, lateness: Duration) -> bool {
        self.points >= STEADY_POINTS && self.last.since(self.first) >= lateness
    }

    /// Goes by the time of the group, which stands still during an outage.
    fn has_stopped(&self, present: Time, lateness: Duration) -> bool {
        let missed = Duration(self.step.0.saturating_mul(MISSED_POINTS));
        present > self.newest.plus(self.age).plus(missed).plus(lateness)
    }
}
