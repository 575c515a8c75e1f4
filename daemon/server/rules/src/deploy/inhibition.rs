//! Deletes one inhibition rule over the API. Rules are created from files.

use dataplane::definition::TaskError;
use platform::access::auth::exec_permission::ExecRight;

use super::DeployError;
use super::plan::{Plan, Source};
use crate::tasks::Tasks;

/// # Errors
/// [`TaskError::NotFound`] if there is no such rule, or if the deletion cannot be stored.
pub async fn delete(tasks: &Tasks, id: &str, right: &ExecRight) -> Result<(), DeployError> {
    let mut plan = Plan::begin(tasks, Source::Api, right).await;
    let current = plan.current_inhibitions().await?;
    let unknown = || TaskError::NotFound(format!("unknown inhibition rule: {id:?}"));
    plan.delete_inhibition(current.get(id).ok_or_else(unknown)?)?;
    plan.commit().await.map(drop)
}
