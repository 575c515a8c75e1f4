//! Logs writes, and routes their points to the tasks that want them.

mod invalid_lines;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash as _, Hasher as _};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};

use engine::{Index, TaskKey};
use model::line_protocol::{self, Interner, LineErrors, Precision, Selection, Wanted};
use model::{Dbrp, Point, Str, Tags, Time, Value};
use parking_lot::{Mutex, RwLock, RwLockWriteGuard};
use platform::system::clock;
use replica::{Instant, Logged, Points, Polled, WriteLog, fingerprint};
use rpc::{LogPosition, WriteKind};
use rustc_hash::FxHasher;
use sources::{Found, PointCounts};
use tokio::time::timeout;

use self::invalid_lines::InvalidLines;
use super::loopback::quota::LoopbackQuota;
use super::loopback::{LoopbackPoints, POINT_BYTES};
use super::refused_writes::RefusedWrites;
use super::task_queue::{Admission, TaskQueue, WRITE_TIMEOUT};
use super::write_log::SharedLog;
use crate::influxdb::SharedSources;

/// Size of the interner pool: one for each write that is likely to run concurrently.
static INTERNERS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(8, |cores| cores.get().min(8)));

/// A poll reaches tasks in writes of at most this many points, so that full queues can slow it down.
const POLLED_WRITE_POINTS: usize = 5_000;

/// Takes the points of tasks: a worker, or a recording. Its methods must not block.
pub trait Inbox: Send + Sync {
    /// Takes points that the queue of the task has admitted.
    fn take(&self, key: TaskKey, points: Points);
    /// Takes the points of one write for several tasks, so that a thread need only be woken once.
    fn take_all(&self, shares: Vec<(TaskKey, Points)>) {
        for (key, points) in shares {
            self.take(key, points);
        }
    }
    /// Notes that the queue of the task has dropped points.
    fn note_dropped(&self, key: TaskKey);
}

/// Where the points of a running task go.
#[derive(Clone)]
pub struct Target {
    pub inbox: Arc<dyn Inbox>,
    pub queue: Arc<TaskQueue>,
}

/// A reader of points that is not a task. It is disconnected when this is dropped.
pub struct Tap {
    ingest: Arc<Ingest>,
    key: TaskKey,
}

impl Drop for Tap {
    fn drop(&mut self) {
        self.ingest.disconnect(self.key);
    }
}

/// Parses writes and hands points to tasks.
#[derive(Default)]
pub struct Ingest {
    default_retention_policy: String,
    routes: RwLock<Routes>,
    interners: Mutex<Vec<Interner>>,
    /// The memory that each interner may take.
    interner_bytes: Option<usize>,
    pub sources: SharedSources,
    pub poll_counts: ReadCounts,
    pub check_counts: ReadCounts,
    /// The number of points that checks have found missing.
    pub points_recovered: AtomicU64,
    pub invalid_lines: InvalidLines,
    pub refused: Arc<RefusedWrites>,
    /// Databases for which the warning about a missing retention policy has been logged.
    logged: Mutex<BTreeSet<Str>>,
    pub write_log: Arc<SharedLog>,
    /// Held while a write is logged and passed on, so that tasks get writes in the order of the
    /// log.
    order: Mutex<()>,
    /// Shared by the writes that are between parsing and the log: see [`Ingest::hold_writes`].
    under_way: RwLock<()>,
    pub loopback_quota: Arc<LoopbackQuota>,
}

/// What all polls, or all checks, have cost.
#[derive(Default)]
pub struct ReadCounts {
    pub queries: AtomicU64,
    /// The number of points that the queries have returned, new or not.
    pub points_read: AtomicU64,
}

/// The outcome of a write.
pub struct Written {
    /// The number of valid lines, all of which were accepted.
    pub points: usize,
    pub errors: LineErrors,
}

#[derive(Default)]
struct Routes {
    index: Index,
    targets: BTreeMap<TaskKey, Target>,
}

/// The points of one write for the tasks that share an inbox.
struct Parcel<'a> {
    inbox: &'a Arc<dyn Inbox>,
    shares: Vec<(TaskKey, Points)>,
}

impl Ingest {
    pub fn new(default_retention_policy: &str, write_log: Arc<SharedLog>) -> Self {
        Self {
            default_retention_policy: default_retention_policy.to_owned(),
            write_log,
            ..Self::default()
        }
    }

    /// Tells these sources about all writes.
    pub fn with_sources(self, sources: SharedSources) -> Self {
        Self { sources, ..self }
    }

    /// Bounds the memory of the parser's caches.
    pub fn with_cache_bytes(self, bytes: usize) -> Self {
        Self { interner_bytes: Some(bytes / *INTERNERS), ..self }
    }

    /// Waits until the writes that are under way are logged, and holds up new ones while the guard
    /// lives. A task that is connected meanwhile gets all writes that are not in the log yet.
    pub(crate) fn hold_writes(&self) -> RwLockWriteGuard<'_, ()> {
        self.under_way.write()
    }

    /// Starts routing matching points to a task.
    pub(crate) fn connect(
        &self,
        key: TaskKey,
        dbrps: &[Dbrp],
        wanted: &[engine::Filter],
        target: Target,
    ) {
        let mut routes = self.routes.write();
        let mut partly_read = Vec::new();
        for dbrp in dbrps {
            let Some(read) = routes.index.matches(&dbrp.db, &dbrp.rp) else { continue };
            let names = wanted.iter().map(|filter| &filter.measurement);
            let names = names.filter(|name| read.measurement(name).is_none());
            partly_read.extend(names.map(|name| (dbrp, (!name.is_empty()).then(|| name.clone()))));
        }
        routes.index.insert(key, dbrps, wanted);
        routes.targets.insert(key, target);
        drop(routes);

        for (dbrp, measurement) in partly_read {
            self.sources.write().handle_more_series(clock::now(), dbrp, measurement);
        }
    }

    /// Like `connect`, for as long as the result lives.
    pub fn tap(
        self: &Arc<Self>,
        key: TaskKey,
        dbrps: &[Dbrp],
        wanted: &[engine::Filter],
        target: Target,
    ) -> Tap {
        self.connect(key, dbrps, wanted, target);
        Tap { ingest: self.clone(), key }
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

    /// Ingests the valid lines of a body of line protocol. Points without a timestamp get `now`.
    pub(crate) async fn write(
        &self,
        kind: WriteKind,
        database: &str,
        retention_policy: &str,
        precision: Precision,
        now: Time,
        body: impl AsRef<[u8]>,
    ) -> Written {
        let (written, full) = self.route(kind, database, retention_policy, precision, now, body);
        wait_for_room(full).await;
        written
    }

    /// The part of [`Self::write`] that waits for no task. It also returns the queues that are
    /// full.
    fn route(
        &self,
        kind: WriteKind,
        database: &str,
        retention_policy: &str,
        precision: Precision,
        now: Time,
        body: impl AsRef<[u8]>,
    ) -> (Written, Vec<Arc<TaskQueue>>) {
        let _under_way = self.under_way.read();
        let dbrp = self.dbrp(database, retention_policy);
        let Dbrp { db: database, rp: policy } = &dbrp;
        let selection = self.parse(database, policy, precision, now, body.as_ref());
        self.sources.write().handle_write(clock::both(), &dbrp, kind, &selection);
        let Selection { points, measurements, uses_default_time, errors, .. } = selection;
        let taken: usize = measurements.iter().map(|measurement| measurement.lines).sum();
        let bytes = body.as_ref().len() * points.len() / taken.max(1);
        let seed = precision.nanos() ^ if uses_default_time { now.0 } else { 0 };
        let write = self.is_logged(&dbrp).then(|| fingerprint(&dbrp, seed as u64, body.as_ref()));
        // The body may be large, and passing its points on takes time.
        drop(body);
        self.count(&dbrp, measurements.iter().map(|counted| (&counted.name, counted.lines)));
        if retention_policy.is_empty()
            && let Some(warning) = self.missed(database, policy)
        {
            tracing::warn!(service = "http", "{warning}");
        }
        let full = write.map(|write| {
            self.distribute(&dbrp, points, bytes, |log, now| log.add(now, &dbrp, kind, write))
        });
        (Written { points: taken, errors }, full.unwrap_or_default())
    }

    /// The destination of a write, whose retention policy may be empty.
    fn dbrp(&self, database: &str, retention_policy: &str) -> Dbrp {
        let policy = match retention_policy {
            "" => self.default_retention_policy.as_str(),
            given => given,
        };
        let dbrp = Dbrp::new(database, policy);
        // In Kapacitor 1.8, a task can read the empty retention policy.
        if !policy.is_empty() || self.is_wanted(&dbrp.db, &dbrp.rp) {
            return dbrp;
        }
        Dbrp::new(dbrp.db, self.sources.read().default_policy(database).unwrap_or("autogen"))
    }

    /// Ingests the points of a poll, which must be in order of time.
    pub(crate) async fn take_polled(&self, dbrp: &Dbrp, polled: Polled, points: &[Arc<Point>]) {
        for write in points.chunks(POLLED_WRITE_POINTS) {
            let add = |log: &mut WriteLog, now| log.add_polled(now, dbrp, polled);
            wait_for_room(self.distribute(dbrp, write.to_vec(), 0, add)).await;
        }
    }

    /// Ingests the points that a check has found missing, which must be in order of time.
    pub(crate) async fn take_recovered(&self, dbrp: &Dbrp, points: &[Arc<Point>]) {
        self.points_recovered.fetch_add(points.len() as u64, Relaxed);
        for write in points.chunks(POLLED_WRITE_POINTS) {
            let add = |log: &mut WriteLog, now| log.add_recovered(now, dbrp);
            wait_for_room(self.distribute(dbrp, write.to_vec(), 0, add)).await;
        }
    }

    /// True if the writes to a database go into the log. A task that moves here takes only a state
    /// that includes all logged writes, so those that members compare count even without a reader.
    fn is_logged(&self, dbrp: &Dbrp) -> bool {
        self.is_wanted(&dbrp.db, &dbrp.rp) || self.write_log.read().is_logged(dbrp)
    }

    /// Returns a warning, once per database, if points without a retention policy reach no task
    /// because the tasks use a different policy.
    fn missed(&self, database: &Str, policy: &Str) -> Option<String> {
        let routes = self.routes.read();
        if routes.index.matches(database, policy).is_some() {
            return None;
        }
        let wanted: Vec<&str> = routes.index.policies(database).into_iter().map(|p| &**p).collect();
        let one = wanted.first()?;
        if !self.logged.lock().insert(database.clone()) {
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
    ) -> Selection {
        let no_tasks = |_: &Str| false;
        let routes = self.routes.read();
        let wanted: &dyn Wanted = match routes.index.matches(database, policy) {
            Some(matches) => matches,
            None => &no_tasks,
        };
        let pooled = self.interners.lock().pop();
        let mut interner =
            pooled.or_else(|| self.interner_bytes.map(Interner::within)).unwrap_or_default();
        let mut selection =
            line_protocol::select(body, now, precision, &mut interner, database, policy, wanted);
        drop(routes);
        influx::statistics::hide_tokens(&mut selection.points);
        let mut kept = self.interners.lock();
        if kept.len() < *INTERNERS {
            kept.push(interner);
        }
        selection
    }

    /// Ingests points from `kapacitorLoopback`.
    pub(crate) async fn take_back(&self, written: LoopbackPoints, bytes: usize) {
        let LoopbackPoints { database, retention_policy, points } = written;
        let runs = points.chunk_by(|a, b| Arc::ptr_eq(&a.name, &b.name));
        let dbrp = Dbrp::new(database, retention_policy);
        self.count(&dbrp, runs.map(|run| (&run[0].name, run.len())));
        self.distribute_own(dbrp, points, bytes).await;
    }

    /// True if any task reads this database and retention policy.
    pub fn is_wanted(&self, database: &Str, policy: &Str) -> bool {
        let routes = self.routes.read();
        routes.index.matches(database, policy).is_some()
    }

    /// True if any task reads this series.
    pub(crate) fn is_series_wanted(
        &self,
        Dbrp { db: database, rp: policy }: &Dbrp,
        name: &Str,
        tags: &Tags,
    ) -> bool {
        let routes = self.routes.read();
        routes.index.matches(database, policy).is_some_and(|wanted| wants(wanted, name, tags))
    }

    /// Drops the points of a poll that no task reads.
    pub(crate) fn keep_wanted(&self, Dbrp { db: database, rp: policy }: &Dbrp, found: &mut Found) {
        let routes = self.routes.read();
        let wanted = routes.index.matches(database, policy);
        found.retain(|point| wanted.is_some_and(|wanted| wants(wanted, &point.name, &point.tags)));
    }

    /// The series of a measurement that tasks read, as in [`model::Extent::series`].
    pub(crate) fn wanted_series(&self, dbrp: &Dbrp, name: &Str) -> Vec<Tags> {
        let routes = self.routes.read();
        routes.index.matches(&dbrp.db, &dbrp.rp).map_or_default(|wanted| wanted.wanted_series(name))
    }

    /// The databases and retention policies that tasks read.
    pub fn wanted_dbrps(&self) -> Vec<Dbrp> {
        self.routes.read().index.pairs().cloned().collect()
    }

    /// The measurements that tasks read.
    pub(crate) fn wanted(&self) -> sources::Wanted {
        let index = &self.routes.read().index;
        index.pairs().map(|dbrp| (dbrp.clone(), index.wanted(dbrp))).collect()
    }

    /// True if a write for all members must be refused, so that its writer moves to another one.
    pub fn refuses_writes(&self, database: &str, retention_policy: &str) -> bool {
        let dbrp = self.dbrp(database, retention_policy);
        let sources = self.sources.read();
        sources.refuses_writes(&dbrp, &self.write_log.read())
    }

    /// Ingests points that the member generates itself. They are not counted as received.
    pub async fn take_own(&self, database: &Str, policy: &Str, points: Vec<Arc<Point>>) {
        self.distribute_own(Dbrp::new(database.clone(), policy.clone()), points, 0).await;
    }

    async fn distribute_own(&self, dbrp: Dbrp, points: Vec<Arc<Point>>, bytes: usize) {
        if self.is_wanted(&dbrp.db, &dbrp.rp) {
            let write = fingerprint(&dbrp, hash_ends(&points), &[]);
            let add = |log: &mut WriteLog, now| log.add(now, &dbrp, WriteKind::Local, write);
            wait_for_room(self.distribute(&dbrp, points, bytes, add)).await;
        }
    }

    /// The end of the log. All writes up to there have been passed to the workers.
    pub(crate) fn distributed(&self) -> LogPosition {
        let _order = self.order.lock();
        self.write_log.read().last()
    }

    /// Validates a body without ingesting it.
    pub(crate) fn check(body: &[u8]) -> Result<(), LineErrors> {
        let nowhere = Str::from("");
        let precision = Precision::default();
        let mut interner = Interner::new();
        let no_tasks = |_: &Str| false;
        let Selection { errors, .. } = line_protocol::select(
            body,
            clock::now(),
            precision,
            &mut interner,
            &nowhere,
            &nowhere,
            &no_tasks,
        );
        if errors.count() == 0 { Ok(()) } else { Err(errors) }
    }

    /// Logs a write and passes its points to the tasks that want them. `bytes` is their
    /// approximate size as line protocol, which is used to estimate their size in memory. Returns
    /// the queues that are full.
    fn distribute(
        &self,
        dbrp: &Dbrp,
        points: Vec<Arc<Point>>,
        bytes: usize,
        add_to_log: impl FnOnce(&mut WriteLog, Instant) -> Logged,
    ) -> Vec<Arc<TaskQueue>> {
        let each = POINT_BYTES.max(bytes / points.len().max(1));
        let routes = self.routes.read();
        let matches = routes.index.matches(&dbrp.db, &dbrp.rp);
        let shares = matches.map_or_default(|matches| matches.share(points));
        let _order = self.order.lock();
        let now = clock::elapsed();
        let write = add_to_log(&mut self.write_log.write(), clock::instant());
        let mut full = Vec::new();
        let mut parcels: Vec<Parcel<'_>> = Vec::new();
        for (key, points) in shares {
            let Some(Target { inbox, queue }) = routes.targets.get(&key) else { continue };
            let bytes = points.len() * each;
            match queue.admit(bytes, points.len(), now) {
                Admission::Queued => {}
                Admission::Full => full.push(queue.clone()),
                Admission::Dropped => {
                    inbox.note_dropped(key);
                    continue;
                }
            }
            let share = (key, Points { write, points, bytes });
            match parcels.iter_mut().find(|parcel| Arc::ptr_eq(parcel.inbox, inbox)) {
                Some(parcel) => parcel.shares.push(share),
                None => parcels.push(Parcel { inbox, shares: vec![share] }),
            }
        }
        for Parcel { inbox, shares } in parcels {
            inbox.take_all(shares);
        }
        self.write_log.note_distributed();
        full
    }

    fn count<'a>(&self, dbrp: &Dbrp, points: impl Iterator<Item = (&'a Str, usize)>) {
        let is_wanted = self.is_wanted(&dbrp.db, &dbrp.rp);
        self.sources.write().count_write(clock::instant(), dbrp, is_wanted, points);
    }

    pub fn has_received(&self, dbrp: &Dbrp, measurement: &Str) -> bool {
        self.sources.read().has_received(dbrp, measurement)
    }

    /// Points received by (database, retention policy, measurement).
    pub fn received(&self) -> PointCounts {
        self.sources.read().received()
    }
}

fn wants(wanted: &impl Wanted, name: &Str, tags: &Tags) -> bool {
    wanted.measurement(name).unwrap_or_else(|| wanted.series(name, tags))
}

/// Slows a writer down while tasks have too many points waiting.
async fn wait_for_room(full: Vec<Arc<TaskQueue>>) {
    if !full.is_empty() {
        let rooms = futures::future::join_all(full.iter().map(|queue| queue.room()));
        let _ = timeout(WRITE_TIMEOUT, rooms).await;
    }
}

/// Hashes the number of points and both ends, for points that have no line protocol.
fn hash_ends(points: &[Arc<Point>]) -> u64 {
    let mut hasher = FxHasher::default();
    points.len().hash(&mut hasher);
    for point in points.first().into_iter().chain(points.last()) {
        (&point.name, &point.tags, point.time).hash(&mut hasher);
        for (_, value) in &point.fields {
            match value {
                Value::Str(text) => text.hash(&mut hasher),
                Value::Bool(flag) => flag.hash(&mut hasher),
                number => number.as_float().map(f64::to_bits).hash(&mut hasher),
            }
        }
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};
    use std::time::Duration;

    use super::*;

    impl Inbox for Sender<TaskKey> {
        fn take(&self, key: TaskKey, _: Points) {
            self.send(key).expect("the test listens");
        }

        fn note_dropped(&self, _: TaskKey) {}
    }

    #[test]
    fn a_task_that_is_connected_while_writes_are_held_gets_them() {
        let ingest = Ingest::new("", Arc::default());
        let (inbox, taken) = channel::<TaskKey>();
        let target = Target { inbox: Arc::new(inbox), queue: Arc::default() };
        let (finish, finished) = channel();
        std::thread::scope(|scope| {
            let _held = ingest.hold_writes();
            scope.spawn(|| {
                let precision = Precision::default();
                ingest.route(WriteKind::Cluster, "d", "r", precision, Time(0), "m v=1 1");
                finish.send(()).expect("the test listens");
            });
            assert!(finished.recv_timeout(Duration::from_millis(100)).is_err(), "the write waits");
            let wanted = [engine::Filter::default()];
            ingest.connect(TaskKey(1), &[Dbrp::new("d", "r")], &wanted, target);
        });
        assert_eq!(taken.try_iter().count(), 1);
    }

    #[test]
    fn writes_are_still_logged_when_their_last_task_has_moved_away() {
        let ingest = Ingest::new("", Arc::default());
        let logged_after = |line: &str| {
            ingest.route(WriteKind::Subscription, "d", "r", Precision::default(), Time(0), line);
            ingest.distributed().number
        };
        assert_eq!(logged_after("m v=1 1"), 0, "no task has read this database");
        let (inbox, _taken) = channel::<TaskKey>();
        let target = Target { inbox: Arc::new(inbox), queue: Arc::default() };
        let wanted = [engine::Filter::default()];
        ingest.connect(TaskKey(1), &[Dbrp::new("d", "r")], &wanted, target);
        assert_eq!(logged_after("m v=2 2"), 1);
        ingest.disconnect(TaskKey(1));
        assert_eq!(logged_after("m v=3 3"), 2, "a task that returns needs a state with this write");
    }

    #[test]
    fn a_missing_retention_policy_is_reported_once_per_database() {
        let ingest = Ingest::new("", Arc::default());
        let pair = |db: &str, policy: &str| Dbrp::new(db, policy);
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

    #[test]
    fn names_that_writers_choose_take_bounded_memory() {
        let ingest = Ingest::new("", Arc::default());
        let dbrps = [Dbrp::new("read", "r")];
        ingest.routes.write().index.insert(TaskKey(1), &dbrps, &[engine::Filter::default()]);
        let write = |database: &str, name: &str| {
            let line = format!("{name} v=1 0");
            ingest.route(WriteKind::Subscription, database, "r", Precision::Nanos, Time(0), line);
            ingest
                .sources
                .read()
                .newest()
                .get(&Dbrp::new(database, "r"), Some(&name.into()))
                .is_some()
        };
        assert!(!write("d", &"m".repeat(60_000)));
        let remembered = (0..20_000).filter(|n| write(&format!("d{n}"), "m")).count();
        assert!((5_000..10_000).contains(&remembered), "{remembered}");
        write("read", "memory");
        let received = ingest.received();
        assert_eq!(received.len(), remembered + 2);
        assert_eq!(received.values().sum::<u64>(), 20_002);
        assert_eq!(received[&("read".into(), "r".into(), "".into())], 1);
    }
}
