//! Creates, changes and deletes single templates, as the API asks for it.

use dataplane::definition::{
    TaskError, TaskRequest, TaskResult, TaskTemplate, check_id, id_or_new,
};
use platform::access::auth::exec_permission::ExecRight;
use platform::system::clock;

use super::plan::{Plan, Source};
use crate::tasks::Tasks;

/// # Errors
/// [`TaskError::Invalid`] if the id or the script is invalid, [`TaskError::Forbidden`] if `right`
/// does not permit what the script does, and [`TaskError::Failed`] if the template cannot be shared
/// or stored. An id that is in use is invalid, except in a dry run.
pub async fn create(
    tasks: &Tasks,
    request: TaskRequest,
    right: &ExecRight,
    dry_run: bool,
) -> TaskResult<TaskTemplate> {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    if !dry_run && tasks.template(&request.id).is_some() {
        return Err(TaskError::Invalid(format!("template {} already exists", request.id)));
    }
    let template = plan.build_template(&id_or_new("template", &request.id)?, &request.script)?;
    plan.put_template(template.clone())?;
    if dry_run {
        plan.check_room().await?;
    } else {
        plan.commit().await?;
    }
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
    right: &ExecRight,
) -> TaskResult<TaskTemplate> {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    let missing = || TaskError::NotFound("template does not exist, cannot update".into());
    let mut new =
        TaskTemplate { modified: clock::now(), ..tasks.template(id).ok_or_else(missing)? };

    if !request.id.is_empty() && request.id != id {
        check_id("template", &request.id)?;
        if tasks.template(&request.id).is_some() {
            let text = "failed to create new template for ID change: template already exists";
            // The original responds with 500.
            return Err(TaskError::Failed(text.into()));
        }
        plan.delete_template(id)?;
        new.id = request.id;
    }
    let owner = new.owner.after_edit(new.id != id);
    if !request.script.is_empty() && request.script != new.script {
        let built = plan.build_template(&new.id, &request.script)?;
        new = TaskTemplate { created: new.created, later_fields: new.later_fields, ..built };
    }
    new.owner = owner;
    plan.put_template(new.clone())?;

    for task in tasks.select(|task, _| task.template_id == id) {
        plan.follow_template(&task, &new).map_err(|error| {
            let text = format!("error reloading associated task {}: {error}", task.id);
            match error {
                TaskError::Forbidden(_) => TaskError::Forbidden(text),
                _ => TaskError::Invalid(text),
            }
        })?;
    }
    plan.commit().await?;
    Ok(new)
}

/// Deletes a template, but not its tasks.
///
/// # Errors
/// [`TaskError::Failed`] if the deletion cannot be shared or stored.
pub async fn delete(tasks: &Tasks, id: &str, right: &ExecRight) -> TaskResult {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    plan.delete_template(id)?;
    plan.commit().await?.all()
}
