//! Detects InfluxDB outages, so that `deadman` does not report every host as silent.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use engine::Outage;
use influx::Error;
use model::{Str, Time};
use parking_lot::MutexGuard;
use tokio::task::JoinSet;

use super::InfluxDbs;
use crate::system::clock;

/// Interval between pings.
const PAUSE: Duration = Duration::from_secs(2);

impl InfluxDbs {
    /// The latest outage of each InfluxDB, by name.
    fn outages(&self) -> MutexGuard<'_, BTreeMap<Str, Outage>> {
        self.outages.lock()
    }

    /// An outage that was still going on after `after`, if any.
    pub(crate) fn outage(&self, after: Time) -> Option<Outage> {
        let outages = self.outages();
        // An end in the future is from before the clock was set back.
        let matters = |end| after < end && end <= clock::now();
        outages.values().find(|outage| outage.end.is_none_or(matters)).cloned()
    }

    /// The name and error of each InfluxDB that is currently unreachable.
    pub(crate) fn away(&self) -> Vec<(String, String)> {
        let outages = self.outages();
        let away = outages.iter().filter(|(_, outage)| outage.end.is_none());
        away.map(|(name, outage)| (name.to_string(), outage.why.to_string())).collect()
    }

    /// For how long all InfluxDBs have been reachable. Zero if there are none.
    pub(crate) fn up_for(&self) -> Duration {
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
            }
            (Some(outage), None) => {
                tracing::info!(service = "influxdb", cluster = %name, "InfluxDB is back");
                outage.end = Some(now);
            }
            _ => {}
        }
    }

    /// Records the result of a request.
    pub(super) fn note_answer<T>(&self, name: &Str, answer: &Result<T, Error>) {
        match answer {
            // 502 to 504 come from a proxy.
            Err(error @ (Error::Unreachable { .. } | Error::Refused { status: 502..=504, .. })) => {
                self.note(name, Some(&error.to_string()));
            }
            _ => self.note(name, None),
        }
    }
}

/// Pings all InfluxDBs periodically.
pub(crate) async fn watch(influxdbs: Weak<InfluxDbs>) {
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
        tokio::time::sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outages_are_found_by_time() {
        let influxdbs = InfluxDbs::default();
        let name = Str::from("a");
        let ask = |after| influxdbs.outage(after).map(|it| (it.why.to_string(), it.end.is_some()));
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
}
