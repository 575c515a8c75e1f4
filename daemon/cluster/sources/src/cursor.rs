//! Decides what a poll reads, and which of those points tasks get.
//!
//! A poll returns the new points, and those of the previous poll once more: a task may since have
//! copied the state of a member that was one poll behind. If that is more than fits into the
//! memory, as after an outage, the poll is read in parts, oldest first.
//!
//! A measurement that can't be read is set aside, so that it doesn't hold up the others. Later polls
//! retry it on its own, after all the rest.

mod measurement;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use engine::{READ_OVERLAP, USUAL_AGE};
use model::{Duration, Extent, Point, Str, Time};
use replica::Polled;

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
    pub(crate) catch_up: Duration,
    /// The number of points that may be in memory at once, and of series in one measurement.
    pub(crate) points: usize,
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

    /// The number of runs of timestamps that the ledger of a database may have. One takes about 30
    /// bytes.
    pub(crate) fn ledger_size(self) -> usize {
        4 * self.points
    }
}

/// The reason why the points of a polled database do not reach tasks in time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PollError {
    /// InfluxDB or the whole database is unavailable.
    #[error("{0}")]
    Query(String),
    /// InfluxDB is up, but has failed a query for some measurements.
    #[error("{0}")]
    Unreadable(String),
    #[error("it has more points or series than fit in memory")]
    TooLarge,
    #[error(
        "polls are taking longer than 10s; deadman alerts are suspended while they take longer \
         than 30s"
    )]
    TooSlow,
    #[error("this member's clock was set back and is now behind points that it has already read")]
    ClockBehind,
}

/// The stored points of a database.
pub trait Store {
    /// The names of all measurements.
    fn measurements(&self) -> BTreeSet<Str>;

    /// Reads some of the [`Store::measurements`]. The points of each series are in order of time.
    /// The result may be incomplete if it has more than `limit`.
    ///
    /// # Errors
    /// [`PollError::Unreadable`] if other measurements may still work.
    fn read(
        &self,
        measurements: &[Str],
        extent: Extent<'_>,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<Arc<Point>>, PollError>> + Send;
}

/// The points of a poll, or of a part of it. There is a list for each kind of [`Polled`] points, in
/// order of time.
#[derive(Default)]
pub struct Found {
    earlier: Vec<Arc<Point>>,
    behind: Vec<Arc<Point>>,
    current: Vec<Arc<Point>>,
    ahead: Vec<Arc<Point>>,
    /// For each measurement, the number of points that are found for the first time, and the time
    /// of the newest.
    pub(crate) new: BTreeMap<Str, (usize, Time)>,
}

impl Found {
    fn lists(&mut self) -> [&mut Vec<Arc<Point>>; 4] {
        [&mut self.earlier, &mut self.behind, &mut self.current, &mut self.ahead]
    }

    /// Drops the points that no task wants.
    pub fn retain(&mut self, is_wanted: impl Fn(&Point) -> bool) {
        for points in self.lists() {
            points.retain(|point| is_wanted(point));
        }
    }

    /// The lists, in the order in which tasks get them.
    pub(crate) fn into_writes(self) -> [(Polled, Vec<Arc<Point>>); 4] {
        [
            (Polled::Earlier, self.earlier),
            (Polled::Behind, self.behind),
            (Polled::Current, self.current),
            (Polled::Ahead, self.ahead),
        ]
    }
}

/// The reason why a part of a poll was not read.
enum Interruption {
    /// A query that begins at this time has too many points.
    TooMany { from: Time, counts: Counts },
    /// This measurement can't be read.
    Measurement(Str, PollError),
    /// No measurement can be read.
    Database(PollError),
}

/// Numbers of points or series, by measurement.
#[derive(Default)]
struct Counts(BTreeMap<Str, usize>);

impl Counts {
    fn with<'a>(mut self, measurements: impl Iterator<Item = &'a Str>) -> Self {
        for name in measurements {
            *self.0.entry(name.clone()).or_default() += 1;
        }
        self
    }

    fn blame_largest(self) -> Interruption {
        let (name, _) = self.0.into_iter().max_by_key(|(_, count)| *count).expect("it is too much");
        Interruption::Measurement(name, PollError::TooLarge)
    }
}

/// How far each series of a database has been read.
pub(crate) struct Cursor {
    limits: PollLimits,
    /// `None` stands for all measurements that have no entry of their own.
    measurements: BTreeMap<Option<Str>, Measurement>,
    /// The measurements that were set aside, in the order in which they last failed.
    failed: Vec<(Str, PollError)>,
    /// Tasks have the points that were stored before this time, except those of `failed`.
    complete_until: Time,
    /// The start of the current poll.
    now: Time,
    /// The keys of the measurements that the current poll is reading together.
    reading: BTreeSet<Option<Str>>,
    /// The end and the length of the last part of those.
    last_part: Option<(Time, Duration)>,
    /// The measurements that the current poll has yet to retry.
    retries: VecDeque<Str>,
}

impl Cursor {
    /// The first poll returns the points that were stored from about `since` on.
    pub(crate) fn new(since: Time, limits: PollLimits) -> Self {
        Self {
            limits,
            measurements: BTreeMap::new(),
            failed: Vec::new(),
            complete_until: since,
            now: since,
            reading: BTreeSet::new(),
            last_part: None,
            retries: VecDeque::new(),
        }
    }

    /// Prepares a poll of the `wanted` measurements. Then call [`Cursor::next_part`] until it
    /// returns `None`. After an error, the next poll makes up for this one.
    pub(crate) fn begin_poll(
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

        self.measurements.retain(|name, _| wanted.contains(name) || wanted.contains(&None));
        for name in wanted {
            self.add_measurement(name);
        }
        let mut stored = store.measurements();
        // In reverse, `None` comes last, and gets the names that are left.
        for (name, measurement) in self.measurements.iter_mut().rev() {
            measurement.names = match name {
                Some(name) => stored.take(name).into_iter().collect(),
                None => std::mem::take(&mut stored).into_iter().collect(),
            };
        }

        self.failed.retain(|(name, _)| self.measurements.contains_key(&Some(name.clone())));
        self.retries = self.failed.iter().map(|(name, _)| name.clone()).collect();
        let works = |name: &&Option<Str>| name.as_ref().is_none_or(|name| !self.has_failed(name));
        self.reading = self.measurements.keys().filter(works).cloned().collect();
        self.last_part = None;
        self.now = now;
        Ok(())
    }

    /// Gives a measurement an entry of its own, unless it has one.
    fn add_measurement(&mut self, name: Option<Str>) {
        if self.measurements.contains_key(&name) {
            return;
        }
        let measurement = match (&name, self.measurements.get_mut(&None)) {
            (Some(name), Some(others)) => others.split_off(name),
            _ => Measurement::new(self.complete_until, self.limits),
        };
        self.measurements.insert(name, measurement);
    }

    /// The measurements that can't be read, each with its latest error.
    pub(crate) fn failed(&self) -> &[(Str, PollError)] {
        &self.failed
    }

    fn has_failed(&self, name: &Str) -> bool {
        self.failed.iter().any(|(failed, _)| failed == name)
    }

    /// Reads as much of the poll as fits into the memory, which is usually all of it.
    pub(crate) async fn next_part(
        &mut self,
        store: &impl Store,
    ) -> Result<Option<Found>, PollError> {
        if self.last_part.is_some_and(|(end, _)| end == self.now) {
            let Some(name) = self.retries.pop_front() else { return Ok(None) };
            self.reading = [Some(name)].into();
            self.last_part = None;
        }
        loop {
            match self.read_part(store).await {
                Ok(found) => return Ok(Some(found)),
                Err(Interruption::Database(error)) => return Err(error),
                Err(Interruption::Measurement(name, error)) => self.set_aside(name, error),
                Err(Interruption::TooMany { .. }) => {
                    unreachable!("a part is shortened until it fits")
                }
            }
        }
    }

    fn set_aside(&mut self, name: Str, error: PollError) {
        // A failure can take as long as a timeout, so only one retry may fail in each poll.
        if self.has_failed(&name) {
            self.retries.clear();
            self.failed.retain(|(failed, _)| *failed != name);
        }
        self.add_measurement(Some(name.clone()));
        self.reading.remove(&Some(name.clone()));
        self.failed.push((name, error));
    }

    async fn read_part(&mut self, store: &impl Store) -> Result<Found, Interruption> {
        let (mut start, mut until) = match self.last_part {
            Some((end, length)) => (end, self.now.min(end.plus(length).plus(length))),
            None => (self.now.minus(self.limits.catch_up), self.now),
        };
        let reached = start;
        let all = loop {
            let (from, counts) = match self.read(store, until).await {
                Err(Interruption::TooMany { from, counts }) => (from, counts),
                result => break result?,
            };
            start = from.max(reached);
            let half = Duration(until.since(start).0 / 2);
            if half < MIN_PART {
                return Err(counts.blame_largest());
            }
            until = start.plus(half);
        };

        // A poll that does not fit into the memory is too large to be repeated.
        let is_repeated = self.last_part.is_none() && until == self.now;
        let mut found = Found::default();
        for (name, points) in self.reading.iter().zip(all) {
            let measurement = self.measurements.get_mut(name).expect("it was just read");
            measurement.advance(points, self.now, is_repeated, &mut found);
        }
        for points in found.lists() {
            points.sort_by_key(|point| point.time);
        }
        self.last_part = Some((until, until.since(start)));
        self.complete_until = self.now;
        // A measurement that is too large may still yield its first parts.
        if until == self.now {
            self.failed.retain(|(name, _)| !self.reading.contains(&Some(name.clone())));
        }
        Ok(found)
    }

    /// Returns the points that tasks are to get of each measurement in `reading`, up to a time.
    async fn read(
        &mut self,
        store: &impl Store,
        until: Time,
    ) -> Result<Vec<Vec<Arc<Point>>>, Interruption> {
        let mut all: Vec<Vec<Arc<Point>>> = Vec::new();
        let mut room = self.limits.points;
        for name in &self.reading {
            let measurement = self.measurements.get_mut(name).expect("only known ones are read");
            match measurement.read(store, self.now, until, room).await {
                // The backlog of another measurement may have taken the room.
                Err(Interruption::TooMany { from, counts }) => {
                    let points = || all.iter().flatten();
                    let from = points().map(|point| point.time).fold(from, Time::min);
                    let counts = counts.with(points().map(|point| &point.name));
                    return Err(Interruption::TooMany { from, counts });
                }
                result => {
                    let points = result?;
                    room -= points.len();
                    all.push(points);
                }
            }
        }
        Ok(all)
    }

    /// Leaves the search for series that lag to the checks, for the points from `checked_from` on.
    /// They have found the `missing` points, whose series the next poll reads.
    pub(crate) fn follow_checks(&mut self, now: Time, checked_from: Time, missing: &[Arc<Point>]) {
        for measurement in self.measurements.values_mut() {
            measurement.checked_from = checked_from;
        }
        for point in missing {
            let name = Some(point.name.clone());
            let name = if self.measurements.contains_key(&name) { name } else { None };
            if let Some(measurement) = self.measurements.get_mut(&name) {
                measurement.note_stored(point, now);
            }
        }
    }
}
