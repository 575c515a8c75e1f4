//! Which InfluxDB has the points of a database, and how they reach this member.
//!
//! A subscription answers both questions. Points at `/cluster`, from a replication or from
//! Telegraf, count as stored if an InfluxDB has their database and each of their measurements that
//! tasks read.

use std::collections::BTreeSet;
use std::time::Duration;

use member::Instant;
use model::{Dbrp, Str};
use replica::WriteLog;
use rpc::WriteKind;

use super::Sources;
use crate::Selection;

/// A database has no writer if nothing was pushed for this long. CloudWatch writes every 5 minutes.
const PUSH_TIMEOUT: Duration = Duration::from_mins(6);
/// The same for a database that is not probed, where nothing else would notice that a single write
/// by hand was no writer. Telegraf flushes every 10 seconds.
const UNPROBED_PUSH_TIMEOUT: Duration = Duration::from_secs(15);
/// A polled database is shown as pushed, too, for this long after a push.
const PUSH_SHOWN: Duration = Duration::from_mins(1);
/// A measurement is listed by a survey within this time of its first push, if InfluxDB gets it too.
const LISTING_DELAY: Duration = Duration::from_secs(30);

/// How the points of a database currently reach a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    None,
    Subscription,
    Pushed,
    Polled,
    PolledAndPushed,
}

impl Sources {
    /// Sets the subscriptions over HTTP that this member is configured to have in an InfluxDB.
    pub fn set_selection(&mut self, server: &str, selection: Option<Selection>) {
        if let Some(server) = self.servers.get_mut(server) {
            server.selection = selection;
        }
    }

    /// Sets the subscriptions that this member has in an InfluxDB, over any protocol.
    pub fn set_subscribed(&mut self, server: &str, dbrps: BTreeSet<Dbrp>) {
        if let Some(server) = self.servers.get_mut(server) {
            server.subscribed = Some(dbrps);
        }
    }

    /// The names of the InfluxDBs from which to read a database.
    pub fn servers_of(&self, dbrp: &Dbrp) -> Vec<Str> {
        let Dbrp { db: database, rp: policy } = dbrp;
        if self.subscribes(dbrp) {
            return self.selecting(dbrp).cloned().collect();
        }
        // A query would take an empty retention policy for the default one.
        if policy.is_empty() {
            return Vec::new();
        }
        self.likeliest_for(database).into_iter().cloned().collect()
    }

    /// The retention policy in which InfluxDB stores a write that names none. It's known only for
    /// the databases that tasks read without a subscription.
    pub fn default_policy(&self, database: &str) -> Option<&str> {
        let server = &self.servers[self.likeliest_for(database)?];
        server.catalog.as_ref()?.get(database)?.default_policy.as_deref()
    }

    pub fn arrival(&self, now: Instant, dbrp: &Dbrp) -> Arrival {
        match self.polling(dbrp) {
            Some(_) if self.was_pushed_within(now, dbrp, PUSH_SHOWN) => Arrival::PolledAndPushed,
            Some(_) => Arrival::Polled,
            None if self.is_subscribed(dbrp) => Arrival::Subscription,
            None if self.last_push(dbrp).is_some() => Arrival::Pushed,
            None => Arrival::None,
        }
    }

    /// True if InfluxDB has this database, but neither it nor a writer sends its points.
    pub fn needs_polling(&self, now: Instant, dbrp: &Dbrp) -> bool {
        !self.has_subscription(dbrp) && self.stores(dbrp, &[]) && !self.is_pushed(now, dbrp)
    }

    /// True if a write for all members must be refused, so that its writer moves to another one.
    /// This member could not pass it on, and polls the same points from InfluxDB.
    pub fn refuses_writes(&self, dbrp: &Dbrp, log: &WriteLog) -> bool {
        log.contact.is_outnumbered()
            && log.is_polled(dbrp)
            && self.way(dbrp) == Some(WriteKind::Cluster)
            && self.polling(dbrp).is_none_or(|polling| !polling.errors.contains_key(&None))
    }

    /// True if this member is configured to get the writes to a database by subscription over HTTP.
    pub fn selects(&self, dbrp: &Dbrp) -> bool {
        self.selecting(dbrp).next().is_some()
    }

    fn selecting(&self, dbrp: &Dbrp) -> impl Iterator<Item = &Str> {
        self.servers.iter().filter(|(_, server)| server.selects(dbrp)).map(|(name, _)| name)
    }

    /// How the points that InfluxDB stores of a database arrive. Returns `None` if InfluxDB cannot
    /// tell which of them are missing.
    pub(crate) fn way(&self, dbrp: &Dbrp) -> Option<WriteKind> {
        if self.subscribes(dbrp) {
            return Some(WriteKind::Subscription);
        }
        let was_stored = self.databases.get(dbrp).is_some_and(|known| known.last_stored.is_some());
        let is_stored = was_stored
            || (self.stores(dbrp, &self.shared_measurements(dbrp)) && !self.is_fed_locally(dbrp));
        is_stored.then_some(WriteKind::Cluster)
    }

    /// Updates `last_stored`, which keeps a database stored while a new measurement awaits a survey.
    pub(super) fn note_stored(&mut self, now: Instant) {
        let has_all = |dbrp: &Dbrp| {
            let names = self.shared_measurements(dbrp);
            !names.is_empty() && self.stores(dbrp, &names)
        };
        let stored: Vec<_> =
            self.databases.keys().map(|dbrp| !self.subscribes(dbrp) && has_all(dbrp)).collect();
        for (database, is_stored) in self.databases.values_mut().zip(stored) {
            let recent = database.last_stored.filter(|at| now < *at + LISTING_DELAY);
            database.last_stored = if is_stored { Some(now) } else { recent };
        }
    }

    /// True if this member has a subscription for a database, over any protocol.
    pub(super) fn is_subscribed(&self, dbrp: &Dbrp) -> bool {
        let mut all = self.servers.values().filter_map(|server| server.subscribed.as_ref());
        all.any(|subscribed| subscribed.contains(dbrp))
    }

    /// True if a database has a subscription over any protocol, or should have one.
    pub(super) fn has_subscription(&self, dbrp: &Dbrp) -> bool {
        self.is_subscribed(dbrp) || self.subscribes(dbrp)
    }

    /// True if a subscription over HTTP brings the points, or will once the database exists.
    pub(super) fn subscribes(&self, dbrp: &Dbrp) -> bool {
        let database = &dbrp.db;
        let has = |name: &Str| self.servers[name].has_database(database);
        let is_elsewhere = || {
            self.selecting(dbrp).all(|name| has(name) == Some(false))
                && self.likeliest_for(database).and_then(has) == Some(true)
        };
        self.selects(dbrp) && !is_elsewhere()
    }

    /// The InfluxDB that has a database, or else one that may have it, or else any. Among equals,
    /// the default one is chosen.
    pub(super) fn likeliest_for(&self, database: &str) -> Option<&Str> {
        let rank = |name: &&Str| {
            let has = self.servers[*name].has_database(database);
            (has == Some(true), has.is_none(), **name == self.default)
        };
        self.servers.keys().max_by_key(rank)
    }

    /// True if an InfluxDB is known to have this retention policy and all these measurements.
    pub(super) fn stores(&self, dbrp: &Dbrp, measurements: &[Str]) -> bool {
        let database = &dbrp.db;
        let server = self.likeliest_for(database).map(|name| &self.servers[name]);
        server.is_some_and(|server| server.has_all(dbrp, measurements))
    }

    /// The measurements that tasks read, and that were written for all members.
    pub(super) fn shared_measurements(&self, dbrp: &Dbrp) -> Vec<Str> {
        let mut names = self.newest.measurements(dbrp);
        names.retain(|name| self.is_wanted(dbrp, name));
        names
    }

    /// A task that has started since the last tick may read any measurement of its database.
    fn is_wanted(&self, dbrp: &Dbrp, measurement: &Str) -> bool {
        self.databases.get(dbrp).is_none_or(|database| {
            database.measurements.contains(&None)
                || database.measurements.contains(&Some(measurement.clone()))
        })
    }

    /// True if a writer sends points of this database that tasks read.
    pub(super) fn is_pushed(&self, now: Instant, dbrp: &Dbrp) -> bool {
        let is_probed = self.way(dbrp).is_some();
        let timeout = if is_probed { PUSH_TIMEOUT } else { UNPROBED_PUSH_TIMEOUT };
        self.was_pushed_within(now, dbrp, timeout)
    }

    fn was_pushed_within(&self, now: Instant, dbrp: &Dbrp, time: Duration) -> bool {
        self.last_push(dbrp).is_some_and(|at| now < at + time)
    }

    /// When a measurement that tasks read last arrived in any other way than by polling.
    pub(super) fn last_push(&self, dbrp: &Dbrp) -> Option<Instant> {
        // The empty name stands for all measurements that did not fit into the quota.
        self.received.last_push(dbrp, |name| name.is_empty() || self.is_wanted(dbrp, name))
    }

    /// True if points were pushed, and all of them were meant for this member only.
    fn is_fed_locally(&self, dbrp: &Dbrp) -> bool {
        self.last_push(dbrp).is_some() && self.newest.measurements(dbrp).is_empty()
    }
}
