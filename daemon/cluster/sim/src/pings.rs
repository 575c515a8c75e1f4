//! What a process knows about outages of InfluxDB, which suspend its `deadman` rules.
//!
//! This does what `dataplane::influxdb::outage` does in the daemon.

use std::cell::OnceCell;
use std::time::Duration;

use engine::Outage;
use member::Now;
use model::{Str, Time};

const PING_INTERVAL: Duration = Duration::from_secs(2);
/// The same while InfluxDB is unreachable.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// An InfluxDB that shuts down may pass on writes for this long after it has stopped answering.
const LAST_WRITES: model::Duration = model::Duration::from_secs(5);
/// Members notice within this time that writes to `/cluster` go on without InfluxDB: a ping,
/// [`LAST_WRITES`], a write, and another ping.
pub(crate) const BYPASS_NOTICED: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Pings {
    latest: Option<Outage>,
    /// The id of the alert that reports the latest outage.
    reporter: OnceCell<Str>,
    bypass: Bypass,
}

/// Whether writes have come without InfluxDB in the latest outage.
#[derive(Default, PartialEq, Eq)]
enum Bypass {
    #[default]
    Unseen,
    /// No request has failed since the write, which may only show that InfluxDB is back.
    Unconfirmed,
    Confirmed,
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
            (Some(_), false) if self.bypass == Bypass::Unconfirmed => {
                self.bypass = Bypass::Confirmed;
            }
            _ => {}
        }
    }

    /// Records a write that has not come by a subscription.
    pub(crate) fn note_write(&mut self, now: Time) {
        let is_within =
            |outage: &Outage| outage.end.is_none() && outage.since.plus(LAST_WRITES) < now;
        if self.bypass == Bypass::Unseen && self.latest.as_ref().is_some_and(is_within) {
            self.bypass = Bypass::Unconfirmed;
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
        if self.bypass == Bypass::Confirmed {
            return None;
        }
        // An end in the future is from before the clock was set back.
        self.latest.clone().filter(|outage| outage.end.is_none_or(|end| since < end && end <= now))
    }

    /// See [`engine::World::claim_outage_report`]. All `deadman` rules have the same topic.
    pub(crate) fn claim_report(&self, id: &Str) -> bool {
        self.reporter.get_or_init(|| id.clone()) == id
    }
}
