//! The time in which the writers of a database could not deliver: it was silent, and InfluxDB did
//! not answer.

use super::Probe;
use crate::Instant;
use crate::timing::OUTAGE_SPACING;

/// The latest outage of a database.
#[derive(Debug, Default)]
pub(super) struct Outage {
    /// When it ended, or [`Instant::NEVER`] while it lasts. `None` if there has been none.
    pub(super) until: Option<Instant>,
    /// The last probe that did not reach InfluxDB.
    failed: Option<Instant>,
}

impl Outage {
    pub(super) fn handle_probe(&mut self, now: Instant, probe: Probe) {
        if probe != Probe::Unreachable {
            self.end(now);
            return;
        }
        // If only queries fail, each pause between two writes looks like a new outage.
        if self.failed.is_none_or(|failed| failed + OUTAGE_SPACING < now) {
            self.until = Some(Instant::NEVER);
        }
        self.failed = Some(now);
    }

    /// Notes that a write has come, or that InfluxDB has answered.
    pub(super) fn end(&mut self, now: Instant) {
        self.until = self.until.map(|until| until.min(now));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn pauses_between_writes_are_no_further_outages_while_queries_keep_failing() {
        let at = |second| Instant::START + Duration::from_secs(second);
        let mut outage = Outage::default();
        for second in (0..600).step_by(10) {
            outage.handle_probe(at(second), Probe::Unreachable);
            outage.end(at(second + 5));
        }
        assert_eq!(outage.until, Some(at(5)));
        outage.handle_probe(at(900), Probe::Unreachable);
        assert_eq!(outage.until, Some(Instant::NEVER));
    }
}
