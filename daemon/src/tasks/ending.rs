//! Ends alerts that no task will end: those of a deleted task, and single ones on request.
//!
//! Each member that has the task raises the recoveries, and de-duplication sends them once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::{CurrentAlert, HandlerSpec};
use futures::future::join_all;
use member::{Command, Ending, Input, Member, OutOfReach};
use model::Str;
use notify::Selector;
use rpc::{Question, SpecKey};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::definition::{TaskDefinition, TaskStatus};
use super::runner::inline_handlers;
use super::workers::Job;
use super::{TaskError, TaskResult, Tasks, loaded};
use crate::cluster::ask::{ask, ask_others};
use crate::system::audit;

/// Asks if a member has a task: the request is its id, the response a boolean.
pub(crate) const HAS_TASK: &str = "has-task";

/// Asks a member to end alerts: the request is an [`EndRequest`].
pub(crate) const END_ALERTS: &str = "end-alerts";

/// Time that another member has to respond.
const DEADLINE: Duration = Duration::from_secs(2);

/// Alerts per [`EndRequest`], which keeps it below the size limit of a query.
const CHUNK: usize = 200;

/// Maximum number of alerts that a note names.
const MAX_NAMED: usize = 10;

#[derive(Serialize, Deserialize)]
pub(crate) struct EndRequest {
    author: String,
    alerts: Vec<EndedAlert>,
}

#[derive(Serialize, Deserialize)]
struct EndedAlert {
    id: Str,
    topics: Vec<Str>,
    /// Empty if no task is known to have raised it.
    task: Str,
    node: Str,
    group: Str,
}

impl Tasks {
    /// Ends the alerts of a task that has been deleted here and has stopped, unless another member
    /// keeps it.
    pub(super) async fn end_alerts_of_deleted(&self, id: &str, old: Option<TaskDefinition>) {
        let alerts = self.alerts_of(id).await;
        if !alerts.is_empty() {
            if self.is_kept_elsewhere(id).await {
                // The last member that deletes it needs the states.
                return;
            }
            self.runner.member.tell(Input::EndAlerts(Ending {
                alerts: alerts.into_iter().map(|it| (it.topic, it.id)).collect(),
                inline: old.map(|task| self.inline_handlers(&task)).unwrap_or_default(),
                reason: format!("the task {id} was deleted"),
            }));
        }
        self.runner.member.tell(Input::TaskStopped { id: id.into(), deleted: true });
    }

    /// Members delete first and ask afterwards, so the last one finds that no other has the task. A
    /// member that does not respond may still have it.
    async fn is_kept_elsewhere(&self, id: &str) -> bool {
        let member = &self.runner.member;
        let key = SpecKey::task(id);
        if self.shared.is_some() && !loaded::keys(&self.store).is_ok_and(|it| it.contains(&key)) {
            // Without a tombstone, this member has only left the cluster that has the task.
            let has_tombstone =
                move |it: &Member| it.specs().state(&key).is_some_and(|it| it.value.is_none());
            return !member.look(has_tombstone).await.unwrap_or_default();
        }
        let Ok(others) = member.look(Member::others).await else { return true };
        let question = Question { about: HAS_TASK.into(), json: json!(id).to_string().into() };
        let asked =
            others.iter().map(|it| ask(&self.runner.caller, it, question.clone(), DEADLINE));
        join_all(asked).await.iter().any(|has_task| has_task.as_deref() != Ok("false"))
    }

    /// Ends the alerts that match in one of their topics: in all of their topics, and on all
    /// members. Those that they inhibit end with them, or they would be sent next. Returns the ids.
    pub(crate) async fn end_alerts(
        &self,
        mut matches: impl FnMut(&CurrentAlert) -> bool,
        author: &str,
    ) -> TaskResult<Vec<Str>> {
        let member = &self.runner.member;
        let caller = &self.runner.caller;
        let on = member.look(|member| member.alerts_on(|_| true)).await;
        let on = on.map_err(|_| TaskError::Failed("this member is shutting down".into()))?;
        let tasks = self.find(usize::MAX, |_| true).ids;
        let held = self.live_alerts(&tasks, &Selector::default()).await.held;
        let inhibiting = on.iter().filter(|alert| !alert.origin.inhibits.is_empty());
        let causes: Vec<_> = inhibiting.filter(|alert| matches(alert)).collect();
        let mut ends = |alert: &CurrentAlert| {
            matches(alert) || causes.iter().any(|cause| cause.inhibits(alert))
        };
        let mut by_alert: BTreeMap<_, Vec<&CurrentAlert>> = BTreeMap::new();
        for alert in on.iter().chain(held.iter().map(|held| &held.alert)) {
            by_alert.entry(alert.key()).or_default().push(alert);
        }
        let found = by_alert.into_values().filter(|states| states.iter().any(|alert| ends(alert)));
        let mut found: Vec<_> = found.collect();
        // No symptom may outlast its cause, even for a moment.
        found.sort_by_key(|states| !states[0].origin.inhibits.is_empty());
        for chunk in found.chunks(CHUNK) {
            let alerts = chunk.iter().map(|states| EndedAlert::of(states)).collect();
            let request = EndRequest { author: author.to_owned(), alerts };
            for alert in &request.alerts {
                audit::record("end", format_args!("alert {}", alert.id));
            }
            // This member comes last: it may lack the task, and so the inline handlers.
            let question =
                Question { about: END_ALERTS.into(), json: json!(request).to_string().into() };
            for (member, answer) in ask_others(member, caller, question, DEADLINE).await {
                if let Err(error) = answer {
                    tracing::warn!(service = "tasks", %member, error, "failed to end alerts on a member");
                }
            }
            self.end_here(&request).await;
        }
        member.command(Command::Barrier).await.map_err(|e| TaskError::Failed(e.to_string()))?;
        Ok(found.iter().map(|states| states[0].id.clone()).collect())
    }

    /// Handles an [`END_ALERTS`] query, for the tasks that this member has.
    pub(crate) async fn end_for_peer(&self, mut request: EndRequest) {
        request.alerts.retain(|alert| self.task(&alert.task).is_some());
        self.end_here(&request).await;
    }

    async fn end_here(&self, EndRequest { author, alerts }: &EndRequest) {
        let tasks: BTreeSet<&str> = alerts.iter().map(|alert| &*alert.task).collect();
        // First, so that a `deadman` raises nothing after the recovery.
        self.forget_groups(alerts);
        join_all(tasks.iter().map(|id| self.runner.look(id, |_| ()))).await;
        self.runner.wait_for_events().await;
        let last_run = |id: &&str| {
            let replaced = self.definitions.lock().replaced.get(*id).cloned();
            replaced.or_else(|| self.task(id).map(|(task, _)| task))
        };
        let definitions = tasks.iter().filter_map(last_run);
        let in_topics = |it: &EndedAlert| {
            it.topics.iter().map(|topic| (topic.clone(), it.id.clone())).collect::<Vec<_>>()
        };
        self.runner.member.tell(Input::EndAlerts(Ending {
            alerts: alerts.iter().flat_map(in_topics).collect(),
            inline: definitions.flat_map(|task| self.inline_handlers(&task)).collect(),
            reason: format!("{author} ended it"),
        }));
        // Again, because a point may have made the node read the old level meanwhile.
        self.forget_groups(alerts);
    }

    fn forget_groups(&self, alerts: &[EndedAlert]) {
        for EndedAlert { task, node, group, .. } in alerts {
            if let Some(at) = self.runner.handle(task) {
                at.worker.give(Job::ForgetGroup {
                    key: at.key,
                    node: node.clone(),
                    group: group.clone(),
                });
            }
        }
    }

    /// The handlers in the script of a task, which need not be running.
    fn inline_handlers(&self, task: &TaskDefinition) -> BTreeMap<Str, Vec<HandlerSpec>> {
        let built = self.runner.build(task).inspect_err(|error| {
            tracing::error!(service = "tasks", task = %task.id, %error, "failed to send recoveries to the handlers in a script");
        });
        built.map(|(built, _)| inline_handlers(&built, task)).unwrap_or_default()
    }

    /// The alerts of a task that are on, one for each of their topics.
    async fn alerts_of(&self, id: &str) -> Vec<CurrentAlert> {
        let id = Str::from(id);
        let look = move |member: &Member| member.alerts_on(|alert| alert.origin.task == id);
        self.runner.member.look(look).await.unwrap_or_default()
    }

    /// Names the alerts that end with a definition, or may get no more points. Call it before that
    /// is stored.
    pub(super) async fn note_ending_alerts(&self, new: &TaskDefinition) -> Option<String> {
        let (old, _) = self.task(&new.id).filter(|_| new.status == TaskStatus::Enabled)?;
        let alerts = Some(self.alerts_of(&new.id).await).filter(|alerts| !alerts.is_empty())?;
        let plan = self.runner.plan(new).ok()?;
        let old = self.runner.plan(&old).ok()?;
        let out_of_reach = OutOfReach::new(plan.out_of_reach(&old));
        let (ending, mut staying): (Vec<_>, Vec<_>) =
            alerts.iter().partition(|alert| out_of_reach.contains(&alert.origin));
        let in_doubt = OutOfReach::new(plan.may_be_out_of_reach(&old));
        staying.retain(|alert| in_doubt.contains(&alert.origin));
        let ending = name_alerts(&ending)
            .map(|alerts| format!("this change ends {alerts}, which the task can no longer raise"));
        let staying = name_alerts(&staying).map(|alerts| {
            format!(
                "the task now selects other points, and {alerts} will stay on until one of them \
                 arrives: if none will, run `kapacitor delete alerts ID`"
            )
        });
        ending.into_iter().chain(staying).reduce(|first, second| format!("{first}; {second}"))
    }

    /// The note for a disabled task that has alerts on.
    pub(super) async fn note_alerts_on(&self, id: &str) -> Option<String> {
        let alerts = self.alerts_of(id).await;
        let count = match alerts.iter().map(CurrentAlert::key).collect::<BTreeSet<_>>().len() {
            0 => return None,
            1 => "1 alert stays".to_owned(),
            count => format!("{count} alerts stay"),
        };
        Some(format!(
            "{count} on while the task is disabled: to send recoveries, delete the task or run \
             `kapacitor delete alerts ID`"
        ))
    }

    pub(crate) fn is_disabled(&self, id: &str) -> bool {
        self.task(id).is_some_and(|(task, _)| task.status == TaskStatus::Disabled)
    }

    /// The ids of the disabled tasks.
    pub(crate) fn disabled(&self) -> BTreeSet<Str> {
        let tasks = &self.definitions.lock().tasks;
        let disabled = tasks.iter().filter(|(_, (task, _))| task.status == TaskStatus::Disabled);
        disabled.map(|(id, _)| id.as_str().into()).collect()
    }
}

/// Such as `the alerts a, b`. Returns `None` if there are none.
fn name_alerts(alerts: &[&CurrentAlert]) -> Option<String> {
    let ids: BTreeSet<&str> = alerts.iter().map(|alert| &*alert.id).collect();
    let named = ids.iter().copied().take(MAX_NAMED).collect::<Vec<_>>().join(", ");
    match ids.len() {
        0 => None,
        1 => Some(format!("the alert {named}")),
        2..=MAX_NAMED => Some(format!("the alerts {named}")),
        count => Some(format!("the alerts {named} and {} more", count - MAX_NAMED)),
    }
}

impl EndedAlert {
    /// `states` has the alert in each of its topics.
    fn of(states: &[&CurrentAlert]) -> Self {
        let CurrentAlert { id, origin, .. } = states[0];
        Self {
            id: id.clone(),
            topics: states.iter().map(|it| it.topic.clone()).collect(),
            task: origin.task.clone(),
            node: origin.source.node().into(),
            group: origin.group.clone(),
        }
    }
}
