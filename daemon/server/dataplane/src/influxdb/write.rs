//! Writes the points of `influxDBOut` nodes to InfluxDB.
//!
//! Each database has a queue that is written in order. After a transient failure, points stay
//! queued and are retried. Beyond `max_waiting()` the oldest are dropped. Points that InfluxDB
//! rejects permanently are dropped and logged.
//!
//! A task that restarts from a snapshot does not produce its earlier points again. So the queues
//! are saved with the snapshots, and when the member stops.

mod drain;
mod request;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use engine::{Destination, Write};
use model::Str;
use parking_lot::{Mutex, MutexGuard};
use platform::system::memory::Share;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};

use super::InfluxDbs;
use super::saved_writes::{self, SavedWrites};

/// Limit for all queues together, in bytes.
pub(crate) fn max_waiting() -> usize {
    Share::Output.bytes().min(64 << 20)
}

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

#[cfg(test)]
mod tests;
