//! The HTTP receiver of all handlers. It can be slow, fail, hang or refuse.

use std::time::Duration;

use notify::Outcome;
use rand::Rng;
use rand::rngs::StdRng;

/// An attempt without a response fails after this time.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Receiver {
    /// Accepts every event within milliseconds.
    Well,
    /// Accepts every event, and responds a second later.
    Slow,
    /// Responds with 503.
    Failing,
    /// Accepts the connection, but never the event, and never responds.
    Hanging,
    /// Responds with 400, so the event is not retried.
    Refusing,
}

impl Receiver {
    /// Handles an attempt. Returns the delay until the event is accepted or finally refused (if it
    /// is), the delay until the sender has the outcome, and the outcome.
    pub(crate) fn respond(self, rng: &mut StdRng) -> (Option<Duration>, Duration, Outcome) {
        let jitter = Duration::from_micros(rng.next_u64() % 2_000);
        let after = |millis| Duration::from_millis(millis) + jitter;
        let failed = |retryable, text: &str| Outcome::Failed { retryable, text: text.into() };
        match self {
            Self::Well => (Some(after(1)), after(6), Outcome::Delivered),
            Self::Slow => (Some(after(5)), after(1005), Outcome::Delivered),
            Self::Failing => (None, after(5), failed(true, "503")),
            Self::Hanging => (None, TIMEOUT, failed(true, "no response")),
            Self::Refusing => (Some(after(1)), after(6), failed(false, "400")),
        }
    }
}
