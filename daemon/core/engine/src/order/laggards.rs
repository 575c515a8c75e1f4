//! The series whose points steadily come too late for the others of their group, as those of a
//! host with a slow clock do. A node that combines the series waits for them.
//!
//! A retry, a backlog or a slow request is late too, but the next point isn't as late.

use model::{Duration, Time};

use super::Stamp;
use crate::last_seen::SeriesKey;
use crate::snapshot::codec::codec;
use crate::source::{MISSED_REPORTS, Source};

/// No group waits for a series whose points are older than this when they arrive.
const MAX_AGE: Duration = Duration::from_secs(300);

/// A group follows only this many series. The slowest one decides its wait.
const MAX_SERIES: usize = 16;

#[derive(Clone, Default)]
pub(crate) struct Laggards {
    series: Vec<Laggard>,
}

codec!(
    #[versioned]
    Laggards { series }
);

#[derive(Clone)]
struct Laggard {
    key: SeriesKey,
    /// Its delay is that of the latest points that have had about the same age on arrival.
    source: Source,
}

codec!(Laggard { key, source });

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
        let mut is_known = false;
        self.series.retain_mut(|laggard| {
            let is_newer = laggard.key == key && time > laggard.source.newest();
            let stays = if is_newer {
                laggard.advance(time, arrival, lateness)
            } else {
                !laggard.has_stopped(present, lateness)
            };
            // A series that is later than usual gets a second entry, in case it stays that late.
            let is_later = is_newer && arrival.is_some_and(|now| laggard.source.begins_upload(now));
            is_known |= stays && laggard.key == key && !is_later;
            stays
        });

        let Some(now) = arrival.filter(|_| !is_known && time < present) else { return };
        let age = now.since(time);
        if age > MAX_AGE {
            return;
        }
        let new = Laggard { key, source: Source::new(time, now) };
        if self.series.len() < MAX_SERIES {
            self.series.push(new);
        } else if let Some(quickest) = self.series.iter_mut().min_by_key(|one| one.source.delay)
            && quickest.source.delay.0.saturating_add(tolerance(lateness)) < age.0
        {
            *quickest = new;
        }
    }

    /// The age at which the points of the slowest steady series arrive, or zero.
    pub(super) fn wait(&self, lateness: Duration) -> Duration {
        let steady = self.series.iter().filter(|laggard| laggard.is_steady(lateness));
        steady.map(|laggard| laggard.source.delay).fold(Duration(0), Duration::max)
    }
}

/// How much flushes and polls can make the age of a series' points vary, in nanoseconds.
fn tolerance(lateness: Duration) -> i64 {
    lateness.0 / 2
}

impl Laggard {
    /// Records a newer point. Returns false if its age shows that the lag isn't steady.
    fn advance(&mut self, time: Time, arrival: Option<Time>, lateness: Duration) -> bool {
        let Some(now) = arrival else {
            self.source.cadence.advance(time);
            return true;
        };
        let age = now.since(time);
        let change = age.0.saturating_sub(self.source.delay.0);
        let is_as_late = change.saturating_abs() <= tolerance(lateness) && age <= MAX_AGE;
        // The later points of an upload are younger than its first.
        if is_as_late || !self.source.begins_upload(now) {
            self.source.add(time, now, lateness);
            return true;
        }
        // The series still lags after the backlog of an outage.
        self.source.cadence.advance(time);
        change > 0 && self.is_steady(lateness)
    }

    fn is_steady(&self, lateness: Duration) -> bool {
        self.source.cadence.has_two_steps() && self.source.has_lasted(lateness)
    }

    /// Goes by the time of the group, which stands still during an outage.
    fn has_stopped(&self, present: Time, lateness: Duration) -> bool {
        let Source { cadence, origin, delay, .. } = self.source;
        let overdue = if cadence.newest == origin {
            origin.plus(Duration(MISSED_REPORTS * MAX_AGE.0))
        } else {
            cadence.overdue_at()
        };
        present > overdue.plus(delay).plus(lateness)
    }
}
