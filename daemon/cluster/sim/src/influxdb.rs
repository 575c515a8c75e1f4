//! InfluxDB: a store of points that can be down, or reject the credentials of a member.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use engine::Series;
use model::{BatchPoint, Dbrp, Extent, Point, Str, Tags, Time, Value};
use replica::Read;
use sources::{Catalog, Contents, CountStore, FieldCounts, NewestStore, PollError, Store};

use crate::fleet::Batch;
use crate::rules::DBRP;

/// The name of the only `[[influxdb]]`.
pub(crate) const SERVER: &str = "main";

#[derive(Default)]
pub(crate) struct InfluxDb {
    /// While this is true, it accepts no writes and answers no queries.
    pub(crate) is_down: bool,
    /// The version of the password of the members. Writers have credentials of their own.
    pub(crate) password: u32,
    /// The points of each series, by measurement, task and host.
    series: BTreeMap<(Str, Str, usize), BTreeMap<Time, Arc<Point>>>,
}

impl InfluxDb {
    /// A point replaces one with the same series and time.
    pub(crate) fn write(&mut self, batch: &Batch) {
        for (task, points) in batch.collections.iter().flat_map(|collection| &collection.points) {
            for point in points {
                let key = (point.name.clone(), task.clone(), batch.host);
                self.series.entry(key).or_default().insert(point.time, point.clone());
            }
        }
    }

    /// The first writer creates the database.
    pub(crate) fn catalog(&self) -> Catalog {
        if self.series.is_empty() {
            return Catalog::new();
        }
        let Dbrp { db: database, rp: policy } = &*DBRP;
        let measurements = self.series.keys().map(|(name, ..)| name.to_string()).collect();
        let contents =
            Contents { policies: [policy.to_string()].into(), default_policy: None, measurements };
        [(database.to_string(), contents)].into()
    }

    /// The points of a task, in order of time.
    pub(crate) fn read(&self, task: &str, read: Read) -> Vec<Arc<Point>> {
        let series = self.series.iter().filter(|((_, owner, _), _)| **owner == *task);
        let times = read.from..read.until.plus(model::Duration(1));
        let mut points: Vec<_> =
            series.flat_map(|(_, points)| within(points, &times)).cloned().collect();
        points.sort_by_key(|point| point.time);
        points
    }

    /// The points of one series of a task, oldest first.
    pub(crate) fn points(&self, measurement: &str, task: &str, host: usize) -> Vec<Arc<Point>> {
        let series = self.series.get(&(measurement.into(), task.into(), host));
        series.into_iter().flat_map(BTreeMap::values).cloned().collect()
    }

    /// Answers the only query that simulated batch tasks make: the sum of `watts` over all hosts.
    pub(crate) fn sum_watts(&self, task: &str, statement: &str) -> Vec<Series> {
        let mut times = statement.split('\'').filter_map(|quoted| quoted.parse::<Time>().ok());
        let (from, end) = times.next().zip(times.next()).expect("each query has a time range");
        let points = self.read(task, Read { from, until: end.minus(model::Duration(1)) });
        let watts = points.iter().filter_map(|point| point.fields.get("watts")?.as_float());
        let Some(sum) = watts.reduce(|sum, watts| sum + watts) else { return Vec::new() };

        let fields = [("sum".into(), Value::Float(sum))].into_iter().collect();
        let row = BatchPoint { fields, tags: Tags::empty(), time: from };
        vec![Series { name: "load".into(), tags: Tags::empty(), points: vec![row] }]
    }

    /// The series of one measurement, or of all.
    fn series_of(
        &self,
        measurement: Option<&Str>,
    ) -> impl Iterator<Item = &BTreeMap<Time, Arc<Point>>> {
        let all = self.series.iter();
        let selected = all.filter(move |((name, ..), _)| measurement.is_none_or(|m| m == name));
        selected.map(|(_, points)| points)
    }
}

/// Like in a real query, a range may end before it begins.
fn within<'a>(
    points: &'a BTreeMap<Time, Arc<Point>>,
    times: &Range<Time>,
) -> impl DoubleEndedIterator<Item = &'a Arc<Point>> + use<'a> {
    points.range(times.start..times.end.max(times.start)).map(|(_, point)| point)
}

impl Store for InfluxDb {
    fn measurements(&self) -> BTreeSet<Str> {
        self.series.keys().map(|(name, ..)| name.clone()).collect()
    }

    async fn read(
        &self,
        measurements: &[Str],
        extent: Extent<'_>,
        _limit: usize,
    ) -> Result<Vec<Arc<Point>>, PollError> {
        let is_selected =
            |point: &&Arc<Point>| extent.series.is_empty() || extent.series.contains(&point.tags);
        let mut found = Vec::new();
        for series in measurements.iter().flat_map(|name| self.series_of(Some(name))) {
            let mut points = within(series, extent.times).filter(is_selected).cloned();
            if extent.only_latest {
                found.extend(points.next_back());
            } else {
                found.extend(points);
            }
        }
        Ok(found)
    }
}

impl CountStore for InfluxDb {
    async fn count(
        &self,
        measurement: &Str,
        times: &Range<Time>,
        fields: &[Str],
    ) -> Result<FieldCounts, PollError> {
        let points = self.series_of(Some(measurement)).flat_map(|series| within(series, times));
        Ok(count_values(points, fields))
    }

    async fn count_by_series(
        &self,
        measurement: &Str,
        extent: Extent<'_>,
        fields: &[Str],
        _limit: usize,
    ) -> Result<Vec<(Tags, FieldCounts)>, PollError> {
        let counts = self.series_of(Some(measurement)).filter_map(|series| {
            let tags = &within(series, extent.times).next()?.tags;
            let is_selected = extent.series.is_empty() || extent.series.contains(tags);
            is_selected.then(|| (tags.clone(), count_values(within(series, extent.times), fields)))
        });
        Ok(counts.collect())
    }
}

fn count_values<'a>(points: impl Iterator<Item = &'a Arc<Point>>, fields: &[Str]) -> FieldCounts {
    let mut counts = FieldCounts::new();
    for (name, _) in points.flat_map(|point| &point.fields) {
        if fields.is_empty() || fields.contains(name) {
            *counts.entry(name.clone()).or_default() += 1;
        }
    }
    counts
}

impl NewestStore for InfluxDb {
    async fn newest(
        &self,
        measurements: &[Option<Str>],
        times: &Range<Time>,
    ) -> Result<BTreeMap<String, Time>, String> {
        let mut newest = BTreeMap::new();
        let series = measurements.iter().flat_map(|name| self.series_of(name.as_ref()));
        for point in series.filter_map(|series| within(series, times).next_back()) {
            let time = newest.entry(point.name.to_string()).or_insert(point.time);
            *time = point.time.max(*time);
        }
        Ok(newest)
    }
}
