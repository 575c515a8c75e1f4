//! Points that were lost on their way to the task, and were found in InfluxDB later.

use std::slice;
use std::sync::Arc;

use model::{Point, Time};

use super::time_slice::TimeSlice;
use super::{DropReason, DroppedSeries, Task, World};
use crate::SeriesKey;

impl Task {
    /// Like [`Task::handle_points`], for points that should have arrived long ago. A `deadman`
    /// counts each one only if the interval in which it was due is still open.
    pub fn handle_recovered(
        &mut self,
        now: Time,
        points: &[Arc<Point>],
        world: &dyn World,
    ) -> usize {
        // Without a stage, nothing would keep an old point from resolving a newer alert.
        let needs_order = !self.graph.has_stages && self.graph.alerts().next().is_some();
        let mut time_slice = TimeSlice::begin(world);
        let mut done = 0;
        self.begin_write();
        for point in points {
            if time_slice.is_over(world) {
                break;
            }
            let series = SeriesKey::from_point(point);
            if needs_order && self.seen.last(series) > Some(point.time) {
                let Point { name, tags, time, .. } = &**point;
                let dropped = DroppedSeries::new(DropReason::Stale, name, tags, *time, now);
                self.graph.context.dropped.get_or_insert_default().count(dropped);
            } else {
                self.graph.context.was_due = Some(point.time.minus(self.seen.skew(series)));
                self.continue_write(now, slice::from_ref(point), world);
            }
            done += 1;
        }
        self.graph.context.was_due = None;
        done
    }
}
