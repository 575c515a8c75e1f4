//! InfluxDB: a list of the points that writers have sent to it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::Point;
use replica::Read;

use crate::fleet::{Batch, Collection};
use crate::node::since_start;

#[derive(Default)]
pub(crate) struct InfluxDb {
    /// While this is true, it accepts no writes and answers no queries.
    pub(crate) is_down: bool,
    /// By time and host.
    collections: BTreeMap<(Duration, usize), Arc<Collection>>,
}

impl InfluxDb {
    pub(crate) fn write(&mut self, batch: &Batch) {
        for collection in &batch.collections {
            self.collections.insert((collection.time, batch.host), collection.clone());
        }
    }

    /// The time of the newest point before `end`.
    pub(crate) fn newest(&self, end: Duration) -> Option<Duration> {
        self.collections.range(..(end, 0)).next_back().map(|((time, _), _)| *time)
    }

    /// The points of a task in order of time. A point replaces one with the same series and time.
    pub(crate) fn read(&self, task: &str, read: Read) -> Vec<Arc<Point>> {
        let from = self.collections.range((since_start(read.from.0), 0)..);
        let found = from.take_while(|((time, _), _)| *time <= since_start(read.until.0));
        let series = found.flat_map(|(_, collection)| {
            collection.points[task].chunk_by(|a, b| a.series_hash() == b.series_hash())
        });
        series.filter_map(|points| points.last().cloned()).collect()
    }
}
