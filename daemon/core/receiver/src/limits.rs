//! The limits that a service sets for the requests of its clients.

use std::time::Duration;

use crate::Context;

/// The limits of a service. All handlers with the same destination share them.
#[derive(Debug)]
pub struct RequestLimits {
    /// The options that identify a destination, such as a channel. Empty if there is only one.
    pub(crate) scope: &'static [&'static str],
    /// Maximum number of requests at a time.
    pub concurrent: usize,
    pub rates: &'static [Rate],
    /// No request may start for this long after a temporary failure.
    pub pause_after_failure: Duration,
}

/// At most `requests` in any period of this length.
#[derive(Debug)]
pub struct Rate {
    pub requests: usize,
    pub period: Duration,
}

impl Rate {
    pub(crate) const fn per_seconds(requests: usize, seconds: u64) -> Self {
        Self { requests, period: Duration::from_secs(seconds) }
    }
}

impl RequestLimits {
    /// For a service that limits only the rate. Few requests run at a time, so that most events
    /// wait in their handler's queue, where a silence can still cancel them.
    pub(crate) const fn with_rates(scope: &'static [&'static str], rates: &'static [Rate]) -> Self {
        Self { scope, concurrent: 4, rates, pause_after_failure: Duration::ZERO }
    }

    /// Identifies the destination of an event. It may contain secrets.
    pub fn destination(&self, context: &Context<'_>) -> Vec<String> {
        self.scope.iter().map(|option| context.rendered(option).unwrap_or_default()).collect()
    }
}
