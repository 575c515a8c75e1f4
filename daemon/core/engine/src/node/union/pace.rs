//! How often an input of a `union` delivers, by the wall clock.

use model::{Duration, Time};

use crate::snapshot::codec::codec;

#[derive(Clone, Copy)]
pub(super) struct Pace {
    /// When the input last delivered a message.
    heard: Time,
    /// The last two samples of the pause before a message. They are more than the lateness apart,
    /// so that the messages of one burst give only one.
    pauses: [Duration; 2],
    /// When the last sample was taken.
    sampled: Time,
}

codec!(Pace { heard, pauses, sampled });

impl Pace {
    /// The pace of an input that the union begins to wait for.
    pub(super) fn new(now: Time) -> Self {
        Self { heard: now, pauses: [Duration(0); 2], sampled: now }
    }

    pub(super) fn note_message(&mut self, now: Time, lateness: Duration) {
        if now.since(self.sampled) > lateness {
            self.pauses = [self.pauses[1], now.since(self.heard)];
            self.sampled = now;
        }
        self.heard = now;
    }

    /// The time from which the input counts as silent: after the lateness and twice its usual
    /// pause. That is the shorter of the samples, so one outage does not make long pauses usual.
    /// It counts for at most the lateness, or an input of rare events would hold the others back
    /// for hours.
    pub(super) fn silent_at(&self, lateness: Duration) -> Time {
        let usual = self.pauses[0].min(self.pauses[1]).min(lateness);
        self.heard.plus(lateness).plus(usual).plus(usual)
    }

    /// Moves the times, after a downtime or a step of the clock.
    pub(super) fn postpone(&mut self, by: Duration) {
        self.heard = self.heard.plus(by);
        self.sampled = self.sampled.plus(by);
    }
}
