//! What a member knows about one InfluxDB: whether it answers, what it stores, and what it sends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::Outage;
use member::{Instant, Now};
use model::{Dbrp, Str, Time};

/// The time between the end of a ping and the next one.
const PING_INTERVAL: Duration = Duration::from_secs(2);
/// The same during an outage, whose end tasks are waiting for.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// An InfluxDB that is shutting down may pass on writes for this long after it stops answering.
const LAST_WRITES: model::Duration = model::Duration::from_secs(5);

/// What the result of a request says about whether InfluxDB is up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// InfluxDB answered, even if only with an error about the request.
    Answered,
    /// InfluxDB rejected the credentials, with this error.
    Rejected(Str),
    /// The request timed out, with this error.
    TimedOut(Str),
    /// The connection failed, or a proxy answered with 502 to 504, with this error.
    Unreachable(Str),
}

/// The databases of an InfluxDB, by name.
pub type Catalog = BTreeMap<String, Contents>;

/// The contents of a database. They are empty unless the survey asked for them.
#[derive(Clone, Debug, Default)]
pub struct Contents {
    pub policies: BTreeSet<String>,
    pub default_policy: Option<String>,
    pub measurements: BTreeSet<String>,
}

/// The reason why an InfluxDB did not list its databases.
#[derive(Clone, Debug)]
pub enum SurveyError {
    /// It rejected the credentials, with this error. A ping doesn't show that, because it needs
    /// none.
    Credentials(String),
    Other,
}

/// Returns true for the databases that a member subscribes to once they exist.
pub type Selection = Box<dyn Fn(&Dbrp) -> bool + Send + Sync>;

#[derive(Default)]
pub(crate) struct Server {
    /// The latest outage.
    pub(crate) outage: Option<Outage>,
    /// When to ping. [`Instant::NEVER`] while a ping is in flight.
    pub(crate) next_ping: Instant,
    /// Since when it has been answering this process.
    pub(crate) answering_since: Option<Instant>,
    /// The latest time in which it rejected the credentials. That affects only queries.
    pub(crate) lockout: Option<Outage>,
    /// The first write to each database during the latest outage. Until another request fails, it
    /// may only show that InfluxDB is back.
    resumed: BTreeMap<Dbrp, Time>,
    /// When a request last failed.
    last_failure: Time,
    /// The subscriptions over HTTP that this member is configured to have.
    pub(crate) selection: Option<Selection>,
    /// The subscriptions that this member has, over any protocol. `None` until they were listed.
    pub(crate) subscribed: Option<BTreeSet<Dbrp>>,
    /// `None` until a survey has succeeded. It doesn't change during an outage.
    pub(crate) catalog: Option<Catalog>,
    /// See [`SurveyError::Credentials`].
    pub(crate) rejection: Option<String>,
}

impl Server {
    /// The outage that is in progress, if any.
    pub(crate) fn ongoing_outage(&self) -> Option<&Outage> {
        self.outage.as_ref().filter(|outage| outage.end.is_none())
    }

    /// Why this member can't use it at present: it doesn't answer, or it rejects the credentials.
    pub(crate) fn failure(&self) -> Option<&Outage> {
        self.ongoing_outage().or(self.lockout.as_ref().filter(|_| self.rejection.is_some()))
    }

    /// Records that a request got an answer. Returns true if that ends an outage.
    pub(crate) fn handle_answer(&mut self, now: Now) -> bool {
        self.answering_since.get_or_insert(now.into());
        let Some(outage) = self.outage.as_mut().filter(|outage| outage.end.is_none()) else {
            return false;
        };
        outage.end = Some(now.wall);
        true
    }

    /// Records that a request got no answer. Returns true if that begins an outage.
    pub(crate) fn handle_failure(&mut self, now: Time, why: &Str) -> bool {
        self.answering_since = None;
        self.last_failure = now;
        if self.ongoing_outage().is_some() {
            return false;
        }
        self.outage = Some(Outage::begin(now, why.clone()));
        self.resumed.clear();
        true
    }

    pub(crate) fn schedule_ping(&mut self, now: Now) {
        let interval = if self.ongoing_outage().is_some() { RETRY_INTERVAL } else { PING_INTERVAL };
        self.next_ping = Instant::from(now) + interval;
    }

    /// Records the time of a write.
    pub(crate) fn handle_write(&mut self, dbrp: &Dbrp, arrived: Time) {
        if self.ongoing_outage().is_some_and(|outage| outage.since.plus(LAST_WRITES) < arrived) {
            self.resumed.entry(dbrp.clone()).or_insert(arrived);
        }
    }

    /// The latest outage, as it affects the writes to a database.
    pub(crate) fn outage_of(&self, dbrp: &Dbrp, is_subscribed: bool) -> Option<Outage> {
        let mut outage = self.outage.clone()?;
        outage.resumed = self.resumed.get(dbrp).copied();

        // Pushes that arrive while InfluxDB is still down have never depended on it.
        if let Some(resumed) =
            outage.resumed.filter(|at| !is_subscribed && *at <= self.last_failure)
        {
            outage.reached_elsewhere = resumed;
            outage.end = Some(resumed);
        }
        Some(outage)
    }

    /// Records that InfluxDB has rejected the credentials.
    pub(crate) fn begin_lockout(&mut self, now: Time, why: Str) {
        if self.lockout.as_ref().is_none_or(|lockout| lockout.end.is_some()) {
            self.lockout = Some(Outage::begin(now, why));
        }
    }

    /// True if this member is configured to get a database's writes over HTTP from this InfluxDB.
    pub(crate) fn selects(&self, dbrp: &Dbrp) -> bool {
        !dbrp.rp.is_empty() && self.selection.as_ref().is_some_and(|selects| selects(dbrp))
    }

    /// Returns `None` if no survey has succeeded yet.
    pub(crate) fn has_database(&self, database: &str) -> Option<bool> {
        Some(self.catalog.as_ref()?.contains_key(database))
    }

    /// True if the last survey found this retention policy and all these measurements.
    pub(crate) fn has_all(
        &self,
        Dbrp { db: database, rp: policy }: &Dbrp,
        measurements: &[Str],
    ) -> bool {
        let contents = self.catalog.as_ref().and_then(|catalog| catalog.get(&**database));
        contents.is_some_and(|contents| {
            contents.policies.contains(&**policy)
                && measurements.iter().all(|name| contents.measurements.contains(&**name))
        })
    }
}
