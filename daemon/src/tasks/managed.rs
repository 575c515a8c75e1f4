//! Tasks and templates that a controller manages (`/managed`). A batch of changes is stored in one
//! transaction.

use client::managed::{
    DefinitionKey, DefinitionKind, Fault, ManagedChange, ManagedState, ManagedTask, Rejection,
    RejectionKind,
};
use engine::Plan;

use super::definition::{
    Dbrp, Management, TaskDefinition, TaskKind, TaskRequest, TaskStatus, check_id,
};
use super::findings::missing_section;
use super::{Edit, TaskError, TaskResult, Tasks, script};
use crate::access::auth::host::HostRight;

impl Tasks {
    /// Returns the managed tasks and templates, without their alerts and problems.
    pub(crate) fn managed(&self) -> Vec<ManagedState> {
        let state = |kind, id: &str, management: &Management| {
            let key = DefinitionKey { kind, id: id.to_owned(), topic: String::new() };
            let influxdb = management.influxdb.clone();
            ManagedState { influxdb, ..ManagedState::new(key, management.revision.clone()) }
        };
        let sections = self.runner.context.services.sections();
        let lacks_section =
            |plan: &Plan| script::actions(plan).find_map(|it| missing_section(&sections, &it));
        let known = self.definitions.lock();
        let templates = known.templates.values();
        let templates = templates
            .filter_map(|it| Some(state(DefinitionKind::Template, &it.id, it.managed.as_ref()?)));
        let tasks = known.tasks.values().filter_map(|(task, run)| {
            let state = state(DefinitionKind::Task, &task.id, task.managed.as_ref()?);
            let stopped = self.run_error(&task.id, run).map(|error| (Fault::NotRunning, error));
            let is_running = run.is_started() && stopped.is_none();
            let unconfigured = || {
                let finding = self.runner.find_in_plan(&task.id, lacks_section)?;
                Some((Fault::NotConfigured, finding.to_string()))
            };
            let (fault, error) = stopped.or_else(unconfigured).unzip();
            let streams = task.dbrps.iter().filter(|_| task.kind == TaskKind::Stream);
            Some(ManagedState {
                is_ready: task.status == TaskStatus::Disabled || is_running,
                is_elsewhere: run.is_elsewhere,
                databases: streams.map(|dbrp| dbrp.db.clone()).collect(),
                fault,
                error: error.unwrap_or_default(),
                ..state
            })
        });
        templates.chain(tasks).collect()
    }

    /// Makes the valid changes of tasks and templates, and returns the others.
    pub(crate) async fn change_managed(
        &self,
        changes: Vec<ManagedChange>,
        right: &HostRight,
    ) -> TaskResult<Vec<Rejection>> {
        let _changing = self.begin_change().await;
        let mut edits = Vec::new();
        let mut rejections = Vec::new();
        tokio::task::block_in_place(|| {
            for change in changes {
                let key = change.key();
                let management = match key.kind {
                    DefinitionKind::Task => self.task(&key.id).map(|(task, _)| task.managed),
                    _ => self.template(&key.id).map(|template| template.managed),
                };
                if matches!(management, Some(None)) {
                    rejections.push(conflict(key));
                    continue;
                }
                match self.managed_edit(change, right) {
                    Ok(edit) => edits.extend(edit),
                    Err(error) => rejections.push(rejection(key, &error)),
                }
            }
        });
        if !edits.is_empty() {
            self.commit_and_start(edits).await?;
        }
        Ok(rejections)
    }

    fn managed_edit(&self, change: ManagedChange, right: &HostRight) -> TaskResult<Option<Edit>> {
        Ok(Some(match change {
            ManagedChange::Template { id, revision, script } => {
                check_id("template", &id)?;
                let mut new = self.build_template(&id, &script, right)?;
                // Computed defaults must not take much more of the shared space than the controller
                // has counted.
                if serde_json::json!(new.vars).to_string().len() > 4 * script.len() + 4096 {
                    return Err(TaskError::Invalid(
                        "the default values of the vars are too large".into(),
                    ));
                }
                new.created = self.template(&id).map_or(new.created, |old| old.created);
                new.managed =
                    Some(Box::new(Management { revision, prefix: String::new(), influxdb: None }));
                Edit::PutTemplate(new)
            }
            ManagedChange::Task(task) => Edit::PutTask(self.build_managed(task, right)?),
            ManagedChange::Delete(DefinitionKey { kind, id, .. }) => match kind {
                DefinitionKind::Task => Edit::DeleteTask(id),
                DefinitionKind::Template => Edit::DeleteTemplate(id),
                DefinitionKind::Handler => return Ok(None),
            },
            ManagedChange::Handler(_) => return Ok(None),
        }))
    }

    fn build_managed(&self, task: ManagedTask, right: &HostRight) -> TaskResult<TaskDefinition> {
        let ManagedTask {
            id,
            revision,
            prefix,
            influxdb,
            template_id,
            script,
            vars,
            dbrps,
            enabled,
        } = task;
        check_id("task", &id)?;
        let request = TaskRequest {
            id,
            vars,
            script,
            dbrps: dbrps.into_iter().map(|it| Dbrp { db: it.db, rp: it.rp }).collect(),
            status: Some(if enabled { TaskStatus::Enabled } else { TaskStatus::Disabled }),
            ..TaskRequest::default()
        };
        let mut new = TaskDefinition { template_id, ..self.build(request, right)? };
        let plan = self.check_script(&new)?.plan;
        let influxdb = influxdb.filter(|_| plan.influxdbs().next().is_some());
        new.managed = Some(Box::new(Management { revision, prefix, influxdb }));
        confine(plan, &new)?;
        self.check_before_storing(&new)?;
        if let Some((old, _)) = self.task(&new.id) {
            new.succeed(&old);
            let is_same = new.runs_like(&old) && new.status == old.status;
            // A new `last_enabled` restarts the task on all members.
            if is_same || !enabled {
                new.last_enabled = old.last_enabled;
            }
        }
        Ok(new)
    }
}

/// Keeps a task with a prefix within the topics and the InfluxDB of its namespace. InfluxDB then
/// decides, by the login, what the task may read and write.
pub(super) fn confine(plan: Plan, task: &TaskDefinition) -> TaskResult<Plan> {
    if task.prefix().is_empty() {
        return Ok(plan);
    }
    if plan.loops_back() || plan.has_sideload() || plan.kubernetes().next().is_some() {
        let text = "kapacitorLoopback, sideload and k8sAutoscale are allowed only in the cluster's namespace";
        return Err(TaskError::Forbidden(text.into()));
    }
    let plan = plan.with_prefix(task.prefix());
    let Some(own) = task.influxdb() else {
        if plan.influxdbs().next().is_none() {
            return Ok(plan);
        }
        let text = "query and influxDBOut need an InfluxDB login for this namespace: \
                    add it to spec.influxdb[].namespaces of the cluster";
        return Err(TaskError::Forbidden(text.into()));
    };
    if let Some(other) = plan.influxdbs().find(|name| !name.is_empty() && ***name != *own) {
        return Err(TaskError::Forbidden(format!(
            "this namespace may use only InfluxDB {own:?}: remove .cluster('{other}')"
        )));
    }
    Ok(plan.with_influxdb(own))
}

pub(crate) fn conflict(key: DefinitionKey) -> Rejection {
    let error = format!(
        "{} is already defined through the API or in a file: delete it there, or choose another name",
        key.id
    );
    Rejection { key, kind: RejectionKind::Conflict, error }
}

pub(crate) fn rejection(key: DefinitionKey, error: &TaskError) -> Rejection {
    let is_forbidden = matches!(error, TaskError::Forbidden(_));
    let kind = if is_forbidden { RejectionKind::Forbidden } else { RejectionKind::Invalid };
    Rejection { key, kind, error: error.to_string() }
}
