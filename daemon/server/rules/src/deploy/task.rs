//! Creates, changes, reloads and deletes single tasks, as the API asks for it.

use dataplane::definition::{
    TaskDefinition, TaskError, TaskRequest, TaskResult, TaskStatus, check_id, id_or_new, script,
};
use platform::access::auth::exec_permission::ExecRight;
use platform::system::clock;

use super::plan::{Plan, Source};
use crate::tasks::Tasks;
use crate::tasks::restart::Restart;

/// Defines a task, and starts it if it is enabled. Returns its id. A dry run checks that the task
/// could start, and accepts an id that is in use.
///
/// # Errors
/// [`TaskError::Invalid`] if the id is in use or the definition is invalid, and
/// [`TaskError::Forbidden`] if `right` does not permit it. After [`TaskError::Failed`], the task
/// may be stored although it does not run.
pub async fn create(
    tasks: &Tasks,
    request: TaskRequest,
    right: &ExecRight,
    dry_run: bool,
) -> TaskResult<String> {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    if !dry_run && tasks.task(&request.id).is_some() {
        return Err(TaskError::Invalid(format!("task {} already exists", request.id)));
    }
    let id = id_or_new("task", &request.id)?;
    let status = if dry_run { Some(TaskStatus::Enabled) } else { request.status };
    plan.define_task(TaskRequest { id: id.clone(), status, ..request })?;
    if dry_run {
        plan.check_room().await?;
    } else {
        plan.commit().await?.all()?;
    }
    Ok(id)
}

/// Changes the fields that the request sets, and returns the task's id. A running task uses a
/// new script from its next start.
///
/// # Errors
/// [`TaskError::NotFound`] if the task does not exist, and otherwise as [`create`].
pub async fn patch(
    tasks: &Tasks,
    id: &str,
    request: TaskRequest,
    right: &ExecRight,
) -> TaskResult<String> {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    let missing = || TaskError::NotFound("task does not exist, cannot update".into());
    let (old, state) = tasks.task(id).ok_or_else(missing)?;
    // Enabling a task that has stopped starts it again.
    let enables = request.status == Some(TaskStatus::Enabled);
    let new = patched(&plan, &old, request)?;
    let is_same =
        new.id == old.id && new.template_id == old.template_id && new.status == old.status;
    if !new.runs_like(&old) {
        plan.check_task(&new)?;
    } else if is_same && (state.is_started() || !enables) {
        return Ok(old.id);
    }
    let new_id = new.id.clone();
    if new_id != id {
        check_id("task", &new_id)?;
        if tasks.task(&new_id).is_some() {
            let text = "failed to create new task during ID change: task already exists";
            return Err(TaskError::Invalid(text.into()));
        }
    }
    plan.put_task(id, new, if enables { Restart::IfStopped } else { Restart::Never })?;
    plan.commit().await?.all()?;
    Ok(new_id)
}

fn patched(
    plan: &Plan<'_>,
    old: &TaskDefinition,
    request: TaskRequest,
) -> TaskResult<TaskDefinition> {
    let tasks = plan.tasks;
    let mut new = TaskDefinition { modified: clock::now(), ..old.clone() };

    let template = match &*request.template_id {
        _ if !request.defines() => "",
        "" if tasks.template(&old.template_id).is_some() => &old.template_id,
        given => given,
    };
    // Any part of the old script, vars or overrides that remains needs a privileged author, too.
    let is_rewritten = (!request.script.is_empty() || !request.template_id.is_empty())
        && (!request.vars.is_empty() || old.vars.is_empty())
        && (request.overrides.is_some() || old.overrides.is_empty());
    let right = plan.right_with(template).and(is_rewritten || old.privileged);
    new.modified_by.clone_from(&right.author);
    if !template.is_empty() || !request.script.is_empty() {
        new.script = plan.script_of(template, &request.script)?;
    }

    // Chronograf sends the script back as it was shown, even if only the databases change.
    let is_known = |known: &str| is_same_script(&request.script, known);
    if !(request.script.is_empty() || is_known(&new.script) || is_known(&old.script)) {
        // The error has no colon, because Chronograf shows only the text after the last one.
        return Err(TaskError::Invalid(format!(
            "task {} gets its script from the template {template}, so change that template or \
             the task's vars, or save this script as a new task",
            old.id
        )));
    }

    // Old vars are kept even if the new script does not declare them: the old script may return.
    if !request.vars.is_empty() {
        // A template can gain a required var only after its tasks have values for it.
        new.vars = match template {
            "" => script::normalize_vars(&new.script, &request.vars, &tasks.functions())?,
            _ => script::typed_vars(&new.script, &request.vars, &tasks.functions())?,
        };
    }

    if let Some(overrides) = &request.overrides {
        new.overrides = script::normalize_overrides(&new.script, overrides, &tasks.functions())?;
    }

    let checked = tasks.check_script(&new)?;
    let has_new_values = new.vars != old.vars || new.overrides != old.overrides;
    if right.is_full || new.script != old.script || has_new_values {
        checked.permit(&right)?;
        new.privileged = right.is_full;
    }

    // Databases that the old script declared go with that script. Those that a request gave stay
    // until others are given.
    let keeps_dbrps = request.dbrps.is_empty()
        && checked.dbrps.is_empty()
        && script::declared_dbrps(&old.script).is_empty();
    if !keeps_dbrps {
        new.dbrps = checked.dbrps_or(request.dbrps, "in implicitly and explicitly")?.into();
    }

    new.kind = checked.kind;
    new.status = request.status.unwrap_or(old.status);
    if !request.template_id.is_empty() {
        new.template_id = request.template_id;
    }
    if !request.id.is_empty() {
        new.id = request.id;
    }
    new.owner = old.owner.after_edit(new.id != old.id);
    Ok(new)
}

/// Enables a task, and starts it without its state on all members.
///
/// # Errors
/// As [`patch`].
pub async fn reload(tasks: &Tasks, id: &str, right: &ExecRight) -> TaskResult {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    let (old, _) = tasks.task(id).ok_or_else(|| TaskError::NotFound("no task exists".into()))?;
    let request = TaskRequest { status: Some(TaskStatus::Enabled), ..TaskRequest::default() };
    let new = patched(&plan, &old, request)?;
    plan.check_task(&new)?;
    plan.put_task(id, new, Restart::Always)?;
    plan.commit().await?.all()
}

/// Succeeds even if the task does not exist.
///
/// # Errors
/// [`TaskError::Failed`] if the deletion cannot be shared or stored.
pub async fn delete(tasks: &Tasks, id: &str, right: &ExecRight) -> TaskResult {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    plan.delete_task(id)?;
    plan.commit().await?.all()
}

/// True if two scripts differ at most in their formatting.
fn is_same_script(given: &str, known: &str) -> bool {
    given == known || tick::format(given).is_ok_and(|given| tick::format(known).ok() == Some(given))
}
