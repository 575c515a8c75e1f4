//! Recognises a backlog: points that a writer has kept while it could not reach the cluster. They
//! show a past load, so nothing is scaled by them.

use std::ops::Range;

use model::{Duration, Time};

/// Points of this age begin a backlog. Some sources always lag by ten minutes. InfluxDB 2 keeps
/// points for a week, so older ones are an import or a test.
const BEGINS: Range<Duration> = Duration::from_secs(15 * 60)..Duration::from_secs(7 * 24 * 3_600);

/// A backlog continues with points of at least this age.
const CONTINUES: Duration = Duration::from_secs(60);

/// A backlog is over after this long in which none of its points has come.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Backlog {
    /// When the last point of a backlog arrived.
    last: Option<Time>,
}

impl Backlog {
    /// Records a point of this time. Returns true if it belongs to a backlog.
    pub(super) fn includes(&mut self, now: Time, time: Time) -> bool {
        let lasts = self.last.is_some_and(|last| (last..last.plus(IDLE_TIMEOUT)).contains(&now));
        let youngest = if lasts { CONTINUES } else { BEGINS.start };
        let includes = (youngest..BEGINS.end).contains(&now.since(time));
        if includes {
            self.last = Some(now);
        }
        includes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_begins_with_old_points_and_lasts_until_they_are_recent() {
        let mut backlog = Backlog::default();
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
            let now = Time(0).plus(Duration::from_secs(second));
            let time = now.minus(Duration::from_secs(age * 60));
            assert_eq!(backlog.includes(now, time), expect, "second {second}");
        }
    }
}
