//! Databases whose points have stopped, after a steady flow.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Str, Time};

use super::REMEMBERED;
use super::observer::Observation;
use super::symptom::{Symptom, symptom};

/// A flow is steady after this long without interruption. Some databases get points only once a
/// day.
const STEADY: Duration = Duration::from_hours(1);

/// A longer time without points interrupts a flow. It must exceed the interval between audits.
const MAX_SPACING: Duration = Duration::from_secs(150);

/// A flow has stopped after this long without points, which leaves time to restart InfluxDB or
/// Telegraf.
const STOPPED: Duration = Duration::from_mins(5);

/// The points of each database that tasks read.
#[derive(Debug, Default)]
pub(super) struct Traffic(BTreeMap<Str, Flow>);

#[derive(Debug)]
struct Flow {
    total: u64,
    /// The start of the current uninterrupted flow.
    since: Time,
    last: Time,
}

impl Traffic {
    /// Returns the databases whose flow has stopped, and when. Call it once a minute with the
    /// totals of their points.
    pub(super) fn stopped(&mut self, now: Time, totals: BTreeMap<Str, u64>) -> Vec<(Str, Time)> {
        self.0.retain(|database, _| totals.contains_key(database));
        for (database, total) in totals {
            let flow = self.0.entry(database).or_insert(Flow { total: 0, since: now, last: now });
            // The total can fall when a task is removed.
            if total != flow.total {
                if now.since(flow.last).to_std() > MAX_SPACING {
                    flow.since = now;
                }
                flow.total = total;
                flow.last = now;
            }
        }
        let stopped = self.0.iter().filter(|(_, flow)| {
            let silence = now.since(flow.last).to_std();
            flow.last.since(flow.since).to_std() >= STEADY
                && (STOPPED..REMEMBERED).contains(&silence)
        });
        stopped.map(|(database, flow)| (database.clone(), flow.last)).collect()
    }
}

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check InfluxDB and the clients that write to it, such as Telegraf";
    let found = seen.audit.silent.iter().map(|(database, last)| {
        let text = format!(
            "database {database:?} was receiving points steadily, but they stopped at {last}"
        );
        symptom(format!("database {database}"), text, remedy)
    });
    found.collect()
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
