//! Changes templates, and the tasks that were created from them.

use std::collections::BTreeMap;

use client::vars;
use dataplane::definition::{
    Management, TaskDefinition, TaskError, TaskRequest, TaskResult, TaskStatus, TaskTemplate,
    check_id, id_or_new, script,
};
use platform::access::auth::exec_permission::HostRight;
use platform::system::clock;

use crate::tasks::Tasks;
use crate::tasks::commit::Edit;

/// Validates a new template without storing it.
///
/// # Errors
/// [`TaskError::Invalid`] if the id or the script is invalid, and [`TaskError::Forbidden`] if
/// `right` does not permit what the script does.
pub fn build(tasks: &Tasks, id: &str, script: &str, right: &HostRight) -> TaskResult<TaskTemplate> {
    let id = id_or_new("template", id)?;
    let now = clock::now();
    let checked = script::check_template(script, &tasks.functions())?;
    checked.permit(right)?;
    checked.plan.check_templates().map_err(script::invalid)?;
    let script = script.to_owned();
    let vars = vars::to_json(checked.plan.vars(), true);
    let kind = checked.kind;
    let privileged = right.is_full;
    Ok(TaskTemplate {
        id,
        kind,
        script,
        vars,
        created: now,
        modified: now,
        privileged,
        managed: None,
        set: String::new(),
        later_fields: BTreeMap::new(),
    })
}

/// # Errors
/// Those of [`build`], [`TaskError::Invalid`] if the id is in use, and [`TaskError::Failed`] if the
/// template cannot be shared or stored.
pub async fn create(
    tasks: &Tasks,
    request: TaskRequest,
    right: &HostRight,
) -> TaskResult<TaskTemplate> {
    let _changing = tasks.begin_change().await;
    if tasks.template(&request.id).is_some() {
        return Err(TaskError::Invalid(format!("template {} already exists", request.id)));
    }
    let template = build(tasks, &request.id, &request.script, right)?;
    tasks.commit(vec![Edit::PutTemplate(template.clone())]).await?;
    Ok(template)
}

/// Changes a template and all of its tasks, and restarts the enabled ones.
///
/// # Errors
/// [`TaskError::NotFound`] if the template does not exist, [`TaskError::Failed`] if the new id is
/// in use, and otherwise as [`create`]. If one of its tasks would be invalid or forbidden, or could
/// not start, nothing changes.
pub async fn patch(
    tasks: &Tasks,
    id: &str,
    request: TaskRequest,
    right: &HostRight,
) -> TaskResult<TaskTemplate> {
    let _changing = tasks.begin_change().await;
    let missing = || TaskError::NotFound("template does not exist, cannot update".into());
    let mut new =
        TaskTemplate { modified: clock::now(), ..tasks.template(id).ok_or_else(missing)? };
    let mut edits = Vec::new();
    let mut enabled = Vec::new();

    if !request.id.is_empty() && request.id != id {
        check_id("template", &request.id)?;
        if tasks.template(&request.id).is_some() {
            let text = "failed to create new template for ID change: template already exists";
            // The original responds with 500.
            return Err(TaskError::Failed(text.into()));
        }
        edits.push(Edit::DeleteTemplate(new.id));
        new.id = request.id;
        // No folder has made a template with the new id, so none may prune it.
        new.set.clear();
    }

    if !request.script.is_empty() && request.script != new.script {
        let built = build(tasks, &new.id, &request.script, right)?;
        new = TaskTemplate {
            created: new.created,
            managed: new.managed,
            set: new.set,
            later_fields: new.later_fields,
            ..built
        };
    }
    Management::edited(&mut new.managed);
    edits.push(Edit::PutTemplate(new.clone()));

    for (old, state) in tasks.tasks().into_iter().filter(|(task, _)| task.template_id == id) {
        let failed = |error| {
            let text = format!("error reloading associated task {}: {error}", old.id);
            match error {
                TaskError::Forbidden(_) => TaskError::Forbidden(text),
                _ => TaskError::Invalid(text),
            }
        };
        let mut task = with_template(tasks, &old, &new, right).map_err(failed)?;
        // A new `last_enabled` makes other members restart the task, too.
        if task.status == TaskStatus::Enabled && !(task.runs_like(&old) && state.is_started()) {
            task.last_enabled = Some(task.modified);
            tasks.runner.check(&task).map_err(failed)?;
            enabled.push(old.id.clone());
        }
        edits.push(Edit::PutTask(task));
    }

    tasks.commit(edits).await?;
    for id in enabled {
        tasks.start_or_log(&id).await;
    }
    Ok(new)
}

/// Returns a task with the current script of its template. A disabled task may have vars that
/// do not fit: it then shows the error, and does not start until it is redefined.
pub(super) fn with_template(
    tasks: &Tasks,
    task: &TaskDefinition,
    template: &TaskTemplate,
    right: &HostRight,
) -> TaskResult<TaskDefinition> {
    let right = right.and(task.privileged && template.privileged);
    match script::check(&template.script, &task.vars, &tasks.functions()) {
        Ok(checked) => checked.permit(&right)?,
        Err(_) if task.status == TaskStatus::Disabled => {}
        Err(error) => return Err(error),
    }
    let mut managed = task.managed.clone();
    Management::edited(&mut managed);
    let dbrps = script::declared_dbrps(&template.script);
    Ok(TaskDefinition {
        template_id: template.id.clone(),
        kind: template.kind,
        script: template.script.clone(),
        dbrps: if dbrps.is_empty() { task.dbrps.clone() } else { dbrps.into() },
        modified: clock::now(),
        modified_by: right.author.clone(),
        has_run: task.has_run || task.last_enabled.is_some(),
        privileged: right.is_full,
        managed,
        ..task.clone()
    })
}

/// Deletes a template, but not its tasks.
///
/// # Errors
/// [`TaskError::Failed`] if the deletion cannot be shared or stored.
pub async fn delete(tasks: &Tasks, id: &str) -> TaskResult {
    let _changing = tasks.begin_change().await;
    tasks.commit(vec![Edit::DeleteTemplate(id.to_owned())]).await
}
