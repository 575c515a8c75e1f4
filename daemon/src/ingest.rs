//! Routes written points to the tasks that want them.

pub(crate) mod loopback_quota;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::{Index, TaskKey};
use model::line::{self, Interner, LineErrors, Precision, Selection, Wanted};
use model::{Point, Str, Time};
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;
use tokio::time::Instant;

use self::loopback_quota::LoopbackQuota;
use crate::clock;
use crate::workers::feed::{Feed, WRITE_TIMEOUT};
use crate::workers::{Job, LoopbackPoints, POINT_BYTES, Worker};

/// Size of the interner pool: one for each write that is likely to run concurrently.
const INTERNERS: usize = 8;

/// Maximum number of (database, retention policy, measurement) counters. Further measurements count under `""`.
const COUNTED: usize = 10_000;

/// Where the points of a running task go.
#[derive(Clone)]
pub(crate) struct Target {
    pub(crate) worker: Worker,
    pub(crate) feed: Arc<Feed>,
}

/// Parses writes and hands points to tasks.
#[derive(Default)]
pub(crate) struct Ingest {
    default_retention_policy: String,
    routes: RwLock<Routes>,
    interners: Mutex<Vec<Interner>>,
    /// The memory that each interner may take.
    interner_bytes: Option<usize>,
    received: Mutex<BTreeMap<(Str, Str, Str), u64>>,
    /// Databases for which the warning about a missing retention policy has been logged.
    logged: Mutex<BTreeSet<Str>>,
    /// Signalled whenever `received` gets a new key.
    first_points: watch::Sender<()>,
    pub(crate) loopback_quota: Arc<LoopbackQuota>,
}

/// Points for one task.
type Share = (Target, TaskKey, Arc<[Arc<Point>]>);

#[derive(Default)]
struct Routes {
    index: Index,
    targets: BTreeMap<TaskKey, Target>,
}

impl Ingest {
    pub(crate) fn new(default_retention_policy: &str) -> Self {
        Self { default_retention_policy: default_retention_policy.to_owned(), ..Self::default() }
    }

    /// Bounds the memory of the parser's caches.
    pub(crate) fn with_cache_bytes(self, bytes: usize) -> Self {
        Self { interner_bytes: Some(bytes / INTERNERS), ..self }
    }

    /// Starts routing matching points to a task.
    pub(crate) fn connect(
        &self,
        key: TaskKey,
        dbrps: &[(Str, Str)],
        wanted: &[engine::Filter],
        target: Target,
    ) {
        let mut routes = self.routes.write();
        routes.index.insert(key, dbrps, wanted);
        routes.targets.insert(key, target);
    }

    /// Stops routing points to a task.
    pub(crate) fn disconnect(&self, key: TaskKey) {
        let mut routes = self.routes.write();
        routes.index.remove(key);
        routes.targets.remove(&key);
    }

    /// The tag conditions under which the task is indexed.
    pub(crate) fn conditions(&self, key: TaskKey) -> BTreeSet<String> {
        self.routes.read().index.conditions(key)
    }

    /// Ingests a body of line protocol and returns the number of points. One invalid line rejects the whole
    /// body. Points without a timestamp get `now`.
    pub(crate) async fn write(
        &self,
        database: &str,
        retention_policy: &str,
        precision: Precision,
        now: Time,
        body: impl AsRef<[u8]>,
    ) -> Result<usize, LineErrors> {
        let policy = match retention_policy {
            "" => self.default_retention_policy.as_str(),
            given => given,
        };
        let (database, policy) = (Str::from(database), Str::from(policy));
        let Selection { points, measurements, .. } =
            self.parse(&database, &policy, precision, now, body.as_ref())?;
        let taken: usize = measurements.iter().map(|measurement| measurement.lines).sum();
        let bytes = body.as_ref().len() * points.len() / taken.max(1);
        // Free the body before waiting for slow tasks.
        drop(body);
        self.count(&database, &policy, measurements.iter().map(|m| (&m.name, m.lines)));
        if retention_policy.is_empty()
            && let Some(warning) = self.missed(&database, &policy)
        {
            tracing::warn!(service = "http", "{warning}");
        }
        self.distribute(&database, &policy, points, bytes).await;
        Ok(taken)
    }

    /// Returns a warning, once per database, if points without a retention policy reach no task because the
    /// tasks use a different policy.
    fn missed(&self, database: &Str, policy: &Str) -> Option<String> {
        let routes = self.routes.read();
        if routes.index.matches(database, policy).is_some() {
            return None;
        }
        let wanted: Vec<&str> = routes.index.policies(database).into_iter().map(|p| &**p).collect();
        let one = wanted.first()?;
        let mut logged = self.logged.lock();
        if logged.len() >= COUNTED || !logged.insert(database.clone()) {
            return None;
        }
        Some(format!(
            "points for database {database:?} have no retention policy and default to {policy:?}, but its tasks \
             only read {wanted:?}. Write with rp={one}, or set \
             default-retention-policy = {one:?} at the top of kapacitor.conf"
        ))
    }

    /// Builds only the points that some task wants. Defining a task blocks until parsing is done.
    fn parse(
        &self,
        database: &Str,
        policy: &Str,
        precision: Precision,
        now: Time,
        body: &[u8],
    ) -> Result<Selection, LineErrors> {
        let no_tasks = |_: &Str| false;
        let routes = self.routes.read();
        let wanted: &dyn Wanted = match routes.index.matches(database, policy) {
            Some(matches) => matches,
            None => &no_tasks,
        };
        let pooled = self.interners.lock().pop();
        let mut interner =
            pooled.or_else(|| self.interner_bytes.map(Interner::within)).unwrap_or_default();
        let selection = line::select(body, now, precision, &mut interner, database, policy, wanted);
        drop(routes);
        let mut kept = self.interners.lock();
        if kept.len() < INTERNERS {
            kept.push(interner);
        }
        selection
    }

    /// Ingests points from `kapacitorLoopback`.
    pub(crate) async fn take_back(&self, written: LoopbackPoints, bytes: usize) {
        let LoopbackPoints { database, retention_policy, points } = written;
        let runs = points.chunk_by(|a, b| Arc::ptr_eq(&a.name, &b.name));
        self.count(&database, &retention_policy, runs.map(|run| (&run[0].name, run.len())));
        self.distribute(&database, &retention_policy, points, bytes).await;
    }

    /// True if any task reads this database and retention policy.
    pub(crate) fn is_wanted(&self, database: &Str, policy: &Str) -> bool {
        let routes = self.routes.read();
        routes.index.matches(database, policy).is_some()
    }

    /// Ingests points that the member generates itself. They are not counted as received.
    pub(crate) async fn take_own(&self, database: &Str, policy: &Str, points: Vec<Arc<Point>>) {
        self.distribute(database, policy, points, 0).await;
    }

    /// Validates a body without ingesting it.
    pub(crate) fn check(body: &[u8]) -> Result<(), LineErrors> {
        let nowhere = Str::from("");
        let (precision, mut interner) = (Precision::default(), Interner::new());
        let no_tasks = |_: &Str| false;
        line::select(body, clock::now(), precision, &mut interner, &nowhere, &nowhere, &no_tasks)
            .map(|_| ())
    }

    /// Passes points to the tasks that want them. `bytes` is their approximate size as line protocol, which
    /// is used to estimate their size in memory.
    async fn distribute(
        &self,
        database: &Str,
        policy: &Str,
        points: Vec<Arc<Point>>,
        bytes: usize,
    ) {
        let (each, until) =
            (POINT_BYTES.max(bytes / points.len().max(1)), Instant::now() + WRITE_TIMEOUT);
        // Serve the tasks that keep up before waiting for those that do not.
        let mut full = Vec::new();
        for (target, key, points) in self.shares(database, policy, points) {
            let bytes = points.len() * each;
            if target.feed.admit_now(bytes) {
                target.worker.give(Job::Points { key, points, bytes });
            } else {
                full.push((target, key, points, bytes));
            }
        }
        for (target, key, points, bytes) in full {
            if target.feed.admit(bytes, points.len(), until).await {
                target.worker.give(Job::Points { key, points, bytes });
            }
        }
    }

    /// Splits the points by task.
    fn shares(&self, database: &Str, policy: &Str, points: Vec<Arc<Point>>) -> Vec<Share> {
        let routes = self.routes.read();
        let Some(matches) = routes.index.matches(database, policy) else { return Vec::new() };
        let share = |(key, points)| Some((routes.targets.get(&key)?.clone(), key, points));
        matches.share(points).into_iter().filter_map(share).collect()
    }

    /// Counts points by measurement.
    fn count<'a>(
        &self,
        database: &Str,
        policy: &Str,
        points: impl Iterator<Item = (&'a Str, usize)>,
    ) {
        let mut received = self.received.lock();
        for (measurement, number) in points {
            let mut key = (database.clone(), policy.clone(), measurement.clone());
            if received.len() >= COUNTED && !received.contains_key(&key) {
                key.2 = "".into();
            }
            let count = received.entry(key).or_insert_with(|| {
                self.first_points.send_replace(());
                0
            });
            *count += number as u64;
        }
    }

    /// True if points for any of these databases and retention policies have arrived since the start.
    pub(crate) fn has_received(&self, dbrps: &[(Str, Str)]) -> bool {
        let received = self.received.lock();
        dbrps.iter().any(|(database, policy)| {
            let first = received.range((database.clone(), policy.clone(), "".into())..).next();
            first.is_some_and(|((db, rp, _), _)| (db, rp) == (database, policy))
        })
    }

    /// Waits until [`Self::has_received`] is true.
    pub(crate) async fn wait_for_points(&self, dbrps: &[(Str, Str)]) {
        let mut changes = self.first_points.subscribe();
        while !self.has_received(dbrps) && changes.changed().await.is_ok() {}
    }

    /// Points received by (database, retention policy, measurement).
    pub(crate) fn received(&self) -> BTreeMap<(Str, Str, Str), u64> {
        self.received.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_retention_policy_is_reported_once_per_database() {
        let ingest = Ingest::new("");
        let pair = |db: &str, policy: &str| (Str::from(db), Str::from(policy));
        let wanted = [engine::Filter::default()];
        let tasks = [[pair("lab", "autogen")], [pair("here", "")], [pair("lab", "week")]];
        for (key, dbrps) in (1..).map(TaskKey).zip(&tasks) {
            ingest.routes.write().index.insert(key, dbrps, &wanted);
        }
        let missed = |db: &str| ingest.missed(&db.into(), &"".into());
        let text = missed("lab").expect("its points reach no task");
        assert!(text.contains("its tasks only read [\"autogen\", \"week\"]. Write"), "{text}");
        for database in ["lab", "here", "nobody's"] {
            assert_eq!(missed(database), None, "{database}");
        }
    }

    #[tokio::test]
    async fn points_of_further_measurements_are_counted_together() {
        let ingest = Ingest::new("autogen");
        let lines: Vec<String> = (0..COUNTED + 5).map(|n| format!("m{n} v=1 1\n")).collect();
        ingest.write("d", "r", Precision::default(), Time(0), lines.concat()).await.expect("valid");
        let received = ingest.received();
        assert_eq!(received.len(), COUNTED + 1);
        assert_eq!(received[&("d".into(), "r".into(), "".into())], 5);
    }
}
