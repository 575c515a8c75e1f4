//! Turns definitions into running tasks on the workers, and stops them.

mod dbrp_lists;
pub(crate) mod pause;
mod save;
pub(crate) mod snapshots;
mod succession;
mod takeover;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use alert::{HandlerSpec, ServerInfo};
use engine::{Budget, DeadmanTexts, Filter, Inhibitors, Plan, Settings, Task, TaskKey};
use jiff::tz::TimeZone;
use member::{Input, Member, NextSource, TaskStarted};
use model::{MemberId, Str};
use parking_lot::Mutex;
use replica::{Replica, State, Stop, TaskSpec};
use tokio::sync::oneshot;
use tokio::task::block_in_place;
use tokio::time::{Instant, timeout, timeout_at};
use xxhash_rust::xxh3::xxh3_64;

use self::dbrp_lists::DbrpLists;
use self::pause::PausedTask;
use self::snapshots::SnapshotFiles;
use self::takeover::{Supplying, Takeovers};
use super::booting::Booting;
use super::definition::{TaskDefinition, TaskKind};
use super::sideload::Sideloads;
use super::workers::{Job, Remains, RunningTask, Worker};
use super::{TaskError, TaskResult, managed, script, udf};
use crate::cluster::call::Caller;
use crate::cluster::member_handle::MemberHandle;
use crate::influxdb::InfluxDbs;
use crate::influxdb::cluster_writer::ClusterWriter;
use crate::input::catch_up::Reader;
use crate::input::feed::Feed;
use crate::input::ingest::{Ingest, Target};
use crate::input::subscriptions::Subscriptions;
use crate::output::deliver::services::Services;
use crate::output::history_recorder::chronograf;
use crate::output::kubernetes;
use crate::system::{clock, panics};

/// Time that a stopping task has to process its queue and finish its requests.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A task that starts this long after it was enabled has run on other members, or before a restart.
const NEW_FOR: model::Duration = model::Duration::from_secs(60);

/// Tasks that are inspected in one go. Workers process points between two chunks.
pub(super) const INSPECT_CHUNK: usize = 200;

/// The facts about the cluster that a task gets when it starts.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterInfo {
    pub(crate) server: Arc<ServerInfo>,
    /// True if the member belongs to an initialized cluster and `align-windows` is on.
    pub(crate) align_windows: bool,
}

/// The way to a running task.
pub(super) struct TaskHandle {
    pub(super) key: TaskKey,
    /// See [`RunningTask::start`].
    pub(super) start: u64,
    pub(super) worker: Worker,
    pub(super) feed: Arc<Feed>,
    pub(super) spec: Arc<TaskSpec>,
    /// See [`TaskDefinition::reloads`].
    pub(super) reloads: u32,
    /// The agents of its user-defined functions.
    pub(super) agents: Mutex<Box<[Arc<udf::AgentStatus>]>>,
}

/// The reason why a task starts on this member.
pub(super) enum Occasion {
    /// The member starts.
    Boot(Booting),
    /// It has panicked or taken too much memory, and its history may have the cause.
    AfterCrash,
    /// It was enabled, edited or moved.
    Change,
}

/// The reason why a task stops on this member and drops its state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StopReason {
    Crashed,
    Deleted,
    /// Other members have taken it over.
    Moved,
    /// Its state takes too much memory.
    TooLarge,
}

/// The services and settings that all tasks share.
pub(crate) struct TaskContext {
    pub(crate) services: Arc<Services>,
    pub(crate) influxdbs: Arc<InfluxDbs>,
    pub(crate) cluster_writer: Arc<ClusterWriter>,
    pub(crate) subscriptions: Arc<Subscriptions>,
    pub(crate) reader: Arc<Reader>,
    /// `[task] catch-up`
    pub(crate) catch_up: model::Duration,
    /// `[task] lateness`
    pub(crate) lateness: model::Duration,
    /// `[alert] delay-per-member`
    pub(crate) delay_per_member: Duration,
    pub(crate) disabled_handlers: Arc<BTreeSet<Str>>,
    pub(crate) zone: TimeZone,
    pub(crate) functions: Arc<udf::Functions>,
    /// See [`engine::Definition::deadman`].
    pub(crate) global_deadman: Option<(f64, model::Duration)>,
    pub(crate) deadman_texts: Arc<DeadmanTexts>,
    pub(crate) sideloads: Arc<Sideloads>,
    /// `[alert] history-influxdb`
    pub(crate) history_influxdb: bool,
    /// The database and retention policy of `[stats]`, if it is enabled.
    pub(crate) statistics: Option<(Str, Str)>,
    /// `[task] memory-limit` in bytes.
    pub(crate) memory_limit: usize,
}

pub(crate) struct Runner {
    pub(crate) workers: Vec<Worker>,
    pub(crate) ingest: Arc<Ingest>,
    pub(super) member: MemberHandle,
    pub(super) caller: Caller,
    cluster: Mutex<ClusterInfo>,
    pub(crate) context: TaskContext,
    inhibitors: Inhibitors,
    pub(super) budget: Arc<Budget>,
    dbrps: DbrpLists,
    /// The running tasks.
    pub(super) handles: Mutex<BTreeMap<String, Arc<TaskHandle>>>,
    pub(super) paused: Mutex<BTreeMap<String, PausedTask>>,
    /// Where the tasks that started with this member write their points, by task id.
    pub(super) outputs: Mutex<Vec<(String, Filter)>>,
    /// Keys are consecutive, which spreads the tasks evenly over the workers.
    next_key: AtomicU64,
    next_start: AtomicU64,
    pub(super) snapshots: SnapshotFiles,
    /// Held from taking a snapshot until it is written, so that it cannot outlive its task.
    pub(super) saving: tokio::sync::Mutex<()>,
    pub(crate) takeovers: Takeovers,
}

impl Runner {
    pub(crate) fn new(
        workers: Vec<Worker>,
        ingest: Arc<Ingest>,
        (member, caller): (MemberHandle, Caller),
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
            inhibitors: Inhibitors::default(),
            dbrps: DbrpLists::default(),
            handles: Mutex::default(),
            paused: Mutex::default(),
            outputs: Mutex::default(),
            next_key: AtomicU64::new(1),
            next_start: AtomicU64::new(1),
            snapshots,
            saving: ().into(),
            takeovers: Takeovers::default(),
        }
    }

    /// Affects only tasks that start later.
    pub(crate) fn set_cluster(&self, cluster: ClusterInfo) {
        *self.cluster.lock() = cluster;
    }

    pub(crate) fn cluster(&self) -> ClusterInfo {
        self.cluster.lock().clone()
    }

    pub(crate) fn new_key(&self) -> TaskKey {
        TaskKey(self.next_key.fetch_add(1, Ordering::Relaxed))
    }

    pub(super) fn handle(&self, id: &str) -> Option<Arc<TaskHandle>> {
        self.handles.lock().get(id).cloned()
    }

    /// Removes a task from the running ones.
    pub(super) fn take_handle(&self, id: &str) -> Option<Arc<TaskHandle>> {
        self.handles.lock().remove(id)
    }

    /// See [`member::Output::CompareLevels`].
    pub(crate) fn compare_levels(&self, levels: &Arc<alert::TopicLevels>) {
        self.workers.iter().for_each(|worker| worker.give(Job::CompareLevels(Arc::clone(levels))));
    }

    fn worker_index(&self, key: TaskKey) -> usize {
        key.0 as usize % self.workers.len()
    }

    /// Starts or restarts a task. A restart loses neither state nor points, which wait in the
    /// task's queue. `replaced` is the definition that it last ran with, if that was another one.
    pub(super) async fn run(
        self: &Arc<Self>,
        task: &TaskDefinition,
        replaced: Option<&TaskDefinition>,
        occasion: Occasion,
    ) -> TaskResult {
        let paused = match self.interrupt(&task.id).await {
            None => self.take_paused(&task.id).await,
            running => running,
        };
        if let Some(old) = replaced {
            self.carry_alerts_over(old, task);
        }
        let old = paused.as_ref().map(|it| it.handle.clone());
        let started = self.start(task, (paused, replaced), occasion).await;
        if let Some(old) = old.filter(|_| started.is_err()) {
            self.drop_points(&old);
        }
        started
    }

    /// Returns the error that [`Self::run`] would return, without starting the task.
    pub(super) fn check(&self, task: &TaskDefinition) -> TaskResult {
        self.build(task).map(drop)
    }

    pub(super) fn build(&self, task: &TaskDefinition) -> TaskResult<(Task, Plan)> {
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
                .map_err(|e| TaskError::Failed(format!("{text}: {e}")))?;
        }
        Ok(plan)
    }

    /// Plans a task for running, including the switch of `[deadman] global`.
    pub(crate) fn plan(&self, task: &TaskDefinition) -> TaskResult<Plan> {
        let functions = self.context.functions.known();
        let deadman = self.context.global_deadman;
        let checked = script::evaluate(&task.script, Some(&task.vars), &functions, deadman);
        let checked = checked.map_err(|error| TaskError::Failed(error.to_string()))?;
        managed::confine(checked.plan, task)
    }

    pub(crate) fn settings(&self, task: &TaskDefinition) -> Settings {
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
            inhibitors: self.inhibitors.clone(),
            replay: None,
            catch_up: self.context.catch_up,
            disabled_handlers: self.context.disabled_handlers.clone(),
            zone: self.context.zone.clone(),
            seed: getrandom::u64().expect("the system provides random bytes"),
            budget: self.budget.clone(),
        }
    }

    /// Hashes everything that the state of a task depends on.
    pub(super) fn state_key(&self, task: &TaskDefinition) -> u64 {
        let aligns = self.cluster().align_windows;
        let inputs = (task.version(), &task.dbrps, task.prefix(), aligns, task.reloads);
        xxh3_64(serde_json::json!(inputs).to_string().as_bytes())
    }

    pub(super) fn spec(&self, task: &TaskDefinition, member: MemberId) -> TaskResult<TaskSpec> {
        let plan = self.plan_with_clients(task)?;
        let settings = self.settings(task);
        let is_read = |(id, output): &(String, Filter)| {
            *id != task.id && plan.may_read(&settings.dbrps, output)
        };
        let reads_results = self.outputs.lock().iter().any(is_read);
        Ok(TaskSpec {
            plan,
            settings,
            reads_results,
            key: self.state_key(task),
            member,
            patience: self.context.delay_per_member,
            catch_up: self.catch_up(task),
            enabled: task.last_enabled.unwrap_or(task.created),
        })
    }

    /// See [`TaskSpec::catch_up`].
    fn catch_up(&self, task: &TaskDefinition) -> model::Duration {
        let has_source = || {
            let dbrps = self.settings(task).dbrps;
            dbrps.iter().any(|dbrp| !self.context.reader.sources.names(dbrp).is_empty())
        };
        let is_stored =
            task.kind == TaskKind::Batch || (has_source() && !self.reads_statistics(task));
        if is_stored { self.context.catch_up } else { model::Duration(0) }
    }

    /// True if the task reads from InfluxDB when it starts without state.
    pub(super) fn reads_history(&self, task: &TaskDefinition) -> bool {
        self.catch_up(task).0 > 0 && self.build(task).is_ok_and(|(task, _)| task.lookback().0 > 0)
    }

    /// True if the task reads `[stats]`, which differ between members.
    pub(super) fn reads_statistics(&self, task: &TaskDefinition) -> bool {
        let is_read =
            |(db, rp): &(Str, Str)| task.dbrps.iter().any(|it| it.db == **db && it.rp == **rp);
        self.context.statistics.as_ref().is_some_and(is_read)
    }

    async fn start(
        self: &Arc<Self>,
        definition: &TaskDefinition,
        (paused, replaced): (Option<PausedTask>, Option<&TaskDefinition>),
        occasion: Occasion,
    ) -> TaskResult {
        let version = definition.version();
        let name = Str::from(definition.id.as_str());
        let look = move |member: &Member| {
            (member.id(), matches!(member.next_source(&name, &[]), NextSource::Nobody))
        };
        let stopping = |_| TaskError::Failed("this member is shutting down".into());
        let (member, is_alone) = self.member.look(look).await.map_err(stopping)?;
        let is_alone = (is_alone && !self.ingest.write_log.read().contact.is_answered())
            || self.reads_statistics(definition);
        let spec = Arc::new(self.spec(definition, member)?);
        let id = spec.settings.task_id.clone();
        let mut task = start_task(&spec.plan, &spec.settings)?;
        if matches!(occasion, Occasion::AfterCrash) {
            task.take_history(None);
        }
        let queue = paused.as_ref().map(|it| (it.handle.key, it.handle.feed.clone()));
        let (key, feed) = queue.unwrap_or_else(|| (self.new_key(), Arc::default()));
        let handle = Arc::new(TaskHandle {
            key,
            start: self.next_start.fetch_add(1, Ordering::Relaxed),
            worker: self.workers[self.worker_index(key)].clone(),
            feed: feed.clone(),
            spec: spec.clone(),
            reloads: definition.reloads,
            agents: Mutex::default(),
        });
        let inline = inline_handlers(&task, definition);
        let inherited = block_in_place(|| self.inherit((definition, &spec), paused, replaced));
        let has_inherited = inherited.is_some();
        // A copy of its state need only include the writes that are logged now, so the task must
        // get all later ones.
        let held_writes = (!is_alone).then(|| self.ingest.hold_writes());
        let replica = self.replica(&spec, (task, inherited), is_alone, &occasion);
        let has_state = has_inherited || is_alone;
        let phase = if has_state { Supplying::Running } else { occasion.into() };
        let supplier = self.supplier(handle.clone(), phase);
        let mut running = RunningTask::new(key, replica, feed.clone(), supplier);
        running.start = handle.start;
        running.version = version;
        running.is_saved.set(!has_inherited);
        running.writes_history =
            self.context.history_influxdb && !spec.plan.writes_to(chronograf::DATABASE);
        let progress = running.replica.progress();
        let worker = handle.worker.clone();
        if has_state {
            running.agents = block_in_place(|| self.start_agents(&handle));
        }
        self.member.tell(Input::TaskStarted(TaskStarted { id, inline, version, progress }));
        worker.give(Job::Start(Box::new(running)));
        self.ingest.connect(
            key,
            &spec.settings.dbrps,
            &spec.plan.wanted(),
            Target { inbox: worker.inbox(), feed },
        );
        drop(held_writes);
        self.handles.lock().insert(definition.id.clone(), handle);
        Ok(())
    }

    fn replica(
        &self,
        spec: &Arc<TaskSpec>,
        (task, inherited): (Task, Option<State>),
        is_alone: bool,
        occasion: &Occasion,
    ) -> Replica {
        if is_alone {
            let is_boot = matches!(occasion, Occasion::Boot(_));
            let state =
                inherited.or_else(|| block_in_place(|| self.load_or_recover(spec, is_boot)));
            return Replica::running(spec.clone(), task, state, clock::both());
        }
        let log = self.ingest.write_log.read();
        match inherited {
            Some(state) => Replica::succeeding(spec.clone(), state, clock::both(), &log),
            None => Replica::starting(spec.clone(), task, clock::both(), &log),
        }
    }

    /// Stops a task and drops its state. It gets no more points, and finishes its requests.
    pub(super) async fn stop(&self, id: &str, reason: StopReason) {
        if let Some(handle) = self.take_handle(id) {
            self.ingest.disconnect(handle.key);
            let how = match reason {
                StopReason::Crashed | StopReason::Deleted => Stop::Remove,
                StopReason::Moved | StopReason::TooLarge => Stop::Suspend,
            };
            handle.end(how, Instant::now() + STOP_TIMEOUT).await;
        }
        if let Some(paused) = self.take_paused(id).await {
            self.drop_points(&paused.handle);
        }
        self.stopped(id).await;
        if reason == StopReason::Deleted {
            self.context.functions.forget(id);
        }
        let _saving = self.saving.lock().await;
        block_in_place(|| self.snapshots.remove(id));
    }

    pub(super) async fn stopped(&self, id: &str) {
        self.wait_for_events().await;
        // The states of a deleted task stay until its alerts have ended: see `ending.rs`.
        self.member.tell(Input::TaskStopped { id: id.into(), deleted: false });
    }

    /// Waits until the member has accepted all events that tasks have raised.
    pub(super) async fn wait_for_events(&self) {
        if timeout(STOP_TIMEOUT, self.member.raised()).await.is_err() {
            tracing::warn!(service = "tasks", "events are still waiting for the disk");
        }
    }

    /// Returns the error of a failing user-defined function, which stalls its task.
    pub(super) fn trouble(&self, id: &str) -> Option<String> {
        self.handle(id)?.agents.lock().iter().find_map(|agent| agent.trouble())
    }

    /// Returns the conditions on tags by which the index finds a running task.
    pub(super) fn conditions(&self, id: &str) -> BTreeSet<String> {
        self.handle(id).map_or_else(BTreeSet::new, |at| self.ingest.conditions(at.key))
    }

    /// Inspects a running task after [`Worker::wait_for_points`].
    pub(super) async fn look<T: Send + 'static>(
        &self,
        id: &str,
        look: impl FnOnce(&RunningTask) -> T + Send + 'static,
    ) -> Option<T> {
        let at = self.handle(id)?;
        at.worker.wait_for_points(at.key).await;
        at.worker.look(at.key, look).await
    }

    /// Inspects those of the tasks that are running, without waiting for their queues.
    pub(crate) async fn look_at<T: Send + 'static>(
        &self,
        ids: &[impl AsRef<str>],
        look: impl Fn(&RunningTask) -> T + Clone + Send + 'static,
    ) -> BTreeMap<Str, T> {
        let mut all = BTreeMap::new();
        for ids in ids.chunks(INSPECT_CHUNK) {
            let mut keys = vec![Vec::new(); self.workers.len()];
            for at in ids.iter().filter_map(|id| self.handle(id.as_ref())) {
                keys[self.worker_index(at.key)].push(at.key);
            }
            let workers = self.workers.iter().zip(keys).filter(|(_, keys)| !keys.is_empty());
            let looks = workers.map(|(worker, keys)| worker.look_at(keys, look.clone()));
            all.extend(futures::future::join_all(looks).await.into_iter().flatten().flatten());
        }
        all
    }

    /// Returns the data of an `httpOut` node, or `None` if no such node is running.
    pub(super) async fn http_out(&self, id: &str, endpoint: &str) -> Option<String> {
        let endpoint = endpoint.to_owned();
        self.look(id, move |running| running.task().http_out(&endpoint)).await?
    }

    /// Ends the worker threads. No task can start after this.
    pub(crate) fn end_workers(&self) {
        self.workers.iter().for_each(|worker| worker.give(Job::End));
    }

    /// Returns the ids of the running tasks.
    pub(crate) fn running(&self) -> Vec<String> {
        self.handles.lock().keys().cloned().collect()
    }

    /// The value that `find` returns for the plan of a task, if it runs.
    pub(super) fn find_in_plan<T>(&self, id: &str, find: impl Fn(&Plan) -> Option<T>) -> Option<T> {
        find(&self.handle(id)?.spec.plan)
    }

    /// The first running task for whose id and plan `find` returns a value.
    pub(super) fn find_in_plans<T>(
        &self,
        find: impl Fn(&str, &Plan) -> Option<T>,
    ) -> Option<(String, T)> {
        self.handles
            .lock()
            .iter()
            .find_map(|(id, handle)| Some((id.clone(), find(id, &handle.spec.plan)?)))
    }
}

impl TaskHandle {
    /// Waits until the task has ended, and aborts it at the deadline.
    pub(super) async fn end(&self, how: Stop, deadline: Instant) -> Remains {
        let (done, mut ended) = oneshot::channel();
        self.worker.give(Job::Stop { key: self.key, how, done });
        if let Ok(remains) = timeout_at(deadline, &mut ended).await {
            return remains.unwrap_or(Remains::Nothing);
        }
        let task = &self.spec.settings.task_id;
        tracing::warn!(service = "tasks", %task, "aborting the task: it did not finish in time");
        self.worker.give(Job::Abort { key: self.key });
        timeout(STOP_TIMEOUT, ended).await.ok().and_then(Result::ok).unwrap_or(Remains::Nothing)
    }

    /// Ends the task, and returns its state. Its worker holds its points from now on.
    pub(super) async fn end_for_restart(&self) -> Option<Box<State>> {
        // A task that is disabled may never start again, so it handles the points that it can.
        let _ = timeout(STOP_TIMEOUT, self.worker.wait_for_points(self.key)).await;
        match self.end(Stop::Restart, Instant::now() + STOP_TIMEOUT).await {
            Remains::State(state) => Some(state),
            Remains::Snapshot(_) | Remains::Nothing => None,
        }
    }
}

/// Like [`Task::start`], and turns a panic into an error.
fn start_task(plan: &Plan, settings: &Settings) -> TaskResult<Task> {
    let task = panics::catch(|| Task::start(plan, settings));
    task.unwrap_or_else(|panic| Err(panic.to_string())).map_err(TaskError::Failed)
}

/// The inline handlers of a task by anonymous topic, with the rights of its authors.
pub(super) fn inline_handlers(
    task: &Task,
    definition: &TaskDefinition,
) -> BTreeMap<Str, Vec<HandlerSpec>> {
    let mut inline: BTreeMap<_, _> = task.handlers().into_iter().collect();
    for handler in inline.values_mut().flatten() {
        handler.privileged = definition.privileged;
    }
    inline
}
