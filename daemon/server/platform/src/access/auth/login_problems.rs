//! Notices logins that keep failing, for the list of problems: a writer with an old password loses
//! its points, and the error in the response often reaches nobody.

use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Fewer failures may be the typing errors of a person.
const MIN_REPORTED: u64 = 20;

/// A series of failures ends after this long without another one.
const QUIET_TIME: Duration = Duration::from_mins(2);

#[derive(Default)]
pub(super) struct LoginFailures(Option<FailureSeries>);

#[derive(Clone, Copy)]
pub struct FailureSeries {
    pub count: u64,
    pub last_from: IpAddr,
    last_at: Instant,
}

impl LoginFailures {
    pub(super) fn add(&mut self, now: Instant, from: IpAddr) {
        let count = self.current(now).map_or(0, |series| series.count) + 1;
        self.0 = Some(FailureSeries { count, last_from: from, last_at: now });
    }

    pub(super) fn reported(&self, now: Instant) -> Option<FailureSeries> {
        self.current(now).filter(|series| series.count >= MIN_REPORTED)
    }

    fn current(&self, now: Instant) -> Option<FailureSeries> {
        self.0.filter(|series| now < series.last_at + QUIET_TIME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_reported_while_they_go_on() {
        let start = Instant::now();
        let mut failures = LoginFailures::default();
        for (second, added, expect) in
            [(0, 19, None), (60, 1, Some(20)), (179, 0, Some(20)), (180, 0, None), (181, 1, None)]
        {
            let now = start + Duration::from_secs(second);
            for _ in 0..added {
                failures.add(now, [10, 0, 0, 1].into());
            }
            assert_eq!(failures.reported(now).map(|series| series.count), expect, "{second}");
        }
    }
}
