//! Refuses new features until every member supports them. An older member would ignore a task's
//! overrides and page at the default threshold, or not run the task at all.

use std::fmt::Display;

use dataplane::definition::script::{self, CheckedScript};
use dataplane::definition::{TaskDefinition, TaskError, TaskResult, TaskTemplate};
use engine::Feature;
use member::{Member, OlderMember};
use model::Str;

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

    /// Refuses the features that `new` adds to a task. It can always be edited otherwise, even while a
    /// member is away.
    pub(super) fn check_task(
        &self,
        tasks: &Tasks,
        old: Option<&TaskDefinition>,
        new: &TaskDefinition,
    ) -> TaskResult {
        if self.0.is_empty() {
            return Ok(());
        }
        let had = old.map_or_default(|old| task_features(tasks, old));
        self.check_added(&had, task_features(tasks, new))
    }

    /// Like [`Self::check_task`].
    pub(super) fn check_template(&self, tasks: &Tasks, new: &TaskTemplate) -> TaskResult {
        if self.0.is_empty() {
            return Ok(());
        }
        let of = |template: &TaskTemplate| {
            features(script::check_template(&template.script, &tasks.functions()))
        };
        self.check_added(&tasks.template(&new.id).as_ref().map_or_default(of), of(new))
    }

    /// Finds the enabled tasks that a member can't run, because it joined or was downgraded after they
    /// were accepted. Returns the address of each such member, and the ids.
    pub fn unsupported_tasks(&self, tasks: &Tasks) -> Vec<(Str, Vec<String>)> {
        if self.0.is_empty() {
            return Vec::new();
        }
        let using = tasks.enabled().filter(|task| !task_features(tasks, task).is_empty());
        let ids: Vec<String> = using.map(|task| task.id.clone()).collect();
        let affected = self.0.iter().filter(|_| !ids.is_empty());
        affected.map(|member| (member.api.clone(), ids.clone())).collect()
    }

    fn check_added(&self, had: &[Feature], has: Vec<Feature>) -> TaskResult {
        let mut added = has.into_iter().filter(|feature| !had.contains(feature));
        added.try_for_each(|feature| self.check(feature))
    }

    /// Refuses a feature if there is an older member.
    pub(super) fn check(&self, feature: impl Display) -> TaskResult {
        let Some(member) = self.0.iter().max_by_key(|member| member.is_certain) else {
            return Ok(());
        };
        let why = if member.is_certain {
            "runs an older release: finish the upgrade"
        } else {
            "hasn't reported its release yet: start it, or remove it if it's gone"
        };
        Err(TaskError::Invalid(format!(
            "every member must support {feature} first, but {} {why}",
            member.api
        )))
    }
}

fn task_features(tasks: &Tasks, task: &TaskDefinition) -> Vec<Feature> {
    features(tasks.check_script(task))
}

/// A definition that is invalid runs nowhere.
fn features(checked: TaskResult<CheckedScript>) -> Vec<Feature> {
    checked.map_or_default(|checked| checked.plan.features())
}
