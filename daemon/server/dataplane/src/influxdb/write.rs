//! Writes the points of `influxDBOut` nodes to InfluxDB.
//!
//! Each database has a queue that is written in order. After a transient failure, points stay
//! queued and are retried. Beyond `max_waiting()` the oldest are dropped. Points that InfluxDB
//! rejects permanently are dropped and logged.
//!
//! A task that restarts from a snapshot does not produce its earlier points again. So the queues
//! are saved with the snapshots, and when the member stops.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::{Destination, Write};
use influx::{Client, Error, Refusal, ident};
use model::Str;
use parking_lot::{Mutex, MutexGuard};
use platform::system::clock;
use platform::system::memory::Share;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};

use super::InfluxDbs;
use super::saved_writes::{self, SavedWrites};

/// Limit for all queues together, in bytes.
pub(crate) fn max_waiting() -> usize {
    Share::Output.bytes().min(64 << 20)
}

/// Size limit for a request that combines several writes to catch up after a failure.
const MAX_REQUEST: usize = 1 << 20;

/// Bounds of the delay between retries.
const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(15);

/// Writes for all InfluxDBs.
pub struct Writer {
    influxdbs: Arc<InfluxDbs>,
    runtime: Handle,
    state: Mutex<Queues>,
    /// Locked before `state`, so that older content never replaces newer content.
    file: Mutex<SavedWrites>,
    stopping: watch::Sender<bool>,
}

/// A database of an InfluxDB.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Database {
    /// Name of the `[[influxdb]]`.
    pub influxdb: Str,
    pub name: Str,
}

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "database {:?} of InfluxDB {:?}", &*self.name, &*self.influxdb)
    }
}

#[derive(Default)]
struct Queues {
    queues: BTreeMap<Database, Queue>,
    /// Bytes queued or in flight.
    bytes: usize,
}

/// The queue of one database.
#[derive(Default)]
struct Queue {
    /// The items of the request that is in flight.
    sending: Vec<Item>,
    waiting: VecDeque<Item>,
    /// True if the file has items of this queue.
    is_saved: bool,
    /// Drains the queue. `None` while it is empty.
    task: Option<JoinHandle<()>>,
    status: WriteStatus,
}

/// The state of writes to one database.
#[derive(Clone, Debug, Default)]
pub struct WriteStatus {
    /// The error of the last attempt.
    pub trouble: Option<String>,
    /// Queued bytes.
    pub waiting: usize,
    /// Points that InfluxDB has accepted.
    pub written: u64,
    /// Points that InfluxDB rejected, or that were dropped from a full queue.
    pub lost: u64,
    /// The reason for the latest loss.
    pub loss: Option<String>,
}

pub(super) enum Item {
    Create(Arc<Destination>),
    Lines {
        task: Str,
        write: Write,
        /// Already counted as an error.
        has_failed: bool,
    },
}

impl Item {
    pub(super) fn destination(&self) -> &Arc<Destination> {
        match self {
            Self::Create(to) => to,
            Self::Lines { write, .. } => &write.to,
        }
    }

    fn bytes(&self) -> usize {
        match self {
            Self::Create(_) => 0,
            Self::Lines { write, .. } => write.lines.len(),
        }
    }
}

/// A request to InfluxDB.
enum Request {
    Create(Arc<Destination>),
    Write(Arc<Destination>, String),
}

impl Writer {
    pub fn new(influxdbs: Arc<InfluxDbs>, data_dir: &Path, runtime: Handle) -> Arc<Self> {
        let state = Mutex::default();
        let file = Mutex::new(SavedWrites::new(data_dir));
        let stopping = watch::channel(false).0;
        Arc::new(Self { influxdbs, runtime, state, file, stopping })
    }

    /// Queues the points that the previous run has saved. Call it once the InfluxDBs are
    /// configured, and before any write or save. Blocks on the disk.
    pub fn restore(self: &Arc<Self>) {
        let items = self.file.lock().read();
        let mut state = self.state();
        for item in items {
            self.add(&mut state, item);
        }
        for queue in state.queues.values_mut() {
            queue.is_saved = true;
        }
    }

    fn state(&self) -> MutexGuard<'_, Queues> {
        self.state.lock()
    }

    /// False while the queues are more than half full.
    pub(crate) fn has_room(&self) -> bool {
        self.state().bytes < max_waiting() / 2
    }

    pub(crate) fn write(self: &Arc<Self>, task: &Str, write: Write) {
        self.add(&mut self.state(), Item::Lines { task: task.clone(), write, has_failed: false });
    }

    /// Creates a database before any later write to it.
    pub fn create_database(self: &Arc<Self>, to: &Arc<Destination>) {
        self.add(&mut self.state(), Item::Create(Arc::clone(to)));
    }

    fn add(self: &Arc<Self>, state: &mut Queues, item: Item) {
        let to = item.destination();
        // Resolve the default InfluxDB to its real name.
        let clients = self.influxdbs.now();
        let influxdb = clients.get(&to.influxdb).map_or(&to.influxdb, |(name, _)| name);
        let database = Database { influxdb: influxdb.clone(), name: to.database.clone() };
        let Queues { queues, bytes } = state;
        let queue = queues.entry(database.clone()).or_default();
        *bytes += item.bytes();
        queue.status.waiting += item.bytes();
        queue.waiting.push_back(item);
        if queue.task.is_none() && !*self.stopping.borrow() {
            queue.task = Some(self.runtime.spawn(Arc::clone(self).work(database)));
        }
        // Drop from the longest queue, so that an unreachable database does not affect the others.
        while *bytes > max_waiting() {
            let waiting = queues.iter_mut().filter(|(_, queue)| !queue.waiting.is_empty());
            let longest = waiting.max_by_key(|(_, queue)| queue.status.waiting);
            let Some((database, queue)) = longest else { break };
            let Some(oldest) = queue.waiting.pop_front() else { break };
            *bytes -= oldest.bytes();
            queue.lose(database, &oldest, u64::MAX, "the write queue is full");
        }
    }

    async fn work(self: Arc<Self>, database: Database) {
        self.drain(&database).await;

        // After a crash, points that stayed in the file could overwrite newer values.
        let is_saved = self.state().queues.get(&database).is_some_and(|queue| queue.is_saved);
        if is_saved {
            self.save().await;
        }
    }

    /// Drains a queue until it is empty, or until a write fails during shutdown.
    async fn drain(&self, database: &Database) {
        let mut stopping = self.stopping.subscribe();
        let mut backoff = MIN_BACKOFF;
        while let Some(request) = self.next(database) {
            let result = self.attempt(&database.influxdb, request).await;
            let will_retry = self.settle(database, result);
            if !will_retry {
                backoff = MIN_BACKOFF;
                continue;
            }
            if *stopping.borrow() {
                return;
            }
            tokio::select! {
                () = sleep(backoff) => backoff = MAX_BACKOFF.min(backoff * 2),
                _ = stopping.changed() => {}
            }
        }
    }

    /// Moves the items for the next request to `sending`.
    fn next(&self, database: &Database) -> Option<Request> {
        let mut state = self.state();
        let queue = state.queues.get_mut(database)?;
        let Some(first) = queue.waiting.pop_front() else {
            queue.task = None;
            return None;
        };
        let to = Arc::clone(first.destination());
        let Item::Lines { write, .. } = &first else {
            queue.sending.push(first);
            return Some(Request::Create(to));
        };

        let mut lines = write.lines.clone();
        queue.sending.push(first);
        while queue.status.trouble.is_some()
            && let Some(Item::Lines { write, .. }) = queue.waiting.front()
            && write.to == to
            && lines.len() + write.lines.len() <= MAX_REQUEST
        {
            lines.push_str(&write.lines);
            queue.sending.extend(queue.waiting.pop_front());
        }
        Some(Request::Write(to, lines))
    }

    async fn attempt(&self, influxdb: &str, request: Request) -> Result<(), Failure> {
        let clients = self.influxdbs.now();
        let Some((_, client)) = clients.get(influxdb) else {
            return Err(Failure::NotConfigured(influxdb.into()));
        };
        let (to, lines) = match request {
            Request::Create(to) => return create(client, &to).await,
            Request::Write(to, lines) => (to, lines),
        };
        let to = influx::Destination {
            database: &to.database,
            retention_policy: &to.retention_policy,
            consistency: &to.consistency,
            precision: &to.precision,
        };
        client.write(&to, lines.as_bytes()).await.map_err(Failure::Write)
    }

    /// Records the result of a request. Returns true if its points were queued for a retry.
    fn settle(&self, database: &Database, result: Result<(), Failure>) -> bool {
        let mut state = self.state();
        let Queues { queues, bytes } = &mut *state;
        let Some(queue) = queues.get_mut(database) else { return false };
        let Database { influxdb, name } = database;
        let items = std::mem::take(&mut queue.sending);

        if let Err(failure) = &result
            && failure.is_transient()
        {
            let why = failure.to_string();
            if queue.status.trouble.as_ref() != Some(&why) {
                tracing::warn!(
                    service = "influxdb", cluster = %influxdb, database = %name, error = %why,
                    "failed to write points, retrying"
                );
            }
            queue.status.trouble = Some(why);

            // The items return to the front in their order. Each counts as one error, however often
            // it is retried.
            for mut item in items.into_iter().rev() {
                if let Item::Lines { write, has_failed, .. } = &mut item
                    && !*has_failed
                {
                    *has_failed = true;
                    write.counters.errors.fetch_add(1, Ordering::Relaxed);
                }
                queue.waiting.push_front(item);
            }
            return true;
        }

        if queue.status.trouble.take().is_some() {
            tracing::info!(
                service = "influxdb", cluster = %influxdb, database = %name,
                "writes are succeeding again"
            );
        }

        // InfluxDB does not say which points it dropped, so attribute them to the first tasks in
        // the request.
        let mut dropped = match &result {
            Ok(()) => 0,
            Err(failure) => failure.dropped().unwrap_or(u64::MAX),
        };
        for item in items {
            *bytes -= item.bytes();
            if let Item::Lines { write, .. } = &item {
                match &result {
                    Err(failure) if dropped >= write.points => {
                        write.counters.note_refused(&failure.to_string(), clock::now());
                    }
                    _ => write.counters.note_accepted(),
                }
            }
            match &result {
                Err(failure) if dropped > 0 => {
                    dropped -= queue.lose(database, &item, dropped, &failure.to_string());
                }
                _ => queue.note_written(&item),
            }
        }
        false
    }

    pub fn status(&self) -> Vec<(Database, WriteStatus)> {
        let state = self.state();
        state
            .queues
            .iter()
            .map(|(database, queue)| (database.clone(), queue.status.clone()))
            .collect()
    }

    /// Replaces the saved points with those that InfluxDB has yet to accept. A failure is logged.
    pub(crate) async fn save(self: &Arc<Self>) {
        let writer = Arc::clone(self);
        let saved = self.runtime.spawn_blocking(move || writer.replace_file()).await;
        if let Err(error) = saved.unwrap_or_else(|error| Err(error.into())) {
            tracing::error!(
                service = "influxdb", %error,
                "failed to save the points that are waiting for InfluxDB; a restart loses them"
            );
        }
    }

    fn replace_file(&self) -> io::Result<()> {
        let file = self.file.lock();
        let mut state = self.state();
        // A queue without points only creates its database, which each start does anyway.
        for queue in state.queues.values_mut() {
            queue.is_saved = queue.status.waiting > 0;
        }
        let saved = state.queues.values().filter(|queue| queue.is_saved);
        let items = saved.flat_map(|queue| queue.sending.iter().chain(&queue.waiting));
        let content = saved_writes::encode(items);
        drop(state);
        file.replace(content.as_deref())
    }

    /// Flushes the queues. An unreachable InfluxDB gets one more attempt, after which its points
    /// wait on the disk for the next start.
    pub async fn stop(self: &Arc<Self>, deadline: Instant) {
        // `send_replace` also reaches tasks that have not subscribed yet.
        self.stopping.send_replace(true);
        let tasks: Vec<_> =
            self.state().queues.values_mut().filter_map(|queue| queue.task.take()).collect();

        // Saving comes first, because an InfluxDB that hangs takes all the time there is.
        let flush = async {
            self.save().await;
            futures::future::join_all(tasks).await;
        };
        let _ = timeout_at(deadline, flush).await;

        for (Database { influxdb, name }, status) in self.status() {
            if status.waiting > 0 {
                let why = status.trouble.unwrap_or_else(|| "timed out".to_owned());
                tracing::warn!(
                    service = "influxdb", cluster = %influxdb, database = %name,
                    bytes = status.waiting, error = %why,
                    "failed to write points before shutdown, retrying at the next startup"
                );
            }
        }
    }
}

/// A failed request.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("[[influxdb]] {0:?} is no longer configured")]
    NotConfigured(String),
    #[error(transparent)]
    Create(Error),
    #[error(transparent)]
    Write(Error),
}

impl Failure {
    fn is_transient(&self) -> bool {
        match self {
            Self::NotConfigured(_) => true,
            // A user who may write is not necessarily allowed to create.
            Self::Create(error) => {
                matches!(error, Error::Blocked { .. } | Error::Unreachable { .. })
            }
            Self::Write(error) => error.is_transient(),
        }
    }

    /// The number of rejected points, if only some were rejected.
    fn dropped(&self) -> Option<u64> {
        if let Self::Write(error) = self { error.dropped() } else { None }
    }
}

impl Queue {
    fn note_written(&mut self, item: &Item) {
        self.status.waiting -= item.bytes();
        if let Item::Lines { write, .. } = item {
            self.status.written += write.points;
            write.counters.written.fetch_add(write.points, Ordering::Relaxed);
        }
    }

    /// Counts up to `most` points as lost and the rest as written. Returns the number lost.
    fn lose(
        &mut self,
        Database { influxdb, name }: &Database,
        item: &Item,
        most: u64,
        why: &str,
    ) -> u64 {
        self.status.waiting -= item.bytes();
        let Item::Lines { task, write, has_failed } = item else {
            tracing::error!(
                service = "influxdb", cluster = %influxdb, database = %name, error = why,
                "failed to create the database"
            );
            return 0;
        };
        let lost = write.points.min(most);
        self.status.lost += lost;
        self.status.loss = Some(why.to_owned());
        self.status.written += write.points - lost;
        write.counters.written.fetch_add(write.points - lost, Ordering::Relaxed);
        if !has_failed {
            write.counters.errors.fetch_add(1, Ordering::Relaxed);
        }
        tracing::error!(
            service = "influxdb", cluster = %influxdb, database = %name,
            retention_policy = %write.to.retention_policy, %task, node = %write.node,
            points = lost, error = why, "failed to write points, dropping them"
        );
        lost
    }
}

/// Creates the database with the retention policy as its default, or only the policy if the
/// database exists.
async fn create(client: &Client, to: &Destination) -> Result<(), Failure> {
    let database = ident(&to.database);
    let policy = ident(&to.retention_policy);
    let named =
        if to.retention_policy.is_empty() { String::new() } else { format!(" WITH NAME {policy}") };
    let statement = format!("CREATE DATABASE {database}{named}");
    let mut created = client.query("", &statement).await;
    if let Err(Error::Refused { reason: Refusal::RetentionPolicyConflict, .. }) = &created {
        let statement =
            format!("CREATE RETENTION POLICY {policy} ON {database} DURATION INF REPLICATION 1");
        created = client.query("", &statement).await;
    }

    // InfluxDB 3 has no such statement. It creates a database with the first write.
    if matches!(created, Err(Error::Refused { .. }))
        && matches!(client.ping().await, Ok(influx::Version::Three))
    {
        return Ok(());
    }
    created.map(drop).map_err(Failure::Create)
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::http::StatusCode;

    use super::*;
    use crate::DEADLINE;

    fn place() -> Arc<Destination> {
        Arc::new(Destination {
            influxdb: "".into(),
            database: "d".into(),
            retention_policy: "".into(),
            consistency: "".into(),
            precision: "ns".into(),
        })
    }

    #[tokio::test]
    async fn a_partial_write_loses_only_the_rejected_points() {
        for (error, expect) in [
            ("partial write: field type conflict dropped=1", (3, 1)),
            ("database not found", (0, 4)),
        ] {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let url = format!("http://{}", listener.local_addr().expect("bound"));
            let answer =
                async move || (StatusCode::BAD_REQUEST, format!(r#"{{"error": "{error}"}}"#));
            let router = Router::new().fallback(answer);
            tokio::spawn(async move { axum::serve(listener, router).await });
            let dir = tempfile::tempdir().expect("a directory");
            let writer = Writer::new(Arc::new(InfluxDbs::at(&url)), dir.path(), Handle::current());
            let counters = Arc::<engine::WriteCounters>::default();
            let to = place();
            let lines = "cpu value=1\n".repeat(4);
            let write =
                Write { node: "out".into(), to, lines, points: 4, counters: counters.clone() };
            writer.write(&"t".into(), write);
            writer.stop(Instant::now() + DEADLINE).await;
            let [(_, status)] = &writer.status()[..] else { panic!("one place") };
            assert_eq!((status.written, status.lost), expect, "{error}");
            assert_eq!(counters.written.load(Ordering::Relaxed), expect.0, "{error}");
            assert!(status.loss.as_ref().is_some_and(|why| why.ends_with(error)), "{status:?}");
        }
    }

    #[tokio::test]
    async fn a_request_that_is_never_answered_is_saved_with_those_behind_it() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let dir = tempfile::tempdir().expect("a directory");
        let writer = Writer::new(Arc::new(InfluxDbs::at(&url)), dir.path(), Handle::current());
        let written = ["cpu value=1 1\n", "cpu value=2 2\n"];
        for lines in written.map(str::to_owned) {
            let counters = Arc::default();
            let write = Write { node: "out".into(), to: place(), lines, points: 1, counters };
            writer.write(&"t".into(), write);
        }
        let _unanswered = listener.accept().await.expect("the first request");
        writer.save().await;

        let lines = |item| match item {
            Item::Lines { write, .. } => write.lines,
            Item::Create(_) => panic!("no database was created"),
        };
        let saved: Vec<_> = SavedWrites::new(dir.path()).read().into_iter().map(lines).collect();
        assert_eq!(saved, written);
    }

    #[tokio::test]
    async fn an_outage_queues_points_and_drops_the_oldest_beyond_the_limit() {
        let influxdbs = Arc::new(InfluxDbs::at("http://127.0.0.1:1"));
        let dir = tempfile::tempdir().expect("a directory");
        let writer = Writer::new(influxdbs, dir.path(), Handle::current());
        let to = place();
        let counters = Arc::<engine::WriteCounters>::default();
        let size = max_waiting() / 8;
        for points in 1..=10 {
            let to = to.clone();
            let counters = counters.clone();
            let write = Write { node: "out".into(), to, lines: "x".repeat(size), points, counters };
            writer.write(&"t".into(), write);
        }
        let [(database, status)] = &writer.status()[..] else { panic!("one place") };
        assert_eq!(
            (&*database.influxdb, status.waiting, status.lost),
            ("default", 8 * size, 1 + 2)
        );
        let to = Arc::new(Destination { database: "e".into(), ..Destination::clone(&to) });
        let lines = "x".to_owned();
        let unused = Arc::default();
        let write = Write { node: "out".into(), to, lines, points: 1, counters: unused };
        writer.write(&"t".into(), write);
        let lost: Vec<u64> = writer.status().iter().map(|(_, status)| status.lost).collect();
        assert_eq!(lost, [1 + 2 + 3, 0], "one database takes no room from another");
        let stopped = tokio::time::timeout(DEADLINE, writer.stop(Instant::now() + 2 * DEADLINE));
        stopped.await.expect("an InfluxDB that is away does not hold up the end");
        let why = writer.status()[0].1.trouble.clone();
        assert!(why.is_some_and(|why| why.contains("failed to reach")));
        assert_eq!(counters.written.load(Ordering::Relaxed), 0);
    }
}
