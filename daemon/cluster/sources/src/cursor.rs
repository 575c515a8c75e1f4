//! Decides what a poll reads, and which of those points tasks get.
//!
//! A poll returns the new points, and those of the previous poll once more: a task may since have
//! copied the state of a member that was one poll behind. If that is more than fits into the
//! memory, as after an outage, the poll is read in parts, oldest first.

mod measurement;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::{READ_OVERLAP, SeriesKey, USUAL_AGE};
use model::{Duration, Extent, Point, Str, Tags, Time};
use rustc_hash::FxHashMap;

use self::measurement::Measurement;

/// The time between two polls.
pub const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// A part of a poll covers at least this time.
const MIN_PART: Duration = Duration::from_secs(2);

/// A poll may hold one point for this many bytes of the memory for tasks, but at most
/// [`MAX_POINTS`]. A point takes about 600 bytes.
const BYTES_PER_POINT: usize = 1_500;
const MAX_POINTS: usize = 1_000_000;

/// How far back a poll reads, and how much.
#[derive(Clone, Copy)]
pub struct PollLimits {
    /// How far a poll goes back from the newest point of a measurement.
    overlap: Duration,
    /// Older points are not read.
    catch_up: Duration,
    /// The number of points that may be in memory at once, and of series in one measurement.
    points: usize,
}

impl PollLimits {
    /// Takes `[task] lateness`, `[task] catch-up`, and the bytes of memory for the state of tasks.
    pub fn new(lateness: Duration, catch_up: Duration, memory: usize) -> Self {
        Self {
            overlap: lateness.max(USUAL_AGE),
            catch_up: catch_up.max(READ_OVERLAP),
            points: MAX_POINTS.min(memory / BYTES_PER_POINT),
        }
    }
}

/// The reason why the points of a polled database do not reach tasks in time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PollError {
    #[error("{0}")]
    Query(String),
    #[error("a poll has more points or series than fit into the memory")]
    TooLarge,
    #[error("polls take over 10s, and deadman alerts are on hold while they take over 30s")]
    TooSlow,
    #[error("this member's clock was set back, to before points that it has already read")]
    ClockBehind,
}

pub(crate) type Pushes = FxHashMap<SeriesKey, Push>;

/// The pushed points of one series.
#[derive(Clone, Copy)]
pub(crate) struct Push {
    pub(crate) newest: Time,
    /// When the last one arrived.
    pub(crate) arrived: Time,
    /// True if one of them was older than an earlier one.
    pub(crate) is_unordered: bool,
}

/// The stored points of a database.
pub trait Store {
    /// Reads one measurement, or all. The points of each series are in order of time. The result
    /// may be incomplete if it has more than `limit`.
    fn read(
        &self,
        measurement: Option<&Str>,
        extent: Extent<'_>,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<Arc<Point>>, PollError>> + Send;
}

/// The points of a poll, or of a part of it. Both lists are in order of time.
#[derive(Default)]
pub struct Found {
    /// See [`replica::Polled::Earlier`].
    pub earlier: Vec<Arc<Point>>,
    pub current: Vec<Arc<Point>>,
    /// For each measurement, the number of points that are found for the first time, and the time
    /// of the newest.
    pub(crate) new: BTreeMap<Str, (usize, Time)>,
}

/// The reason why a part of a poll was not read.
enum Interruption {
    /// A query that begins at this time has too many points.
    TooMany {
        from: Time,
    },
    Failed(PollError),
}

/// How far each series of a database has been read.
pub(crate) struct Cursor {
    limits: PollLimits,
    /// `None` stands for all measurements.
    measurements: BTreeMap<Option<Str>, Measurement>,
    /// Tasks have the points that were stored before this time.
    complete_until: Time,
    /// The start of the current poll.
    now: Time,
    /// The end and the length of the last part of the current poll.
    last_part: Option<(Time, Duration)>,
}

impl Cursor {
    /// The first poll returns the points that were stored from about `since` on.
    pub(crate) fn new(since: Time, limits: PollLimits) -> Self {
        let measurements = BTreeMap::new();
        Self { limits, measurements, complete_until: since, now: since, last_part: None }
    }

    /// Prepares a poll of the `wanted` measurements. Then call [`Cursor::next_part`] until it
    /// returns `None`. After an error, the next poll makes up for this one.
    pub(crate) async fn begin_poll(
        &mut self,
        store: &impl Store,
        wanted: BTreeSet<Option<Str>>,
        now: Time,
    ) -> Result<(), PollError> {
        // No new point would be found, and every host would seem silent.
        let newest = self.measurements.values().filter_map(Measurement::newest).max();
        if newest.is_some_and(|newest| now.plus(POLL_INTERVAL) < newest) {
            return Err(PollError::ClockBehind);
        }

        self.now = now;
        self.last_part = None;
        self.measurements.retain(|name, _| wanted.contains(name));
        for name in wanted {
            if let Some(known) = self.measurements.get_mut(&name) {
                known.sweep(store, now).await?;
            } else {
                let times = self.complete_until..now;
                let new = Measurement::open(store, name.clone(), times, self.limits).await?;
                self.measurements.insert(name, new);
            }
        }
        Ok(())
    }

    /// Reads as much of the poll as fits into the memory, which is usually all of it.
    pub(crate) async fn next_part(
        &mut self,
        store: &impl Store,
    ) -> Result<Option<Found>, PollError> {
        let (mut start, mut until) = match self.last_part {
            Some((end, _)) if end == self.now => return Ok(None),
            Some((end, length)) => (end, self.now.min(end.plus(length).plus(length))),
            None => (self.now.minus(self.limits.catch_up), self.now),
        };
        let reached = start;
        let all = loop {
            match self.read(store, until).await {
                Ok(all) => break all,
                Err(Interruption::Failed(error)) => return Err(error),
                Err(Interruption::TooMany { from }) => start = from.max(reached),
            }
            let half = Duration(until.since(start).0 / 2);
            if half < MIN_PART {
                return Err(PollError::TooLarge);
            }
            until = start.plus(half);
        };

        // A poll that does not fit into the memory is too large to be repeated.
        let is_repeated = self.last_part.is_none() && until == self.now;
        let mut found = Found::default();
        for (measurement, points) in self.measurements.values_mut().zip(all) {
            measurement.advance(points, self.now, is_repeated, &mut found);
        }
        found.earlier.sort_by_key(|point| point.time);
        found.current.sort_by_key(|point| point.time);
        self.last_part = Some((until, until.since(start)));
        self.complete_until = self.now;
        Ok(Some(found))
    }

    /// Returns the points of each measurement that tasks are to get, up to a time.
    async fn read(
        &mut self,
        store: &impl Store,
        until: Time,
    ) -> Result<Vec<Vec<Arc<Point>>>, Interruption> {
        let mut all: Vec<Vec<Arc<Point>>> = Vec::new();
        let mut room = self.limits.points;
        for measurement in self.measurements.values_mut() {
            match measurement.read(store, self.now, until, room).await {
                Ok(points) => {
                    room -= points.len();
                    all.push(points);
                }
                // The backlog of another measurement may have taken the room.
                Err(Interruption::TooMany { from }) => {
                    let from = all.iter().flatten().map(|point| point.time).fold(from, Time::min);
                    return Err(Interruption::TooMany { from });
                }
                Err(failed) => return Err(failed),
            }
        }
        Ok(all)
    }

    pub(crate) fn note_pushes(&mut self, pushes: &Pushes) {
        for measurement in self.measurements.values_mut() {
            measurement.note_pushes(pushes);
        }
    }

    /// The latest time at which a point is due of a series that tasks want and no writer pushes.
    pub(crate) fn unpushed_due(&self, is_wanted: impl Fn(&Str, &Tags) -> bool) -> Option<Time> {
        self.measurements.values().filter_map(|known| known.unpushed_due(&is_wanted)).max()
    }
}
