//! Creates, changes, reloads and deletes single tasks, as the API asks for it.

use std::collections::BTreeMap;

use dataplane::definition::{
    Management, TaskDefinition, TaskError, TaskRequest, TaskResult, TaskStatus, check_id,
    id_or_new, script,
};
use platform::access::auth::exec_permission::HostRight;
use platform::system::clock;

use crate::tasks::Tasks;
use crate::tasks::commit::Edit;

/// Defines a task, and starts it if it is enabled. Returns its id.
///
/// # Errors
/// [`TaskError::Invalid`] if the id is in use or the definition is invalid, and
/// [`TaskError::Forbidden`] if `right` does not permit it. After [`TaskError::Failed`], the task
/// may be stored although it does not run.
pub async fn create(tasks: &Tasks, request: TaskRequest, right: &HostRight) -> TaskResult<String> {
    let _changing = tasks.begin_change().await;
    if tasks.task(&request.id).is_some() {
        return Err(TaskError::Invalid(format!("task {} already exists", request.id)));
    }
    let task = build(tasks, request, right)?;
    let id = task.id.clone();
    check_before_storing(tasks, &task)?;
    tasks.commit(vec![Edit::PutTask(task)]).await?;
    tasks.follow_status(&id, TaskStatus::Disabled).await?;
    Ok(id)
}

/// Checks that a task could be defined and started, without changing anything.
///
/// # Errors
/// As [`create`], except that an id may be in use.
pub fn check(tasks: &Tasks, request: TaskRequest, right: &HostRight) -> TaskResult {
    tasks.runner.check(&build(tasks, request, right)?)
}

/// Refuses a definition that cannot start. A task that is disabled and has never run may still
/// lack something in the configuration, such as its InfluxDB.
pub(super) fn check_before_storing(tasks: &Tasks, task: &TaskDefinition) -> TaskResult {
    if task.last_enabled.is_some() {
        return tasks.runner.check(task);
    }
    tasks.check_script(task)?.plan.check_nodes().map_err(script::invalid)
}

/// Builds a new task from a request. It is disabled by default.
pub(super) fn build(
    tasks: &Tasks,
    request: TaskRequest,
    right: &HostRight,
) -> TaskResult<TaskDefinition> {
    let id = id_or_new("task", &request.id)?;
    let script = script_of(tasks, &request.template_id, &request.script)?;
    let vars = script::normalize_vars(&script, &request.vars, &tasks.functions())?;
    let checked = script::check(&script, &vars, &tasks.functions())?;
    let right = right.and(is_privileged(tasks, &request.template_id));
    checked.permit(&right)?;
    let now = clock::now();
    Ok(TaskDefinition {
        id,
        template_id: request.template_id,
        kind: checked.kind,
        dbrps: checked.dbrps_or(request.dbrps, "in both implicitly and explicitly")?.into(),
        script,
        vars,
        status: request.status.unwrap_or(TaskStatus::Disabled),
        created: now,
        modified: now,
        modified_by: right.author.clone(),
        last_enabled: (request.status == Some(TaskStatus::Enabled)).then_some(now),
        has_run: false,
        reloads: 0,
        privileged: right.is_full,
        managed: None,
        set: String::new(),
        later_fields: BTreeMap::new(),
    })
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
    right: &HostRight,
) -> TaskResult<String> {
    let _changing = tasks.begin_change().await;
    let missing = || TaskError::NotFound("task does not exist, cannot update".into());
    let (old, state) = tasks.task(id).ok_or_else(missing)?;
    // Enabling a task that has stopped starts it again.
    let restarts = request.status == Some(TaskStatus::Enabled) && !state.is_started();
    let mut before = if restarts { TaskStatus::Disabled } else { old.status };
    let new = patched(tasks, &old, request, right)?;
    if !new.runs_like(&old) {
        check_before_storing(tasks, &new)?;
    }
    let is_same =
        new.id == old.id && new.template_id == old.template_id && new.status == old.status;
    if is_same && new.runs_like(&old) && !restarts {
        return Ok(old.id);
    }
    let new_id = new.id.clone();
    let mut edits = vec![Edit::PutTask(new)];
    if new_id != id {
        check_id("task", &new_id)?;
        if tasks.task(&new_id).is_some() {
            let text = "failed to create new task during ID change: task already exists";
            return Err(TaskError::Invalid(text.into()));
        }
        edits.push(Edit::DeleteTask(old.id));
        before = TaskStatus::Disabled;
    }
    tasks.commit(edits).await?;
    tasks.follow_status(&new_id, before).await?;
    Ok(new_id)
}

fn patched(
    tasks: &Tasks,
    old: &TaskDefinition,
    request: TaskRequest,
    right: &HostRight,
) -> TaskResult<TaskDefinition> {
    let mut new =
        TaskDefinition { modified: clock::now(), modified_by: right.author.clone(), ..old.clone() };
    new.succeed(old);
    Management::edited(&mut new.managed);

    let template = match &*request.template_id {
        _ if !request.defines() => "",
        "" if tasks.template(&old.template_id).is_some() => &old.template_id,
        given => given,
    };
    // Any part of the old script or vars that remains needs a privileged author, too.
    let is_rewritten = (!request.script.is_empty() || !request.template_id.is_empty())
        && (!request.vars.is_empty() || old.vars.is_empty());
    let right = right.and((is_rewritten || old.privileged) && is_privileged(tasks, template));
    if !template.is_empty() || !request.script.is_empty() {
        new.script = script_of(tasks, template, &request.script)?;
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

    let checked = tasks.check_script(&new)?;
    if right.is_full || new.script != old.script || new.vars != old.vars {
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
    if old.status == TaskStatus::Disabled && new.status == TaskStatus::Enabled {
        new.last_enabled = Some(new.modified);
    }
    if !request.template_id.is_empty() {
        new.template_id = request.template_id;
    }
    if !request.id.is_empty() {
        new.id = request.id;
    }
    // No folder has made a task with the new id, so none may prune it.
    if new.id != old.id {
        new.set.clear();
    }
    Ok(new)
}

/// Enables a task, and starts it without its state on all members.
///
/// # Errors
/// As [`patch`].
pub async fn reload(tasks: &Tasks, id: &str, right: &HostRight) -> TaskResult {
    let _changing = tasks.begin_change().await;
    let (old, _) = tasks.task(id).ok_or_else(|| TaskError::NotFound("no task exists".into()))?;
    let request = TaskRequest { status: Some(TaskStatus::Enabled), ..TaskRequest::default() };
    let mut new = patched(tasks, &old, request, right)?;
    new.has_run = true;
    new.reloads = old.reloads.wrapping_add(1);
    new.last_enabled = Some(new.modified);
    check_before_storing(tasks, &new)?;
    tasks.commit(vec![Edit::PutTask(new)]).await?;
    tasks.start(id).await
}

/// Succeeds even if the task does not exist.
///
/// # Errors
/// [`TaskError::Failed`] if the deletion cannot be shared or stored.
pub async fn delete(tasks: &Tasks, id: &str) -> TaskResult {
    let _changing = tasks.begin_change().await;
    tasks.commit(vec![Edit::DeleteTask(id.to_owned())]).await
}

/// False if the template exists and its author lacked the permission `exec`.
fn is_privileged(tasks: &Tasks, template_id: &str) -> bool {
    tasks.template(template_id).is_none_or(|template| template.privileged)
}

fn script_of(tasks: &Tasks, template_id: &str, script: &str) -> TaskResult<String> {
    let unknown = || format!("unknown template {template_id}: err: no template exists");
    let script = match (template_id, script) {
        ("", "") => Err("must provide TICKscript".to_owned()),
        ("", script) => Ok(script.to_owned()),
        (id, _) => tasks.template(id).map(|template| template.script).ok_or_else(unknown),
    };
    script.map_err(TaskError::Invalid)
}

/// True if two scripts differ at most in their formatting.
fn is_same_script(given: &str, known: &str) -> bool {
    given == known || tick::format(given).is_ok_and(|given| tick::format(known).ok() == Some(given))
}
