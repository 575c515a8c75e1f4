//! Honours the `Retry-After` of a 429 response, as InfluxDB Cloud sends it.
//!
//! Writes and queries have separate quotas, so each route waits for itself. A 503 isn't waited for,
//! because a proxy's estimate of an outage would delay alerts after its end.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use reqwest::header::{HeaderMap, RETRY_AFTER};

use crate::error::Error;

/// The longest wait. Cloud counts usage in periods of this length.
const MAX_WAIT: Duration = Duration::from_mins(5);

const TOO_MANY_REQUESTS: u16 = 429;

/// The latest wait of each path.
#[derive(Debug, Default)]
pub(crate) struct RateLimits(Mutex<BTreeMap<String, Wait>>);

#[derive(Debug)]
struct Wait {
    until: Instant,
    /// The words of the refusal.
    text: String,
}

impl RateLimits {
    /// Repeats the last refusal of a route until its time is up.
    pub(crate) fn check(&self, route: &str) -> Result<(), Error> {
        match self.waits().get(route).filter(|wait| Instant::now() < wait.until) {
            Some(wait) => Err(Error::refused(TOO_MANY_REQUESTS, wait.text.clone())),
            None => Ok(()),
        }
    }

    pub(crate) fn note(&self, route: String, headers: &HeaderMap, error: &Error) {
        let seconds = headers.get(RETRY_AFTER).and_then(|after| after.to_str().ok()?.parse().ok());
        if let Some(seconds) = seconds
            && let Error::Refused { status: TOO_MANY_REQUESTS, text, .. } = error
        {
            let until = Instant::now() + Duration::from_secs(seconds).min(MAX_WAIT);
            self.waits().insert(route, Wait { until, text: text.clone() });
        }
    }

    fn waits(&self) -> MutexGuard<'_, BTreeMap<String, Wait>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
