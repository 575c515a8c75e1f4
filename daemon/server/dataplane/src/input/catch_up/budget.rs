//! Bounds a history that is longer than `[task] catch-up` by the number of its points.
//!
//! Live points wait while a task reads. So InfluxDB first counts the older points, which is much
//! faster than sending them, and the history begins where the budget ends.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use engine::{Filter, Index, TaskKey};
use influx::stored_points::{Measurements, QUICK_LIMIT};
use model::{Dbrp, Duration, Time};
use replica::{CompiledTask, Slice};
use tokio::time::{Instant, timeout_at};

use super::{Reader, Request};

/// The budget of a round, in slices. Reading that many takes up to about 20 s.
const SLICES: u64 = 15;

/// The length of the first range that is counted. Each further one is twice as long.
const FIRST_LENGTH: Duration = Duration::from_secs(900);

impl Reader {
    /// Moves the beginning of the requests that have too many points, and tells their tasks.
    /// Requests for the same measurements get one share of the budget together.
    pub(super) async fn shorten(&self, requests: &mut [Request]) {
        let mut groups = BTreeMap::<_, Vec<&mut Request>>::new();
        let is_long =
            |request: &&mut Request| request.read.from < request.usual_from && !request.only_last;
        for request in requests.iter_mut().filter(is_long) {
            groups.entry(measurements(&request.dbrps, &request.wanted)).or_default().push(request);
        }
        let share = self.budget() / groups.len().max(1) as u64;
        let deadline = Instant::now() + 2 * QUICK_LIMIT;
        for (measurements, group) in groups {
            let starts = group.iter().map(|request| request.read.from);
            let end = group[0].usual_from;
            let times = starts.fold(end, Time::min)..end;
            let earliest = self.earliest(&measurements, times, share, deadline).await;
            for request in group.into_iter().filter(|request| request.read.from < earliest) {
                request.read.from = earliest.min(request.usual_from);
                // The channel is still empty, so this fails only if the task has stopped.
                let _ = request.slices.try_send(Slice::Begins(request.read.from));
            }
        }
    }

    /// The time at which this history of a task would begin, if no other task read with it.
    pub async fn beginning(
        &self,
        compiled: &CompiledTask,
        past: Range<Time>,
        deadline: Instant,
    ) -> Time {
        let measurements = measurements(&compiled.settings.dbrps, &compiled.plan.wanted());
        let older = past.start..past.end.minus(compiled.usual_lookback()).max(past.start);
        self.earliest(&measurements, older, self.budget(), deadline).await
    }

    fn budget(&self) -> u64 {
        SLICES * self.slice_points as u64
    }

    async fn earliest(
        &self,
        all: &BTreeSet<Measurements>,
        times: Range<Time>,
        budget: u64,
        deadline: Instant,
    ) -> Time {
        let count = |times| async move { timeout_at(deadline, self.count(all, times)).await.ok()? };
        go_back(times, budget, count).await
    }

    async fn count(&self, all: &BTreeSet<Measurements>, times: Range<Time>) -> Option<u64> {
        let mut count = 0;
        for measurements in all {
            for client in self.clients(&measurements.dbrp) {
                count += measurements.count(&client, &times).await.ok()?;
            }
        }
        Some(count)
    }
}

/// The measurements that a task reads.
pub(crate) fn measurements(dbrps: &[Dbrp], wanted: &[Filter]) -> BTreeSet<Measurements> {
    let mut index = Index::default();
    index.insert(TaskKey(0), dbrps, wanted);
    let mut all = BTreeSet::new();
    for dbrp in dbrps {
        for name in index.measurements(dbrp) {
            all.insert(Measurements { dbrp: dbrp.clone(), name });
        }
    }
    all
}

/// Goes back from the end of `times` until the budget is spent, or until counting fails.
async fn go_back<F: Future<Output = Option<u64>>>(
    times: Range<Time>,
    mut budget: u64,
    count: impl Fn(Range<Time>) -> F,
) -> Time {
    let mut end = times.end;
    let mut length = FIRST_LENGTH;
    while end > times.start {
        let start = end.minus(length).max(times.start);
        let Some(points) = count(start..end).await else { break };
        if points > budget {
            let part = end.since(start).0 as f64 * budget as f64 / points as f64;
            return end.minus(Duration(part as i64));
        }
        budget -= points;
        end = start;
        length.0 *= 2;
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_history_begins_where_the_budget_ends() {
        const MINUTE: i64 = 60_000_000_000;
        // The points in each minute of a day, and the minutes that 1 440 points cover.
        for (points, minutes) in
            [(Some(0), 1440), (Some(1), 1440), (Some(4), 360), (Some(720), 2), (None, 0)]
        {
            let count = |times: Range<Time>| async move {
                Some(points? * (times.end.since(times.start).0 / MINUTE) as u64)
            };
            let earliest = go_back(Time(-1440 * MINUTE)..Time(0), 1440, count).await;
            assert_eq!(earliest, Time(-minutes * MINUTE), "{points:?}");
        }
    }
}
