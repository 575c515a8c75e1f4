//! Tasks and templates of this member: what is defined, what runs, and every change of it.
//!
//! A change is checked whole, stored, and only then acted on; one at a time. Tasks run on worker threads.

pub(crate) mod definition;
pub(crate) mod findings;
pub(crate) mod loaded;
mod put;
mod runner;
pub(crate) mod script;
pub(crate) mod shared;
mod templates;
pub(crate) mod vars;
pub(crate) mod view;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use model::{Str, Time};
use rpc::SpecKey;

use crate::auth::host::HostRight;
use crate::clock;
use crate::store::{Change, Store, StoreError, Table};
use crate::workers::alive;
use definition::{Dbrp, Definition, Status, TaskRequest, Template};
pub(crate) use runner::{Cluster, Common, Runner, TaskSnapshot};
use script::Checked;
use shared::SharedChanges;
use vars::{VarError, Vars};

const TASKS: Table<Definition> = Table::new("tasks");
const TEMPLATES: Table<Template> = Table::new("templates");

/// Disagreements that are told at most.
const MAX_DISAGREEMENTS: usize = 1000;

/// A node of a task whose results differ between members that got the same points.
#[derive(Debug)]
pub(crate) struct Disagreement {
    pub(crate) task: String,
    pub(crate) node: Str,
    pub(crate) why: &'static str,
}

/// Why a change was refused.
#[derive(Debug)]
pub(crate) enum Refused {
    /// The request is wrong.
    Request(String),
    /// There is nothing to change.
    Missing(String),
    /// Whoever asks has no right to it.
    Forbidden(String),
    /// It was stored, but the task did not start; or it could not be stored.
    Failed(String),
}

impl Refused {
    /// Why, in words.
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Request(text)
            | Self::Missing(text)
            | Self::Forbidden(text)
            | Self::Failed(text) => text,
        }
    }
}

impl From<StoreError> for Refused {
    fn from(error: StoreError) -> Self {
        Self::Failed(error.to_string())
    }
}

/// What is known of a task besides its definition.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunState {
    /// It runs.
    pub(crate) executing: bool,
    /// Why it does not run although it is enabled.
    pub(crate) error: String,
}

#[derive(Default)]
struct Known {
    tasks: BTreeMap<String, (Definition, RunState)>,
    templates: BTreeMap<String, Template>,
}

/// All tasks and templates.
pub(crate) struct Tasks {
    store: Arc<Store>,
    pub(crate) runner: Runner,
    known: Mutex<Known>,
    change: tokio::sync::Mutex<()>,
    /// With `[cluster] share-definitions`.
    shared: Option<Arc<SharedChanges>>,
    /// What the list of problems says of tasks, by id.
    problems: Mutex<BTreeMap<String, String>>,
}

impl Tasks {
    /// Reads what is stored; nothing runs yet.
    pub(crate) fn open(
        store: Arc<Store>,
        runner: Runner,
        shared: Option<Arc<SharedChanges>>,
    ) -> Result<Self, StoreError> {
        let mut known = Known::default();
        for (id, task) in store.list(TASKS)? {
            known.tasks.insert(id, (task, RunState::default()));
        }
        for (id, template) in store.list(TEMPLATES)? {
            known.templates.insert(id, template);
        }
        let (known, change) = (Mutex::new(known), tokio::sync::Mutex::new(()));
        Ok(Self { store, runner, known, change, shared, problems: Mutex::default() })
    }

    /// Starts every enabled task. One that fails keeps its error and is shown with it.
    pub(crate) async fn start_enabled(&self) {
        let _change = self.change.lock().await;
        let enabled: Vec<String> = {
            let known = self.known();
            let all = known.tasks.values().filter(|(d, _)| d.status == Status::Enabled);
            all.map(|(d, _)| d.id.clone()).collect()
        };
        for id in enabled {
            if let Err(error) = self.run(&id).await {
                tracing::error!(service = "task_store", task = %id, %error, "failed to start the task");
            }
        }
    }

    /// Stops every task, each after what it holds back was emitted; none is changed.
    pub(crate) async fn stop_all(&self) {
        let _change = self.change.lock().await;
        for id in self.ids() {
            self.runner.stop(&id, false).await;
        }
    }

    /// Starts every running task anew: what tasks know of the cluster has changed.
    pub(crate) async fn restart_running(&self) {
        let _change = self.change.lock().await;
        for id in self.runner.running() {
            if let Err(error) = self.run(&id).await {
                tracing::error!(service = "task_store", task = %id, %error, "failed to start the task");
            }
        }
    }

    /// The user-defined functions that scripts may call.
    pub(crate) fn functions(&self) -> Arc<engine::Functions> {
        self.runner.common.functions.known()
    }

    /// Starts enabled tasks that could not start because a function that they call had not answered, whenever one
    /// does.
    pub(crate) async fn start_when_functions_answer(self: Arc<Self>) {
        let mut known = self.runner.common.functions.follow();
        while known.changed().await.is_ok() {
            let _change = self.change.lock().await;
            let waits = |(task, run_state): &(Definition, RunState)| {
                let calls = tick::parse(&task.script).is_ok_and(|p| !p.udfs().is_empty());
                task.status == Status::Enabled && !run_state.executing && calls
            };
            for (task, _) in self.tasks().into_iter().filter(waits) {
                if self.run(&task.id).await.is_ok() {
                    tracing::info!(service = "task_store", task = %task.id, "started the task: its function answers");
                }
            }
        }
    }

    /// Where definitions are kept.
    pub(crate) fn store(&self) -> &Store {
        &self.store
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A task and how it lives.
    pub(crate) fn task(&self, id: &str) -> Option<(Definition, RunState)> {
        self.known().tasks.get(id).cloned()
    }

    /// Ids of all tasks, in order.
    pub(crate) fn ids(&self) -> Vec<String> {
        self.known().tasks.keys().cloned().collect()
    }

    /// All tasks by id.
    pub(crate) fn tasks(&self) -> Vec<(Definition, RunState)> {
        self.known().tasks.values().cloned().collect()
    }

    /// How many tasks run, and how many there are.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let known = self.known();
        let run_states = known.tasks.values().map(|(_, run_state)| run_state);
        (run_states.filter(|run_state| run_state.executing).count(), known.tasks.len())
    }

    /// A template.
    pub(crate) fn template(&self, id: &str) -> Option<Template> {
        self.known().templates.get(id).cloned()
    }

    /// Windows of enabled tasks that end at different times on different members.
    pub(crate) fn disagreements(&self) -> Vec<Disagreement> {
        let aligned = self.runner.cluster().align_windows;
        let (mut found, functions) = (Vec::new(), self.functions());
        for (task, _) in self.tasks().into_iter().filter(|(t, _)| t.status == Status::Enabled) {
            let Ok(vars) = vars::from_json(&task.vars) else { continue };
            let Ok(checked) = script::check(&task.script, &vars, &functions) else { continue };
            let mut add = |node: Str, why| {
                if found.len() < MAX_DISAGREEMENTS {
                    found.push(Disagreement { task: task.id.clone(), node, why });
                }
            };
            for (node, why) in checked.plan.disagreeing() {
                add(node, why);
            }
            if !aligned {
                for (node, _) in checked.plan.unaligned_windows() {
                    add(node, "its windows are not aligned: add .align(), or set align-windows");
                }
            }
        }
        found
    }

    /// Whether anything is defined.
    pub(crate) fn has_any(&self) -> bool {
        let known = self.known();
        !known.tasks.is_empty() || !known.templates.is_empty()
    }

    /// All templates by id.
    pub(crate) fn templates(&self) -> Vec<Template> {
        self.known().templates.values().cloned().collect()
    }

    /// Defines a task and starts it when it is to be enabled.
    pub(crate) async fn create(
        &self,
        request: TaskRequest,
        right: &HostRight,
    ) -> Result<String, Refused> {
        let _change = self.begin_change().await;
        let vars = script::read_vars(&request.vars)?;
        let id = definition::id_or_new("task", &request.id).map_err(Refused::Request)?;
        if self.known().tasks.contains_key(&id) {
            return Err(Refused::Request(format!("task {id} already exists")));
        }
        let definition = self.build(id.clone(), request, vars, right)?;
        self.share(vec![shared::task(&definition)]).await?;
        self.keep(definition)?;
        self.follow_status(&id, Status::Disabled).await?;
        Ok(id)
    }

    /// A new task as the request wants it; disabled unless told.
    fn build(
        &self,
        id: String,
        request: TaskRequest,
        vars: Result<Vars, VarError>,
        right: &HostRight,
    ) -> Result<Definition, Refused> {
        let script = self.script_of(&request.template_id, &request.script)?;
        let vars = script::take_vars(&script, vars)?;
        let checked = script::check(&script, &vars, &self.functions())?;
        let right = right.and(self.is_privileged(&request.template_id));
        checked.permit(&right)?;
        let dbrps = script::dbrps(&checked, request.dbrps, "in both implicitly and explicitly")?;
        let now = clock::now();
        let definition = Definition {
            id,
            template_id: request.template_id,
            kind: checked.kind.word().to_owned(),
            dbrps,
            script,
            vars: vars::to_json(&vars, false),
            status: request.status.unwrap_or(Status::Disabled),
            created: now,
            modified: now,
            last_enabled: None,
            privileged: right.is_full,
        };
        Ok(with_enabling(definition, false, now))
    }

    /// Changes what the request names; a running task takes a new script at its next start.
    pub(crate) async fn patch(
        &self,
        id: &str,
        request: TaskRequest,
        right: &HostRight,
    ) -> Result<String, Refused> {
        let _change = self.begin_change().await;
        let (old, new) = self.changed(id, request, right)?;
        if new.id != old.id {
            return self.rename(&old, new).await;
        }
        self.share(vec![shared::task(&new)]).await?;
        self.keep(new)?;
        self.follow_status(id, old.status).await?;
        Ok(id.to_owned())
    }

    /// A task as it is, and as a request wants it.
    fn changed(
        &self,
        id: &str,
        request: TaskRequest,
        right: &HostRight,
    ) -> Result<(Definition, Definition), Refused> {
        let missing = || Refused::Missing("task does not exist, cannot update".to_owned());
        let (old, _) = self.task(id).ok_or_else(missing)?;
        let new_vars = script::read_vars(&request.vars)?;
        let mut new = old.clone();
        // Vars that stay are a part of the definition, too.
        let is_rewritten = (!request.script.is_empty() || !request.template_id.is_empty())
            && (!request.vars.is_empty() || old.vars.is_empty());
        let is_defined = request.defines();
        let template = match request.template_id.as_str() {
            "" if self.known().templates.contains_key(&old.template_id) => old.template_id.as_str(),
            given => given,
        };
        let is_trusted = is_rewritten || old.privileged;
        let right = right.and(is_trusted && (!is_defined || self.is_privileged(template)));
        new.script = match (template, request.script.as_str()) {
            _ if !is_defined => old.script.clone(),
            ("", "") => old.script.clone(),
            (template, script) => self.script_of(template, script)?,
        };
        if !request.template_id.is_empty() {
            new.template_id = request.template_id;
        }
        let vars = if request.vars.is_empty() {
            // Those that the new script does not declare stay: the old one may come back.
            vars::from_json(&old.vars).map_err(script::vars_refused)?
        } else {
            let vars = script::take_vars(&new.script, new_vars)?;
            new.vars = vars::to_json(&vars, false);
            vars
        };
        let checked = script::check(&new.script, &vars, &self.functions())?;
        if right.is_full || new.script != old.script || new.vars != old.vars {
            checked.permit(&right)?;
            new.privileged = right.is_full;
        }
        Self::patch_dbrps(&mut new, &old, &checked, request.dbrps)?;
        checked.kind.word().clone_into(&mut new.kind);
        let now = clock::now();
        new.modified = now;
        if let Some(status) = request.status {
            new.status = status;
        }
        let mut new = with_enabling(new, old.status == Status::Enabled, now);
        if !request.id.is_empty() {
            new.id = request.id;
        }
        Ok((old, new))
    }

    fn patch_dbrps(
        new: &mut Definition,
        old: &Definition,
        checked: &Checked,
        requested: Vec<Dbrp>,
    ) -> Result<(), Refused> {
        let explicit_before = script::check_dbrps(&old.script).is_empty();
        let requested = match (requested.is_empty(), checked.dbrps.is_empty()) {
            (true, true) if explicit_before => old.dbrps.clone(),
            _ => requested,
        };
        new.dbrps = script::dbrps(checked, requested, "in implicitly and explicitly")?;
        Ok(())
    }

    async fn rename(&self, old: &Definition, new: Definition) -> Result<String, Refused> {
        check_id("task", &new.id)?;
        if self.known().tasks.contains_key(&new.id) {
            let text = "failed to create new task during ID change: task already exists";
            return Err(Refused::Failed(text.to_owned()));
        }
        let id = new.id.clone();
        self.share(vec![(SpecKey::task(&old.id), None), shared::task(&new)]).await?;
        let changes = [
            Change::put(TASKS, &id, &new)?,
            Change::delete(TASKS, &old.id),
            alive::forget(&old.id),
        ];
        tokio::task::block_in_place(|| self.store.write(&changes))?;
        {
            let mut known = self.known();
            known.tasks.remove(&old.id);
            known.tasks.insert(id.clone(), (new, RunState::default()));
        }
        self.runner.stop(&old.id, true).await;
        self.follow_status(&id, Status::Disabled).await?;
        Ok(id)
    }

    /// Forgets a task; one that does not exist is forgotten already.
    pub(crate) async fn delete(&self, id: &str) -> Result<(), Refused> {
        let _change = self.begin_change().await;
        self.share(vec![(SpecKey::task(id), None)]).await?;
        let changes = [Change::delete(TASKS, id), alive::forget(id)];
        tokio::task::block_in_place(|| self.store.write(&changes))?;
        self.known().tasks.remove(id);
        self.runner.stop(id, true).await;
        Ok(())
    }

    /// Whether what a template brings may run programs; without a template that is up to the request.
    fn is_privileged(&self, template_id: &str) -> bool {
        self.known().templates.get(template_id).is_none_or(|template| template.privileged)
    }

    fn script_of(&self, template_id: &str, script: &str) -> Result<String, Refused> {
        if template_id.is_empty() {
            return match script {
                "" => Err(Refused::Request("must provide TICKscript".to_owned())),
                script => Ok(script.to_owned()),
            };
        }
        let text = || format!("unknown template {template_id}: err: no template exists");
        self.template(template_id).map(|t| t.script).ok_or_else(|| Refused::Request(text()))
    }

    fn keep(&self, definition: Definition) -> Result<(), StoreError> {
        tokio::task::block_in_place(|| self.store.put(TASKS, &definition.id, &definition))?;
        let mut known = self.known();
        let run_state = known
            .tasks
            .get(&definition.id)
            .map(|(_, run_state)| run_state.clone())
            .unwrap_or_default();
        known.tasks.insert(definition.id.clone(), (definition, run_state));
        Ok(())
    }

    /// Starts or stops a task whose status was `before`, by its status now.
    async fn follow_status(&self, id: &str, before: Status) -> Result<(), Refused> {
        let Some((definition, run_state)) = self.task(id) else { return Ok(()) };
        match (before, definition.status) {
            (Status::Disabled, Status::Enabled) => self.run(id).await.map_err(Refused::Failed),
            (Status::Enabled, Status::Disabled) => {
                if run_state.executing {
                    self.runner.stop(id, false).await;
                }
                self.set_run_state(id, RunState::default());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Runs a task as it is defined now, whether it runs already or not.
    async fn run(&self, id: &str) -> Result<(), String> {
        let Some((definition, _)) = self.task(id) else { return Ok(()) };
        let started = self.runner.run(&definition, &self.store).await;
        let run_state = match &started {
            Ok(()) => RunState { executing: true, error: String::new() },
            Err(error) => RunState { executing: false, error: error.clone() },
        };
        self.set_run_state(id, run_state);
        started
    }

    fn set_run_state(&self, id: &str, run_state: RunState) {
        if let Some((_, known)) = self.known().tasks.get_mut(id) {
            *known = run_state;
        }
    }
}

fn check_id(what: &str, id: &str) -> Result<(), Refused> {
    definition::check_id(what, id).map_err(Refused::Request)
}

/// Notes the time at which a task becomes enabled.
fn with_enabling(mut task: Definition, was_enabled: bool, now: Time) -> Definition {
    if task.status == Status::Enabled && !was_enabled {
        task.last_enabled = Some(now);
    }
    task
}
