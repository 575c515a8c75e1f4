//! The tasks and templates of this member: their definitions, their run state, and all changes.
//!
//! Changes happen one at a time. Each is validated completely, then stored, and only then applied.
//! Tasks run on worker threads.

pub(crate) mod apply;
mod booting;
mod change_lock;
pub(crate) mod crashes;
mod define;
pub(crate) mod definition;
pub(crate) mod ending;
pub(crate) mod findings;
mod history;
pub(crate) mod host;
pub(crate) mod inspect;
pub(crate) mod link;
pub(crate) mod live;
pub(crate) mod live_alerts;
pub(crate) mod load;
pub(crate) mod loaded;
pub(crate) mod managed;
pub(crate) mod memory_limit;
pub(crate) mod preview;
mod put;
mod ready;
pub(crate) mod recordings;
pub(crate) mod replays;
mod restore;
pub(crate) mod runner;
pub(crate) mod script;
pub(crate) mod series_state;
pub(crate) mod shared;
pub(crate) mod sideload;
mod spread;
mod templates;
pub(crate) mod udf;
mod usage;
pub(crate) mod view;
pub(crate) mod workers;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::definition::InvalidDefinition;
use client::vars;
use member::Input;
use model::Str;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use self::booting::BootingTasks;
use self::change_lock::ChangeLock;
use self::crashes::TaskCrashes;
use self::definition::{TaskDefinition, TaskStatus, TaskTemplate};
pub(crate) use self::runner::{ClusterInfo, Runner, TaskContext};
use self::runner::{Occasion, StopReason};
use self::script::CheckedScript;
use self::shared::{MapEntry, SharedChanges};
use self::spread::LocalTies;
use crate::store::{Change, Store, StoreError, Table};
use crate::system::audit::Actor;
use crate::system::clock;

const TASKS: Table<TaskDefinition> = Table::new("tasks");
/// The definitions that tasks last ran with, for those that were changed and have not started
/// since.
const REPLACED: Table<TaskDefinition> = Table::new("replaced_tasks");
const TEMPLATES: Table<TaskTemplate> = Table::new("templates");

/// The snapshot of an idle task is written again after this time.
const REFRESH_INTERVAL: Duration = Duration::from_mins(10);

/// Maximum number of disagreements that are reported.
const MAX_DISAGREEMENTS: usize = 1000;

/// A node whose results differ between members that received the same points.
#[derive(Debug)]
pub(crate) struct Disagreement {
    pub(crate) task: String,
    pub(crate) node: Str,
    pub(crate) why: &'static str,
}

/// A failed operation on a task, template, recording or replay.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TaskError {
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    Forbidden(String),
    /// The change could not be stored, or it was stored but the task did not start.
    #[error("{0}")]
    Failed(String),
}

pub(crate) type TaskResult<T = ()> = Result<T, TaskError>;

impl From<InvalidDefinition> for TaskError {
    fn from(error: InvalidDefinition) -> Self {
        Self::Invalid(error.message)
    }
}

impl From<StoreError> for TaskError {
    fn from(error: StoreError) -> Self {
        Self::Failed(error.to_string())
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct RunState {
    /// It runs on this member.
    pub(crate) executing: bool,
    /// It is enabled, and other members run it instead.
    is_elsewhere: bool,
    /// It runs on only some members.
    is_spread: bool,
    /// Set for an enabled task if tasks are spread.
    ties: Option<Arc<LocalTies>>,
    /// The reason why an enabled task is not running.
    pub(crate) error: String,
    crashes: Option<Box<TaskCrashes>>,
    /// The size of its state when it was last measured.
    bytes: usize,
    /// How often it was stopped for its memory.
    memory_stops: crate::store::crashes::Crashes,
    /// When it last refused a group, or had to forget groups that were not idle.
    shed_at: Option<model::Time>,
}

impl RunState {
    pub(crate) fn is_started(&self) -> bool {
        self.executing || self.is_elsewhere
    }
}

/// One part of an atomic change.
enum Edit {
    PutTask(TaskDefinition),
    DeleteTask(String),
    PutTemplate(TaskTemplate),
    DeleteTemplate(String),
}

struct Definitions {
    tasks: BTreeMap<String, (Arc<TaskDefinition>, RunState)>,
    templates: BTreeMap<String, TaskTemplate>,
    /// See [`REPLACED`].
    replaced: BTreeMap<String, TaskDefinition>,
}

pub(crate) struct Tasks {
    store: Arc<Store>,
    pub(crate) runner: Arc<Runner>,
    definitions: Mutex<Definitions>,
    changing: ChangeLock,
    /// Held by the thread of the running preview, and closed when the member stops.
    preview_turn: Arc<Semaphore>,
    /// `None` without `[cluster] share-definitions`.
    shared: Option<Arc<SharedChanges>>,
    /// True with `[cluster] task-members`.
    spreads: bool,
    booting: BootingTasks,
    /// Texts from the list of problems, by task id.
    problems: Mutex<BTreeMap<String, String>>,
}

impl Tasks {
    /// Reads the stored definitions. No task is started yet.
    pub(crate) fn open(
        store: Arc<Store>,
        runner: Runner,
        shared: Option<Arc<SharedChanges>>,
        spreads: bool,
    ) -> Result<Self, StoreError> {
        let mut tasks = BTreeMap::new();
        for (id, task) in store.list(Table::<Arc<TaskDefinition>>::new(TASKS.name))? {
            tasks.insert(id, (task, RunState::default()));
        }
        let templates = store.list(TEMPLATES)?.into_iter().collect();
        let replaced = store.list(REPLACED)?.into_iter().collect();
        let definitions = Mutex::new(Definitions { tasks, templates, replaced });
        Ok(Self {
            store,
            runner: Arc::new(runner),
            definitions,
            changing: ChangeLock::default(),
            preview_turn: Arc::new(Semaphore::new(1)),
            shared,
            spreads,
            booting: BootingTasks::default(),
            problems: Mutex::default(),
        })
    }

    /// Stops every task, and saves its state. No change is possible afterwards.
    pub(crate) async fn suspend_all(&self, deadline: tokio::time::Instant) {
        self.changing.close().await;
        self.runner.suspend_all(deadline).await;
    }

    /// Saves the state of all tasks once per interval, unless that is zero.
    pub(crate) async fn save_periodically(self: Arc<Self>, interval: Duration) {
        if interval.is_zero() {
            // The tasks have read their snapshots by then. A later crash must not bring those back.
            tokio::time::sleep(Duration::from_mins(1)).await;
            let _changing = self.changing.lock().await;
            return tokio::task::block_in_place(|| self.runner.snapshots.retain(&[]));
        }
        let mut ticks = tokio::time::interval_at(tokio::time::Instant::now() + interval, interval);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut next_refresh = tokio::time::Instant::now();
        loop {
            let now = ticks.tick().await;
            let is_refresh = next_refresh <= now;
            if is_refresh {
                next_refresh = now + REFRESH_INTERVAL;
            }
            let is_kept = |(task, state): &&(Arc<TaskDefinition>, RunState)| match task.status {
                TaskStatus::Enabled => !state.is_elsewhere,
                TaskStatus::Disabled => clock::now() < task.modified.plus(runner::pause::KEPT_FOR),
            };
            let kept = self
                .definitions
                .lock()
                .tasks
                .values()
                .filter(is_kept)
                .map(|(task, _)| task.id.clone())
                .collect();
            self.runner.save_all(kept, is_refresh).await;
        }
    }

    /// Restarts every running task, so that it sees the current [`ClusterInfo`].
    pub(crate) async fn restart_running(&self) {
        let _changing = self.changing.lock().await;
        for id in self.runner.running() {
            self.start_or_log(&id).await;
        }
    }

    /// Retries enabled tasks that call user-defined functions, whenever a function becomes
    /// available.
    pub(crate) async fn start_when_functions_answer(self: Arc<Self>) {
        let mut functions = self.runner.context.functions.follow();
        while functions.changed().await.is_ok() {
            let _changing = self.changing.lock().await;
            for (task, state) in self.tasks() {
                let is_waiting = task.status == TaskStatus::Enabled && !state.is_started();
                let calls = || tick::parse(&task.script).is_ok_and(|p| !p.udfs().is_empty());
                if is_waiting && calls() && self.start(&task.id).await.is_ok() {
                    tracing::info!(service = "task_store", task = %task.id, "started the task: its function is available");
                }
            }
        }
    }

    pub(crate) fn store(&self) -> &Store {
        &self.store
    }

    pub(crate) fn task(&self, id: &str) -> Option<(TaskDefinition, RunState)> {
        let (task, state) = self.definitions.lock().tasks.get(id).cloned()?;
        Some((Arc::unwrap_or_clone(task), state))
    }

    /// Returns the ids of all tasks, sorted.
    pub(crate) fn ids(&self) -> Vec<String> {
        self.definitions.lock().tasks.keys().cloned().collect()
    }

    /// Returns all tasks, sorted by id.
    pub(crate) fn tasks(&self) -> Vec<(Arc<TaskDefinition>, RunState)> {
        self.definitions.lock().tasks.values().cloned().collect()
    }

    pub(crate) fn enabled(&self) -> impl Iterator<Item = Arc<TaskDefinition>> {
        self.select(|task, _| task.status == TaskStatus::Enabled).into_iter()
    }

    /// Returns the definitions of some tasks, sorted by id.
    pub(crate) fn select(
        &self,
        is_wanted: impl Fn(&TaskDefinition, &RunState) -> bool,
    ) -> Vec<Arc<TaskDefinition>> {
        let known = self.definitions.lock();
        let wanted = known.tasks.values().filter(|(task, state)| is_wanted(task, state));
        wanted.map(|(task, _)| task.clone()).collect()
    }

    /// Returns the number of running tasks, and of all tasks.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let tasks = &self.definitions.lock().tasks;
        (tasks.values().filter(|(_, state)| state.executing).count(), tasks.len())
    }

    /// True if any task or template is defined.
    pub(crate) fn has_any(&self) -> bool {
        let known = self.definitions.lock();
        !known.tasks.is_empty() || !known.templates.is_empty()
    }

    /// Returns the nodes of enabled tasks whose results differ between members.
    pub(crate) fn disagreements(&self) -> Vec<Disagreement> {
        let aligns = self.runner.cluster().align_windows;
        let mut found = Vec::new();
        for task in self.enabled() {
            let Ok(CheckedScript { plan, .. }) = self.check_script(&task) else { continue };
            let why = "its windows are not aligned: add .align(), or set align-windows";
            let unaligned = plan.unaligned_windows().into_iter().filter(|_| !aligns);
            let nodes =
                plan.disagreeing().into_iter().chain(unaligned.map(|(node, _)| (node, why)));
            found.extend(nodes.map(|(node, why)| Disagreement {
                task: task.id.clone(),
                node,
                why,
            }));
            found.truncate(MAX_DISAGREEMENTS);
        }
        found
    }

    fn check_script(&self, task: &TaskDefinition) -> TaskResult<CheckedScript> {
        script::check(&task.script, &task.vars, &self.functions())
    }

    fn functions(&self) -> Arc<engine::Functions> {
        self.runner.context.functions.known()
    }

    /// Shares a change with the other members, then applies it. If sharing fails, nothing changes.
    async fn commit(&self, edits: Vec<Edit>) -> TaskResult {
        let unshared = self.share(edits.iter().map(Edit::encode).collect()).await?;
        Ok(self.apply(edits, &unshared).await?)
    }

    /// Like [`Self::commit`], but also starts or stops the tasks.
    async fn commit_and_start(&self, edits: Vec<Edit>) -> TaskResult {
        let unshared = self.share(edits.iter().map(Edit::encode).collect()).await?;
        self.apply_and_start(edits, &unshared).await
    }

    /// Stores a change in one transaction, and stops the tasks that it deletes.
    ///
    /// Its `unshared` parts go into the audit trail. The others did so when they entered the map.
    async fn apply(&self, edits: Vec<Edit>, unshared: &[MapEntry]) -> Result<(), StoreError> {
        let mut changes = Vec::new();
        let mut replaced = Vec::new();
        for edit in &edits {
            match edit {
                Edit::PutTask(task) => {
                    changes.push(Change::put(TASKS, &task.id, task)?);
                    if let Some(old) = self.replaced_by(task) {
                        changes.push(Change::put(REPLACED, &old.id, &old)?);
                        replaced.push((old.id.clone(), old));
                    }
                }
                Edit::DeleteTask(id) => {
                    changes.extend([Change::delete(TASKS, id), Change::delete(REPLACED, id)]);
                }
                Edit::PutTemplate(it) => changes.push(Change::put(TEMPLATES, &it.id, it)?),
                Edit::DeleteTemplate(id) => changes.push(Change::delete(TEMPLATES, id)),
            }
        }
        tokio::task::block_in_place(|| self.store.write(&changes))?;
        for (key, after) in unshared {
            let (_, before) = self.local(key);
            Actor::current().record_change(key, before.as_deref(), after.as_deref());
        }
        self.definitions.lock().replaced.extend(replaced);
        for edit in edits {
            match edit {
                Edit::PutTask(task) => {
                    let tasks = &mut self.definitions.lock().tasks;
                    let state = tasks.remove(&task.id).map(|(_, state)| state).unwrap_or_default();
                    tasks.insert(task.id.clone(), (task.into(), state));
                }
                Edit::DeleteTask(id) => {
                    let current = self.definitions.lock().tasks.remove(&id);
                    let current = current.map(|(task, _)| Arc::unwrap_or_clone(task));
                    let last_run = self.definitions.lock().replaced.remove(&id).or(current);
                    self.runner.stop(&id, StopReason::Deleted).await;
                    self.end_alerts_of_deleted(&id, last_run).await;
                }
                Edit::PutTemplate(it) => {
                    self.definitions.lock().templates.insert(it.id.clone(), it);
                }
                Edit::DeleteTemplate(id) => drop(self.definitions.lock().templates.remove(&id)),
            }
        }
        Ok(())
    }

    /// The definition that a task has run with, if `new` is the first one to replace it.
    fn replaced_by(&self, new: &TaskDefinition) -> Option<TaskDefinition> {
        let known = self.definitions.lock();
        let (old, _) =
            known.tasks.get(&new.id).filter(|_| !known.replaced.contains_key(&new.id))?;
        (old.last_enabled.is_some() && !old.runs_like(new)).then(|| TaskDefinition::clone(old))
    }

    /// Starts a task that is enabled now and was not `before`. Stops a task that is disabled now.
    async fn follow_status(&self, id: &str, before: TaskStatus) -> TaskResult {
        let Some((task, state)) = self.task(id) else { return Ok(()) };
        if task.status == TaskStatus::Enabled {
            return if before == task.status { Ok(()) } else { self.start(id).await };
        }
        if state.is_started() || !state.error.is_empty() {
            self.runner.pause(id).await;
        }
        self.update_run_state(id, |state| *state = RunState::default());
        Ok(())
    }

    /// Starts or restarts a task with its current definition, or leaves it to other members.
    async fn start(&self, id: &str) -> TaskResult {
        self.start_on(id, Occasion::Change).await
    }

    async fn start_on(&self, id: &str, occasion: Occasion) -> TaskResult {
        let Some((task, _)) = self.task(id) else { return Ok(()) };
        let runs_here = self.runs_here(&task).await;
        self.place(id, runs_here, occasion).await
    }

    async fn place(&self, id: &str, runs_here: bool, occasion: Occasion) -> TaskResult {
        let Some((task, state)) = self.task(id) else { return Ok(()) };
        let replaced = self.definitions.lock().replaced.get(id).cloned();
        let started = if runs_here {
            self.runner.run(&task, replaced.as_ref(), occasion).await
        } else {
            if state.executing || !state.error.is_empty() {
                self.runner.stop(id, StopReason::Moved).await;
            }
            if let Some(old) = &replaced {
                self.runner.carry_alerts_over(old, &task);
            }
            self.runner.check(&task)
        };
        if started.is_ok() && replaced.is_some() {
            self.definitions.lock().replaced.remove(id);
            // If this fails, the next start repeats the hand-over, which then finds nothing to do.
            let _ =
                tokio::task::block_in_place(|| self.store.write(&[Change::delete(REPLACED, id)]));
        }
        if started.is_err() {
            self.runner.member.tell(Input::TaskFailed(id.into()));
        }
        self.problems.lock().remove(id);
        self.update_run_state(id, |state| {
            state.bytes = 0;
            state.executing = started.is_ok() && runs_here;
            state.is_elsewhere = started.is_ok() && !runs_here;
            state.error = started.as_ref().err().map(ToString::to_string).unwrap_or_default();
        });
        started
    }

    async fn start_or_log(&self, id: &str) {
        log_failure(id, self.start(id).await);
    }

    fn update_run_state(&self, id: &str, update: impl FnOnce(&mut RunState)) {
        if let Some((_, state)) = self.definitions.lock().tasks.get_mut(id) {
            update(state);
        }
    }
}

fn log_failure(task: &str, started: TaskResult) {
    if let Err(error) = started {
        tracing::error!(service = "task_store", %task, %error, "failed to start the task");
    }
}
