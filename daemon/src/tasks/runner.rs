//! Turns definitions into running tasks on the workers, and stops them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use alert::{Inhibitors, ServerInfo};
use engine::{DeadmanTexts, Plan, Settings, Task, TaskKey};
use jiff::tz::TimeZone;
use member::{Input, TaskStarted};
use model::Str;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::definition::TaskDefinition;
use super::{TaskError, TaskResult, script};
use crate::config::Deadman;
use crate::deliver::services::Services;
use crate::history::chronograf;
use crate::influxdb::InfluxDbs;
use crate::ingest::{Ingest, Target};
use crate::kubernetes;
use crate::member_handle::MemberHandle;
use crate::sideload::Sideloads;
use crate::store::Store;
use crate::udf::{self, Wake};
use crate::workers::feed::Feed;
use crate::workers::{AfterStop, Job, RunningTask, Worker, alive};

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

/// The worker and the queue of a running task.
#[derive(Clone)]
struct Placement {
    key: TaskKey,
    worker: Worker,
    feed: Arc<Feed>,
    /// The agents of its user-defined functions.
    agents: Vec<Arc<udf::AgentStatus>>,
}

/// The services and settings that all tasks share.
pub(crate) struct TaskContext {
    pub(crate) services: Arc<Services>,
    pub(crate) influxdbs: Arc<InfluxDbs>,
    pub(crate) disabled_handlers: BTreeSet<Str>,
    pub(crate) zone: TimeZone,
    pub(crate) functions: Arc<udf::Functions>,
    pub(crate) deadman: Deadman,
    pub(crate) sideloads: Arc<Sideloads>,
    /// `[alert] history-influxdb`
    pub(crate) history_influxdb: bool,
}

pub(crate) struct Runner {
    workers: Vec<Worker>,
    pub(crate) ingest: Arc<Ingest>,
    pub(super) member: MemberHandle,
    cluster: Mutex<ClusterInfo>,
    pub(crate) common: TaskContext,
    inhibitors: Inhibitors,
    placements: Mutex<BTreeMap<String, Placement>>,
    next_key: AtomicU64,
}

impl Runner {
    pub(crate) fn new(
        workers: Vec<Worker>,
        ingest: Arc<Ingest>,
        member: MemberHandle,
        cluster: ClusterInfo,
        common: TaskContext,
    ) -> Self {
        let (inhibitors, placements) = Default::default();
        let (cluster, next_key) = (Mutex::new(cluster), AtomicU64::new(1));
        Self { workers, ingest, member, cluster, common, inhibitors, placements, next_key }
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

    fn placement(&self, id: &str) -> Option<Placement> {
        self.placements.lock().get(id).cloned()
    }

    fn worker_index(&self, key: TaskKey) -> usize {
        key.0 as usize % self.workers.len()
    }

    /// Starts or restarts a task. A restart loses no points: they wait in the task's queue.
    pub(super) async fn run(&self, task: &TaskDefinition, store: &Store) -> TaskResult {
        let Some(at) = self.placement(&task.id) else {
            let key = self.new_key();
            let worker = self.workers[self.worker_index(key)].clone();
            let at = Placement { key, worker, feed: Arc::default(), agents: Vec::new() };
            return self.start(at, task, store);
        };
        self.end(&task.id, &at, AfterStop::Restart).await;
        self.member.tell(Input::TaskStopped { id: task.id.as_str().into(), deleted: false });
        self.start(at.clone(), task, store).inspect_err(|_| {
            self.ingest.disconnect(at.key);
            at.worker.give(Job::Forget { key: at.key });
            self.placements.lock().remove(&task.id);
        })
    }

    /// Returns the error that [`Self::run`] would return, without starting the task.
    pub(super) fn check(&self, task: &TaskDefinition) -> TaskResult {
        self.build(task, &self.settings(task)).map(drop)
    }

    fn build(&self, task: &TaskDefinition, settings: &Settings) -> TaskResult<(Task, Plan)> {
        let plan = self.plan(task)?;
        let clusters = &self.common.services.overrides.in_effect().kubernetes;
        for id in plan.kubernetes() {
            let text = "cannot use the k8sAutoscale node, could not create kubernetes client";
            kubernetes::find(clusters, id)
                .map_err(|e| TaskError::Failed(format!("{text}: {e}")))?;
        }
        Ok((Task::start(&plan, settings).map_err(TaskError::Failed)?, plan))
    }

    /// Plans a task for running, including the switch of `[deadman] global`.
    pub(crate) fn plan(&self, task: &TaskDefinition) -> TaskResult<Plan> {
        let (functions, deadman) = (self.common.functions.known(), self.common.deadman.global);
        let checked = script::evaluate(&task.script, Some(&task.vars), &functions, deadman);
        let checked = checked.map_err(|error| TaskError::Failed(error.to_string()))?;
        Ok(checked.plan.with_prefix(task.prefix()))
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
            alive: BTreeMap::new(),
            sideloads: self.common.sideloads.clone(),
            inhibitors: self.inhibitors.clone(),
            replay: None,
            disabled_handlers: self.common.disabled_handlers.clone(),
            zone: self.common.zone.clone(),
            seed: getrandom::u64().expect("the system provides random bytes"),
        }
    }

    fn start(&self, mut at: Placement, definition: &TaskDefinition, store: &Store) -> TaskResult {
        let Placement { key, worker, feed, .. } = at.clone();
        let (id, version) = (Str::from(definition.id.as_str()), definition.version());
        let alive = tokio::task::block_in_place(|| alive::read(store, &id, version));
        let settings = Settings { alive, ..self.settings(definition) };
        let (task, plan) = self.build(definition, &settings)?;
        let mut inline: BTreeMap<_, _> = task.handlers().into_iter().collect();
        for handler in inline.values_mut().flatten() {
            handler.privileged = definition.privileged;
        }
        let ready = !task.is_partial();
        self.member.tell(Input::TaskStarted(TaskStarted {
            id: id.clone(),
            inline,
            version,
            ready,
        }));
        let mut running = RunningTask::new(key, id.clone(), task, feed.clone());
        (running.version, running.alive) = (version, settings.alive);
        running.writes_history =
            self.common.history_influxdb && !plan.writes_to(chronograf::DATABASE);
        let jobs = worker.clone();
        let wake: Wake = Arc::new(move || jobs.give(Job::Wake));
        running.agents = self.common.functions.start(&id, plan.agents(), &wake);
        at.agents = running.agents.iter().map(|agent| agent.status.clone()).collect();
        worker.give(Job::Start(Box::new(running)));
        self.ingest.connect(key, &settings.dbrps, &plan.wanted(), Target { worker, feed });
        self.placements.lock().insert(definition.id.clone(), at);
        Ok(())
    }

    /// Stops a task. It gets no more points, emits its buffered data, and finishes its requests.
    pub(super) async fn stop(&self, id: &str, deleted: bool) {
        let placement = self.placements.lock().remove(id);
        if let Some(at) = placement {
            self.ingest.disconnect(at.key);
            self.end(id, &at, AfterStop::Remove).await;
        }
        if deleted {
            self.common.functions.forget(id);
        }
        self.member.tell(Input::TaskStopped { id: id.into(), deleted });
    }

    /// Waits until a task has ended and the member has accepted all of its events.
    async fn end(&self, task: &str, at: &Placement, after_stop: AfterStop) {
        let (done, ended) = oneshot::channel();
        at.worker.give(Job::Stop { key: at.key, after_stop, done });
        let deadline = tokio::time::Instant::now() + STOP_TIMEOUT;
        if tokio::time::timeout_at(deadline, ended).await.is_err() {
            tracing::warn!(
                service = "tasks",
                task,
                "aborting the task: its requests did not finish"
            );
            at.worker.give(Job::Abort { key: at.key });
        }
        if tokio::time::timeout_at(deadline, self.member.raised()).await.is_err() {
            tracing::warn!(service = "tasks", task, "events are still waiting for the disk");
        }
    }

    /// Returns the error of a failing user-defined function, which stalls its task.
    pub(super) fn trouble(&self, id: &str) -> Option<String> {
        self.placements.lock().get(id)?.agents.iter().find_map(|agent| agent.trouble())
    }

    /// Returns the conditions on tags by which the index finds a running task.
    pub(super) fn conditions(&self, id: &str) -> BTreeSet<String> {
        self.placement(id).map_or_else(BTreeSet::new, |at| self.ingest.conditions(at.key))
    }

    /// Inspects a running task after it has processed the points that are now in its queue.
    pub(super) async fn look<T: Send + 'static>(
        &self,
        id: &str,
        look: impl FnOnce(&RunningTask) -> T + Send + 'static,
    ) -> Option<T> {
        let at = self.placement(id)?;
        at.worker.look(at.key, look).await
    }

    /// Inspects those of the tasks that are running, without waiting for their queues.
    pub(crate) async fn look_at<T: Send + 'static>(
        &self,
        ids: &[impl AsRef<str>],
        look: impl Fn(&RunningTask) -> T + Copy + Send + 'static,
    ) -> BTreeMap<Str, T> {
        let mut all = BTreeMap::new();
        for ids in ids.chunks(INSPECT_CHUNK) {
            let mut keys = vec![Vec::new(); self.workers.len()];
            for at in ids.iter().filter_map(|id| self.placement(id.as_ref())) {
                keys[self.worker_index(at.key)].push(at.key);
            }
            let looks =
                self.workers.iter().zip(keys).map(|(worker, keys)| worker.look_at(keys, look));
            all.extend(futures::future::join_all(looks).await.into_iter().flatten().flatten());
        }
        all
    }

    /// Returns the data of an `httpOut` node, or `None` if no such node is running.
    pub(crate) async fn http_out(&self, id: &str, endpoint: &str) -> Option<Vec<u8>> {
        let endpoint = endpoint.to_owned();
        self.look(id, move |running| running.task.http_out(&endpoint)).await?.map(Into::into)
    }

    /// Ends the worker threads. No task can start after this.
    pub(crate) fn end_workers(&self) {
        self.workers.iter().for_each(|worker| worker.give(Job::End));
    }

    /// Returns the ids of the running tasks.
    pub(crate) fn running(&self) -> Vec<String> {
        self.placements.lock().keys().cloned().collect()
    }
}
