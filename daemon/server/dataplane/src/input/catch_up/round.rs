//! One pass over the past for many tasks: reads it in slices of time, and gives each task its share
//! of each slice.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use engine::{Index, TaskKey};
use futures::future::join_all;
use influx::stored_points::Measurements;
use model::{Dbrp, Duration, Extent, Point, Time};
use platform::system::clock;
use replica::Slice;
use tokio::task::block_in_place;

use super::cutoff::Cutoff;
use super::source::{Hanging, Source};
use super::{Reader, Request};

/// The length of the first slice, and the bounds of the others.
const FIRST_LENGTH: Duration = Duration::from_secs(60);
const MIN_LENGTH: Duration = Duration::from_secs(1);
const MAX_LENGTH: Duration = Duration::from_secs(6 * 3600);
/// A request joins a slice that begins at most this long before it.
const MAX_EARLY: Duration = Duration::from_secs(900);
/// A slice with this many times the points that it should have is read again in a shorter form.
const MAX_EXCESS: usize = 3;
/// A task that takes longer over a slice is left behind, because it holds up the others.
const SLICE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

pub(super) struct Round<'a> {
    reader: &'a Reader,
    hanging: &'a mut Hanging,
    /// The requests whose time has not come yet, the earliest last.
    later: Vec<(TaskKey, Request)>,
    active: BTreeMap<TaskKey, Request>,
    /// Selects the points of the active requests.
    index: Index,
    /// The part of the round that a [`Cutoff`] covers, up to its end. Only long histories have
    /// older points.
    recent: Range<Time>,
    /// What is asked before the first slice of some measurements, by the index of their InfluxDB.
    known: BTreeMap<(Measurements, usize), (Source, Cutoff)>,
}

/// The points of a slice by database, or the reason why they could not be read.
type Found = BTreeMap<Dbrp, Result<Vec<Arc<Point>>, String>>;

impl<'a> Round<'a> {
    pub(super) fn new(
        reader: &'a Reader,
        mut requests: Vec<Request>,
        hanging: &'a mut Hanging,
    ) -> Self {
        requests.retain(|request| !request.slices.is_closed());
        let starts = requests.iter().map(|request| request.read.from.max(request.usual_from));
        // After the clock was set back, a read can end before it begins.
        let ends = requests.iter().map(|request| request.read.until.max(request.read.from));
        let end = ends.max().unwrap_or_default().plus(Duration(1));
        let recent = starts.min().unwrap_or_default()..end;

        let mut later: Vec<_> = (0..).map(TaskKey).zip(requests).collect();
        later.sort_by_key(|(_, request)| std::cmp::Reverse(request.read.from));
        Self {
            reader,
            hanging,
            later,
            active: BTreeMap::new(),
            index: Index::default(),
            recent,
            known: BTreeMap::new(),
        }
    }

    pub(super) async fn run(mut self) {
        let mut start = Time(i64::MIN);
        let mut length = FIRST_LENGTH;
        let now = clock::now();
        let target = self.reader.slice_points;
        let mut attempt = None;
        loop {
            if self.active.is_empty() {
                let Some((_, next)) = self.later.last() else { return };
                start = start.max(next.read.from);
            }
            // End the slice where a request begins that is too late to join it.
            let waits = self.later.iter().map(|(_, request)| request.read.from.since(start));
            length = waits.filter(|wait| *wait > MAX_EARLY).fold(length, Duration::min);
            let times = start..start.plus(length).min(self.recent.end);
            while let Some((key, request)) =
                self.later.pop_if(|(_, request)| request.read.from < times.end)
            {
                self.index.insert(key, &request.dbrps, &request.wanted);
                self.active.insert(key, request);
            }

            let limit =
                if times.end.since(start) > MIN_LENGTH { MAX_EXCESS * target } else { usize::MAX };
            let found = self.read(&times, limit).await;
            let count: usize = found.values().flatten().map(Vec::len).sum();
            if count > target / 2 && attempt.is_none() {
                attempt = Some(block_in_place(|| self.reader.attempts.begin(now)));
            }
            if count <= limit {
                self.distribute(found, times.end).await;
                start = times.end;
            }

            // Aim at `target` points in the next slice.
            let factor = (target as f64 / count as f64).min(8.0);
            length = Duration((length.0 as f64 * factor) as i64).clamp(MIN_LENGTH, MAX_LENGTH);
        }
    }

    /// Serves requests for [`Request::only_last`].
    pub(super) async fn run_for_last_points(mut self) {
        let Some((_, earliest)) = self.later.last() else { return };
        let times = earliest.read.from..self.recent.end;
        for (key, request) in std::mem::take(&mut self.later) {
            self.index.insert(key, &request.dbrps, &request.wanted);
            self.active.insert(key, request);
        }
        let mut found = Found::new();
        for dbrp in self.index.pairs().cloned().collect::<BTreeSet<_>>() {
            let points = self.read_last_points(&dbrp, &times).await;
            found.insert(dbrp, points);
        }
        self.distribute(found, times.end).await;
    }

    /// Leaves out the series for which there is no room.
    async fn read_last_points(
        &mut self,
        dbrp: &Dbrp,
        times: &Range<Time>,
    ) -> Result<Vec<Arc<Point>>, String> {
        let limit = MAX_EXCESS * self.reader.slice_points;
        let mut points = Vec::new();
        for name in self.index.measurements(dbrp) {
            let measurements = Measurements { dbrp: dbrp.clone(), name };
            for client in self.reader.clients(dbrp) {
                let source = Source::open(client, measurements.clone(), self.hanging).await?;
                source.read_last(times, limit, &mut points, self.hanging).await?;
            }
        }
        points.sort_by_key(|point| point.time);
        Ok(points)
    }

    async fn read(&mut self, times: &Range<Time>, limit: usize) -> Found {
        let mut found = Found::new();
        for dbrp in self.index.pairs().cloned().collect::<BTreeSet<_>>() {
            let points = self.read_database(&dbrp, times, limit).await;
            found.insert(dbrp, points);
        }
        found
    }

    async fn read_database(
        &mut self,
        dbrp: &Dbrp,
        times: &Range<Time>,
        limit: usize,
    ) -> Result<Vec<Arc<Point>>, String> {
        let mut points = Vec::new();
        for name in self.index.measurements(dbrp) {
            let measurements = Measurements { dbrp: dbrp.clone(), name };
            for (n, client) in self.reader.clients(dbrp).into_iter().enumerate() {
                let (source, cutoff) = match self.known.entry((measurements.clone(), n)) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => {
                        let source =
                            Source::open(client, measurements.clone(), self.hanging).await?;
                        let most = MAX_EXCESS * self.reader.slice_points;
                        let cutoff =
                            Cutoff::query(&source, &self.recent, most, self.hanging).await?;
                        new.insert((source, cutoff))
                    }
                };

                let extent = Extent { times, series: &[], only_latest: false };
                let room = limit - points.len();
                let mut found = source.read(extent, room, self.hanging).await?;
                // The read has stopped early. The caller sees that by the number of points.
                if found.len() > room {
                    points.append(&mut found);
                    return Ok(points);
                }
                points.extend(found.into_iter().filter(|point| cutoff.includes(point)));
            }
        }
        points.sort_by_key(|point| point.time);
        Ok(points)
    }

    /// Passes on the slice that ends at `end`, and drops the requests that are over.
    async fn distribute(&mut self, found: Found, end: Time) {
        let mut shares = BTreeMap::<TaskKey, Vec<Arc<[Arc<Point>]>>>::new();
        let mut failed = BTreeMap::new();
        for (dbrp, points) in found {
            let Some(matches) = self.index.matches(&dbrp.db, &dbrp.rp) else { continue };
            match points {
                Ok(points) => {
                    for (key, share) in matches.share(points) {
                        shares.entry(key).or_default().push(share);
                    }
                }
                Err(why) => {
                    failed.insert(dbrp, why);
                }
            }
        }
        let sends = self.active.iter().map(|(key, request)| {
            let share = shares.remove(key).map(merged);
            let failure = request.dbrps.iter().find_map(|dbrp| failed.get(dbrp));
            async move {
                let goes_on = request.pass_on(share, failure, end).await;
                (!goes_on).then_some(*key)
            }
        });
        for key in join_all(sends).await.into_iter().flatten() {
            self.active.remove(&key);
            self.index.remove(key);
        }
    }
}

impl Request {
    /// Returns false if the request is over.
    async fn pass_on(
        &self,
        share: Option<Arc<[Arc<Point>]>>,
        failure: Option<&String>,
        end: Time,
    ) -> bool {
        let send = async |slice| self.slices.send_timeout(slice, SLICE_TIMEOUT).await.is_ok();
        if let Some(why) = failure {
            send(Slice::Failed(why.clone())).await;
            return false;
        }
        if let Some(points) = share
            && !send(Slice::Points(points)).await
        {
            return false;
        }
        if self.read.until < end {
            send(Slice::End).await;
        }
        end <= self.read.until && !self.slices.is_closed()
    }
}

/// Puts the points of several databases in order of time.
fn merged(mut shares: Vec<Arc<[Arc<Point>]>>) -> Arc<[Arc<Point>]> {
    if shares.len() == 1 {
        return shares.swap_remove(0);
    }
    let mut points = shares.concat();
    points.sort_by_key(|point| point.time);
    points.into()
}
