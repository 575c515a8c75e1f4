//! Ends alerts on request: `kapacitor delete alerts`, and the status page.
//!
//! Each member that has the task raises the recoveries, and de-duplication sends them once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::CurrentAlert;
use futures::future::join_all;
use host::system::audit;
use member::{Command, Ending, Input};
use model::Str;
use notify::Selector;
use rpc::Question;
use runtime::cluster::ask::ask_others;
use runtime::definition::{TaskError, TaskResult};
use runtime::runner::workers::Job;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::inspect;
use crate::tasks::Tasks;

/// Asks a member to end alerts: the request is an [`EndRequest`].
pub const END_ALERTS: &str = "end-alerts";

/// Time that another member has to respond.
const DEADLINE: Duration = Duration::from_secs(2);

/// Alerts per [`EndRequest`], which keeps it below the size limit of a query.
const CHUNK: usize = 200;

#[derive(Serialize, Deserialize)]
pub struct EndRequest {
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

/// Ends the alerts that match in one of their topics: in all of their topics, and on all
/// members. Those that they inhibit end with them, or they would be sent next. Returns the ids.
pub async fn end_matching(
    tasks: &Tasks,
    mut matches: impl FnMut(&CurrentAlert) -> bool,
    author: &str,
) -> TaskResult<Vec<Str>> {
    let member = &tasks.runner.member;
    let caller = &tasks.runner.caller;
    let on = member.look(|member| member.alerts_on(|_| true)).await;
    let on = on.map_err(|_| TaskError::Failed("this member is shutting down".into()))?;
    let task_ids = tasks.find(usize::MAX, |_| true).ids;
    let held = inspect::alerts::read(tasks, &task_ids, &Selector::default()).await.held;
    let inhibiting = on.iter().filter(|alert| !alert.origin.inhibits.is_empty());
    let causes: Vec<_> = inhibiting.filter(|alert| matches(alert)).collect();
    let mut ends =
        |alert: &CurrentAlert| matches(alert) || causes.iter().any(|cause| cause.inhibits(alert));
    let mut by_alert: BTreeMap<_, Vec<&CurrentAlert>> = BTreeMap::new();
    for alert in on.iter().chain(held.iter().map(|held| &held.alert)) {
        by_alert.entry(alert.key()).or_default().push(alert);
    }
    let found = by_alert.into_values().filter(|states| states.iter().any(|alert| ends(alert)));
    let mut found: Vec<_> = found.collect();
    // Inhibiting alerts end last, so that the alerts that they inhibit are never sent.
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
        end_here(tasks, &request).await;
    }
    member.command(Command::Barrier).await.map_err(|e| TaskError::Failed(e.to_string()))?;
    Ok(found.iter().map(|states| states[0].id.clone()).collect())
}

/// Handles an [`END_ALERTS`] query, for the tasks that this member has.
pub async fn end_for_peer(tasks: &Tasks, mut request: EndRequest) {
    request.alerts.retain(|alert| tasks.task(&alert.task).is_some());
    end_here(tasks, &request).await;
}

async fn end_here(tasks: &Tasks, EndRequest { author, alerts }: &EndRequest) {
    let task_ids: BTreeSet<&str> = alerts.iter().map(|alert| &*alert.task).collect();
    // The groups are forgotten first, so that a `deadman` raises nothing after the recovery.
    forget_groups(tasks, alerts);
    join_all(task_ids.iter().map(|id| tasks.runner.look(id, |_| ()))).await;
    tasks.runner.wait_for_events().await;
    let definitions = task_ids.iter().filter_map(|id| tasks.last_run(id));
    let in_topics = |alert: &EndedAlert| {
        alert.topics.iter().map(|topic| (topic.clone(), alert.id.clone())).collect::<Vec<_>>()
    };
    tasks.runner.member.tell(Input::EndAlerts(Ending {
        alerts: alerts.iter().flat_map(in_topics).collect(),
        inline: definitions.flat_map(|task| tasks.inline_handlers(&task)).collect(),
        reason: format!("{author} ended it"),
    }));
    // The groups are forgotten again, because a point may have made the node read the old level
    // meanwhile.
    forget_groups(tasks, alerts);
}

fn forget_groups(tasks: &Tasks, alerts: &[EndedAlert]) {
    for EndedAlert { task, node, group, .. } in alerts {
        if let Some(handle) = tasks.runner.handle(task) {
            handle.worker.give(Job::ForgetGroup {
                key: handle.key,
                node: node.clone(),
                group: group.clone(),
            });
        }
    }
}

impl EndedAlert {
    /// `states` has the alert in each of its topics.
    fn of(states: &[&CurrentAlert]) -> Self {
        let CurrentAlert { id, origin, .. } = states[0];
        Self {
            id: id.clone(),
            topics: states.iter().map(|state| state.topic.clone()).collect(),
            task: origin.task.clone(),
            node: origin.source.node().into(),
            group: origin.group.clone(),
        }
    }
}
