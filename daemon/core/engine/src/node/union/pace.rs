//! How long a `union` waits for an input that has stopped delivering.

use model::{Duration, Time};

use crate::snapshot::codec::codec;
use crate::source::{Cadence, UPLOAD};

#[derive(Clone, Copy)]
pub(crate) struct Pace {
    /// The wall-clock times at which the input has begun to deliver a burst of messages.
    pub(crate) deliveries: Cadence,
}

codec!(
    #[versioned]
    Pace { deliveries }
);

impl Pace {
    /// The pace of an input that the union begins to wait for.
    pub(super) fn new(now: Time) -> Self {
        Self { deliveries: Cadence::starting_at(now) }
    }

    pub(super) fn note_message(&mut self, now: Time) {
        if now.since(self.deliveries.newest) > UPLOAD {
            self.deliveries.advance(now);
        }
    }

    /// The time from which the input counts as silent: after the lateness and twice its usual
    /// pause. That counts for at most the lateness, or an input of rare events would hold the others
    /// back for hours.
    pub(super) fn silent_at(&self, lateness: Duration) -> Time {
        let usual = self.deliveries.usual_step().min(lateness);
        self.deliveries.newest.plus(lateness).plus(usual).plus(usual)
    }

    /// Moves the times, after a downtime or a step of the clock.
    pub(super) fn postpone(&mut self, by: Duration) {
        self.deliveries.newest = self.deliveries.newest.plus(by);
    }
}
