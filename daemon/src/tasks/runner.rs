//! Starts tasks on workers and stops them: the way from a definition to a running machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use alert::{Inhibitors, ServerInfo};
use engine::{DeadmanTexts, Filter, PastQueries, Plan, Settings, Task, TaskKey, TaskStats};
use jiff::tz::TimeZone;
use member::{Input, TaskStarted};
use model::{Group, Str, Time};
use tokio::sync::oneshot;

use super::definition::{Dbrp, Definition};
use super::{Refused, script};
use crate::clock;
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
use crate::workers::alive;
use crate::workers::feed::Feed;
use crate::workers::{Job, Running, Then, Worker};

/// How long a stopped task may take to run its points and end its requests in flight.
const STOP_LIMIT: Duration = Duration::from_secs(10);

/// Tasks that are looked at together: workers run points in between.
const LOOKED_AT: usize = 200;

/// What tasks must know of the cluster when they start.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cluster {
    pub(crate) server: Arc<ServerInfo>,
    /// The member belongs to an initialized cluster and `align-windows` is on.
    pub(crate) align_windows: bool,
}

/// Where a task runs.
#[derive(Clone)]
struct Place {
    key: TaskKey,
    worker: Worker,
    feed: Arc<Feed>,
    /// Of the agents of its user-defined functions.
    agents: Vec<Arc<udf::Status>>,
}

/// What all tasks are started with.
pub(crate) struct Common {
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

/// Starts and stops tasks.
pub(crate) struct Runner {
    pub(crate) workers: Vec<Worker>,
    pub(crate) ingest: Arc<Ingest>,
    pub(crate) member: MemberHandle,
    pub(crate) cluster: RwLock<Cluster>,
    pub(crate) common: Common,
    inhibitors: Inhibitors,
    places: Mutex<BTreeMap<String, Place>>,
    next: AtomicU64,
}

/// What a task tells of itself while it runs.
pub(crate) struct TaskSnapshot {
    pub(crate) stats: TaskStats,
    pub(crate) warming_up: bool,
    pub(crate) dropped: u64,
    pub(crate) waiting: usize,
}

impl TaskSnapshot {
    pub(crate) fn of(running: &Running) -> Self {
        Self {
            stats: running.task.stats(clock::now()),
            warming_up: running.task.is_partial(),
            dropped: running.feed.dropped(),
            waiting: running.feed.waiting(),
        }
    }
}

impl Runner {
    pub(crate) fn new(
        workers: Vec<Worker>,
        ingest: Arc<Ingest>,
        member: MemberHandle,
        cluster: Cluster,
        common: Common,
    ) -> Self {
        let (places, next) = (Mutex::default(), AtomicU64::new(1));
        let cluster = RwLock::new(cluster);
        let inhibitors = Inhibitors::default();
        Self { workers, ingest, member, cluster, common, inhibitors, places, next }
    }

    /// The state of the cluster as tasks started from now on see it.
    pub(crate) fn set_cluster(&self, cluster: Cluster) {
        *self.cluster.write().unwrap_or_else(PoisonError::into_inner) = cluster;
    }

    pub(crate) fn cluster(&self) -> Cluster {
        self.cluster.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn places(&self) -> MutexGuard<'_, BTreeMap<String, Place>> {
        self.places.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn place(&self, id: &str) -> Option<Place> {
        self.places().get(id).cloned()
    }

    fn new_place(&self) -> Place {
        let key = self.new_key();
        let worker = self.workers[self.worker_of(key)].clone();
        Place { key, worker, feed: Arc::default(), agents: Vec::new() }
    }

    fn worker_of(&self, key: TaskKey) -> usize {
        key.0 as usize % self.workers.len()
    }

    /// Runs a task as it is defined now; the error is the bare text users see. One that runs already
    /// is started anew and gets every point: those that it has not run when it stops, and those that
    /// come before it has started, wait.
    pub(crate) async fn run(&self, definition: &Definition, store: &Store) -> Result<(), String> {
        let Some(place) = self.place(&definition.id) else {
            return self.start(self.new_place(), definition, store);
        };
        self.end(&definition.id, &place, Then::Start).await;
        self.member.tell(Input::TaskStopped { id: definition.id.as_str().into(), deleted: false });
        let started = self.start(place.clone(), definition, store);
        if started.is_err() {
            self.ingest.disconnect(place.key);
            place.worker.give(Job::Forget { key: place.key });
            self.places().remove(&definition.id);
        }
        started
    }

    /// Whether a task could start so; the error is that of [`Self::run`].
    pub(crate) fn check(&self, definition: &Definition) -> Result<(), String> {
        self.build(definition, 0, BTreeMap::new()).map(drop)
    }

    /// A task that has not begun, and its plan.
    fn build(
        &self,
        definition: &Definition,
        number: u64,
        alive: BTreeMap<Str, Vec<Group>>,
    ) -> Result<(Task, Plan), String> {
        let plan = self.plan(definition)?;
        let clusters = &self.common.services.overrides.in_effect().kubernetes;
        for id in plan.kubernetes() {
            kubernetes::find(clusters, id).map_err(|why| {
                format!(
                    "cannot use the k8sAutoscale node, could not create kubernetes client: {why}"
                )
            })?;
        }
        let settings = Settings { alive, ..self.settings(definition, number) };
        let task = Task::start(&plan, &settings)?;
        Ok((task, plan))
    }

    fn plan(&self, definition: &Definition) -> Result<Plan, String> {
        let text = |refused: Refused| refused.text().to_owned();
        let vars = script::read_vars(&definition.vars).map_err(text)?;
        let vars = vars.map_err(script::vars_refused).map_err(text)?;
        let (functions, deadman) = (self.common.functions.known(), self.common.deadman.global);
        let plan = script::check_to_run(&definition.script, &vars, &functions, deadman);
        Ok(plan.map_err(text)?.plan)
    }

    fn settings(&self, definition: &Definition, number: u64) -> Settings {
        let cluster = self.cluster();
        Settings {
            task_id: definition.id.as_str().into(),
            dbrps: pairs(&definition.dbrps),
            server: cluster.server,
            align_windows: cluster.align_windows,
            sections: self.common.services.sections(),
            influxdbs: self.common.influxdbs.names(),
            deadman: DeadmanTexts {
                id: self.common.deadman.id.as_str().into(),
                message: self.common.deadman.message.as_str().into(),
            },
            alive: BTreeMap::new(),
            sideloads: self.common.sideloads.clone(),
            inhibitors: self.inhibitors.clone(),
            replay: None,
            disabled_handlers: self.common.disabled_handlers.clone(),
            zone: self.common.zone.clone(),
            seed: number ^ clock::now().0 as u64,
        }
    }

    /// What a replay of a task is started with: it knows nothing of the task that runs live, nor does that one of it.
    pub(crate) fn for_replay(
        &self,
        definition: &Definition,
        replay: &str,
    ) -> Result<(Plan, Settings), String> {
        let settings = Settings {
            replay: Some(replay.into()),
            inhibitors: Inhibitors::default(),
            ..self.settings(definition, self.new_key().0)
        };
        Ok((self.plan(definition)?, settings))
    }

    /// Which points a recording for a task wants: databases with their retention policies, and measurements. Its
    /// conditions may change until the recording is replayed.
    pub(crate) fn wants(&self, definition: &Definition) -> Result<(Dbrps, Vec<Filter>), String> {
        Ok((pairs(&definition.dbrps), self.plan(definition)?.measurements()))
    }

    /// What the queries of a batch task would have been from one time to another.
    pub(crate) fn past_queries(
        &self,
        definition: &Definition,
        from: Time,
        to: Time,
    ) -> Result<Vec<PastQueries>, String> {
        self.plan(definition)?.past_queries(&self.settings(definition, 0), from, to)
    }

    /// A key that nobody has.
    pub(crate) fn new_key(&self) -> TaskKey {
        TaskKey(self.next.fetch_add(1, Ordering::Relaxed))
    }

    fn start(
        &self,
        mut place: Place,
        definition: &Definition,
        store: &Store,
    ) -> Result<(), String> {
        let Place { key, worker, feed, .. } = place.clone();
        let alive = tokio::task::block_in_place(|| {
            alive::read(store, &definition.id, definition.version())
        });
        let (task, plan) = self.build(definition, key.0, alive.clone())?;
        let (id, dbrps) = (Str::from(definition.id.as_str()), pairs(&definition.dbrps));
        let mut inline: BTreeMap<_, _> = task.handlers().into_iter().collect();
        for handler in inline.values_mut().flatten() {
            handler.privileged = definition.privileged;
        }
        self.member.tell(Input::TaskStarted(TaskStarted {
            id: id.clone(),
            inline,
            version: definition.version(),
            ready: !task.is_partial(),
        }));
        let mut running = Running::new(key, id.clone(), task, feed.clone());
        (running.version, running.alive) = (definition.version(), alive);
        running.writes_history =
            self.common.history_influxdb && !plan.writes_to(chronograf::DATABASE);
        let jobs = worker.clone();
        let wake: Wake = Arc::new(move || jobs.give(Job::Wake));
        running.agents = self.common.functions.start(&id, plan.agents(), &wake);
        place.agents = running.agents.iter().map(|agent| agent.status.clone()).collect();
        worker.give(Job::Start(Box::new(running)));
        self.ingest.connect(key, &dbrps, &plan.wanted(), Target { worker, feed });
        self.places().insert(definition.id.clone(), place);
        Ok(())
    }

    /// Stops a task: no more points, what it has and holds back is emitted, requests in flight end.
    pub(crate) async fn stop(&self, id: &str, deleted: bool) {
        let place = self.places().remove(id);
        if let Some(place) = place {
            self.ingest.disconnect(place.key);
            self.end(id, &place, Then::Nothing).await;
        }
        if deleted {
            self.common.functions.forget(id);
        }
        self.member.tell(Input::TaskStopped { id: id.into(), deleted });
    }

    /// Returns when a task has ended and the member has taken all that it raised.
    async fn end(&self, id: &str, place: &Place, then: Then) {
        let (done, ended) = oneshot::channel();
        place.worker.give(Job::Stop { key: place.key, then, done });
        let deadline = tokio::time::Instant::now() + STOP_LIMIT;
        if tokio::time::timeout_at(deadline, ended).await.is_err() {
            tracing::warn!(service = "tasks", task = id, "task still waits for answers, let go");
            place.worker.give(Job::LetGo { key: place.key });
        }
        if tokio::time::timeout_at(deadline, self.member.raised()).await.is_err() {
            tracing::warn!(service = "tasks", task = id, "events still wait for the disk");
        }
    }

    /// Why a running task does nothing: the agent of one of its user-defined functions does not work.
    pub(crate) fn trouble(&self, id: &str) -> Option<String> {
        self.places().get(id)?.agents.iter().find_map(|agent| agent.trouble())
    }

    /// By which conditions on tags the index finds a running task.
    pub(crate) fn conditions(&self, id: &str) -> BTreeSet<String> {
        self.place(id).map_or_else(BTreeSet::new, |place| self.ingest.conditions(place.key))
    }

    /// Looks at a running task after all points given before.
    pub(crate) async fn look<T: Send + 'static>(
        &self,
        id: &str,
        look: impl FnOnce(&Running) -> T + Send + 'static,
    ) -> Option<T> {
        let place = self.place(id)?;
        place.worker.look(place.key, look).await
    }

    /// Looks at those of these tasks that run, whatever points wait for them; by id.
    pub(crate) async fn look_at<T: Send + 'static>(
        &self,
        ids: &[impl AsRef<str>],
        look: impl Fn(&Running) -> T + Copy + Send + 'static,
    ) -> BTreeMap<Str, T> {
        let mut all = BTreeMap::new();
        for ids in ids.chunks(LOOKED_AT) {
            let mut keys = vec![Vec::new(); self.workers.len()];
            {
                let places = self.places();
                for place in ids.iter().filter_map(|id| places.get(id.as_ref())) {
                    keys[self.worker_of(place.key)].push(place.key);
                }
            }
            let looks = self.workers.iter().zip(keys);
            let looks: Vec<_> = looks.map(|(worker, keys)| worker.look_at(keys, look)).collect();
            for seen in looks {
                all.extend(seen.await.unwrap_or_default());
            }
        }
        all
    }

    /// What an `httpOut` node of a running task serves; `None` without such a node.
    pub(crate) async fn http_out(&self, id: &str, endpoint: &str) -> Option<Vec<u8>> {
        let endpoint = endpoint.to_owned();
        self.look(id, move |running| running.task.http_out(&endpoint)).await?.map(Into::into)
    }

    /// Ends the worker threads; no task can be started any more.
    pub(crate) fn end_workers(&self) {
        for worker in &self.workers {
            worker.give(Job::End);
        }
    }

    /// Ids of the tasks that run.
    pub(crate) fn running(&self) -> Vec<String> {
        self.places().keys().cloned().collect()
    }
}

/// Databases with their retention policies.
type Dbrps = Vec<(Str, Str)>;

fn pairs(dbrps: &[Dbrp]) -> Dbrps {
    dbrps.iter().map(|d| (d.db.as_str().into(), d.rp.as_str().into())).collect()
}
