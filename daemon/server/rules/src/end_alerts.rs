//! Ends alerts on request: `kapacitor delete alerts`, and the status page.
//!
//! Each member that has the task raises the recoveries, and de-duplication sends them once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::{CurrentAlert, Source};
use dataplane::cluster::ask::ask_others;
use dataplane::definition::{TaskError, TaskResult};
use dataplane::runner::workers::{Job, RunningTask};
use futures::future::join_all;
use member::{Command, Ending, Input};
use model::Str;
use notify::Selector;
use platform::system::audit;
use rpc::Question;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::inspect;
use crate::tasks::Tasks;

/// Asks a member to end alerts: the request is an [`EndRequest`].
pub const END_ALERTS: &str = "end-alerts";

/// Asks a member to call [`forget_here`]: the request is a [`Selector`].
pub const FORGET_GROUPS: &str = "forget-groups";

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
    /// Tells it from the alerts of other rules that have the same ID.
    #[serde(default)]
    source: Option<Source>,
}

/// The ids of the alerts that [`end`] has affected.
#[derive(Serialize)]
pub struct Ended {
    ended: Vec<Str>,
    /// These had not fired yet, and the tasks no longer watch their groups.
    forgotten: BTreeSet<Str>,
}

/// Ends the alerts that match, whatever their state. The tasks also forget the groups that
/// `retired` names, so that a host that was just switched off raises nothing later.
///
/// # Errors
/// [`TaskError::Failed`] if this member is stopping, or cannot save the result; then alerts may
/// have ended already. A failure on another member is only logged.
pub async fn end(
    tasks: &Tasks,
    matches: impl FnMut(&CurrentAlert) -> bool,
    retired: Option<&Selector>,
    author: &str,
) -> TaskResult<Ended> {
    // Forgetting comes first, so that an alert that fires meanwhile is ended.
    let forgotten = match retired {
        Some(selector) => forget_matching(tasks, selector).await,
        None => BTreeSet::new(),
    };
    Ok(Ended { ended: end_matching(tasks, matches, author).await?, forgotten })
}

/// Makes the tasks of all members forget the groups that the selector names, and whose alerts have
/// not fired yet. Returns the ids of those alerts.
async fn forget_matching(tasks: &Tasks, selector: &Selector) -> BTreeSet<Str> {
    let mut forgotten = forget_here(tasks, selector).await;
    let question =
        Question { about: FORGET_GROUPS.into(), json: json!(selector).to_string().into() };
    let runner = &tasks.runner;
    for (member, answer) in ask_others(&runner.member, &runner.caller, question, DEADLINE).await {
        let parse = |json: Str| serde_json::from_str::<Vec<Str>>(&json).map_err(|e| e.to_string());
        match answer.and_then(parse) {
            Ok(ids) => forgotten.extend(ids),
            Err(error) => {
                tracing::warn!(service = "tasks", %member, error, "failed to forget groups on a member");
            }
        }
    }
    for id in &forgotten {
        audit::record("forget", format_args!("alert {id}"));
    }
    forgotten
}

/// Makes the tasks that run on this member forget the groups that [`end`] retires.
pub async fn forget_here(tasks: &Tasks, selector: &Selector) -> BTreeSet<Str> {
    let selector = selector.clone();
    let find = move |running: &RunningTask| running.task().watched_alerts(selector.matcher());
    let by_task = tasks.runner.look_at(&tasks.runner.running(), find).await;
    let alerts: Vec<_> =
        by_task.values().flatten().map(|alert| EndedAlert::from_states(&[alert])).collect();
    forget_and_wait(tasks, &alerts).await;
    alerts.into_iter().map(|alert| alert.id).collect()
}

/// Ends the alerts that match in one of their topics: in all of their topics, and on all
/// members. Those that they inhibit end with them, or they would be sent next. Returns the ids.
async fn end_matching(
    tasks: &Tasks,
    mut matches: impl FnMut(&CurrentAlert) -> bool,
    author: &str,
) -> TaskResult<Vec<Str>> {
    let member = &tasks.runner.member;
    let caller = &tasks.runner.caller;
    let firing = member.look(|member| member.firing_alerts(|_| true)).await;
    let firing = firing.map_err(|_| TaskError::Failed("this member is shutting down".into()))?;
    let task_ids = tasks.find(usize::MAX, |_| true).ids;
    let held = inspect::alerts::read(tasks, &task_ids, &Selector::default()).await.held;
    let inhibiting = firing.iter().filter(|alert| !alert.origin.inhibits.is_empty());
    let causes: Vec<_> = inhibiting.filter(|alert| matches(alert)).collect();
    let mut ends =
        |alert: &CurrentAlert| matches(alert) || causes.iter().any(|cause| cause.inhibits(alert));
    let mut by_alert: BTreeMap<_, Vec<&CurrentAlert>> = BTreeMap::new();
    for alert in firing.iter().chain(held.iter().map(|held| &held.alert)) {
        by_alert.entry(alert.key()).or_default().push(alert);
    }
    let found = by_alert.into_values().filter(|states| states.iter().any(|alert| ends(alert)));
    let mut found: Vec<_> = found.collect();
    // Inhibiting alerts end last, so that the alerts that they inhibit are never sent.
    found.sort_by_key(|states| !states[0].origin.inhibits.is_empty());
    for chunk in found.chunks(CHUNK) {
        let alerts = chunk.iter().map(|states| EndedAlert::from_states(states)).collect();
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
    forget_and_wait(tasks, alerts).await;
    let definitions = task_ids.iter().filter_map(|id| tasks.last_run(id));
    let in_topics = |alert: &EndedAlert| {
        alert
            .topics
            .iter()
            .map(|topic| (topic.clone(), alert.id.clone(), alert.source.clone()))
            .collect::<Vec<_>>()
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

/// Returns when the disk has the forgotten groups, and the topics have all events that were raised
/// before.
async fn forget_and_wait(tasks: &Tasks, alerts: &[EndedAlert]) {
    let task_ids: BTreeSet<&str> = alerts.iter().map(|alert| &*alert.task).collect();
    forget_groups(tasks, alerts);
    join_all(task_ids.iter().map(|id| tasks.runner.look(id, |_| ()))).await;
    if !alerts.is_empty() {
        tasks.runner.save_forgotten().await;
    }
    tasks.runner.wait_for_events().await;
}

fn forget_groups(tasks: &Tasks, alerts: &[EndedAlert]) {
    for EndedAlert { id, task, node, group, .. } in alerts {
        if let Some(handle) = tasks.runner.handle(task) {
            handle.worker.give(Job::ForgetGroup {
                key: handle.key,
                node: node.clone(),
                group: group.clone(),
                alert: id.clone(),
            });
        }
    }
}

impl EndedAlert {
    /// `states` has the alert in each of its topics.
    fn from_states(states: &[&CurrentAlert]) -> Self {
        let CurrentAlert { id, origin, .. } = states[0];
        Self {
            id: id.clone(),
            topics: states.iter().map(|state| state.topic.clone()).collect(),
            task: origin.task.clone(),
            node: origin.source.node().into(),
            group: origin.group.clone(),
            source: Some(origin.source.clone()),
        }
    }
}
