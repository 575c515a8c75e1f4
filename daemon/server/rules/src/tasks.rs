//! The list of this member's tasks and templates. It stores them, shares them with other members,
//! and keeps the enabled tasks running.
//!
//! Changes happen one at a time: [`crate::deploy`] validates each, `commit` stores it, and only
//! then does [`dataplane::runner`] start or stop a task.

pub mod alerts_of_deleted;
mod boot;
pub(crate) mod change_lock;
pub(crate) mod commit;
mod edit_history;
pub mod errors;
pub(crate) mod loaded;
pub mod memory_limit;
mod placement;
pub(crate) mod restart;
pub mod restart_crashed;
pub mod shared;
mod snapshot_schedule;
mod start;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use dataplane::definition::script::{self, CheckedScript};
use dataplane::definition::{TaskDefinition, TaskResult, TaskStatus, TaskTemplate};
use dataplane::runner::Runner;
use dataplane::runner::booting::BootingTasks;
use model::{Str, Time};
use parking_lot::Mutex;
use platform::store::{Store, StoreError, Table};

use self::change_lock::ChangeLock;
use self::errors::TaskProblem;
use self::placement::LocalTies;
use self::restart_crashed::TaskCrashes;
use self::shared::SharedChanges;

pub(crate) const TASKS: Table<TaskDefinition> = Table::new("tasks");
/// The previous definition of each task that has been changed, and has not started since. A deleted
/// task has one until its alerts have ended.
const REPLACED: Table<TaskDefinition> = Table::new("replaced_tasks");
pub(crate) const TEMPLATES: Table<TaskTemplate> = Table::new("templates");

/// Whether a task runs, and why not. This is neither stored nor shared.
#[derive(Clone, Debug, Default)]
pub struct RunState {
    /// The task runs on this member.
    pub executing: bool,
    /// The task is enabled, and other members run it instead.
    pub(crate) is_elsewhere: bool,
    /// The task runs on only some members.
    is_spread: bool,
    /// What may keep the task from being spread. Only enabled tasks have this, and only with
    /// `[cluster] task-members`.
    ties: Option<Arc<LocalTies>>,
    /// The reason why an enabled task is not running.
    pub(crate) error: String,
    crashes: Option<Box<TaskCrashes>>,
    /// The size of the task's state when it was last measured.
    bytes: usize,
    /// How often the task was stopped for taking too much memory.
    memory_stops: platform::store::crashes::Crashes,
    /// When the task last refused a group, or had to forget groups that were not idle.
    shed_at: Option<Time>,
}

impl RunState {
    pub fn is_started(&self) -> bool {
        self.executing || self.is_elsewhere
    }
}

struct Definitions {
    tasks: BTreeMap<String, (Arc<TaskDefinition>, RunState)>,
    templates: BTreeMap<String, TaskTemplate>,
    /// See [`REPLACED`].
    replaced: BTreeMap<String, TaskDefinition>,
}

pub struct Tasks {
    store: Arc<Store>,
    pub runner: Arc<Runner>,
    definitions: Mutex<Definitions>,
    changing: ChangeLock,
    /// The changes that other members have made. `None` without `[cluster] share-definitions`.
    shared: Option<Arc<SharedChanges>>,
    /// True with `[cluster] task-members`.
    spreads: bool,
    /// True while no task may run: see [`Self::hold`].
    is_held: AtomicBool,
    booting: BootingTasks,
    /// The worst problem of each task that has any, by task id.
    problems: Mutex<BTreeMap<String, TaskProblem>>,
    /// See [`Self::set_query_failures`].
    query_failures: Mutex<BTreeMap<String, String>>,
}

impl Tasks {
    /// Reads the stored definitions. No task is started yet.
    ///
    /// # Errors
    /// If a stored definition cannot be read or decoded.
    pub fn open(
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
            shared,
            spreads,
            is_held: AtomicBool::new(false),
            booting: BootingTasks::default(),
            problems: Mutex::default(),
            query_failures: Mutex::default(),
        })
    }

    pub fn store(&self) -> &Store {
        &self.store
    }

    pub fn task(&self, id: &str) -> Option<(TaskDefinition, RunState)> {
        let (task, state) = self.definitions.lock().tasks.get(id).cloned()?;
        Some((Arc::unwrap_or_clone(task), state))
    }

    /// Returns the ids of all tasks, sorted.
    pub fn ids(&self) -> Vec<String> {
        self.definitions.lock().tasks.keys().cloned().collect()
    }

    /// Returns all tasks, sorted by id.
    pub(crate) fn tasks(&self) -> Vec<(Arc<TaskDefinition>, RunState)> {
        self.definitions.lock().tasks.values().cloned().collect()
    }

    pub fn enabled(&self) -> impl Iterator<Item = Arc<TaskDefinition>> {
        self.select(|task, _| task.status == TaskStatus::Enabled).into_iter()
    }

    /// Returns the definitions of some tasks, sorted by id.
    pub fn select(
        &self,
        is_wanted: impl Fn(&TaskDefinition, &RunState) -> bool,
    ) -> Vec<Arc<TaskDefinition>> {
        let known = self.definitions.lock();
        let wanted = known.tasks.values().filter(|(task, state)| is_wanted(task, state));
        wanted.map(|(task, _)| task.clone()).collect()
    }

    /// Returns the number of running tasks, and of all tasks.
    pub fn counts(&self) -> (usize, usize) {
        let tasks = &self.definitions.lock().tasks;
        (tasks.values().filter(|(_, state)| state.executing).count(), tasks.len())
    }

    /// True if any task or template is defined.
    pub fn has_any(&self) -> bool {
        let known = self.definitions.lock();
        !known.tasks.is_empty() || !known.templates.is_empty()
    }

    /// # Errors
    /// Those of [`script::check`].
    pub fn check_script(&self, task: &TaskDefinition) -> TaskResult<CheckedScript> {
        script::check(&task.script, &task.vars, &task.overrides, &self.functions())
    }

    /// Like [`Self::check_script`], for questions about a task's sources, nodes and handlers. Its
    /// overrides don't change those, and each one costs another evaluation of the script.
    pub(crate) fn check_without_overrides(
        &self,
        task: &TaskDefinition,
    ) -> TaskResult<CheckedScript> {
        script::check(&task.script, &task.vars, &[], &self.functions())
    }

    pub fn functions(&self) -> Arc<engine::Functions> {
        self.runner.functions().known()
    }

    fn update_run_state(&self, id: &str, update: impl FnOnce(&mut RunState)) {
        if let Some((_, state)) = self.definitions.lock().tasks.get_mut(id) {
            update(state);
        }
    }

    pub fn template(&self, id: &str) -> Option<TaskTemplate> {
        self.definitions.lock().templates.get(id).cloned()
    }

    /// Returns all templates, sorted by id.
    pub fn templates(&self) -> Vec<TaskTemplate> {
        self.definitions.lock().templates.values().cloned().collect()
    }

    /// Returns the number of tasks and the time of the latest edit, to detect changes.
    pub fn last_change(&self) -> (usize, Option<Time>) {
        let tasks = &self.definitions.lock().tasks;
        (tasks.len(), tasks.values().map(|(task, _)| task.modified).max())
    }

    pub fn is_disabled(&self, id: &str) -> bool {
        self.task(id).is_some_and(|(task, _)| task.status == TaskStatus::Disabled)
    }

    /// The ids of the disabled tasks.
    pub fn disabled(&self) -> BTreeSet<Str> {
        let tasks = &self.definitions.lock().tasks;
        let disabled = tasks.iter().filter(|(_, (task, _))| task.status == TaskStatus::Disabled);
        disabled.map(|(id, _)| id.as_str().into()).collect()
    }

    /// Returns the definition that a task last ran with, or else its current one.
    pub(crate) fn last_run(&self, id: &str) -> Option<TaskDefinition> {
        let replaced = self.definitions.lock().replaced.get(id).cloned();
        replaced.or_else(|| self.task(id).map(|(task, _)| task))
    }
}
