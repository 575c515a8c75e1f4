//! Notices that a thread has not run, because its process was paused or got no CPU.
//!
//! The member and its write log each have a detector, because each must know of a stall before it
//! acts on what has waited.

use std::ops::Range;
use std::time::Duration;

use crate::Instant;

/// A thread that runs this much later than it was due has stalled.
const TOLERANCE: Duration = Duration::from_secs(1);

/// Call [`StallDetector::handle_run`] whenever the thread runs.
#[derive(Debug, Default)]
pub struct StallDetector {
    last_run: Option<Instant>,
}

impl StallDetector {
    /// The last time at which the thread was known to run.
    pub fn last_run(&self) -> Instant {
        self.last_run.unwrap_or_default()
    }

    /// True if the thread has not run for so long that it may have stalled.
    pub fn is_overdue(&self, now: Instant) -> bool {
        self.last_run.is_some_and(|ran| ran + TOLERANCE < now)
    }

    /// Returns the stall that has just ended. The thread was meant to sleep until it was `due`.
    pub fn handle_run(&mut self, now: Instant, due: Instant) -> Option<Range<Instant>> {
        let has_stalled = self.is_overdue(now) && due + TOLERANCE < now;
        let stall = has_stalled.then_some(self.last_run()..now);
        self.last_run = self.last_run.max(Some(now));
        stall
    }
}
