//! Databases whose points have stopped, after a steady flow.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Str, Time};

use super::REMEMBERED;

/// A flow is steady after this long without a gap. Some databases get points only once a day.
const STEADY: Duration = Duration::from_hours(1);

/// The longest time without points in that hour. Must exceed the interval between audits.
const GAP: Duration = Duration::from_secs(150);

/// A flow has stopped after this long without points, which leaves time to restart InfluxDB or
/// Telegraf.
const STOPPED: Duration = Duration::from_mins(5);

/// The points of each database that tasks read.
#[derive(Debug, Default)]
pub(super) struct Traffic(BTreeMap<Str, Stream>);

#[derive(Debug)]
struct Stream {
    total: u64,
    /// The start of the current flow without gaps.
    since: Time,
    last: Time,
}

impl Traffic {
    /// Returns the databases whose flow has stopped, and when. Call it once a minute with the
    /// totals of their points.
    pub(super) fn stopped(&mut self, now: Time, totals: BTreeMap<Str, u64>) -> Vec<(Str, Time)> {
        self.0.retain(|database, _| totals.contains_key(database));
        for (database, total) in totals {
            let stream =
                self.0.entry(database).or_insert(Stream { total: 0, since: now, last: now });
            // The total can fall when a task is removed.
            if total != stream.total {
                if now.since(stream.last).to_std() > GAP {
                    stream.since = now;
                }
                stream.total = total;
                stream.last = now;
            }
        }
        let stopped = self.0.iter().filter(|(_, stream)| {
            let silence = now.since(stream.last).to_std();
            stream.last.since(stream.since).to_std() >= STEADY
                && (STOPPED..REMEMBERED).contains(&silence)
        });
        stopped.map(|(database, stream)| (database.clone(), stream.last)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_points_that_came_all_the_time_can_stop() {
        let minute = |minute: i64| Time(minute * 60_000_000_000);
        // The minutes with points; when the database is said to have stopped.
        for (points, expect) in [
            ((0..=60).collect::<Vec<i64>>(), vec![65, 66, 67, 68, 69]),
            ((0..=59).collect(), vec![]),
            ((0..=60).chain([66, 67]).collect(), vec![65]),
            ((0..=60).filter(|minute| minute % 2 == 0).collect(), vec![65, 66, 67, 68, 69]),
            ((0..=60).filter(|minute| *minute != 30 && *minute != 31).collect(), vec![]),
            (vec![0, 60], vec![]),
        ] {
            let mut traffic = Traffic::default();
            let mut total = 0;
            let stopped = (0..70).filter(|now| {
                total += u64::from(points.contains(now));
                let totals = [(Str::from("telegraf"), total)].into_iter().collect();
                !traffic.stopped(minute(*now), totals).is_empty()
            });
            assert_eq!(stopped.collect::<Vec<i64>>(), expect, "{points:?}");
        }
    }
}
