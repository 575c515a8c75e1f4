//! Turns definitions into running tasks on the workers, and stops them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use alert::{Inhibitors, ServerInfo};
use engine::{DeadmanTexts, Plan, Settings, Snapshot, Task, TaskKey};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use jiff::tz::TimeZone;
use member::{Input, Member, NextSource, TaskStarted};
use model::Str;
use parking_lot::Mutex;
use replica::{Replica, Stop, TaskSpec};
use rpc::SpecKey;
use tokio::sync::oneshot;
use tokio::task::{JoinSet, block_in_place, spawn_blocking};
use tokio::time::{Instant, timeout, timeout_at};
use xxhash_rust::xxh3::xxh3_64;

use super::definition::TaskDefinition;
use super::snapshots::SnapshotFiles;
use super::takeover::Takeovers;
use super::{TaskError, TaskResult, managed, script};
use crate::clock;
use crate::config::Deadman;
use crate::deliver::services::Services;
use crate::history::chronograf;
use crate::influxdb::InfluxDbs;
use crate::influxdb::cluster_writer::ClusterWriter;
use crate::ingest::{Ingest, Target};
use crate::kubernetes;
use crate::member_handle::MemberHandle;
use crate::net::call::Caller;
use crate::panics;
use crate::sideload::Sideloads;
use crate::subscribe::Subscriptions;
use crate::udf;
use crate::workers::feed::Feed;
use crate::workers::{Job, RunningTask, Worker};

/// Time that a stopping task has to process its queue and finish its requests.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Tasks that are inspected in one go. Workers process points between two chunks.
const INSPECT_CHUNK: usize = 200;

/// The facts about the cluster that a task gets when it starts.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterInfo {
    pub(crate) server: Arc<ServerInfo>,
    /// True if the member belongs to an initialized cluster and `align-windows` is on.
    pub(crate) align_windows: bool,
}

/// The way to a running task.
#[derive(Clone)]
pub(super) struct TaskHandle {
    pub(super) key: TaskKey,
    /// See [`RunningTask::start`].
    pub(super) start: u64,
    pub(super) worker: Worker,
    pub(super) feed: Arc<Feed>,
    pub(super) spec: Arc<TaskSpec>,
    /// The agents of its user-defined functions.
    pub(super) agents: Arc<Mutex<Vec<Arc<udf::AgentStatus>>>>,
}

/// The reason why a task stops on this member.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StopReason {
    Disabled,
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
    /// `[alert] delay-per-member`
    pub(crate) delay_per_member: Duration,
    pub(crate) disabled_handlers: BTreeSet<Str>,
    pub(crate) zone: TimeZone,
    pub(crate) functions: Arc<udf::Functions>,
    pub(crate) deadman: Deadman,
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
    pub(crate) common: TaskContext,
    inhibitors: Inhibitors,
    /// The running tasks, each with the supplier of its state, which ends when it is dropped.
    handles: Mutex<BTreeMap<String, (TaskHandle, JoinSet<()>)>>,
    /// Keys are consecutive, which spreads the tasks evenly over the workers.
    next_key: AtomicU64,
    next_start: AtomicU64,
    pub(super) snapshots: SnapshotFiles,
    /// Held from taking a snapshot until it is written, so that it cannot outlive its task.
    saving: tokio::sync::Mutex<()>,
    pub(crate) takeovers: Takeovers,
}

impl Runner {
    pub(crate) fn new(
        workers: Vec<Worker>,
        ingest: Arc<Ingest>,
        (member, caller): (MemberHandle, Caller),
        cluster: ClusterInfo,
        common: TaskContext,
        snapshots: SnapshotFiles,
    ) -> Self {
        Self {
            workers,
            ingest,
            member,
            caller,
            cluster: Mutex::new(cluster),
            common,
            inhibitors: Inhibitors::default(),
            handles: Mutex::default(),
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

    pub(super) fn handle(&self, id: &str) -> Option<TaskHandle> {
        self.handles.lock().get(id).map(|(handle, _)| handle.clone())
    }

    /// See [`member::Output::LevelsChanged`].
    pub(crate) fn recheck_levels(&self, id: &str) {
        if let Some(handle) = self.handle(id) {
            handle.worker.give(Job::LevelsChanged { key: handle.key });
        }
    }

    fn worker_index(&self, key: TaskKey) -> usize {
        key.0 as usize % self.workers.len()
    }

    /// Starts or restarts a task. A restart loses no points: they wait in the task's queue. `has_state` is
    /// dropped once the task has its state.
    pub(super) async fn run(
        self: &Arc<Self>,
        task: &TaskDefinition,
        has_state: impl Send + 'static,
    ) -> TaskResult {
        let Some(old) = self.handle(&task.id) else {
            return self.start(self.new_key(), Arc::default(), task, has_state).await;
        };
        end(&task.id, &old, Stop::Restart, Instant::now() + STOP_TIMEOUT).await;
        let TaskHandle { key, worker, feed, .. } = old;
        self.stopped(&task.id, StopReason::Disabled).await;
        self.start(key, feed, task, has_state).await.inspect_err(|_| {
            self.ingest.disconnect(key);
            worker.give(Job::Forget { key });
            self.handles.lock().remove(&task.id);
        })
    }

    /// Returns the error that [`Self::run`] would return, without starting the task.
    pub(super) fn check(&self, task: &TaskDefinition) -> TaskResult {
        self.build(task, &self.settings(task)).map(drop)
    }

    pub(super) fn build(
        &self,
        task: &TaskDefinition,
        settings: &Settings,
    ) -> TaskResult<(Task, Plan)> {
        let plan = self.plan(task)?;
        let clusters = &self.common.services.overrides.in_effect().kubernetes;
        for id in plan.kubernetes() {
            let text = "cannot use the k8sAutoscale node, could not create kubernetes client";
            kubernetes::find(clusters, id)
                .map_err(|e| TaskError::Failed(format!("{text}: {e}")))?;
        }
        let task = panics::catch(|| Task::start(&plan, settings));
        Ok((task.unwrap_or_else(|panic| Err(panic.to_string())).map_err(TaskError::Failed)?, plan))
    }

    /// Plans a task for running, including the switch of `[deadman] global`.
    pub(crate) fn plan(&self, task: &TaskDefinition) -> TaskResult<Plan> {
        let (functions, deadman) = (self.common.functions.known(), self.common.deadman.global);
        let checked = script::evaluate(&task.script, Some(&task.vars), &functions, deadman);
        let checked = checked.map_err(|error| TaskError::Failed(error.to_string()))?;
        managed::confine(checked.plan, task)
    }

    pub(crate) fn settings(&self, task: &TaskDefinition) -> Settings {
        let (cluster, Deadman { id, message, .. }) = (self.cluster(), &self.common.deadman);
        Settings {
            task_id: task.id.as_str().into(),
            dbrps: task
                .dbrps
                .iter()
                .map(|d| (d.db.as_str().into(), d.rp.as_str().into()))
                .collect(),
            server: cluster.server,
            align_windows: cluster.align_windows,
            sections: self.common.services.sections(),
            influxdbs: self.common.influxdbs.names(),
            deadman: DeadmanTexts { id: id.as_str().into(), message: message.as_str().into() },
            sideloads: self.common.sideloads.clone(),
            inhibitors: self.inhibitors.clone(),
            replay: None,
            disabled_handlers: self.common.disabled_handlers.clone(),
            zone: self.common.zone.clone(),
            seed: getrandom::u64().expect("the system provides random bytes"),
            max_result_bytes: self.common.memory_limit / 4,
        }
    }

    /// The key of a shared task's state on all members.
    pub(super) fn shared_state_key(&self, task: &TaskDefinition) -> u64 {
        state_key(task, true, &self.settings(task))
    }

    /// True if the task reads `[stats]`, which differ between members.
    pub(super) fn reads_statistics(&self, task: &TaskDefinition) -> bool {
        let is_read =
            |(db, rp): &(Str, Str)| task.dbrps.iter().any(|it| it.db == **db && it.rp == **rp);
        self.common.statistics.as_ref().is_some_and(is_read)
    }

    async fn start(
        self: &Arc<Self>,
        key: TaskKey,
        feed: Arc<Feed>,
        definition: &TaskDefinition,
        has_state: impl Send + 'static,
    ) -> TaskResult {
        let settings = self.settings(definition);
        let (task, plan) = self.build(definition, &settings)?;
        let (id, version) = (settings.task_id.clone(), definition.version());
        let name = id.clone();
        let look = move |member: &Member| {
            let is_alone = matches!(member.next_source(&name, &[]), NextSource::Nobody);
            (member.id(), is_alone, member.specs().value(&SpecKey::task(&name)).is_some())
        };
        let stopping = |_| TaskError::Failed("this member is shutting down".into());
        let (member, is_alone, is_shared) = self.member.look(look).await.map_err(stopping)?;
        let is_alone = is_alone && !self.ingest.log.read().has_contact(clock::elapsed());
        let (state_key, patience) =
            (state_key(definition, is_shared, &settings), self.common.delay_per_member);
        let spec = Arc::new(TaskSpec { plan, settings, key: state_key, member, patience });
        let handle = TaskHandle {
            key,
            start: self.next_start.fetch_add(1, Ordering::Relaxed),
            worker: self.workers[self.worker_index(key)].clone(),
            feed: feed.clone(),
            spec: spec.clone(),
            agents: Arc::default(),
        };
        let mut inline: BTreeMap<_, _> = task.handlers().into_iter().collect();
        for handler in inline.values_mut().flatten() {
            handler.privileged = definition.privileged;
        }
        let replica = if is_alone || self.reads_statistics(definition) {
            let stored = block_in_place(|| self.load(&spec));
            Replica::running(spec.clone(), task, stored, clock::both())
        } else {
            Replica::starting(spec.clone(), task, clock::both(), &self.ingest.log.read())
        };
        let (mut running, needs) = RunningTask::new(key, replica, feed.clone());
        (running.start, running.version) = (handle.start, version);
        running.writes_history =
            self.common.history_influxdb && !spec.plan.writes_to(chronograf::DATABASE);
        let (progress, worker) = (running.replica.progress(), handle.worker.clone());
        if !progress.is_taking_over {
            running.agents = block_in_place(|| self.start_agents(&handle));
        }
        self.member.tell(Input::TaskStarted(TaskStarted { id, inline, version, progress }));
        worker.give(Job::Start(Box::new(running)));
        self.ingest.connect(
            key,
            &spec.settings.dbrps,
            &spec.plan.wanted(),
            Target { worker, feed },
        );
        let mut supplier = JoinSet::new();
        let has_state = progress.is_taking_over.then_some(has_state);
        supplier.spawn(self.clone().supply(handle.clone(), needs, has_state));
        self.handles.lock().insert(definition.id.clone(), (handle, supplier));
        Ok(())
    }

    /// Stops a task and drops its state. It gets no more points, and finishes its requests.
    pub(super) async fn stop(&self, id: &str, reason: StopReason) {
        let running = self.handles.lock().remove(id).map(|(handle, _)| handle);
        if let Some(handle) = running {
            self.ingest.disconnect(handle.key);
            let after = match reason {
                StopReason::Disabled | StopReason::Deleted => Stop::Remove,
                StopReason::Moved | StopReason::TooLarge => Stop::Suspend,
            };
            end(id, &handle, after, Instant::now() + STOP_TIMEOUT).await;
        }
        self.stopped(id, reason).await;
    }

    async fn stopped(&self, id: &str, reason: StopReason) {
        self.wait_for_events().await;
        if reason == StopReason::Deleted {
            self.common.functions.forget(id);
        }
        // The states of a deleted task stay until its alerts have ended: see `ending.rs`.
        self.member.tell(Input::TaskStopped { id: id.into(), deleted: false });
        let _saving = self.saving.lock().await;
        block_in_place(|| self.snapshots.remove(id));
    }

    /// Waits until the member has accepted all events that tasks have raised.
    pub(super) async fn wait_for_events(&self) {
        if timeout(STOP_TIMEOUT, self.member.raised()).await.is_err() {
            tracing::warn!(service = "tasks", "events are still waiting for the disk");
        }
    }

    /// Stops all tasks, and saves their state for the next start. Requests are abandoned at the deadline.
    pub(super) async fn suspend_all(&self, deadline: Instant) {
        let handles = std::mem::take(&mut *self.handles.lock());
        let suspend = |(id, (handle, _)): (String, (TaskHandle, _))| async move {
            self.ingest.disconnect(handle.key);
            let snapshot = end(&id, &handle, Stop::Suspend, deadline).await;
            (id, handle.spec.key, snapshot)
        };
        let mut suspended: FuturesUnordered<_> = handles.into_iter().map(suspend).collect();
        let (_saving, mut ids) = (self.saving.lock().await, Vec::new());
        let mut result = Ok(());
        while let Some((id, key, snapshot)) = suspended.next().await {
            if let Some(snapshot) = snapshot {
                let id = id.clone();
                result =
                    result.and(self.on_disk(move |files| files.write(&id, key, snapshot)).await);
            }
            ids.push(id);
        }
        if result.is_ok() {
            result = self.on_disk(SnapshotFiles::mark_stopped).await;
        }
        warn_if_unsaved(result);
        self.wait_for_events().await;
        for id in ids {
            self.member.tell(Input::TaskStopped { id: id.into(), deleted: false });
        }
    }

    /// Saves the tasks whose state has changed, and removes the snapshots of tasks that are not in `kept`.
    pub(super) async fn save_all(&self, kept: Vec<String>) {
        let mut result = {
            let _saving = self.saving.lock().await;
            self.on_disk(move |files| {
                files.retain(&kept);
                Ok(())
            })
            .await
        };
        for id in self.running() {
            let _saving = self.saving.lock().await;
            let Some(TaskHandle { key, start, worker, spec, .. }) = self.handle(&id) else {
                continue;
            };
            let changed = move |running: &RunningTask| {
                let is_due = running.start == start && !running.is_saved.replace(true);
                is_due.then(|| running.replica.snapshot(clock::now())).flatten()
            };
            if let Some(snapshot) = worker.look(key, changed).await.flatten() {
                result = result
                    .and(self.on_disk(move |files| files.write(&id, spec.key, snapshot)).await);
            }
        }
        warn_if_unsaved(result);
    }

    async fn on_disk(
        &self,
        work: impl FnOnce(&SnapshotFiles) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let files = self.snapshots.clone();
        spawn_blocking(move || panics::catch(|| work(&files))).await?.map_err(io::Error::other)?
    }

    /// Returns the error of a failing user-defined function, which stalls its task.
    pub(super) fn trouble(&self, id: &str) -> Option<String> {
        self.handle(id)?.agents.lock().iter().find_map(|agent| agent.trouble())
    }

    /// Returns the conditions on tags by which the index finds a running task.
    pub(super) fn conditions(&self, id: &str) -> BTreeSet<String> {
        self.handle(id).map_or_else(BTreeSet::new, |at| self.ingest.conditions(at.key))
    }

    /// Inspects a running task after it has processed the points that are now in its queue.
    pub(super) async fn look<T: Send + 'static>(
        &self,
        id: &str,
        look: impl FnOnce(&RunningTask) -> T + Send + 'static,
    ) -> Option<T> {
        let at = self.handle(id)?;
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
}

/// Waits until a task has ended, and aborts it at the deadline. Returns its snapshot if it was suspended.
async fn end(task: &str, at: &TaskHandle, how: Stop, deadline: Instant) -> Option<Snapshot> {
    let (done, mut ended) = oneshot::channel();
    at.worker.give(Job::Stop { key: at.key, how, done });
    if let Ok(snapshot) = timeout_at(deadline, &mut ended).await {
        return snapshot.ok()?;
    }
    tracing::warn!(service = "tasks", task, "aborting the task: its requests did not finish");
    at.worker.give(Job::Abort { key: at.key });
    timeout(STOP_TIMEOUT, ended).await.ok()?.ok()?
}

/// Hashes everything that the state of a task depends on. Enabling a shared task starts it over on all
/// members, even on one that is down at the time.
fn state_key(task: &TaskDefinition, is_shared: bool, settings: &Settings) -> u64 {
    let enabled = task.last_enabled.filter(|_| is_shared);
    let inputs = (task.version(), &settings.dbrps, task.prefix(), settings.align_windows, enabled);
    xxh3_64(serde_json::json!(inputs).to_string().as_bytes())
}

fn warn_if_unsaved(result: io::Result<()>) {
    if let Err(error) = result {
        tracing::warn!(service = "tasks", %error, "failed to save the state of tasks");
    }
}
