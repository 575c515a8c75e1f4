//! A database in InfluxDB, as probes, polls and checks read it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use influx::stored_points::{IntegerFields, Measurements, newest_of_each, read_each};
use influx::{Client, Error, Refusal};
use model::{Dbrp, Extent, Point, Str, Tags, Time};
use sources::{CountStore, FieldCounts, NewestStore, Poll, PollError, Reply, Store};
use tokio::time::timeout;

use crate::influxdb::reply_of;
use crate::input::ingest::{Ingest, ReadCounts};

/// Time limit for listing the fields of all measurements.
const LIST_LIMIT: Duration = Duration::from_secs(20);
/// A count names at most this many tag values. Otherwise it covers all series.
const MAX_TAG_VALUES: usize = 1_000;

/// A database, for one probe.
pub(super) struct NewestPoints {
    pub(super) client: Arc<Client>,
    pub(super) dbrp: Dbrp,
}

impl NewestStore for NewestPoints {
    async fn newest(
        &self,
        measurements: &[Option<Str>],
        times: &Range<Time>,
    ) -> Result<BTreeMap<String, Time>, String> {
        let source =
            |name: &Option<Str>| Measurements { dbrp: self.dbrp.clone(), name: name.clone() };
        let all: Vec<_> = measurements.iter().map(source).collect();
        newest_of_each(&all, &self.client, times).await
    }
}

/// A database, for one poll or check.
pub(super) struct OpenDatabase<'a> {
    client: Arc<Client>,
    dbrp: Dbrp,
    integers: IntegerFields,
    ingest: &'a Ingest,
    counts: &'a ReadCounts,
}

impl<'a> OpenDatabase<'a> {
    pub(super) async fn for_poll(
        client: Arc<Client>,
        poll: &mut Poll,
        ingest: &'a Ingest,
    ) -> Result<Self, PollError> {
        let mut database = Self::new(client, &poll.dbrp, ingest, &ingest.poll_counts);
        if database.list_fields(poll.needs_database()).await? {
            poll.note_database();
        }
        Ok(database)
    }

    pub(super) async fn for_check(
        client: Arc<Client>,
        dbrp: &Dbrp,
        ingest: &'a Ingest,
    ) -> Result<Self, PollError> {
        let mut database = Self::new(client, dbrp, ingest, &ingest.check_counts);
        database.list_fields(false).await?;
        Ok(database)
    }

    fn new(client: Arc<Client>, dbrp: &Dbrp, ingest: &'a Ingest, counts: &'a ReadCounts) -> Self {
        Self { client, dbrp: dbrp.clone(), integers: IntegerFields::default(), ingest, counts }
    }

    /// Lists the fields of all measurements. That one query saves those for the measurements that
    /// do not exist, as most of the library's do at any one site. Returns true if the database does.
    async fn list_fields(&mut self, must_exist: bool) -> Result<bool, PollError> {
        self.counts.queries.fetch_add(1, Relaxed);
        let all = Measurements { dbrp: self.dbrp.clone(), name: None };
        let late = |_| PollError::Query(format!("InfluxDB did not respond within {LIST_LIMIT:?}"));
        match timeout(LIST_LIMIT, all.field_keys(&*self.client)).await.map_err(late)? {
            Ok(fields) => {
                self.integers = fields;
                Ok(true)
            }
            Err(Error::Refused {
                reason: Refusal::DatabaseNotFound | Refusal::RetentionPolicyNotFound,
                ..
            }) if !must_exist => Ok(false),
            Err(error) => Err(PollError::Query(error.to_string())),
        }
    }

    fn source(&self, name: &Str) -> Measurements {
        Measurements { dbrp: self.dbrp.clone(), name: Some(name.clone()) }
    }

    /// The value of [`Extent::series`] that spares InfluxDB the series that no task reads.
    fn wanted_series(&self, name: &Str) -> Vec<Tags> {
        let series = self.ingest.wanted_series(&self.dbrp, name);
        if series.len() <= MAX_TAG_VALUES { series } else { Vec::new() }
    }

    /// Counts a query, and finds out what is to blame if it fails.
    async fn run<T>(&self, query: impl Future<Output = Result<T, String>>) -> Result<T, PollError> {
        self.counts.queries.fetch_add(1, Relaxed);
        let error = match query.await {
            Ok(result) => return Ok(result),
            Err(error) => error,
        };
        // The measurement is not to blame if InfluxDB has gone down meanwhile.
        let is_up = reply_of(&self.client.ping().await) == Reply::Answered;
        Err(if is_up { PollError::Unreadable(error) } else { PollError::Query(error) })
    }
}

impl Store for OpenDatabase<'_> {
    fn measurements(&self) -> BTreeSet<Str> {
        self.integers.measurements().map(Str::from).collect()
    }

    async fn read(
        &self,
        measurements: &[Str],
        extent: Extent<'_>,
        limit: usize,
    ) -> Result<Vec<Arc<Point>>, PollError> {
        let all: Vec<_> = measurements.iter().map(|name| self.source(name)).collect();
        let mut points = Vec::new();
        self.run(read_each(&all, &self.client, extent, &self.integers, limit, &mut points)).await?;
        self.counts.points_read.fetch_add(points.len() as u64, Relaxed);
        Ok(points)
    }
}

impl CountStore for OpenDatabase<'_> {
    async fn count(
        &self,
        measurement: &Str,
        times: &Range<Time>,
        fields: &[Str],
    ) -> Result<FieldCounts, PollError> {
        let extent = Extent { times, series: &self.wanted_series(measurement), only_latest: false };
        self.run(self.source(measurement).count_values(&self.client, extent, fields)).await
    }

    async fn count_by_series(
        &self,
        measurement: &Str,
        extent: Extent<'_>,
        fields: &[Str],
        limit: usize,
    ) -> Result<Vec<(Tags, FieldCounts)>, PollError> {
        let wanted = self.wanted_series(measurement);
        let series = if extent.series.is_empty() { &wanted[..] } else { extent.series };
        let source = self.source(measurement);
        let extent = Extent { series, ..extent };
        let mut counts =
            self.run(source.count_values_by_series(&self.client, extent, fields, limit)).await?;
        if counts.len() <= limit {
            counts.retain(|(tags, _)| self.ingest.is_series_wanted(&self.dbrp, measurement, tags));
        }
        Ok(counts)
    }
}
