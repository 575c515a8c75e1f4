//! Refuses new features until every member supports them. An older member would ignore a task's
//! overrides and page at the default threshold, or not run the task at all.

use std::fmt::Display;

use dataplane::definition::{TaskError, TaskResult};
use member::{Member, OlderMember};

use crate::tasks::Tasks;

/// The members that may lack the features of this release.
pub struct OlderMembers(Vec<OlderMember>);

impl OlderMembers {
    pub async fn find(tasks: &Tasks) -> Self {
        // A member that is stopping commits nothing anyway.
        Self(tasks.runner.member.look(Member::older_members).await.unwrap_or_default())
    }

    /// Leaves out the members that haven't been heard from.
    #[must_use]
    pub fn certain(mut self) -> Self {
        self.0.retain(|member| member.is_certain);
        self
    }

    /// Refuses a feature if there is an older member.
    pub(super) fn check(&self, feature: impl Display) -> TaskResult {
        let Some(member) = self.0.iter().max_by_key(|member| member.is_certain) else {
            return Ok(());
        };
        let why = if member.is_certain {
            "runs an older release: finish the upgrade first"
        } else {
            "hasn't reported its release yet: start it, or remove it if it's gone"
        };
        Err(TaskError::Invalid(format!(
            "{feature} can't be used until every member supports them, and {} {why}",
            member.api
        )))
    }
}
