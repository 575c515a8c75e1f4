//! Points that were read from InfluxDB, which doesn't record when they arrived.

use std::ops::Range;
use std::slice;
use std::sync::Arc;

use model::{Point, Time};

use super::time_slice::TimeSlice;
use super::{DropReason, DroppedSeries, Task, World};
use crate::SeriesKey;

impl Task {
    /// Like [`Task::handle_points`], for points that reached InfluxDB at some time in `arrival`.
    pub fn handle_stored(
        &mut self,
        now: Time,
        arrival: Range<Time>,
        points: &[Arc<Point>],
        world: &dyn World,
    ) -> usize {
        self.graph.context.arrival = Some(arrival);
        let done = self.handle_points(now, points, world);
        self.graph.context.arrival = None;
        done
    }

    /// Like [`Task::handle_points`], for points that were lost on their way to the task. A `deadman`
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
                let due = point.time.minus(self.seen.skew(series));
                self.graph.context.arrival = Some(due..due);
                self.continue_write(now, slice::from_ref(point), world);
            }
            done += 1;
        }
        self.graph.context.arrival = None;
        done
    }
}
