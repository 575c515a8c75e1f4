//! From a write to the tasks that want its points.

pub(crate) mod loopback_quota;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use engine::{Index, TaskKey};
use model::line::{self, Interner, LineErrors, Precision, Selection, Wanted};
use model::{Point, Str, Time};
use tokio::time::Instant;

use self::loopback_quota::LoopbackQuota;
use crate::clock;
use crate::workers::feed::{Feed, WRITE_TIMEOUT};
use crate::workers::{Job, POINT_BYTES, Worker, Written};

/// Interners kept for later writes: one for each write that may run at once without a wait.
const INTERNERS: usize = 8;

/// (database, retention policy, measurement) counted apart; further ones count under `""`.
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
    received: Mutex<BTreeMap<(Str, Str, Str), u64>>,
    /// Databases of which it was said that their points reach no task.
    told: Mutex<BTreeSet<Str>>,
    /// What tasks write back.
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

    /// From now on the task gets the points it wants.
    pub(crate) fn connect(
        &self,
        key: TaskKey,
        dbrps: &[(Str, Str)],
        wanted: &[engine::Filter],
        target: Target,
    ) {
        let mut routes = self.routes.write().unwrap_or_else(PoisonError::into_inner);
        routes.index.insert(key, dbrps, wanted);
        routes.targets.insert(key, target);
    }

    /// The task gets no more points.
    pub(crate) fn disconnect(&self, key: TaskKey) {
        let mut routes = self.routes.write().unwrap_or_else(PoisonError::into_inner);
        routes.index.remove(key);
        routes.targets.remove(&key);
    }

    /// By which conditions on tags the task is found.
    pub(crate) fn conditions(&self, key: TaskKey) -> BTreeSet<String> {
        self.routes.read().unwrap_or_else(PoisonError::into_inner).index.conditions(key)
    }

    /// Takes a body of line protocol; how many points it held. One bad line refuses all of it. Points without a time get
    /// `now`.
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
        // Tasks may have to be waited for: the body need not.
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

    /// What to say once of a database whose points come without a retention policy, while its tasks want
    /// those of another one.
    fn missed(&self, database: &Str, policy: &Str) -> Option<String> {
        let routes = self.routes.read().unwrap_or_else(PoisonError::into_inner);
        if routes.index.matches(database, policy).is_some() {
            return None;
        }
        let wanted: Vec<&str> = routes.index.policies(database).into_iter().map(|p| &**p).collect();
        let one = wanted.first()?;
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        if told.len() >= COUNTED || !told.insert(database.clone()) {
            return None;
        }
        Some(format!(
            "points for database {database:?} come without a retention policy and count as {policy:?}: no task \
             gets them, for its tasks take those of {wanted:?}. Write with rp={one}, or set \
             default-retention-policy = {one:?} at the top of kapacitor.conf"
        ))
    }

    /// Builds only points that a task wants. Tasks that are defined meanwhile wait for it.
    fn parse(
        &self,
        database: &Str,
        policy: &Str,
        precision: Precision,
        now: Time,
        body: &[u8],
    ) -> Result<Selection, LineErrors> {
        let nobody = |_: &Str| false;
        let routes = self.routes.read().unwrap_or_else(PoisonError::into_inner);
        let wanted: &dyn Wanted = match routes.index.matches(database, policy) {
            Some(matches) => matches,
            None => &nobody,
        };
        let mut interner = self.interners.lock().pop().unwrap_or_default();
        let selection = line::select(body, now, precision, &mut interner, database, policy, wanted);
        drop(routes);
        let mut kept = self.interners.lock();
        if kept.len() < INTERNERS {
            kept.push(interner);
        }
        selection
    }

    /// Takes points that a task writes back.
    pub(crate) async fn take_back(&self, written: Written, bytes: usize) {
        let Written { database, retention_policy, points } = written;
        let runs = points.chunk_by(|a, b| Arc::ptr_eq(&a.name, &b.name));
        self.count(&database, &retention_policy, runs.map(|run| (&run[0].name, run.len())));
        self.distribute(&database, &retention_policy, points, bytes).await;
    }

    /// Whether any task gets points of this pair.
    pub(crate) fn is_wanted(&self, database: &Str, policy: &Str) -> bool {
        let routes = self.routes.read().unwrap_or_else(PoisonError::into_inner);
        routes.index.matches(database, policy).is_some()
    }

    /// Takes points that the member makes itself; they are not counted as received.
    pub(crate) async fn take_own(&self, database: &Str, policy: &Str, points: Vec<Arc<Point>>) {
        self.distribute(database, policy, points, 0).await;
    }

    /// Whether a body would be taken: for a write that is refused for another reason.
    pub(crate) fn check(body: &[u8]) -> Result<(), LineErrors> {
        let nowhere = Str::from("");
        let (precision, mut interner) = (Precision::default(), Interner::new());
        let nobody = |_: &Str| false;
        line::select(body, clock::now(), precision, &mut interner, &nowhere, &nowhere, &nobody)
            .map(|_| ())
    }

    /// Gives points to the tasks that want them. `bytes` is about what all of them came as: long lines make
    /// large points.
    async fn distribute(
        &self,
        database: &Str,
        policy: &Str,
        points: Vec<Arc<Point>>,
        bytes: usize,
    ) {
        let (each, until) =
            (POINT_BYTES.max(bytes / points.len().max(1)), Instant::now() + WRITE_TIMEOUT);
        // Tasks that keep up get theirs before anybody waits for those that do not.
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

    /// Which task gets which of the points.
    fn shares(&self, database: &Str, policy: &Str, points: Vec<Arc<Point>>) -> Vec<Share> {
        let routes = self.routes.read().unwrap_or_else(PoisonError::into_inner);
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
        let mut received = self.received.lock().unwrap_or_else(PoisonError::into_inner);
        for (measurement, number) in points {
            let mut key = (database.clone(), policy.clone(), measurement.clone());
            if received.len() >= COUNTED && !received.contains_key(&key) {
                key.2 = "".into();
            }
            *received.entry(key).or_default() += number as u64;
        }
    }

    /// Points received by (database, retention policy, measurement).
    pub(crate) fn received(&self) -> BTreeMap<(Str, Str, Str), u64> {
        self.received.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_without_a_policy_that_miss_their_tasks_are_told_once_for_each_database() {
        let ingest = Ingest::new("");
        let pair = |db: &str, policy: &str| (Str::from(db), Str::from(policy));
        let wanted = [engine::Filter::default()];
        let tasks = [[pair("lab", "autogen")], [pair("here", "")], [pair("lab", "week")]];
        for (key, dbrps) in (1..).map(TaskKey).zip(&tasks) {
            ingest.routes.write().expect("free").index.insert(key, dbrps, &wanted);
        }
        let missed = |db: &str| ingest.missed(&db.into(), &"".into());
        let text = missed("lab").expect("its points reach no task");
        assert!(text.contains("its tasks take those of [\"autogen\", \"week\"]. Write"), "{text}");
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
