//! Creates, replaces and deletes single topic handlers, as the API asks for it.

use alert::{HandlerName, HandlerSpec};
use notify::Handler;
use platform::access::auth::exec_permission::ExecRight;

use super::DeployError;
use super::plan::{Plan, Source};
use crate::tasks::Tasks;

/// Defines a handler that replaces `old`, or a new one.
///
/// # Errors
/// If the handler is invalid or forbidden, its id is in use, or the member cannot store it.
pub async fn define(
    tasks: &Tasks,
    old: Option<&HandlerSpec>,
    spec: HandlerSpec,
    right: &ExecRight,
    dry_run: bool,
) -> Result<Handler, DeployError> {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    let handler = plan.define_handler(old, spec, None)?.expect("only `apply` skips a handler");
    if dry_run {
        plan.check_room().await?;
    } else {
        plan.commit().await?;
    }
    Ok(handler)
}

/// Succeeds even if the handler does not exist.
///
/// # Errors
/// If the member cannot store the deletion.
pub async fn delete(
    tasks: &Tasks,
    name: HandlerName,
    right: &ExecRight,
) -> Result<(), DeployError> {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    plan.delete_handler(name, None)?;
    plan.commit().await.map(drop)
}
