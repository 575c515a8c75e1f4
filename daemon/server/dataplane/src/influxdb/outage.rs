//! Detects InfluxDB outages, so that `deadman` does not report every host as silent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use engine::Outage;
use influx::Error;
use influx::subscription_plan::Source;
use model::{Str, Time};
use parking_lot::MutexGuard;
use platform::system::clock;
use replica::Dbrp;
use tokio::task::JoinSet;

use super::InfluxDbs;

/// Interval between pings.
const PING_INTERVAL: Duration = Duration::from_secs(2);
/// The same while an InfluxDB is unreachable. A `deadman` is on hold until a ping succeeds.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// An InfluxDB that shuts down may pass on writes for this long after it has stopped answering.
const LAST_WRITES: model::Duration = model::Duration::from_secs(5);

/// The databases whose writes do not pass through an InfluxDB, because they came during its outage.
#[derive(Debug, Default)]
pub(super) struct Bypass {
    /// No request has failed since their write, which may only show that InfluxDB is back.
    unconfirmed: BTreeSet<Dbrp>,
    confirmed: BTreeSet<Dbrp>,
}

impl InfluxDbs {
    /// The latest outage of each InfluxDB, by name.
    fn outages(&self) -> MutexGuard<'_, BTreeMap<Str, Outage>> {
        self.outages.lock()
    }

    /// An outage of any InfluxDB that was still going on after `after`.
    pub fn outage(&self, after: Time) -> Option<Outage> {
        self.outages().values().find(|outage| lasts(outage, after)).cloned()
    }

    /// Like [`Self::outage`], for the InfluxDBs with these names. An empty name means the default
    /// one.
    pub(crate) fn outage_of(&self, names: &[Str], after: Time) -> Option<Outage> {
        let clients = self.now();
        let outages = self.outages();
        let mut found = names.iter().filter_map(|name| outages.get(clients.get(name)?.0));
        found.find(|outage| lasts(outage, after)).cloned()
    }

    /// Records the subscriptions that this member has in an InfluxDB.
    pub(crate) fn note_subscribed(&self, name: &str, sources: BTreeSet<Source>) {
        self.subscribed.lock().insert(name.into(), sources);
    }

    /// The InfluxDBs that have a subscription for these points, or have not been reached yet. If
    /// there is none, the points may come from the replication of the one that has their database.
    /// An InfluxDB is left out if such points have come during its latest outage.
    pub(crate) fn senders_of(&self, dbrp: &Dbrp) -> Vec<Str> {
        let mut names = self.possible_senders_of(dbrp);
        let bypasses = self.bypasses.lock();
        names.retain(|name| bypasses.get(name).is_none_or(|all| !all.confirmed.contains(dbrp)));
        names
    }

    fn possible_senders_of(&self, (database, policy): &Dbrp) -> Vec<Str> {
        let source = Source { database: database.to_string(), policy: policy.to_string() };
        let clients = self.now();
        let subscribed = self.subscribed.lock();
        let sends = |name: &&Str| subscribed.get(*name).is_none_or(|all| all.contains(&source));
        let names: Vec<Str> = clients.by_name.keys().filter(sends).cloned().collect();
        if names.is_empty() { Vec::from_iter(self.likeliest_for(database)) } else { names }
    }

    /// True if this member has a subscription for these points, over any protocol.
    pub(crate) fn is_subscribed(&self, (database, policy): &(Str, Str)) -> bool {
        let source = Source { database: database.to_string(), policy: policy.to_string() };
        self.subscribed.lock().values().any(|sources| sources.contains(&source))
    }

    /// Records the time of a write to a database that has no subscription.
    pub(crate) fn note_write(&self, dbrp: &Dbrp, arrived: Time) {
        for (name, outage) in self.outages().iter() {
            if outage.end.is_none() && outage.since.plus(LAST_WRITES) < arrived {
                let mut bypasses = self.bypasses.lock();
                bypasses.entry(name.clone()).or_default().unconfirmed.insert(dbrp.clone());
            }
        }
    }

    /// True if no other alert has been the first to tell this audience about the latest outage.
    pub(crate) fn claim_report(&self, audience: &Str, id: &Str) -> bool {
        self.reporters.lock().entry(audience.clone()).or_insert_with(|| id.clone()) == id
    }

    /// The name and error of each InfluxDB that is currently unreachable.
    pub fn away(&self) -> Vec<(String, String)> {
        let outages = self.outages();
        let away = outages.iter().filter(|(_, outage)| outage.end.is_none());
        away.map(|(name, outage)| (name.to_string(), outage.why.to_string())).collect()
    }

    /// For how long all InfluxDBs have been reachable. Zero if there are none.
    pub fn up_for(&self) -> Duration {
        if self.now().by_name.is_empty() {
            return Duration::ZERO;
        }
        let now = clock::now();
        let up_for = |outage: &Outage| now.since(outage.end.unwrap_or(now)).to_std();
        self.outages().values().map(up_for).fold(clock::elapsed(), Duration::min)
    }

    /// Records the [`InfluxDbs::up_for`] of another member.
    pub(crate) fn note_up_elsewhere(&self, up_for: Duration) {
        let now = clock::now();
        for outage in self.outages().values_mut() {
            if now.since(outage.reached_elsewhere).to_std() < up_for {
                outage.reached_elsewhere = now;
            }
        }
    }

    /// Records that an InfluxDB is reachable, or why it is not.
    fn note(&self, name: &Str, why: Option<&str>) {
        let now = clock::now();
        let mut outages = self.outages();
        let current = outages.get_mut(name).filter(|outage| outage.end.is_none());
        match (current, why) {
            (None, Some(why)) => {
                tracing::warn!(
                    service = "influxdb", cluster = %name, error = why,
                    "InfluxDB is unreachable: deadman alerts are suspended until it is back"
                );
                let outage =
                    Outage { since: now, reached_elsewhere: now, end: None, why: why.into() };
                outages.insert(name.clone(), outage);
                self.bypasses.lock().remove(name);
                self.reporters.lock().clear();
            }
            (Some(_), Some(_)) => {
                if let Some(bypass) = self.bypasses.lock().get_mut(name) {
                    bypass.confirmed.append(&mut bypass.unconfirmed);
                }
            }
            (Some(outage), None) => {
                tracing::info!(service = "influxdb", cluster = %name, "InfluxDB is back");
                outage.end = Some(now);
            }
            (None, None) => {}
        }
    }

    /// Records if this member is short of CPU.
    pub(crate) fn set_member_slow(&self, is_slow: bool) {
        self.is_member_slow.store(is_slow, Relaxed);
    }

    /// Records the result of a request.
    pub(super) fn note_answer<T>(&self, name: &Str, answer: &Result<T, Error>) {
        match answer {
            Err(error) if error.is_timeout() && self.is_member_slow.load(Relaxed) => {}
            Err(error) if error.is_outage() => self.note(name, Some(&error.to_string())),
            _ => self.note(name, None),
        }
    }
}

/// True if an outage was still going on after that time.
pub(crate) fn lasts(outage: &Outage, after: Time) -> bool {
    // An end in the future is from before the clock was set back.
    outage.end.is_none_or(|end| after < end && end <= clock::now())
}

/// Pings all InfluxDBs periodically.
pub async fn watch(influxdbs: Weak<InfluxDbs>) {
    while let Some(all) = influxdbs.upgrade() {
        let clients = all.now();
        all.outages().retain(|name, _| clients.by_name.contains_key(name));
        let mut checks = JoinSet::new();
        for (name, client) in clients.by_name.clone() {
            let all = all.clone();
            checks.spawn(async move { all.note_answer(&name, &client.ping().await) });
        }
        drop(all);
        checks.join_all().await;
        let is_any_away = influxdbs.upgrade().is_some_and(|all| !all.away().is_empty());
        tokio::time::sleep(if is_any_away { RETRY_INTERVAL } else { PING_INTERVAL }).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outages_are_found_by_time() {
        let influxdbs = InfluxDbs::default();
        let name = Str::from("a");
        let ask = |after| {
            influxdbs.outage(after).map(|outage| (outage.why.to_string(), outage.end.is_some()))
        };
        let before = clock::now();
        influxdbs.note(&name, None);
        assert_eq!(ask(before), None);
        influxdbs.note(&name, Some("refused"));
        influxdbs.note(&name, Some("late"));
        assert_eq!(ask(clock::now()), Some(("refused".to_owned(), false)));
        influxdbs.note(&name, None);
        assert_eq!(ask(before), Some(("refused".to_owned(), true)));
        assert_eq!(ask(clock::now()), None);
    }

    #[test]
    fn writes_that_come_in_the_middle_of_an_outage_do_not_pass_through_influxdb() {
        let name = Str::from("main");
        let dbrp = ("d".into(), "r".into());
        for (second, fails_again, is_sender) in
            [(1, true, true), (9, false, true), (9, true, false)]
        {
            let influxdbs = InfluxDbs::from_sections("[[influxdb]]\nname = 'main'\ndefault = true");
            influxdbs.note(&name, Some("refused"));
            influxdbs.note_write(&dbrp, clock::now().plus(model::Duration::from_secs(second)));
            influxdbs.note(&name, fails_again.then_some("refused"));
            assert_eq!(influxdbs.senders_of(&dbrp).contains(&name), is_sender, "{second} s");
        }
    }

    #[test]
    fn one_alert_reports_an_outage_to_each_audience() {
        let influxdbs = InfluxDbs::default();
        let claim =
            |(audience, id): (&str, &str)| influxdbs.claim_report(&audience.into(), &id.into());
        let claims = [("ops", "a"), ("ops", "b"), ("dev", "b"), ("ops", "a")];
        assert_eq!(claims.map(claim), [true, false, true, true]);
        influxdbs.note(&"main".into(), Some("refused"));
        assert!(claim(("ops", "b")), "the task of the other alert may be gone");
    }

    #[tokio::test]
    async fn a_member_does_not_take_its_own_slowness_for_an_outage() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let silent = format!("http://{}", listener.local_addr().expect("bound"));
        let closed = "http://127.0.0.1:1";
        let short = Some(Duration::from_millis(50));
        for (is_slow, url, timeout, is_outage) in [
            (false, &*silent, short, true),
            (true, &*silent, short, false),
            (true, closed, None, true),
        ] {
            let settings =
                influx::Settings { urls: vec![url.to_owned()], timeout, ..<_>::default() };
            let client = influx::Client::new(settings).expect("a client");
            let influxdbs = InfluxDbs::default();
            influxdbs.set_member_slow(is_slow);
            influxdbs.note_answer(&"a".into(), &client.query("", "SHOW DATABASES").await);
            assert_eq!(influxdbs.outage(Time(0)).is_some(), is_outage, "{is_slow}, {url}");
        }
    }

    #[test]
    fn an_outage_concerns_only_the_points_that_come_from_there() {
        let influxdbs = InfluxDbs::from_sections(
            "[[influxdb]]\nname = 'main'\ndefault = true\n[[influxdb]]\nname = 'far'\ndefault = false",
        );
        let is_suspended = |database: &str| {
            let senders = influxdbs.senders_of(&(database.into(), "r".into()));
            influxdbs.outage_of(&senders, Time(0)).is_some()
        };
        let only = |name: &str| [Source { database: name.into(), policy: "r".into() }].into();
        influxdbs.note_subscribed("main", only("a"));
        influxdbs.note(&"far".into(), Some("refused"));
        assert_eq!(["a", "b", "c"].map(is_suspended), [true; 3], "it may have any database");
        influxdbs.note_subscribed("far", only("b"));
        assert_eq!(["a", "b", "c"].map(is_suspended), [false, true, false]);
        influxdbs.note(&"main".into(), Some("refused"));
        assert_eq!(["a", "b", "c"].map(is_suspended), [true; 3]);
    }
}
