//! An InfluxDB that answers at once, and counts what it is asked.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use model::{Extent, Point, Str, Tags, Time};

use crate::{CountStore, FieldCounts, PollError, Store};

/// The points of the measurement `m`, by host and time.
#[derive(Default)]
pub(super) struct InfluxDb {
    series: BTreeMap<Str, BTreeMap<Time, Arc<Point>>>,
    pub(super) queries: AtomicUsize,
    /// The points, and the counts of series, that queries have returned.
    pub(super) rows: AtomicUsize,
}

impl InfluxDb {
    /// Points with the same series and time are merged, and later values replace earlier ones.
    pub(super) fn write(&mut self, points: Vec<Arc<Point>>) {
        for mut point in points {
            let host = point.tags.get("host").expect("each point has one");
            let series = self.series.entry(host.clone()).or_default();
            if let Some(old) = series.get(&point.time) {
                let all = old.fields.iter().chain(point.fields.iter());
                let merged: BTreeMap<_, _> =
                    all.map(|(name, value)| (name.clone(), value.clone())).collect();
                Arc::make_mut(&mut point).fields = merged.into_iter().collect();
            }
            series.insert(point.time, point);
        }
    }

    /// The selected points of each series that has any.
    fn select(&self, extent: Extent<'_>) -> Vec<Vec<&Arc<Point>>> {
        self.queries.fetch_add(1, Relaxed);
        let is_selected =
            |point: &&Arc<Point>| extent.series.is_empty() || extent.series.contains(&point.tags);
        let select = |series| {
            let within = BTreeMap::range(series, extent.times.clone()).map(|(_, point)| point);
            let mut points = within.filter(is_selected);
            if extent.only_latest { Vec::from_iter(points.next_back()) } else { points.collect() }
        };
        self.series.values().map(select).filter(|points| !points.is_empty()).collect()
    }
}

impl Store for InfluxDb {
    fn measurements(&self) -> BTreeSet<Str> {
        ["m".into()].into()
    }

    async fn read(
        &self,
        _: &[Str],
        extent: Extent<'_>,
        _: usize,
    ) -> Result<Vec<Arc<Point>>, PollError> {
        let points: Vec<_> = self.select(extent).into_iter().flatten().cloned().collect();
        self.rows.fetch_add(points.len(), Relaxed);
        Ok(points)
    }
}

impl CountStore for InfluxDb {
    async fn count(
        &self,
        _: &Str,
        times: &Range<Time>,
        fields: &[Str],
    ) -> Result<FieldCounts, PollError> {
        let all = self.select(Extent { times, series: &[], only_latest: false });
        Ok(count_values(&all.concat(), fields))
    }

    async fn count_by_series(
        &self,
        _: &Str,
        extent: Extent<'_>,
        fields: &[Str],
        _: usize,
    ) -> Result<Vec<(Tags, FieldCounts)>, PollError> {
        let all = self.select(extent);
        self.rows.fetch_add(all.len(), Relaxed);
        Ok(all
            .iter()
            .map(|points| (points[0].tags.clone(), count_values(points, fields)))
            .collect())
    }
}

fn count_values(points: &[&Arc<Point>], fields: &[Str]) -> FieldCounts {
    let mut counts = FieldCounts::new();
    for (name, _) in points.iter().flat_map(|point| &point.fields) {
        if fields.is_empty() || fields.contains(name) {
            *counts.entry(name.clone()).or_default() += 1;
        }
    }
    counts
}
