//! Logs writes, and routes their points to the tasks that want them.
//!
//! This file has an entry point for each way in which points arrive. [`routes`] knows what tasks
//! read, and [`distribute`] passes the points to them.

mod distribute;
mod invalid_lines;
mod parse;
mod retention_policy;
mod routes;

use std::collections::BTreeSet;
use std::hash::{Hash as _, Hasher as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use model::line_protocol::{Interner, LineErrors, Precision, Selection};
use model::{Dbrp, Point, Str, Time, Value};
use parking_lot::{Mutex, RwLock, RwLockWriteGuard};
use platform::system::clock;
use replica::{Polled, WriteLog, fingerprint};
use rpc::WriteKind;
use rustc_hash::FxHasher;
use sources::PointCounts;

use self::distribute::wait_for_room;
pub use self::distribute::{Inbox, Target};
use self::invalid_lines::InvalidLines;
use self::routes::Routes;
pub use self::routes::Tap;
use super::loopback::LoopbackPoints;
use super::loopback::quota::LoopbackQuota;
use super::refused_writes::RefusedWrites;
use super::task_queue::TaskQueue;
use super::write_log::SharedLog;
use crate::influxdb::SharedSources;

/// A poll reaches tasks in writes of at most this many points, so that full queues can slow it down.
const POLLED_WRITE_POINTS: usize = 5_000;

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

    /// Waits until the writes that are under way are logged, and holds up new ones while the guard
    /// lives. A task that is connected meanwhile gets all writes that are not in the log yet.
    pub(crate) fn hold_writes(&self) -> RwLockWriteGuard<'_, ()> {
        self.under_way.write()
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

    /// Ingests points from `kapacitorLoopback`.
    pub(crate) async fn take_back(&self, written: LoopbackPoints, bytes: usize) {
        let LoopbackPoints { database, retention_policy, points } = written;
        let runs = points.chunk_by(|a, b| Arc::ptr_eq(&a.name, &b.name));
        let dbrp = Dbrp::new(database, retention_policy);
        self.count(&dbrp, runs.map(|run| (&run[0].name, run.len())));
        self.distribute_own(dbrp, points, bytes).await;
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
mod tests;
