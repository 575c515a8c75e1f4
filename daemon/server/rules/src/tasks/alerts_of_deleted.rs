//! Ends the alerts of a deleted task, unless another member still has that task.
//!
//! Each member that had the task raises the recoveries, and de-duplication sends them once.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::{CurrentAlert, HandlerSpec};
use dataplane::cluster::ask::ask;
use dataplane::definition::TaskDefinition;
use dataplane::runner::inline_handlers;
use futures::future::join_all;
use member::{Ending, Input, Member};
use model::Str;
use rpc::{Question, RegisterKey};
use serde_json::json;

use super::Tasks;

/// Asks if a member has a task: the request is its id, the response a boolean.
pub const HAS_TASK: &str = "has-task";
/// Time that another member has to respond.
const DEADLINE: Duration = Duration::from_secs(2);

impl Tasks {
    /// Ends the alerts of a task that has been deleted here and has stopped, unless another member
    /// keeps it.
    pub(super) async fn end_alerts_of_deleted(
        &self,
        id: &str,
        old: Option<TaskDefinition>,
        was_loaded: bool,
    ) {
        let alerts = self.alerts_of(id).await;
        if !alerts.is_empty() {
            if self.is_kept_elsewhere(id, was_loaded).await {
                // The alerts stay in their topics, so that the last member to delete the task can
                // end them.
                return;
            }
            self.runner.member.tell(Input::EndAlerts(Ending {
                alerts: alerts
                    .into_iter()
                    .map(|alert| (alert.topic, alert.id, Some(alert.origin.source)))
                    .collect(),
                inline: old.map_or_default(|task| self.inline_handlers(&task)),
                reason: Ending::task_change(id, "was deleted"),
            }));
        }
        self.runner.member.tell(Input::TaskStopped { id: id.into(), deleted: true });
    }

    /// True if another member may still have the task. Members delete first and ask afterwards, so
    /// the last one finds that no other has the task. A member that does not respond may still have
    /// it.
    async fn is_kept_elsewhere(&self, id: &str, was_loaded: bool) -> bool {
        let member = &self.runner.member;
        let key = RegisterKey::task(id);
        if self.shared.is_some() && !was_loaded {
            // Without a tombstone, this member has only left the cluster that has the task.
            let has_tombstone = move |member: &Member| {
                member.registers().state(&key).is_some_and(|state| state.value.is_none())
            };
            return !member.look(has_tombstone).await.unwrap_or_default();
        }
        let Ok(others) = member.look(Member::others).await else { return true };
        let question = Question { about: HAS_TASK.into(), json: json!(id).to_string().into() };
        let asked =
            others.iter().map(|other| ask(&self.runner.caller, other, question.clone(), DEADLINE));
        join_all(asked).await.iter().any(|has_task| has_task.as_deref() != Ok("false"))
    }

    /// The handlers in the script of a task, which need not be running.
    pub(crate) fn inline_handlers(&self, task: &TaskDefinition) -> BTreeMap<Str, Vec<HandlerSpec>> {
        let built = self.runner.build(task).inspect_err(|error| {
            tracing::error!(service = "tasks", task = %task.id, %error, "failed to send recoveries to the handlers in a script");
        });
        built.map_or_default(|(built, _)| inline_handlers(&built, task))
    }

    /// The firing alerts of a task, one for each of their topics.
    pub(crate) async fn alerts_of(&self, id: &str) -> Vec<CurrentAlert> {
        let id = Str::from(id);
        let look = move |member: &Member| member.firing_alerts(|alert| alert.origin.task == id);
        self.runner.member.look(look).await.unwrap_or_default()
    }
}
