//! Tasks and templates that a controller manages (`/managed`). A batch of changes is stored in one
//! transaction.

use client::managed::{
    DefinitionKey, DefinitionKind, Fault, ManagedChange, ManagedState, ManagedTask, Rejection,
    RejectionKind,
};
use dataplane::definition::namespace::confine;
use dataplane::definition::{
    Dbrp, Management, TaskDefinition, TaskError, TaskKind, TaskRequest, TaskResult, TaskStatus,
    check_id, script,
};
use engine::Plan;
use platform::access::auth::exec_permission::HostRight;

use super::{task, template};
use crate::inspect::findings::missing_section;
use crate::tasks::Tasks;
use crate::tasks::commit::Edit;

/// Returns the managed tasks and templates, without their alerts and problems.
pub fn states(tasks: &Tasks) -> Vec<ManagedState> {
    let state = |kind, id: &str, management: &Management| {
        let key = DefinitionKey { kind, id: id.to_owned(), topic: String::new() };
        let influxdb = management.influxdb.clone();
        ManagedState { influxdb, ..ManagedState::new(key, management.revision.clone()) }
    };
    let sections = tasks.runner.services().sections();
    let lacks_section =
        |plan: &Plan| script::actions(plan).find_map(|action| missing_section(&sections, &action));
    let templates = tasks.templates().into_iter().filter_map(|template| {
        Some(state(DefinitionKind::Template, &template.id, template.managed.as_ref()?))
    });
    let task_states = tasks.tasks().into_iter().filter_map(|(task, run)| {
        let state = state(DefinitionKind::Task, &task.id, task.managed.as_ref()?);
        let stopped = tasks.run_error(&task.id, &run).map(|error| (Fault::NotRunning, error));
        let is_running = run.is_started() && stopped.is_none();
        let unconfigured = || {
            let finding = tasks.runner.find_in_plan(&task.id, lacks_section)?;
            Some((Fault::NotConfigured, finding.to_string()))
        };
        let (fault, error) = stopped.or_else(unconfigured).unzip();
        let databases = if task.kind == TaskKind::Stream {
            task.dbrps.iter().map(|dbrp| dbrp.db.clone()).collect()
        } else {
            Vec::new()
        };
        Some(ManagedState {
            is_ready: task.status == TaskStatus::Disabled || is_running,
            is_elsewhere: run.is_elsewhere,
            databases,
            fault,
            error: error.unwrap_or_default(),
            ..state
        })
    });
    templates.chain(task_states).collect()
}

/// Makes the valid changes of tasks and templates, and returns a rejection for each invalid one.
///
/// # Errors
/// If the valid changes cannot be shared or stored. A task that does not start is only logged.
pub async fn apply_changes(
    tasks: &Tasks,
    changes: Vec<ManagedChange>,
    right: &HostRight,
) -> TaskResult<Vec<Rejection>> {
    let _changing = tasks.begin_change().await;
    let mut edits = Vec::new();
    let mut rejections = Vec::new();
    tokio::task::block_in_place(|| {
        for change in changes {
            let key = change.key();
            let management = match key.kind {
                DefinitionKind::Task => tasks.task(&key.id).map(|(task, _)| task.managed),
                _ => tasks.template(&key.id).map(|template| template.managed),
            };
            let exists_unmanaged = matches!(management, Some(None));
            if exists_unmanaged {
                rejections.push(conflict(key));
                continue;
            }
            match managed_edit(tasks, change, right) {
                Ok(edit) => edits.extend(edit),
                Err(error) => rejections.push(rejection(key, &error)),
            }
        }
    });
    if !edits.is_empty() {
        tasks.commit_and_start(edits).await?;
    }
    Ok(rejections)
}

fn managed_edit(
    tasks: &Tasks,
    change: ManagedChange,
    right: &HostRight,
) -> TaskResult<Option<Edit>> {
    Ok(Some(match change {
        ManagedChange::Template { id, revision, script } => {
            check_id("template", &id)?;
            let mut new = template::build(tasks, &id, &script, right)?;
            // Computed defaults must not take much more of the shared space than the controller
            // has counted.
            if serde_json::json!(new.vars).to_string().len() > 4 * script.len() + 4096 {
                return Err(TaskError::Invalid(
                    "the default values of the vars are too large".into(),
                ));
            }
            new.created = tasks.template(&id).map_or(new.created, |old| old.created);
            new.managed =
                Some(Box::new(Management { revision, prefix: String::new(), influxdb: None }));
            Edit::PutTemplate(new)
        }
        ManagedChange::Task(task) => Edit::PutTask(build_managed(tasks, task, right)?),
        ManagedChange::Delete(DefinitionKey { kind, id, .. }) => match kind {
            DefinitionKind::Task => Edit::DeleteTask(id),
            DefinitionKind::Template => Edit::DeleteTemplate(id),
            DefinitionKind::Handler => return Ok(None),
        },
        ManagedChange::Handler(_) => return Ok(None),
    }))
}

fn build_managed(
    tasks: &Tasks,
    task: ManagedTask,
    right: &HostRight,
) -> TaskResult<TaskDefinition> {
    let ManagedTask { id, revision, prefix, influxdb, template_id, script, vars, dbrps, enabled } =
        task;
    check_id("task", &id)?;
    let request = TaskRequest {
        id,
        vars,
        script,
        dbrps: dbrps.into_iter().map(|dbrp| Dbrp { db: dbrp.db, rp: dbrp.rp }).collect(),
        status: Some(if enabled { TaskStatus::Enabled } else { TaskStatus::Disabled }),
        ..TaskRequest::default()
    };
    let mut new = TaskDefinition { template_id, ..task::build(tasks, request, right)? };
    let plan = tasks.check_script(&new)?.plan;
    let influxdb = if plan.influxdbs().next().is_some() { influxdb } else { None };
    new.managed = Some(Box::new(Management { revision, prefix, influxdb }));
    confine(plan, &new)?;
    task::check_before_storing(tasks, &new)?;
    if let Some((old, _)) = tasks.task(&new.id) {
        new.succeed(&old);
        let is_same = new.runs_like(&old) && new.status == old.status;
        // A new `last_enabled` restarts the task on all members.
        if is_same || !enabled {
            new.last_enabled = old.last_enabled;
        }
    }
    Ok(new)
}

pub fn conflict(key: DefinitionKey) -> Rejection {
    let error = format!(
        "{} is already defined through the API or in a file: delete it there, or choose another name",
        key.id
    );
    Rejection { key, kind: RejectionKind::Conflict, error }
}

pub fn rejection(key: DefinitionKey, error: &TaskError) -> Rejection {
    let is_forbidden = matches!(error, TaskError::Forbidden(_));
    let kind = if is_forbidden { RejectionKind::Forbidden } else { RejectionKind::Invalid };
    Rejection { key, kind, error: error.to_string() }
}
