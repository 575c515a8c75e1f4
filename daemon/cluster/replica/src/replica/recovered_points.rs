//! Gives a task the points that a check against InfluxDB has found missing on this member.
//!
//! The check knows what the member has received. It doesn't know what a task has read or copied.

use std::sync::Arc;

use engine::{SeriesKey, World};
use member::Now;
use model::{Duration, Point};

use super::Replica;

impl Replica {
    /// Handles the next points of a recovered write.
    pub(super) fn take_recovered(&mut self, now: Now, limit: usize, world: &dyn World) {
        let repaired = self.repaired_until.with_wall(now).wall;
        let seen = &self.state.task.seen;
        let is_new = |point: &Arc<Point>| {
            let series = SeriesKey::from_point(point);
            let earliest_arrival = point.time.minus(seen.skew(series).max(Duration(0)));
            if earliest_arrival <= repaired {
                // The last copy or read has probably included it.
                self.state.lacks(series, point.time) == Some(true)
            } else {
                !seen.has_had(series, point.time)
            }
        };
        let rest = self.inbox.rest();
        let count = rest.len().min(limit);
        let places: Vec<_> = (0..count).filter(|place| is_new(&rest[*place])).collect();
        let new: Vec<_> = places.iter().map(|place| rest[*place].clone()).collect();

        let clock = self.clock.wall;
        let task = &mut self.state.task;
        let done = task.handle_recovered(clock, &new, world);
        // The task must skip these points if their writer still sends them.
        for point in &new[..done] {
            task.seen.add_read(SeriesKey::from_point(point), point.time, clock);
        }
        task.seen.end_read(clock);
        self.inbox.advance(places.get(done).copied().unwrap_or(count));
    }
}
