//! Decides which InfluxDB has the points of a database, and in which way they come here.
//!
//! A subscription tells both. Points at `/cluster`, from a replication or from Telegraf, count as
//! stored if an InfluxDB has their database and each of their measurements that tasks read.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::task::Arrival;
use model::Str;
use platform::system::clock;
use replica::Dbrp;
use rpc::WriteKind;
use tokio::time::{Instant, sleep};

use super::ingest::Ingest;
use super::subscriptions::Subscriptions;
use crate::influxdb::InfluxDbs;

/// While surveys fail or miss something, the interval between them doubles within these bounds.
const MIN_SURVEY_INTERVAL: Duration = Duration::from_secs(1);
const MAX_SURVEY_INTERVAL: Duration = Duration::from_mins(1);

/// Interval between checks for a reason to survey early.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A database has no writer if nothing was pushed for this long. CloudWatch writes every 5 minutes.
const PUSH_TIMEOUT: Duration = Duration::from_mins(6);
/// The same for a database that is not probed, where nothing else would notice that a single write
/// by hand was no writer. Telegraf flushes every 10 s.
const UNPROBED_PUSH_TIMEOUT: Duration = Duration::from_secs(15);
/// A polled database is shown as pushed, too, for this long after a push.
const PUSH_SHOWN: Duration = Duration::from_mins(1);

#[derive(Clone)]
pub struct Sources {
    pub influxdbs: Arc<InfluxDbs>,
    pub subscriptions: Arc<Subscriptions>,
    pub ingest: Arc<Ingest>,
}

impl Sources {
    /// The names of the InfluxDBs from which to read the past of a database.
    pub fn names(&self, dbrp: &Dbrp) -> Vec<String> {
        if self.subscribes(dbrp) {
            return self.subscriptions.sources(dbrp);
        }
        // A query would take an empty retention policy for the default one.
        if dbrp.1.is_empty() {
            return Vec::new();
        }
        let name = self.influxdbs.likeliest_for(&dbrp.0);
        name.iter().map(ToString::to_string).collect()
    }

    /// How the points that InfluxDB has of a database come here. Returns `None` if InfluxDB cannot
    /// tell which of them are missing.
    pub(crate) fn way(&self, dbrp: &Dbrp) -> Option<WriteKind> {
        if self.subscribes(dbrp) {
            return Some(WriteKind::Subscription);
        }
        let is_stored = self.influxdbs.has_all(dbrp, &self.measurements(dbrp))
            && !self.ingest.is_fed_locally(dbrp);
        is_stored.then_some(WriteKind::Cluster)
    }

    /// How the points of a database reach this member at present.
    pub fn arrival(&self, dbrp: &Dbrp) -> Arrival {
        match self.is_polled(dbrp) {
            true if self.was_pushed_within(dbrp, PUSH_SHOWN) => Arrival::PolledAndPushed,
            true => Arrival::Polled,
            false if self.influxdbs.is_subscribed(dbrp) => Arrival::Subscription,
            false if self.ingest.last_push(dbrp).is_some() => Arrival::Pushed,
            false => Arrival::None,
        }
    }

    /// True if a writer sends points of this database that tasks read.
    pub(crate) fn is_pushed(&self, dbrp: &Dbrp) -> bool {
        let is_probed = self.way(dbrp).is_some();
        self.was_pushed_within(dbrp, if is_probed { PUSH_TIMEOUT } else { UNPROBED_PUSH_TIMEOUT })
    }

    fn was_pushed_within(&self, dbrp: &Dbrp, time: Duration) -> bool {
        self.ingest.last_push(dbrp).is_some_and(|at| clock::instant() < at + time)
    }

    fn is_polled(&self, dbrp: &Dbrp) -> bool {
        self.ingest.write_log.read().polled().any(|polled| polled == dbrp)
    }

    /// True if InfluxDB has this database, but neither it nor a writer sends its points.
    pub fn needs_polling(&self, dbrp: &Dbrp) -> bool {
        !self.has_subscription(dbrp) && self.influxdbs.has_all(dbrp, &[]) && !self.is_pushed(dbrp)
    }

    /// True if a write for all members must be refused, so that its writer moves to another one.
    /// This member could not pass it on, and polls the same points from InfluxDB.
    pub fn refuses_writes(&self, database: &str, retention_policy: &str) -> bool {
        if !self.ingest.write_log.read().contact.is_outnumbered() {
            return false;
        }
        let dbrp = self.ingest.dbrp(database, retention_policy);
        self.is_polled(&dbrp)
            && self.way(&dbrp) == Some(WriteKind::Cluster)
            && !self.ingest.polls.troubles().contains_key(&dbrp)
    }

    /// True if the database has a subscription over any protocol, or should have one.
    pub(crate) fn has_subscription(&self, dbrp: &Dbrp) -> bool {
        self.influxdbs.is_subscribed(dbrp) || self.subscribes(dbrp)
    }

    /// True if a subscription over HTTP brings the points, or will once the database exists.
    fn subscribes(&self, dbrp: &Dbrp) -> bool {
        let names = self.subscriptions.sources(dbrp);
        let has = |name: &str| self.influxdbs.has_database(name, &dbrp.0);
        let is_elsewhere = || {
            names.iter().all(|name| has(name) == Some(false))
                && self.influxdbs.likeliest_for(&dbrp.0).and_then(|name| has(&name)) == Some(true)
        };
        !names.is_empty() && !is_elsewhere()
    }

    /// The measurements that tasks read, and that have come for all members.
    fn measurements(&self, dbrp: &Dbrp) -> Vec<Str> {
        let wanted = self.ingest.wanted_measurements(dbrp);
        let mut names = self.ingest.newest.measurements(dbrp);
        names.retain(|name| wanted.contains(&None) || wanted.contains(&Some(name.clone())));
        names
    }

    /// The [`Self::measurements`] of each database that tasks read without a subscription.
    fn needs(&self) -> BTreeMap<Dbrp, Vec<Str>> {
        let dbrps = self.ingest.wanted_dbrps().into_iter().filter(|dbrp| !self.subscribes(dbrp));
        dbrps.map(|dbrp| (dbrp.clone(), self.measurements(&dbrp))).collect()
    }

    /// Surveys the InfluxDBs once a minute, when one is back, and when they or the needs of tasks
    /// change. Runs until it is aborted.
    pub async fn survey(self) {
        let mut interval = MIN_SURVEY_INTERVAL;
        loop {
            let clients = self.influxdbs.now();
            let needs = self.needs();
            let databases = needs.keys().map(|(database, _)| &**database).collect();
            let have_all_answered = self.influxdbs.survey(&databases).await;
            if have_all_answered
                && needs.iter().all(|(dbrp, names)| self.influxdbs.has_all(dbrp, names))
            {
                interval = MAX_SURVEY_INTERVAL;
            }
            let due = Instant::now() + interval;
            interval = MAX_SURVEY_INTERVAL.min(2 * interval);
            while Instant::now() < due {
                let away = self.influxdbs.away().len();
                sleep(CHECK_INTERVAL).await;
                let is_back = self.influxdbs.away().len() < away;
                if is_back || !Arc::ptr_eq(&clients, &self.influxdbs.now()) || needs != self.needs()
                {
                    interval = MIN_SURVEY_INTERVAL;
                    break;
                }
            }
        }
    }
}
