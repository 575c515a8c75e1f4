//! A set of timestamps. Evenly spaced ones take the memory of one.

use std::ops::Range;

use model::{Duration, Time};

/// The runs are in order, and don't overlap.
#[derive(Clone, Debug, Default)]
pub(crate) struct Times(Vec<Run>);

/// The timestamps from `first` to `last` that are `step` apart. `step` is positive.
#[derive(Clone, Copy, Debug)]
struct Run {
    first: Time,
    last: Time,
    step: Duration,
}

impl Run {
    fn single(time: Time) -> Self {
        Self { first: time, last: time, step: Duration(1) }
    }

    /// The number of timestamps before this one.
    fn count_before(self, time: Time) -> u64 {
        let span = self.last.min(time.minus(Duration(1))).since(self.first);
        if span.0 < 0 { 0 } else { (span.0 / self.step.0 + 1).unsigned_abs() }
    }

    /// The latest timestamp up to one that is within the run.
    fn round_down(self, time: Time) -> Time {
        time.minus(Duration(time.since(self.first).0 % self.step.0))
    }
}

impl Times {
    /// A measure of the memory.
    pub(crate) fn runs(&self) -> usize {
        self.0.len()
    }

    /// The index of the first run that doesn't end before this time.
    fn find(&self, time: Time) -> usize {
        self.0.partition_point(|run| run.last < time)
    }

    pub(crate) fn contains(&self, time: Time) -> bool {
        let run = self.0.get(self.find(time));
        run.is_some_and(|run| run.first <= time && run.round_down(time) == time)
    }

    pub(crate) fn count(&self, times: &Range<Time>) -> u64 {
        let runs = self.0[self.find(times.start)..].iter().take_while(|run| run.first < times.end);
        runs.map(|run| run.count_before(times.end).saturating_sub(run.count_before(times.start)))
            .sum()
    }

    /// Returns false if the set already has this timestamp.
    pub(crate) fn insert(&mut self, time: Time) -> bool {
        let at = self.find(time);
        if let Some(&run) = self.0.get(at).filter(|run| run.first <= time) {
            let before = run.round_down(time);
            if before == time {
                return false;
            }
            let older = Run { last: before, ..run };
            let newer = Run { first: before.plus(run.step), ..run };
            self.0.splice(at..=at, [older, Run::single(time), newer]);
            return true;
        }

        if let Some(previous) = self.0[..at].last_mut() {
            let step = time.since(previous.last);
            // A step that has saturated would not lead back to the previous timestamp.
            if step == previous.step || (previous.first == previous.last && step.0 < i64::MAX) {
                *previous = Run { last: time, step, ..*previous };
                return true;
            }
        }
        if self.0.is_empty() {
            self.0.reserve_exact(1);
        }
        self.0.insert(at, Run::single(time));
        true
    }

    pub(crate) fn forget_before(&mut self, time: Time) {
        self.0.drain(..self.find(time));
        if let Some(run) = self.0.first_mut().filter(|run| run.first < time) {
            run.first = run.round_down(time.minus(Duration(1))).plus(run.step);
        }
        self.0.shrink_to(2 * self.0.len());
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn it_agrees_with_a_plain_set() {
        type NthTime = fn(i64) -> i64;
        let cases: [(&str, NthTime); 6] = [
            ("even steps", |n| 10 * n),
            ("jitter", |n| 10 * n + n * n % 7),
            ("repeats", |n| n / 3 * 10),
            ("newest first", |n| n / 5 * 100 - n % 5 * 10),
            ("a clock that is set back", |n| 10 * n - n / 40 * 183),
            ("late points", |n| 5 * n - n * n % 11 * 7),
        ];
        for (case, time_of) in cases {
            let mut times = Times::default();
            let mut plain = BTreeSet::new();
            for n in 0..100 {
                let newest = time_of(n);
                assert_eq!(times.insert(Time(newest)), plain.insert(newest), "{case}: {n}");
                if n % 7 == 0 {
                    times.forget_before(Time(newest - 205));
                    plain.retain(|time| *time >= newest - 205);
                }
                for time in newest - 250..newest + 50 {
                    assert_eq!(times.contains(Time(time)), plain.contains(&time), "{case}: {n}");
                    let count = plain.range(time..time + 45).count() as u64;
                    assert_eq!(times.count(&(Time(time)..Time(time + 45))), count, "{case}: {n}");
                }
            }
        }
    }

    #[test]
    fn a_lost_point_costs_a_steady_series_one_more_run() {
        let mut times = Times::default();
        for n in (0..360).filter(|n| *n != 100) {
            times.insert(Time(10 * n));
        }
        assert_eq!(times.runs(), 2);
    }
}
