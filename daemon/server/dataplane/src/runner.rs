//! Turns definitions into running tasks on the worker threads, and stops them.
//!
//! The runner does what it is told: `rules::tasks` decides which tasks run, and when.

mod after_edit;
pub mod booting;
mod compile;
mod copy_state;
mod dbrp_lists;
pub mod disabled;
pub mod effects;
mod inspect;
mod save_state;
pub mod sideload;
pub mod snapshot_files;
mod start;
mod stop;
pub mod udf;
pub mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use alert::ServerInfo;
use engine::{Budget, DeadmanTexts, Filter, Forgotten, Inhibitors, TaskKey};
use jiff::tz::TimeZone;
use model::{Dbrp, Str};
use parking_lot::Mutex;
use replica::CompiledTask;
use xxhash_rust::xxh3::xxh3_64;

use self::booting::Booting;
pub use self::compile::inline_handlers;
use self::copy_state::Takeovers;
use self::dbrp_lists::DbrpLists;
use self::disabled::InterruptedTask;
pub use self::inspect::INSPECT_CHUNK;
use self::sideload::Sideloads;
use self::snapshot_files::SnapshotFiles;
use self::workers::{Job, Worker};
use crate::cluster::call::Caller;
use crate::cluster::member_handle::MemberHandle;
use crate::definition::TaskDefinition;
use crate::influxdb::InfluxDbs;
use crate::influxdb::cluster_writer::ClusterWriter;
use crate::input::catch_up::Reader;
use crate::input::ingest::Ingest;
use crate::input::task_queue::TaskQueue;
use crate::output::deliver::services::Services;

/// The facts about the cluster that a task gets when it starts.
#[derive(Clone, Debug, Default)]
pub struct ClusterInfo {
    pub server: Arc<ServerInfo>,
    /// True if the member belongs to an initialized cluster and `align-windows` is on.
    pub align_windows: bool,
}

/// The worker, the queue and the plan of a running task.
pub struct TaskHandle {
    pub key: TaskKey,
    /// See `RunningTask::start`.
    pub start: u64,
    pub worker: Worker,
    queue: Arc<TaskQueue>,
    pub compiled: Arc<CompiledTask>,
    /// See [`TaskDefinition::reloads`].
    reloads: u32,
    /// The agents of its user-defined functions.
    agents: Mutex<Box<[Arc<udf::AgentStatus>]>>,
}

/// The reason why a task starts on this member.
pub enum Occasion {
    /// The member starts.
    Boot(Booting),
    /// The task has panicked or taken too much memory. It reads no history from InfluxDB, because
    /// those points may have been the cause.
    AfterCrash,
    /// The task was enabled, edited or moved.
    Change,
}

/// The reason why a task stops on this member and drops its state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StopReason {
    Crashed,
    Deleted,
    /// Other members have taken it over.
    Moved,
    /// Its state takes too much memory.
    TooLarge,
}

/// The services and settings that all tasks share.
pub struct TaskContext {
    pub services: Arc<Services>,
    pub influxdbs: Arc<InfluxDbs>,
    pub cluster_writer: Arc<ClusterWriter>,
    pub reader: Arc<Reader>,
    /// `[task] catch-up`
    pub catch_up: model::Duration,
    /// False if `[task] snapshot-interval` is zero, so that tasks are saved only when they stop.
    pub saves_while_running: bool,
    /// `[task] lateness`
    pub lateness: model::Duration,
    /// `[alert] delay-per-member`
    pub delay_per_member: Duration,
    pub disabled_handlers: Arc<BTreeSet<Str>>,
    pub zone: TimeZone,
    pub functions: Arc<udf::Functions>,
    /// See [`engine::Definition::deadman`].
    pub global_deadman: Option<(f64, model::Duration)>,
    pub deadman_texts: Arc<DeadmanTexts>,
    pub sideloads: Arc<Sideloads>,
    pub inhibitors: Inhibitors,
    /// `[alert] history-influxdb`
    pub history_influxdb: bool,
    /// The database and retention policy of `[stats]`, if it is enabled.
    pub statistics: Option<Dbrp>,
    /// `[task] memory-limit` in bytes.
    pub memory_limit: usize,
}

pub struct Runner {
    pub workers: Vec<Worker>,
    pub ingest: Arc<Ingest>,
    pub member: MemberHandle,
    pub caller: Caller,
    cluster: Mutex<ClusterInfo>,
    pub(crate) context: TaskContext,
    pub budget: Arc<Budget>,
    dbrps: DbrpLists,
    /// The running tasks.
    handles: Mutex<BTreeMap<String, Arc<TaskHandle>>>,
    /// The tasks that were disabled in the last few seconds.
    just_disabled: Mutex<BTreeMap<String, InterruptedTask>>,
    /// Where the tasks that started with this member write their points, by task id.
    pub outputs: Mutex<Vec<(String, Filter)>>,
    /// Keys are consecutive, which spreads the tasks evenly over the workers.
    next_key: AtomicU64,
    next_start: AtomicU64,
    pub snapshots: SnapshotFiles,
    forgotten: Forgotten,
    rollout: engine::Rollout,
    /// Held from taking a snapshot until it is written, so that no file is written for a task that
    /// has been removed meanwhile.
    saving: tokio::sync::Mutex<()>,
    takeovers: Takeovers,
}

impl Runner {
    pub fn new(
        workers: Vec<Worker>,
        ingest: Arc<Ingest>,
        member: MemberHandle,
        caller: Caller,
        cluster: ClusterInfo,
        context: TaskContext,
        snapshots: SnapshotFiles,
    ) -> Self {
        Self {
            workers,
            ingest,
            member,
            caller,
            cluster: Mutex::new(cluster),
            budget: Budget::new(context.memory_limit),
            context,
            dbrps: DbrpLists::default(),
            handles: Mutex::default(),
            just_disabled: Mutex::default(),
            outputs: Mutex::default(),
            next_key: AtomicU64::new(1),
            next_start: AtomicU64::new(1),
            forgotten: snapshots.read_forgotten(),
            rollout: engine::Rollout::default(),
            snapshots,
            saving: tokio::sync::Mutex::default(),
            takeovers: Takeovers::default(),
        }
    }

    /// Affects only tasks that start later.
    pub fn set_cluster(&self, cluster: ClusterInfo) {
        *self.cluster.lock() = cluster;
    }

    /// Takes [`member::Member::all_are_upgraded`].
    pub fn set_all_upgraded(&self, are_upgraded: bool) {
        if self.rollout.set_complete(are_upgraded) {
            self.workers.iter().for_each(|worker| worker.give(Job::Check));
        }
    }

    pub fn cluster(&self) -> ClusterInfo {
        self.cluster.lock().clone()
    }

    pub fn services(&self) -> &Arc<Services> {
        &self.context.services
    }

    pub fn influxdbs(&self) -> &Arc<InfluxDbs> {
        &self.context.influxdbs
    }

    pub fn reader(&self) -> &Arc<Reader> {
        &self.context.reader
    }

    pub fn functions(&self) -> &Arc<udf::Functions> {
        &self.context.functions
    }

    pub fn sideloads(&self) -> &Arc<Sideloads> {
        &self.context.sideloads
    }

    pub fn zone(&self) -> &TimeZone {
        &self.context.zone
    }

    /// `[task] memory-limit` in bytes.
    pub fn memory_limit(&self) -> usize {
        self.context.memory_limit
    }

    /// The number of times that a task has copied its state from another member.
    pub fn state_copies(&self) -> u64 {
        self.takeovers.copies.load(Ordering::Relaxed)
    }

    pub fn new_key(&self) -> TaskKey {
        TaskKey(self.next_key.fetch_add(1, Ordering::Relaxed))
    }

    pub fn handle(&self, id: &str) -> Option<Arc<TaskHandle>> {
        self.handles.lock().get(id).cloned()
    }

    /// Removes a task from the running ones.
    fn take_handle(&self, id: &str) -> Option<Arc<TaskHandle>> {
        self.handles.lock().remove(id)
    }

    /// See [`member::Output::CompareLevels`].
    pub fn compare_levels(&self, levels: &Arc<alert::TopicLevels>) {
        self.workers.iter().for_each(|worker| worker.give(Job::CompareLevels(Arc::clone(levels))));
    }

    fn worker_index(&self, key: TaskKey) -> usize {
        key.0 as usize % self.workers.len()
    }

    /// Hashes everything that the state of a task depends on.
    pub fn state_key(&self, task: &TaskDefinition) -> u64 {
        let aligns = self.cluster().align_windows;
        let inputs = (task.version(), &task.dbrps, task.prefix(), aligns, task.reloads);
        xxh3_64(serde_json::json!(inputs).to_string().as_bytes())
    }

    /// Ends the worker threads. No task can start after this.
    pub fn end_workers(&self) {
        self.workers.iter().for_each(|worker| worker.give(Job::End));
    }
}
