//! Turns a definition into a plan and its settings, without running it.

use std::collections::BTreeMap;

use alert::HandlerSpec;
use engine::{Filter, Forgotten, Plan, Settings, Task};
use influx::stored_points::Measurements;
use model::{MemberId, Str};
use platform::system::{clock, panics};
use replica::CompiledTask;

use super::Runner;
use crate::definition::{TaskDefinition, TaskError, TaskKind, TaskResult, namespace, script};
use crate::input::catch_up::measurements;
use crate::output::kubernetes;

/// A task that starts more than this long after it was enabled has run on other members, or before
/// a restart.
const NEW_FOR: model::Duration = model::Duration::from_secs(60);

impl Runner {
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

    pub(super) fn compile(
        &self,
        task: &TaskDefinition,
        member: MemberId,
    ) -> TaskResult<CompiledTask> {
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
}

/// Like [`Task::start`], and turns a panic into an error. A mistake in the script counts as a
/// failure, because the original responds with 500.
pub(super) fn start_task(plan: &Plan, settings: &Settings) -> TaskResult<Task> {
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
