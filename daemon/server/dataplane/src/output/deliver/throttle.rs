//! Makes requests wait, so that all handlers of this member together stay within the
//! [`RequestLimits`] of each destination.
//!
//! A request counts towards a rate from its start until one period after its end. The service sees
//! it at some time in between, so delays in the network can't push it over the limit.

use std::sync::Arc;
use std::time::Duration;

use notify::Outcome;
use parking_lot::Mutex;
use receiver::RequestLimits;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};

use super::shared_by_key::SharedByKey;

/// How long an attempt waits for its turn. It is longer than any period.
pub(super) const MAX_WAIT: Duration = Duration::from_mins(2);

/// The recent requests to each destination, by handler kind and [`RequestLimits::destination`].
#[derive(Default)]
pub struct Throttle(SharedByKey<(&'static str, Vec<String>), Destination>);

struct Destination {
    pause_after_failure: Duration,
    /// The permits of each limit, and how long a request keeps one after its end.
    budgets: Vec<(Arc<Semaphore>, Duration)>,
    paused_until: Mutex<Instant>,
}

/// The right to make one request. Report its outcome with [`Turn::end`].
pub(super) struct Turn {
    destination: Arc<Destination>,
    permits: Vec<(OwnedSemaphorePermit, Duration)>,
}

impl Throttle {
    /// Requests get their turns in the order of the calls. Fails after [`MAX_WAIT`].
    pub(super) async fn turn(
        &self,
        kind: &'static str,
        limits: &RequestLimits,
        destination: Vec<String>,
    ) -> Result<Turn, Outcome> {
        let destination = self.0.get((kind, destination), || Destination::new(limits));
        timeout(MAX_WAIT, destination.turn()).await.map_err(|_| Outcome::Busy {
            after: Duration::ZERO,
            text: format!("too many notifications are waiting for the rate limit of {kind}"),
        })
    }
}

impl Destination {
    fn new(limits: &RequestLimits) -> Self {
        let rates = limits.rates.iter().map(|rate| (rate.requests, rate.period));
        let all = [(limits.concurrent, Duration::ZERO)].into_iter().chain(rates);
        let budgets = all.map(|(count, kept)| (Arc::new(Semaphore::new(count)), kept)).collect();
        Self {
            pause_after_failure: limits.pause_after_failure,
            budgets,
            paused_until: Mutex::new(Instant::now()),
        }
    }

    async fn turn(self: Arc<Self>) -> Turn {
        let mut permits = Vec::new();
        for (budget, kept) in &self.budgets {
            let permit = Arc::clone(budget).acquire_owned().await.expect("it is never closed");
            permits.push((permit, *kept));
        }
        // Another failure may extend the pause meanwhile.
        while let Some(end) = self.end_of_pause() {
            sleep_until(end).await;
        }
        Turn { destination: self, permits }
    }

    fn end_of_pause(&self) -> Option<Instant> {
        Some(*self.paused_until.lock()).filter(|end| *end > Instant::now())
    }

    /// Keeps the destination's state, and `held`, until `end`.
    fn hold(self: &Arc<Self>, held: Option<OwnedSemaphorePermit>, end: Instant) {
        let destination = Arc::clone(self);
        tokio::spawn(async move {
            sleep_until(end).await;
            drop(held);
            drop(destination);
        });
    }
}

impl Turn {
    pub(super) fn end(self, outcome: &Outcome) {
        let Self { destination, permits } = self;
        let now = Instant::now();
        if !matches!(outcome, Outcome::Delivered | Outcome::Failed { retryable: false, .. }) {
            let end = now + destination.pause_after_failure;
            *destination.paused_until.lock() = end;
            destination.hold(None, end);
        }
        for (permit, kept) in permits.into_iter().filter(|(_, kept)| !kept.is_zero()) {
            destination.hold(Some(permit), now + kept);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use receiver::KINDS;

    use super::*;
    use crate::output::deliver::{permanent, retryable};

    fn limits(kind: &str) -> &'static RequestLimits {
        KINDS.iter().find(|other| other.name == kind).and_then(|kind| kind.limits.as_ref()).unwrap()
    }

    /// Returns `None` if the request would have to wait.
    fn turn_now(throttle: &Throttle, kind: &'static str, destination: &str) -> Option<Turn> {
        let turn = throttle.turn(kind, limits(kind), vec![destination.to_owned()]);
        tokio::task::unconstrained(turn).now_or_never().map(Result::unwrap)
    }

    #[tokio::test]
    async fn a_burst_stops_at_the_rate_limit_of_its_destination() {
        let bursts = [
            ("discord", 5),
            ("pagerduty", 120),
            ("pagerduty2", 120),
            ("slack", 10),
            ("teams", 4),
            ("telegram", 5),
        ];
        let throttle = Throttle::default();
        for (kind, expect) in bursts {
            for destination in ["a", "b"] {
                let turns = (0..1000).map_while(|_| turn_now(&throttle, kind, destination));
                let sent = turns.map(|turn| turn.end(&Outcome::Delivered)).count();
                assert_eq!(sent, expect, "{kind} {destination}");
            }
        }
    }

    #[tokio::test]
    async fn a_request_that_waits_starts_when_the_period_is_over() {
        let throttle = Throttle::default();
        let began = Instant::now();
        for _ in 0..5 {
            let turn = throttle.turn("teams", limits("teams"), Vec::new()).await;
            turn.unwrap().end(&Outcome::Delivered);
        }
        assert!(began.elapsed() >= Duration::from_secs(1));
    }

    #[tokio::test]
    async fn pushover_gets_two_requests_at_a_time_and_a_pause_after_a_temporary_failure() {
        let throttle = Throttle::default();
        let next = || turn_now(&throttle, "pushover", "");
        let first = next().unwrap();
        let second = next().unwrap();
        assert!(next().is_none());
        first.end(&Outcome::Delivered);
        second.end(&permanent("400"));
        next().unwrap().end(&retryable("500"));
        assert!(next().is_none());
    }

    #[test]
    fn an_attempt_can_wait_for_any_period() {
        let limits = KINDS.iter().filter_map(|kind| kind.limits.as_ref());
        assert!(limits.flat_map(|limits| limits.rates).all(|rate| rate.period < MAX_WAIT));
    }
}
