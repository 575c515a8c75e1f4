//! The queries that poll one measurement, or all those that no task names.
//!
//! InfluxDB cannot tell which points were stored last, so there are several kinds:
//! - The *window* has the recent and the future points of all series.
//! - A series is *overdue* if its last point is older than that. It is read from its own last point.
//!   A new series is overdue, too, because it may have begun with a backlog.
//! - A series that has just missed a report is read from further back, in case its clock was set
//!   back.
//! - Checks find the overdue series that are new, or that have points again after a silence. For
//!   the time that they don't cover, a *sweep* asks for the last point of each series.

mod series;

use std::collections::BTreeSet;
use std::ops::Range;
use std::slice;
use std::sync::Arc;

use engine::{READ_OVERLAP, SeriesKey, USUAL_AGE};
use model::{Duration, Extent, Point, Str, Time};
use rustc_hash::{FxHashMap, FxHashSet};

use self::series::Series;
use super::{Counts, Found, Interruption, POLL_INTERVAL, PollError, PollLimits, Store};

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// A sweep goes back this far from the window, because InfluxDB 3 scans all points in between. Once
/// in this time, it goes back by all of [`PollLimits::catch_up`].
const SWEEP_DEPTH: Duration = Duration::from_secs(900);
/// One query reads at most this many overdue series, whose last points are at most so far apart.
const BATCH_SERIES: usize = 1_000;
const BATCH_SPREAD: Duration = Duration::from_secs(60);
/// With up to this many series, the window is never lengthened in place of their own queries.
const FEW_SERIES: usize = 100;
/// Bounds the product of the number of series and the time by which the first poll goes back.
const FIRST_POLL_BUDGET: Duration = Duration::from_secs(100_000);
/// A poll reads this far into the future. Tasks don't record the times of points that are ten
/// minutes ahead of their clock, which stands at the previous poll.
const MAX_AHEAD: Duration = Duration::from_secs(540);
/// A poll reads at most this many points of series whose clocks may have been set back, and as many
/// of backlogs that are older than [`PollLimits::catch_up`].
const MAX_EXTRA_POINTS: usize = 20_000;
/// The backlog of a series that comes back is read from at most this long ago.
const MAX_BACKLOG: Duration = Duration::from_secs(24 * 3_600);

pub(super) struct Measurement {
    /// The measurements to query, as far as InfluxDB has them.
    pub(super) names: Vec<Str>,
    limits: PollLimits,
    /// Set until the series have been listed: the time from which tasks lack points.
    unread_since: Option<Time>,
    /// The start of the last poll that has returned points of these measurements.
    last_poll: Option<Time>,
    series: FxHashMap<SeriesKey, Series>,
    /// The last point of each series that has none within [`PollLimits::catch_up`].
    silent: FxHashMap<SeriesKey, Time>,
    /// A series that is in neither list has had no points since this time.
    listed_from: Time,
    last_sweep: Time,
    /// Sweeps end at this time. See [`super::Cursor::follow_checks`].
    pub(super) checked_from: Time,
    /// The out-of-order points of the last poll. [`Series::resume`] would not repeat them.
    repeats: Vec<Arc<Point>>,
}

impl Measurement {
    /// The first poll returns the points that were stored from about `since` on.
    pub(super) fn new(since: Time, limits: PollLimits) -> Self {
        Self {
            names: Vec::new(),
            limits,
            unread_since: Some(since),
            last_poll: None,
            series: FxHashMap::default(),
            silent: FxHashMap::default(),
            listed_from: since,
            last_sweep: since,
            checked_from: Time(i64::MAX),
            repeats: Vec::new(),
        }
    }

    /// Removes one of several measurements, which then continues on its own.
    pub(super) fn split_off(&mut self, name: &Str) -> Self {
        Self {
            names: self.names.extract_if(.., |known| known == name).collect(),
            series: self.series.extract_if(|_, series| series.measurement == *name).collect(),
            silent: self.silent.clone(),
            repeats: Vec::new(),
            ..*self
        }
    }

    /// Finds the series, for a first poll of the points that were stored from about `since` on.
    ///
    /// That poll also goes back a little from the last point of each series. A task that has read
    /// its history or copied a state may lack the last write of a series that is late.
    async fn open(
        &mut self,
        store: &impl Store,
        since: Time,
        now: Time,
    ) -> Result<(), Interruption> {
        let latest = self.read_latest(store, self.oldest(now)..now).await?;

        // The backlog of a silent series is no reason to fail, or to scan a day of a large fleet.
        self.listed_from = self.oldest(now);
        let last_day = now.minus(MAX_BACKLOG)..self.oldest(now);
        if latest.len() <= BATCH_SERIES
            && let Ok(silent) = self.read_latest(store, last_day.clone()).await
        {
            self.silent =
                silent.iter().map(|point| (SeriesKey::from_point(point), point.time)).collect();
            self.listed_from = last_day.start;
        }

        let share = Duration(FIRST_POLL_BUDGET.0 / (latest.len() as i64 + 1));
        let overlap = Duration(share.clamp(USUAL_AGE, READ_OVERLAP).0 + self.limits.overlap.0);
        for point in latest {
            let resume = point.time.minus(now.since(since)).minus(overlap);
            let earlier_until = point.time.min(since.minus(USUAL_AGE));
            let series = Series { earlier_until, ..Series::new(&point, resume, now) };
            self.silent.remove(&SeriesKey::from_point(&point));
            self.series.insert(SeriesKey::from_point(&point), series);
        }
        self.unread_since = None;
        self.last_sweep = now;
        Ok(())
    }

    /// Makes a sweep, if one is due.
    async fn sweep(&mut self, store: &impl Store, now: Time) -> Result<(), Interruption> {
        let is_due = |interval| self.last_sweep.truncate(interval) != now.truncate(interval);
        if !is_due(SWEEP_INTERVAL) {
            return Ok(());
        }
        let oldest = self.oldest(now);
        let end = after(self.usual_start(now));
        let start = if is_due(SWEEP_DEPTH) { oldest } else { oldest.max(end.minus(SWEEP_DEPTH)) };

        self.forget_silent(now);
        for point in self.read_latest(store, after(start)..end.min(self.checked_from)).await? {
            self.note_stored(&point, now);
        }
        self.last_sweep = now;
        Ok(())
    }

    /// Keeps only the time of the last point for the series that have long been silent.
    fn forget_silent(&mut self, now: Time) {
        let oldest = self.oldest(now);
        let silent =
            self.series.extract_if(|_, series| series.newest < oldest && !series.is_active(now));
        self.silent.extend(silent.map(|(key, series)| (key, series.newest)));
        self.silent.retain(|_, last| now.since(*last) < MAX_BACKLOG);

        // Series only seem silent if polls have been failing.
        if self.silent.len() > self.limits.points || self.last_poll < Some(oldest) {
            self.silent = FxHashMap::default();
            self.listed_from = oldest;
        }
    }

    /// Notes a point from before the window. Its series is overdue unless the point is known.
    pub(super) fn note_stored(&mut self, point: &Point, now: Time) {
        if self.unread_since.is_none() {
            let series = self.series_of(point, now);
            if series.newest < point.time {
                series.active_at = now;
            }
        }
    }

    fn series_of(&mut self, point: &Point, now: Time) -> &mut Series {
        let oldest = self.oldest(now);
        // Where series come and go all the time, the new ones are not worth a query over a day.
        let is_stable = self.series.len() + self.silent.len() <= FEW_SERIES;
        let key = SeriesKey::from_point(point);
        self.series.entry(key).or_insert_with(|| {
            let last = self.silent.remove(&key).or(is_stable.then_some(self.listed_from));
            let last = last.map_or(oldest, |last| last.max(now.minus(MAX_BACKLOG)).min(oldest));
            Series { has_backlog: last < oldest, ..Series::new(point, last, now) }
        })
    }

    async fn read_latest(
        &self,
        store: &impl Store,
        times: Range<Time>,
    ) -> Result<Vec<Arc<Point>>, Interruption> {
        let extent = Extent { times: &times, series: &[], only_latest: true };
        match query(store, &self.names, extent, self.limits.points).await {
            Err(Interruption::TooMany { counts, .. }) => Err(counts.blame_largest()),
            result => result,
        }
    }

    /// Reads the points before `until` that [are due](Measurement::is_due). They count as read only
    /// after [`Measurement::advance`].
    pub(super) async fn read(
        &mut self,
        store: &impl Store,
        now: Time,
        until: Time,
        room: usize,
    ) -> Result<Vec<Arc<Point>>, Interruption> {
        match self.unread_since {
            Some(since) => self.open(store, since, now).await?,
            None => self.sweep(store, now).await?,
        }
        if self.series.len() > self.limits.points {
            let names = self.series.values().map(|series| &series.measurement);
            return Err(Counts::default().with(names).blame_largest());
        }

        let until = if until == now { now.plus(MAX_AHEAD) } else { until };
        let start = self.window_start(now);
        let extent = Extent { times: &(after(start)..until), series: &[], only_latest: false };
        let mut points = query(store, &self.names, extent, room).await?;

        // These series get queries of their own, whose points replace those from the window.
        let incomplete = self.note_window(&points, now);
        let overdue = self.series.iter().filter(|(key, series)| {
            let is_overdue = series.is_active(now) && series.resume.max(self.oldest(now)) < start;
            is_overdue || incomplete.contains(key)
        });
        let mut separate: FxHashMap<_, _> =
            overdue.map(|(key, series)| (*key, series.resume.min(start))).collect();
        separate.extend(self.set_back(now, room));
        points.retain(|point| {
            !separate.contains_key(&SeriesKey::from_point(point)) && self.is_due(point)
        });

        for (start, batch) in batches(separate, self.oldest(now)) {
            let times = after(start)..until;
            points.extend(self.read_series(store, &batch, times, room - points.len()).await?);
        }
        let backlogs = self.read_backlogs(store, now, room - points.len()).await;
        points.splice(..0, backlogs);

        // A point that is only just ahead waits for the next poll, and then counts at its own time.
        // That would leave a hole after a point that didn't wait.
        let far_ahead = points.iter().filter(|point| point.time >= now.plus(POLL_INTERVAL));
        let fast: FxHashSet<_> = far_ahead.map(|point| SeriesKey::from_point(point)).collect();
        points.retain(|point| {
            let key = || SeriesKey::from_point(point);
            point.time < now || fast.contains(&key()) || self.series[&key()].is_ahead()
        });
        Ok(points)
    }

    /// Reads the points of some series that [are due](Measurement::is_due).
    async fn read_series(
        &self,
        store: &impl Store,
        keys: &[SeriesKey],
        times: Range<Time>,
        room: usize,
    ) -> Result<Vec<Arc<Point>>, Interruption> {
        let series = || keys.iter().map(|key| &self.series[key]);
        let tags: Vec<_> = series().map(|series| series.tags.clone()).collect();
        let wanted: BTreeSet<_> = series().map(|series| &series.measurement).collect();
        let names: Vec<_> =
            self.names.iter().filter(|name| wanted.contains(name)).cloned().collect();

        let extent = Extent { times: &times, series: &tags, only_latest: false };
        let mut found = query(store, &names, extent, room).await?;
        // The query also returns the series that have further tags.
        let keys: FxHashSet<_> = keys.iter().collect();
        found.retain(|point| keys.contains(&SeriesKey::from_point(point)) && self.is_due(point));
        Ok(found)
    }

    /// Reads the old points of the series that have come back. If they can't be read or are too
    /// many, as in an import, they are left out.
    async fn read_backlogs(&self, store: &impl Store, now: Time, room: usize) -> Vec<Arc<Point>> {
        let returning = self.series.iter().filter(|(_, series)| series.has_backlog);
        let (keys, starts): (Vec<_>, Vec<_>) =
            returning.take(BATCH_SERIES).map(|(key, series)| (*key, series.known_from)).unzip();
        let Some(start) = starts.into_iter().min() else { return Vec::new() };
        let times = after(start)..after(self.oldest(now));
        self.read_series(store, &keys, times, room.min(MAX_EXTRA_POINTS)).await.unwrap_or_default()
    }

    /// The series whose clocks may have been set back, each with the time after which to read it.
    fn set_back(&self, now: Time, room: usize) -> Vec<(SeriesKey, Time)> {
        let mut all: Vec<_> =
            self.series.iter().filter(|(_, series)| series.may_be_set_back(now)).collect();
        all.sort_by_key(|(_, series)| !series.is_set_back);
        let mut room = MAX_EXTRA_POINTS.min(room / 4);
        let fitting = all.into_iter().map_while(|(key, series)| {
            room = room.checked_sub(series.known_points() + 1)?;
            Some((*key, series.known_from))
        });
        fitting.collect()
    }

    /// Notes the series in the window. Returns those with a point that has fewer fields than the
    /// last one: a query may see only a part of a point that is being written.
    fn note_window(&mut self, points: &[Arc<Point>], now: Time) -> FxHashSet<SeriesKey> {
        let mut incomplete = FxHashSet::default();
        for point in points {
            let series = self.series_of(point, now);
            if series.lacks(point.time) {
                series.active_at = now;
                if point.fields.len() < series.fields {
                    incomplete.insert(SeriesKey::from_point(point));
                }
            }
        }
        incomplete
    }

    /// Moves the series past the points that were read, and adds those to `found`. If
    /// `is_repeated`, the next poll returns the new ones again.
    #[expect(clippy::iter_over_hash_type, reason = "the order does not matter")]
    pub(super) fn advance(
        &mut self,
        points: Vec<Arc<Point>>,
        now: Time,
        is_repeated: bool,
        found: &mut Found,
    ) {
        let overlap = self.limits.overlap;
        // How far back from the newest point of a series the next window can reach.
        let reach = Duration(overlap.0 + POLL_INTERVAL.0);
        for series in self.series.values_mut() {
            series.resume = series.newest;
            series.has_backlog = false;
        }
        found.current.append(&mut self.repeats);

        // A recent point that the previous poll did not find has been stored since.
        let recent_from = self.last_poll.replace(now).filter(|last| *last < now);
        let recent_from = recent_from.map_or(now, |last| last.minus(overlap));
        for point in points {
            let series =
                self.series.get_mut(&SeriesKey::from_point(&point)).expect("`read` has added it");
            let is_new = series.lacks(point.time);
            let is_out_of_order = is_new && point.time < series.newest;
            let is_behind = is_out_of_order && series.newest.since(point.time) > reach;
            if is_new {
                series.add(&point, now);
                series.is_set_back = is_out_of_order && now.since(point.time) > overlap;
            }
            if !is_repeated {
                series.resume = series.newest;
            }
            let is_news = is_behind || (is_new && recent_from <= point.time);
            if point.time <= series.earlier_until && !is_news {
                found.earlier.push(point);
                continue;
            }

            if is_new {
                series.note_report(now);
                let (count, newest) = found.new.entry(point.name.clone()).or_default();
                *count += 1;
                *newest = point.time.min(now).max(*newest);
            }
            if is_behind {
                found.behind.push(point);
            } else if point.time >= now {
                found.ahead.push(point);
            } else {
                self.repeats.extend((is_out_of_order && is_repeated).then(|| point.clone()));
                found.current.push(point);
            }
        }
        for series in self.series.values_mut() {
            series.forget_old(now, reach);
        }
    }

    /// True if a point is new, or has to be returned once more.
    fn is_due(&self, point: &Point) -> bool {
        let series = &self.series[&SeriesKey::from_point(point)];
        series.resume < point.time || series.lacks(point.time)
    }

    fn oldest(&self, now: Time) -> Time {
        now.minus(self.limits.catch_up)
    }

    /// The time of the newest point that was found, but not later than the last poll.
    pub(super) fn newest(&self) -> Option<Time> {
        let newest = self.series.values().map(|series| series.newest).max()?;
        Some(self.last_poll.map_or(newest, |last| last.min(newest)))
    }

    /// The time after which the window begins while most series are up to date.
    fn usual_start(&self, now: Time) -> Time {
        let start = self.newest().map(|newest| newest.min(now).minus(self.limits.overlap));
        start.map_or(self.oldest(now), |start| start.max(self.oldest(now)))
    }

    /// If most series are overdue, as after an outage, a longer window is cheaper than their
    /// queries.
    fn window_start(&self, now: Time) -> Time {
        let usual = self.usual_start(now);
        let active = self.series.values().filter(|series| series.is_active(now));
        let mut starts: Vec<_> = active.map(|series| series.resume).collect();
        if starts.len() <= FEW_SERIES {
            return usual;
        }
        let middle = starts.len() / 2;
        let (_, median, _) = starts.select_nth_unstable(middle);
        (*median).clamp(self.oldest(now), usual)
    }
}

/// Divides series into queries. Each series and each query has the time after which it begins.
fn batches(starts: FxHashMap<SeriesKey, Time>, oldest: Time) -> Vec<(Time, Vec<SeriesKey>)> {
    let mut all: Vec<_> = starts.into_iter().map(|(key, start)| (start.max(oldest), key)).collect();
    all.sort_by_key(|(start, _)| *start);
    let periods =
        all.chunk_by(|(a, _), (b, _)| a.truncate(BATCH_SPREAD) == b.truncate(BATCH_SPREAD));
    let batch = |entries: &[(Time, SeriesKey)]| {
        let (start, _) = entries[0];
        (start, entries.iter().map(|(_, key)| *key).collect())
    };
    periods.flat_map(|entries| entries.chunks(BATCH_SERIES)).map(batch).collect()
}

/// Reads some measurements together. If that fails, it reads them one by one to find the cause.
async fn query(
    store: &impl Store,
    names: &[Str],
    extent: Extent<'_>,
    room: usize,
) -> Result<Vec<Arc<Point>>, Interruption> {
    if names.is_empty() || extent.times.is_empty() {
        return Ok(Vec::new());
    }
    let blame = |name: &Str, error| match error {
        PollError::Unreadable(_) => Interruption::Measurement(name.clone(), error),
        _ => Interruption::Database(error),
    };

    let points = match store.read(names, extent, room).await {
        Err(PollError::Unreadable(_)) if names.len() > 1 => {
            let mut points = Vec::new();
            for name in names {
                let Some(left) = room.checked_sub(points.len()) else { break };
                let found = store.read(slice::from_ref(name), extent, left).await;
                points.extend(found.map_err(|error| blame(name, error))?);
            }
            points
        }
        result => result.map_err(|error| blame(&names[0], error))?,
    };
    if points.len() > room {
        let counts = Counts::default().with(points.iter().map(|point| &point.name));
        return Err(Interruption::TooMany { from: extent.times.start, counts });
    }
    Ok(points)
}

/// The first time after this one.
fn after(time: Time) -> Time {
    time.plus(Duration(1))
}
