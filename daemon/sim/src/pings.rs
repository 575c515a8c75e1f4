//! What a process knows about outages of InfluxDB, which suspend its `deadman` rules.
//!
//! This does what `runtime::influxdb::outage` does in the daemon.

use std::cell::OnceCell;
use std::time::Duration;

use engine::Outage;
use member::Now;
use model::{Str, Time};

const PING_INTERVAL: Duration = Duration::from_secs(2);
/// The same while InfluxDB is unreachable.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(crate) struct Pings {
    latest: Option<Outage>,
    /// The id of the alert that reports the latest outage.
    reporter: OnceCell<Str>,
}

impl Pings {
    /// The time until the next ping.
    pub(crate) fn interval(&self) -> Duration {
        let is_away = self.latest.as_ref().is_some_and(|outage| outage.end.is_none());
        if is_away { RETRY_INTERVAL } else { PING_INTERVAL }
    }

    /// Records the result of a ping or a query.
    pub(crate) fn note_result(&mut self, now: Time, is_answered: bool) {
        match (self.latest.as_mut().filter(|outage| outage.end.is_none()), is_answered) {
            (None, false) => {
                let why = "it does not answer".into();
                let outage = Outage { since: now, reached_elsewhere: now, end: None, why };
                *self = Self { latest: Some(outage), ..Self::default() };
            }
            (Some(outage), true) => outage.end = Some(now),
            _ => {}
        }
    }

    /// For how long InfluxDB has been reachable.
    pub(crate) fn up_for(&self, now: Now) -> Duration {
        let Some(outage) = &self.latest else { return now.elapsed };
        now.wall.since(outage.end.unwrap_or(now.wall)).to_std().min(now.elapsed)
    }

    /// Records the [`Pings::up_for`] of another member.
    pub(crate) fn note_up_elsewhere(&mut self, now: Time, up_for: Duration) {
        if let Some(outage) = &mut self.latest
            && now.since(outage.reached_elsewhere).to_std() < up_for
        {
            outage.reached_elsewhere = now;
        }
    }

    /// See [`engine::World::outage`].
    pub(crate) fn outage(&self, now: Time, since: Time) -> Option<Outage> {
        // An end in the future is from before the clock was set back.
        self.latest.clone().filter(|outage| outage.end.is_none_or(|end| since < end && end <= now))
    }

    /// See [`engine::World::claim_outage_report`]. All `deadman` rules have the same topic.
    pub(crate) fn claim_report(&self, id: &Str) -> bool {
        self.reporter.get_or_init(|| id.clone()) == id
    }
}
