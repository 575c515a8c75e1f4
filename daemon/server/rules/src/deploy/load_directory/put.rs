//! Definitions from the load directory. They replace an existing definition completely.
//!
//! A template and its tasks are validated separately, and a task keeps its old script until it is
//! put, too. So one load can change both.

use dataplane::definition::{
    TaskDefinition, TaskRequest, TaskResult, TaskStatus, TaskTemplate, check_id,
};
use platform::access::auth::exec_permission::HostRight;

use crate::deploy::{task, template};
use crate::tasks::Tasks;
use crate::tasks::commit::Edit;

/// Defines a template without changing its tasks.
pub(crate) async fn template(
    tasks: &Tasks,
    id: &str,
    script: &str,
    right: &HostRight,
) -> TaskResult {
    let _changing = tasks.begin_change().await;
    let old = tasks.template(id);
    if old.as_ref().is_some_and(|old| old.script == script && old.privileged) {
        return Ok(());
    }
    let mut new = template::build(tasks, id, script, right)?;
    new.created = old.map_or(new.created, |old| old.created);
    tasks.apply_unshared(Edit::PutTemplate(new)).await
}

/// Defines a task, enabled by default, and starts it. An unchanged task keeps running, and
/// keeps its status. If the new definition is invalid, the old one stays in effect.
pub(crate) async fn task(tasks: &Tasks, request: TaskRequest, right: &HostRight) -> TaskResult {
    let _changing = tasks.begin_change().await;
    check_id("task", &request.id)?;
    let status = request.status;
    let request = TaskRequest { status: status.or(Some(TaskStatus::Enabled)), ..request };
    replace(tasks, task::build(tasks, request, right)?, status).await
}

/// Updates a task that was created over the API to the current script of its template.
pub(crate) async fn follow_template(
    tasks: &Tasks,
    task: &TaskDefinition,
    template: &TaskTemplate,
    right: &HostRight,
) -> TaskResult {
    let _changing = tasks.begin_change().await;
    replace(tasks, template::with_template(tasks, task, template, right)?, None).await
}

async fn replace(tasks: &Tasks, mut new: TaskDefinition, status: Option<TaskStatus>) -> TaskResult {
    if let Some((old, state)) = tasks.task(&new.id) {
        let is_same = new.runs_like(&old)
            && new.template_id == old.template_id
            && status.is_none_or(|status| status == old.status);
        if is_same && (state.is_started() || old.status == TaskStatus::Disabled) {
            return Ok(());
        }
        new.succeed(&old);
        if old.status == TaskStatus::Enabled {
            new.last_enabled = old.last_enabled;
        }
    }
    task::check_before_storing(tasks, &new)?;
    let id = new.id.clone();
    tasks.apply_unshared(Edit::PutTask(new)).await?;
    // The task counts as disabled until now, so that it restarts if it is running.
    tasks.follow_status(&id, TaskStatus::Disabled).await
}
