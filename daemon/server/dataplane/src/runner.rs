//! Turns definitions into running tasks on the worker threads, and stops them.
//!
//! The runner does what it is told: `rules::tasks` decides which tasks run, and when.

mod after_edit;
pub mod booting;
mod copy_state;
mod dbrp_lists;
pub mod disabled;
pub mod effects;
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

use alert::{HandlerSpec, ServerInfo};
use engine::{Budget, DeadmanTexts, Filter, Forgotten, Inhibitors, Plan, Settings, Task, TaskKey};
use influx::stored_points::Measurements;
use jiff::tz::TimeZone;
use model::{Dbrp, MemberId, Str};
use parking_lot::Mutex;
use platform::system::{clock, panics};
use replica::CompiledTask;
use sources::Arrival;
use xxhash_rust::xxh3::xxh3_64;

use self::booting::Booting;
use self::copy_state::Takeovers;
use self::dbrp_lists::DbrpLists;
use self::disabled::InterruptedTask;
use self::sideload::Sideloads;
use self::snapshot_files::SnapshotFiles;
use self::workers::{Job, RunningTask, Worker};
use crate::cluster::call::Caller;
use crate::cluster::member_handle::MemberHandle;
use crate::definition::{TaskDefinition, TaskError, TaskKind, TaskResult, namespace, script};
use crate::influxdb::InfluxDbs;
use crate::influxdb::cluster_writer::ClusterWriter;
use crate::input::catch_up::Reader;
use crate::input::catch_up::measurements;
use crate::input::ingest::Ingest;
use crate::input::task_queue::TaskQueue;
use crate::output::deliver::services::Services;
use crate::output::kubernetes;

/// A task that starts more than this long after it was enabled has run on other members, or before
/// a restart.
const NEW_FOR: model::Duration = model::Duration::from_secs(60);

/// The number of tasks that are inspected in one go. Workers process points between two chunks.
pub const INSPECT_CHUNK: usize = 200;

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

    /// Checks that [`Self::run`] could start the task, without starting it.
    ///
    /// # Errors
    /// As [`Self::build`].
    pub fn check(&self, task: &TaskDefinition) -> TaskResult {
        self.build(task).map(drop)
    }

    /// # Errors
    /// Those of [`Self::plan`], [`TaskError::Invalid`] if the task names a Kubernetes cluster that
    /// is not configured, and [`TaskError::Failed`] if a node cannot start.
    pub fn build(&self, task: &TaskDefinition) -> TaskResult<(Task, Plan)> {
        let plan = self.plan_with_clients(task)?;
        Ok((start_task(&plan, &self.settings(task))?, plan))
    }

    /// Like [`Self::plan`], and checks that the Kubernetes clusters of the task are configured.
    fn plan_with_clients(&self, task: &TaskDefinition) -> TaskResult<Plan> {
        let plan = self.plan(task)?;
        let clusters = &self.context.services.overrides.in_effect().kubernetes;
        for id in plan.kubernetes() {
            let text = "cannot use the k8sAutoscale node, could not create kubernetes client";
            kubernetes::find(clusters, id)
                .map_err(|e| TaskError::Invalid(format!("{text}: {e}")))?;
        }
        Ok(plan)
    }

    /// Plans a task for running, with the node that `[deadman] global` adds.
    ///
    /// # Errors
    /// [`TaskError::Invalid`] if the script or the vars are invalid, and [`TaskError::Forbidden`]
    /// if the task reaches beyond its namespace.
    pub fn plan(&self, task: &TaskDefinition) -> TaskResult<Plan> {
        let functions = self.context.functions.known();
        let deadman = self.context.global_deadman;
        let checked =
            script::evaluate(&task.script, Some(&task.vars), &task.overrides, &functions, deadman);
        let checked = checked.map_err(|error| TaskError::Invalid(error.to_string()))?;
        namespace::confine(checked.plan, task)
    }

    pub fn settings(&self, task: &TaskDefinition) -> Settings {
        let cluster = self.cluster();
        Settings {
            task_id: task.id.as_str().into(),
            dbrps: self.dbrps.share(&task.dbrps),
            server: cluster.server,
            align_windows: cluster.align_windows,
            lateness: self.context.lateness,
            has_run: task.has_run
                || task.last_enabled.is_some_and(|at| at.plus(NEW_FOR) < clock::now()),
            sections: self.context.services.sections(),
            influxdbs: self.context.influxdbs.names(),
            deadman: self.context.deadman_texts.clone(),
            sideloads: self.context.sideloads.clone(),
            inhibitors: self.context.inhibitors.clone(),
            forgotten: Forgotten::default(),
            rollout: engine::Rollout::default(),
            queries_past: false,
            replay: None,
            replay_shift: model::Duration(0),
            catch_up: self.context.catch_up,
            disabled_handlers: self.context.disabled_handlers.clone(),
            zone: self.context.zone.clone(),
            seed: getrandom::u64().expect("the system provides random bytes"),
            budget: self.budget.clone(),
        }
    }

    /// Hashes everything that the state of a task depends on.
    pub fn state_key(&self, task: &TaskDefinition) -> u64 {
        let aligns = self.cluster().align_windows;
        let inputs = (task.version(), &task.dbrps, task.prefix(), aligns, task.reloads);
        xxh3_64(serde_json::json!(inputs).to_string().as_bytes())
    }

    fn compile(&self, task: &TaskDefinition, member: MemberId) -> TaskResult<CompiledTask> {
        let plan = self.plan_with_clients(task)?;
        // Replays and previews use the same settings, but must see all past points.
        let settings = Settings {
            forgotten: self.forgotten.clone(),
            rollout: self.rollout.clone(),
            ..self.settings(task)
        };
        let is_read = |(id, output): &(String, Filter)| {
            *id != task.id && plan.may_read(&settings.dbrps, output)
        };
        let reads_results = self.outputs.lock().iter().any(is_read);
        Ok(CompiledTask {
            lags: self.lags(&plan, &settings),
            plan,
            settings,
            reads_results,
            key: self.state_key(task),
            member,
            peer_timeout: self.context.delay_per_member,
            catch_up: self.catch_up(task),
            enabled: task.last_enabled.unwrap_or(task.created),
        })
    }

    /// See [`CompiledTask::lags`].
    fn lags(&self, plan: &Plan, settings: &Settings) -> BTreeMap<Str, model::Duration> {
        let sources = self.ingest.sources.read();
        let newest = sources.newest();
        let mut lags = BTreeMap::new();
        for Measurements { dbrp, name } in measurements(&settings.dbrps, &plan.wanted()) {
            for name in name.map_or_else(|| newest.measurements(&dbrp), |name| vec![name]) {
                let lag = newest.lag(&dbrp, Some(&name), clock::now());
                if lag.0 > 0 && lag <= self.context.catch_up {
                    lags.insert(name, lag);
                }
            }
        }
        lags
    }

    /// See [`CompiledTask::catch_up`].
    fn catch_up(&self, task: &TaskDefinition) -> model::Duration {
        let has_source = || {
            let dbrps = self.settings(task).dbrps;
            dbrps.iter().any(|dbrp| !self.context.reader.servers_of(dbrp).is_empty())
        };
        let is_stored =
            task.kind == TaskKind::Batch || (has_source() && !self.reads_statistics(task));
        if is_stored { self.context.catch_up } else { model::Duration(0) }
    }

    /// True if the task reads from InfluxDB when it starts without state.
    pub fn reads_past_points(&self, task: &TaskDefinition) -> bool {
        self.catch_up(task).0 > 0 && self.build(task).is_ok_and(|(task, _)| task.lookback().0 > 0)
    }

    /// True if the task reads `[stats]`, which differ between members.
    pub fn reads_statistics(&self, task: &TaskDefinition) -> bool {
        self.context.statistics.as_ref().is_some_and(|dbrp| task.dbrps.contains(dbrp))
    }

    /// Returns the error of a failing user-defined function, which blocks its task.
    pub fn trouble(&self, id: &str) -> Option<String> {
        self.handle(id)?.agents.lock().iter().find_map(|agent| agent.trouble())
    }

    /// How the points of a running stream task reach this member.
    pub fn arrivals(&self, id: &str) -> client::task::Arrivals {
        let handle = self.handle(id);
        let stream = handle
            .iter()
            .filter(|handle| handle.compiled.plan.task_type() == tick::TaskType::Stream);
        let dbrps = stream.flat_map(|handle| handle.compiled.settings.dbrps.iter());
        // The member makes its statistics itself.
        let external = dbrps.filter(|dbrp| Some(*dbrp) != self.context.statistics.as_ref());
        let sources = self.ingest.sources.read();
        let arrival = |dbrp| match sources.arrival(clock::instant(), dbrp) {
            Arrival::None => client::task::Arrival::None,
            Arrival::Subscription => client::task::Arrival::Subscription,
            Arrival::Pushed => client::task::Arrival::Pushed,
            Arrival::Polled => client::task::Arrival::Polled,
            Arrival::PolledAndPushed => client::task::Arrival::PolledAndPushed,
        };
        external.map(|dbrp @ Dbrp { db, rp }| (format!("{db}.{rp}"), arrival(dbrp))).collect()
    }

    /// Returns the conditions on tags by which the index finds a running task.
    pub fn conditions(&self, id: &str) -> BTreeSet<String> {
        self.handle(id).map_or_else(BTreeSet::new, |handle| self.ingest.conditions(handle.key))
    }

    /// Inspects a running task after `Worker::wait_for_points`.
    pub async fn look<T: Send + 'static>(
        &self,
        id: &str,
        look: impl FnOnce(&RunningTask) -> T + Send + 'static,
    ) -> Option<T> {
        let handle = self.handle(id)?;
        handle.worker.wait_for_points(handle.key).await;
        handle.worker.look(handle.key, look).await
    }

    /// Inspects those of the tasks that are running, without waiting for their queues.
    pub async fn look_at<T: Send + 'static>(
        &self,
        ids: &[impl AsRef<str>],
        look: impl Fn(&RunningTask) -> T + Clone + Send + 'static,
    ) -> BTreeMap<Str, T> {
        let mut all = BTreeMap::new();
        for ids in ids.chunks(INSPECT_CHUNK) {
            let mut keys = vec![Vec::new(); self.workers.len()];
            for handle in ids.iter().filter_map(|id| self.handle(id.as_ref())) {
                keys[self.worker_index(handle.key)].push(handle.key);
            }
            let workers = self.workers.iter().zip(keys).filter(|(_, keys)| !keys.is_empty());
            let looks = workers.map(|(worker, keys)| worker.look_at(keys, look.clone()));
            all.extend(futures::future::join_all(looks).await.into_iter().flatten().flatten());
        }
        all
    }

    /// Returns the data of an `httpOut` node, or `None` if no such node is running.
    pub async fn http_out(&self, id: &str, endpoint: &str) -> Option<String> {
        let endpoint = endpoint.to_owned();
        self.look(id, move |running| running.task().http_out(&endpoint)).await?
    }

    /// Ends the worker threads. No task can start after this.
    pub fn end_workers(&self) {
        self.workers.iter().for_each(|worker| worker.give(Job::End));
    }

    /// Returns the ids of the running tasks.
    pub fn running(&self) -> Vec<String> {
        self.handles.lock().keys().cloned().collect()
    }

    /// The value that `find` returns for the plan of a task, if it runs.
    pub fn find_in_plan<T>(&self, id: &str, find: impl Fn(&Plan) -> Option<T>) -> Option<T> {
        find(&self.handle(id)?.compiled.plan)
    }
}

/// Like [`Task::start`], and turns a panic into an error. A mistake in the script counts as a
/// failure, because the original responds with 500.
fn start_task(plan: &Plan, settings: &Settings) -> TaskResult<Task> {
    let task = panics::catch(|| Task::start(plan, settings));
    task.unwrap_or_else(|panic| Err(panic.to_string())).map_err(TaskError::Failed)
}

/// The inline handlers of a task by anonymous topic, with the rights of its authors.
pub fn inline_handlers(
    task: &Task,
    definition: &TaskDefinition,
) -> BTreeMap<Str, Vec<HandlerSpec>> {
    let mut inline: BTreeMap<_, _> = task.handlers().into_iter().collect();
    for handler in inline.values_mut().flatten() {
        handler.privileged = definition.privileged;
    }
    inline
}
