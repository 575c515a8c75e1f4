//! Asks InfluxDB for newer points while a database is silent. [`replica::WriteLog`] decides when,
//! and what follows. If they should have been pushed, the member begins to poll them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use engine::READ_OVERLAP;
use influx::Client;
use influx::stored_points::{Measurements, newest_of_each};
use model::{Str, Time};
use platform::system::clock;
use replica::{COMPARE_INTERVAL, Dbrp, Probe};
use rpc::WriteKind;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};

use super::Reader;
use crate::input::ingest::Ingest;
use crate::input::polling::{IN_BUFFER, Pollers};

/// A point that InfluxDB has stored reaches a healthy subscription within this time.
const IN_TRANSIT: Duration = Duration::from_millis(300);
/// The timers of tasks wait for a probe, so it ends after this time.
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// The delay after a probe is this many times as long as its queries took, which spares a large
/// InfluxDB.
const DELAY_FACTOR: u32 = 10;
/// A probe skips the stored points that came here ahead of their timestamps, but at most this many.
const MAX_EARLY: usize = 16;

#[derive(Clone)]
pub struct Prober {
    pub reader: Arc<Reader>,
    pub ingest: Arc<Ingest>,
}

impl Prober {
    /// Runs until it is aborted, and leaves the databases that are polled to `pollers`.
    pub async fn run(self, mut pollers: Pollers) {
        let mut ticks = interval(COMPARE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut probes = JoinSet::new();
        let mut probing = BTreeSet::new();
        // Since when tasks have read each database. Older points are not missing.
        let mut watched_since = BTreeMap::<Dbrp, Time>::new();
        let mut looked = clock::now();
        loop {
            ticks.tick().await;
            // A task that is new now may have run since the last look.
            let last_looked = std::mem::replace(&mut looked, clock::now());
            while let Some(Ok(dbrp)) = probes.try_join_next() {
                probing.remove(&dbrp);
            }
            let dbrps = self.ingest.wanted_dbrps();
            self.note_writes(&dbrps);
            let way = |dbrp: &Dbrp| Some((dbrp.clone(), self.reader.sources.way(dbrp)?));
            let ways: Vec<_> = dbrps.iter().filter_map(way).collect();
            let since = |dbrp: &Dbrp| watched_since.get(dbrp).copied().unwrap_or(last_looked);
            watched_since = dbrps.iter().map(|dbrp| (dbrp.clone(), since(dbrp))).collect();
            pollers.update(&watched_since);
            let due = self.ingest.write_log.write().watch(clock::instant(), &ways);
            for (dbrp, way) in ways {
                if due.contains(&dbrp) && probing.insert(dbrp.clone()) {
                    let since = watched_since[&dbrp];
                    probes.spawn(self.clone().probe(dbrp, way, since));
                }
            }
        }
    }

    /// Tells the InfluxDBs about the writes that may have come without them.
    fn note_writes(&self, dbrps: &[Dbrp]) {
        let influxdbs = &self.reader.sources.influxdbs;
        for dbrp in dbrps.iter().filter(|dbrp| !influxdbs.is_subscribed(dbrp)) {
            let last = self.ingest.write_log.read().last_write(dbrp);
            if let Some(last) = last {
                influxdbs.note_write(dbrp, last.with_wall(clock::both()).wall);
            }
        }
    }

    async fn probe(self, dbrp: Dbrp, way: WriteKind, since: Time) -> Dbrp {
        let began = Instant::now();
        let found = timeout(TIME_LIMIT, self.find_newer(&dbrp, since)).await.ok().flatten();
        let delay = (began.elapsed() * DELAY_FACTOR).min(TIME_LIMIT);
        let probe = match found {
            Some(found) if found.is_empty() => Probe::Nothing,
            Some(found) => self.confirm(&dbrp, way, &found).await,
            None if self.reader.sources.influxdbs.away().is_empty() => Probe::Nothing,
            None => Probe::Unreachable,
        };
        if probe == Probe::Gap && !self.reader.sources.has_subscription(&dbrp) {
            self.ingest.write_log.write().start_polling(&dbrp);
        } else {
            self.ingest.write_log.write().handle_probe(clock::instant(), &dbrp, probe);
        }
        sleep(delay).await;
        dbrp
    }

    /// Returns the measurements that have newer points than those that came here, with the newest
    /// time. Returns `None` if a query fails.
    async fn find_newer(&self, dbrp: &Dbrp, since: Time) -> Option<Vec<(Option<Str>, Time)>> {
        let mut found = Vec::new();
        let names = self.ingest.wanted_measurements(dbrp).into_iter();
        let all: Vec<_> = names.map(|name| Measurements { dbrp: dbrp.clone(), name }).collect();
        let Some(oldest) = all.iter().map(|wanted| self.known_until(wanted, since)).min() else {
            return Some(found);
        };
        let lag = all.iter().map(|wanted| self.lag(wanted)).max().unwrap_or_default();
        let times = oldest.max(clock::now().minus(READ_OVERLAP).minus(lag))..clock::now();
        for client in self.reader.clients(dbrp) {
            // Usually this one query shows that nothing is missing.
            let stored = newest_of_each(&all, &client, &times).await.ok()?;
            for wanted in &all {
                let newest = match &wanted.name {
                    Some(name) => stored.get(&**name),
                    None => stored.values().max(),
                };
                if newest > Some(&self.known_until(wanted, since)) {
                    let unknown = self.newest_unknown(wanted, &client, since).await.ok()?;
                    found.extend(unknown.map(|time| (wanted.name.clone(), time)));
                }
            }
        }
        Some(found)
    }

    /// The points up to this time came here, or are older than the tasks.
    fn known_until(&self, measurements: &Measurements, since: Time) -> Time {
        let newest = self.ingest.newest.get(&measurements.dbrp, measurements.name.as_ref());
        let since = since.minus(self.lag(measurements));
        newest.map_or(since, |time| time.max(since))
    }

    fn lag(&self, Measurements { dbrp, name }: &Measurements) -> model::Duration {
        self.ingest.newest.lag(dbrp, name.as_ref(), clock::now())
    }

    async fn newest_unknown(
        &self,
        measurements: &Measurements,
        client: &Client,
        since: Time,
    ) -> Result<Option<Time>, String> {
        let known = &self.ingest.newest;
        let dbrp = &measurements.dbrp;
        let name = measurements.name.as_ref();
        let after = self.known_until(measurements, since);
        let mut times = after.plus(model::Duration(1))..clock::now();
        let mut early = None;
        for _ in 0..MAX_EARLY {
            let Some(time) = measurements.newest(client, &times).await? else { break };
            if !known.came_early(dbrp, name, time) {
                return Ok(Some(time));
            }
            times.end = time;
            early = early.or(Some(time));
        }
        if let Some(time) = early {
            known.advance(dbrp, name, time);
        }
        Ok(None)
    }

    /// Waits for the points that were `found` in InfluxDB. There is a gap unless they arrive.
    async fn confirm(&self, dbrp: &Dbrp, way: WriteKind, found: &[(Option<Str>, Time)]) -> Probe {
        let newest = &self.ingest.newest;
        let is_buffered = way != WriteKind::Subscription;
        let deadline = Instant::now() + if is_buffered { IN_BUFFER } else { IN_TRANSIT };
        let is_known = || self.ingest.write_log.read().is_broken(dbrp);
        loop {
            sleep(IN_TRANSIT).await;
            if found.iter().all(|(name, time)| newest.get(dbrp, name.as_ref()) >= Some(*time)) {
                return Probe::Nothing;
            }
            if is_known() || deadline <= Instant::now() {
                break;
            }
        }
        if !is_known() {
            let (database, policy) = dbrp;
            let text =
                "InfluxDB has points that did not come here: reading them until they do again";
            tracing::warn!(service = "influxdb", %database, retention_policy = %policy, "{text}");
        }
        // The next probe looks for points after these.
        for (name, time) in found {
            newest.advance(dbrp, name.as_ref(), *time);
        }
        Probe::Gap
    }
}
