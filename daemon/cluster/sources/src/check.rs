//! One check of a database: the queries that find the stored points that haven't arrived.
//!
//! Each kind of query is made only where the previous one shows a difference from the [`Ledger`]:
//! the counts of a measurement, the counts of its series, and the points of those series.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use engine::SeriesKey;
use member::Now;
use model::{Dbrp, Duration, Extent, Fields, Hashes, Point, Str, Tags, Time};
use rustc_hash::FxHashMap;

use crate::ledger::{Ledger, Origin};
use crate::{PollError, Store};

/// One query reads at most this many series.
const BATCH_SERIES: usize = 1_000;
/// One query reads about this many points. A series that has more is counted in halves first.
const BATCH_POINTS: u64 = 10_000;
/// A range of this length is not halved.
const MIN_RANGE: Duration = Duration::from_secs(2);
/// A measurement is new for this long after tasks have begun to read it, or further series of it.
const NEW_FOR: Duration = Duration::from_secs(30);

/// The number of values of each field.
pub type FieldCounts = BTreeMap<Str, u64>;

/// A [`Store`] that counts the values in those series that tasks read. Without `fields`, it counts
/// all fields. Errors are those of [`Store::read`].
pub trait CountStore: Store {
    /// Returns the sums over the series of a measurement.
    fn count(
        &self,
        measurement: &Str,
        times: &Range<Time>,
        fields: &[Str],
    ) -> impl Future<Output = Result<FieldCounts, PollError>> + Send;

    /// Returns each series once. The result may be incomplete if it has more than `limit`.
    fn count_by_series(
        &self,
        measurement: &Str,
        extent: Extent<'_>,
        fields: &[Str],
        limit: usize,
    ) -> impl Future<Output = Result<Vec<(Tags, FieldCounts)>, PollError>> + Send;
}

/// A request to compare the points in InfluxDB with those that have arrived.
///
/// Call [`Check::next_answer`] until it returns `None`, and pass each answer to
/// [`Sources::handle_counted`](crate::Sources::handle_counted). Then call
/// [`Sources::handle_check`](crate::Sources::handle_check).
pub struct Check {
    pub dbrp: Dbrp,
    /// The name of the InfluxDB to ask.
    pub server: Str,
    pub(crate) began: Now,
    scope: Scope,
    /// The queries to make, the next one last. `None` until the measurements are listed.
    queries: Option<Vec<Query>>,
    /// The number of points that may still be read. The next check reads the others.
    room: usize,
    /// The stored points that had not arrived when they were read.
    pub(crate) missing: Vec<Arc<Point>>,
    /// By measurement. `None` stands for the whole database.
    pub(crate) errors: BTreeMap<Option<Str>, PollError>,
}

/// What a check compares.
#[derive(Clone)]
pub(crate) struct Scope {
    pub(crate) times: Range<Time>,
    /// Compare all fields of each series, even if the sums of the counted fields agree.
    pub(crate) is_thorough: bool,
    /// Compare new measurements thoroughly and up to the present, to find the series that no writer
    /// pushes before a `deadman` misses them.
    pub(crate) seeks_unpushed: bool,
    /// The measurements to leave out.
    pub(crate) skipped: BTreeSet<Str>,
    /// The number of points or series that may be in memory at once.
    pub(crate) limit: usize,
}

#[derive(Clone)]
struct Query {
    kind: Kind,
    measurement: Str,
    times: Range<Time>,
    /// See [`Extent::series`].
    series: Vec<Tags>,
    /// See [`CountStore`].
    fields: Vec<Str>,
}

#[derive(Clone, Copy)]
enum Kind {
    Sums,
    Counts,
    Points,
}

/// The result of one query of a [`Check`].
pub struct Answer(Outcome);

enum Outcome {
    Measurements(BTreeSet<Str>),
    Sums(Query, FieldCounts),
    Counts(Query, Vec<(Tags, FieldCounts)>),
    Points(Query, Vec<Arc<Point>>),
}

impl Check {
    pub(crate) fn new(dbrp: Dbrp, server: Str, began: Now, scope: Scope) -> Self {
        let room = scope.limit;
        let errors = BTreeMap::new();
        Self { dbrp, server, began, scope, queries: None, room, missing: Vec::new(), errors }
    }

    /// Ends the check, because the database can't be read at all.
    pub fn fail(&mut self, error: PollError) {
        self.errors.insert(None, error);
        self.queries = Some(Vec::new());
    }

    /// Makes the next query. A measurement that can't be read is left out.
    pub async fn next_answer(&mut self, store: &impl CountStore) -> Option<Answer> {
        if self.queries.is_none() {
            self.queries = Some(Vec::new());
            return Some(Answer(Outcome::Measurements(store.measurements())));
        }
        loop {
            let query = self.queries.as_mut()?.pop()?;
            let name = query.measurement.clone();
            match self.run(query, store).await {
                Ok(outcome) => return Some(Answer(outcome)),
                Err(error @ PollError::Query(_)) => self.fail(error),
                Err(error) => {
                    self.queries.as_mut()?.retain(|query| query.measurement != name);
                    self.errors.insert(Some(name), error);
                }
            }
        }
    }

    async fn run(&self, query: Query, store: &impl CountStore) -> Result<Outcome, PollError> {
        let Query { kind, measurement, times, series, fields } = &query;
        let extent = Extent { times, series, only_latest: false };
        let limit = self.scope.limit;
        let fitting =
            |length: usize| if length > limit { Err(PollError::TooLarge) } else { Ok(()) };
        match kind {
            Kind::Sums => {
                let sums = store.count(measurement, times, fields).await?;
                Ok(Outcome::Sums(query, sums))
            }
            Kind::Counts => {
                let counts = store.count_by_series(measurement, extent, fields, limit).await?;
                fitting(counts.len()).map(|()| Outcome::Counts(query, counts))
            }
            Kind::Points => {
                let points = store.read(std::slice::from_ref(measurement), extent, limit).await?;
                fitting(points.len()).map(|()| Outcome::Points(query, points))
            }
        }
    }

    /// Compares an answer with the ledger, and plans the queries that follow from it.
    pub(crate) fn compare(&mut self, Answer(outcome): Answer, ledger: &mut Ledger) {
        let queries = match outcome {
            Outcome::Measurements(names) => {
                names.into_iter().filter_map(|name| self.first_query(name, ledger)).collect()
            }
            Outcome::Sums(query, sums) => {
                let differs = ledger.differs(&query.measurement, &query.times, &sums);
                Vec::from_iter(differs.then_some(Query { kind: Kind::Counts, ..query }))
            }
            Outcome::Counts(query, counts) => self.compare_counts(&query, counts, ledger),
            Outcome::Points(query, points) => {
                self.compare_points(&query, points, ledger);
                Vec::new()
            }
        };
        self.queries.get_or_insert_default().extend(queries);
    }

    fn first_query(&mut self, measurement: Str, ledger: &mut Ledger) -> Option<Query> {
        if ledger.take_overflow(&measurement) {
            self.errors.insert(Some(measurement), PollError::TooLarge);
            return None;
        }
        let since = ledger.since(&measurement)?;
        let Scope { times, is_thorough, seeks_unpushed, skipped, .. } = &self.scope;
        let new = since.max(ledger.widened(&measurement))..self.began.wall;
        let is_new = *seeks_unpushed && new.end.since(new.start) < NEW_FOR;
        let times = if is_new { new } else { times.start.max(since)..times.end };
        if times.is_empty() || skipped.contains(&measurement) {
            return None;
        }

        let fields = if *is_thorough || is_new { Vec::new() } else { ledger.fields(&measurement) };
        let kind = if fields.is_empty() { Kind::Counts } else { Kind::Sums };
        Some(Query { kind, measurement, times, series: Vec::new(), fields })
    }

    /// Returns the queries for the series that differ.
    fn compare_counts(
        &mut self,
        query: &Query,
        counts: Vec<(Tags, FieldCounts)>,
        ledger: &Ledger,
    ) -> Vec<Query> {
        let Range { start, end } = query.times;
        let mut halves = Vec::new();
        let mut batches: Vec<(u64, Vec<Tags>)> = Vec::new();
        for (tags, stored) in counts {
            let series = self.empty_point(&query.measurement, tags);
            if !ledger.lacks_any(&series, &query.times, &stored) {
                continue;
            }

            let points = stored.into_values().max().unwrap_or(0);
            if points > BATCH_POINTS.min(self.scope.limit as u64) && end.since(start) > MIN_RANGE {
                let middle = Time(start.0.midpoint(end.0));
                let half =
                    |times| Query { times, series: vec![series.tags.clone()], ..query.clone() };
                halves.extend([middle..end, start..middle].map(half));
                continue;
            }
            let Some(room) = self.room.checked_sub(points as usize) else { continue };
            self.room = room;
            match batches.last_mut() {
                Some((sum, batch)) if *sum < BATCH_POINTS && batch.len() < BATCH_SERIES => {
                    *sum += points;
                    batch.push(series.tags);
                }
                _ => batches.push((points, vec![series.tags])),
            }
        }
        let read = |(_, series)| Query { kind: Kind::Points, series, ..query.clone() };
        halves.into_iter().chain(batches.into_iter().map(read)).collect()
    }

    fn compare_points(&mut self, query: &Query, points: Vec<Arc<Point>>, ledger: &mut Ledger) {
        let mut by_series = FxHashMap::<_, Vec<_>>::default();
        for point in points {
            by_series.entry(SeriesKey::from_point(&point)).or_default().push(point);
        }

        // The query also returns the series that have further tags.
        for tags in &query.series {
            let series = self.empty_point(&query.measurement, tags.clone());
            let stored = by_series.remove(&SeriesKey::from_point(&series)).unwrap_or_default();
            let (had, missing): (Vec<_>, Vec<_>) =
                stored.into_iter().partition(|point| ledger.has(point) || ledger.was_unread(point));

            // A point that has arrived but isn't stored may be the copy of one that seems to be
            // missing, if the outputs of a writer round timestamps differently.
            if had.len() as u64 >= ledger.count(&series, &query.times) {
                self.missing.extend(missing);
            }
            // The count may have differed only because a field was not counted at the time.
            ledger.add(self.began.wall, Origin::Reread, &had);
        }
    }

    /// A point that stands for its series.
    fn empty_point(&self, measurement: &Str, tags: Tags) -> Point {
        Point {
            database: self.dbrp.db.clone(),
            retention_policy: self.dbrp.rp.clone(),
            name: measurement.clone(),
            tags,
            fields: Fields::empty(),
            time: Time(0),
            hashes: Hashes::default(),
        }
    }
}
