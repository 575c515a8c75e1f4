//! Gives a new or edited rule the last values of the sensors that report changes.
//!
//! Such a value holds until the next one, so it can be far older than the task's history. A second
//! task gets the last points of each series, and its alerts tell the sensors from logs. Only the
//! alerts of the sensors are taken over, so no window, total or `deadman` is affected.

use std::sync::Arc;

use model::{Duration, Point, Time};
use rustc_hash::FxHashMap;

use super::{Task, World};
use crate::last_seen::SeriesKey;
use crate::source::Sources;

/// It takes this many points of a series to tell whether it is a sensor.
pub const LAST_POINTS: usize = 10;

/// An older value isn't looked for.
pub const MAX_VALUE_AGE: Duration = Duration::from_secs(24 * 3_600);

/// A series that is sampled more often than this is either overdue or about to report.
const RARE: Duration = Duration::from_secs(300);

impl Task {
    /// True if an alert would act on the last value of a sensor, and may not have had it.
    pub fn lacks_last_values(&self) -> bool {
        self.graph.context.frontier.is_shared()
            && self.graph.slots.iter().any(|slot| slot.info.lacks_last_values)
    }

    /// Goes on without the last values.
    pub fn forgo_last_values(&mut self) {
        self.graph.slots.iter_mut().for_each(|slot| slot.info.lacks_last_values = false);
    }

    /// Selects the series that may be sensors, from the [`LAST_POINTS`] of each in order of time.
    /// That leaves out those that have reported after `present`, or to the task but not to InfluxDB.
    pub fn possible_sensors(&self, points: &[Arc<Point>], present: Time) -> Vec<Arc<Point>> {
        let mut sources = Sources::for_stored_points();
        let mut newest = FxHashMap::default();
        for point in points {
            let series = SeriesKey::from_point(point);
            sources.note_stored(series, &point.name, &point.fields, point.time);
            newest.insert(series, point.time);
        }
        let is_possible = |point: &&Arc<Point>| {
            let series = SeriesKey::from_point(point);
            newest[&series] <= present
                && self.seen.last(series) <= Some(newest[&series])
                && !sources.is_sampled_within(series, &point.name, RARE)
        };
        points.iter().filter(is_possible).cloned().collect()
    }

    /// Prepares a second task for the [`Task::possible_sensors`]. It needs each point at its own
    /// time, with [`crate::Sending::Nothing`], and no timeouts.
    pub fn expect_last_values(&mut self) {
        self.graph.context.sources.iter_mut().for_each(|sources| sources.forget_nothing());
    }

    /// Takes over the alerts that sensors have raised in that second task, or are about to raise.
    /// Their events are sent with the next [`Task::set_sending`].
    pub fn take_last_values(&mut self, mut past: Self, present: Time, world: &dyn World) {
        past.graph.begin_call(present);
        self.graph.begin_call(present.max(self.graph.now()));
        for id in 0..self.graph.slots.len() {
            while !past.graph.release(id, Time(i64::MAX), world) {}
            if !self.graph.slots[id].info.lacks_last_values {
                continue;
            }
            let (past_node, mut past_out) = past.graph.node(id, world);
            let (node, out) = self.graph.node(id, world);
            if let Some((alert, past_alert)) = node.as_alert_mut().zip(past_node.as_alert_mut()) {
                past_alert.hold_last_values(&mut past_out);
                alert.take_last_values(past_alert, &out);
            }
        }
        let past_sources = past.graph.context.sources.take();
        if let Some((sources, past)) = self.graph.context.sources.as_mut().zip(past_sources) {
            sources.add_past(past.known);
        }
        self.graph.reset_timers(self.graph.now());
        if self.graph.context.activity.take().is_some() {
            self.graph.track_groups();
        }
    }
}
