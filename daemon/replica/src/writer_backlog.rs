//! Recognises a backlog: points that a writer has kept while it could not reach the cluster.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use member::Now;
use model::{Point, Time};

use crate::Instant;

/// Points of this age begin a backlog. Some sources always lag by ten minutes. InfluxDB 2 keeps
/// points for a week, so older ones are an import or a test.
const BEGINS: Range<Duration> = Duration::from_mins(15)..Duration::from_hours(7 * 24);

/// A backlog continues with points of at least this age.
const CONTINUES: Duration = Duration::from_mins(1);

/// A backlog is over after this long in which none of its points has come.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Backlog {
    /// The current backlog is over at this time, unless more of its points come.
    ends: Instant,
}

impl Backlog {
    /// Returns true if the first point belongs to a backlog, and the number of leading points with
    /// the same answer.
    pub(crate) fn first_run(&mut self, now: Now, points: &[Arc<Point>]) -> (bool, usize) {
        let is_late = points.first().is_some_and(|first| self.includes(now, first.time));
        let times = self.times(now);
        (is_late, points.iter().take_while(|point| times.contains(&point.time) == is_late).count())
    }

    fn includes(&mut self, now: Now, time: Time) -> bool {
        let includes = self.times(now).contains(&time);
        if includes {
            self.ends = Instant::from(now) + IDLE_TIMEOUT;
        }
        includes
    }

    /// The times of the points that belong to a backlog.
    fn times(&self, now: Now) -> Range<Time> {
        let youngest = if Instant::from(now) < self.ends { CONTINUES } else { BEGINS.start };
        let ago = |age: Duration| now.wall.minus(model::Duration(age.as_nanos() as i64));
        ago(BEGINS.end)..ago(youngest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_begins_with_old_points_and_lasts_until_they_are_recent() {
        let mut backlog = Backlog::default();
        let wall = Time(1_700_000_000_000_000_000);
        // The second in which a point arrives, and its age in minutes.
        for (second, age, expect) in [
            (1, 0, false),
            (2, 10, false),
            (3, -60, false),
            (4, 8 * 24 * 60, false),
            (5, 180, true),
            (6, 0, false),
            (7, 10, true),
            (16, 2, true),
            (30, 2, false),
        ] {
            let now = Now { elapsed: Duration::from_secs(second), wall };
            let time = wall.minus(model::Duration::from_secs(age * 60));
            assert_eq!(backlog.includes(now, time), expect, "second {second}");
        }
    }
}
