//! What was refused at a port before it was a request: counted by reason, logged at once and then at most once a
//! minute for each reason.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Mutex, PoisonError};

use gossip::LogRateLimit;

use crate::clock;

/// Counts by reason.
#[derive(Debug)]
pub(crate) struct Refused {
    /// `rpc` or `http`.
    port: &'static str,
    counts: Mutex<RefusedCounts>,
}

#[derive(Debug, Default)]
struct RefusedCounts {
    counts: BTreeMap<&'static str, u64>,
    told: LogRateLimit<&'static str>,
}

impl Refused {
    /// Nothing yet.
    pub(crate) fn new(port: &'static str) -> Self {
        Self { port, counts: Mutex::default() }
    }

    /// Something of `peer` was refused at the port, or an answer of it.
    pub(crate) fn note(&self, reason: &'static str, peer: &dyn Display, detail: &str) {
        let count = {
            let mut state = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
            *state.counts.entry(reason).or_default() += 1;
            state.told.note(clock::elapsed(), reason)
        };
        let Some(count) = count else { return };
        // Many calls at once are no attack.
        let service = self.port;
        if reason == "busy" {
            tracing::debug!(service, reason, %peer, count, detail, "calls are refused");
        } else {
            tracing::warn!(service, reason, %peer, count, detail, "calls are refused");
        }
    }

    /// How often, by reason.
    pub(crate) fn counts(&self) -> BTreeMap<&'static str, u64> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).counts.clone()
    }
}
