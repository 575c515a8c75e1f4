//! Notes about the alerts that are firing when their task is edited or disabled.

use std::collections::BTreeSet;

use alert::CurrentAlert;
use dataplane::definition::{TaskDefinition, TaskStatus};
use member::OutOfReach;

use crate::tasks::Tasks;

/// Maximum number of alerts that a note names.
const MAX_NAMED: usize = 10;

/// Names the alerts that a `new` definition ends, or may leave without points. Call it before that
/// definition is stored.
pub(crate) async fn note_for_edit(tasks: &Tasks, new: &TaskDefinition) -> Option<String> {
    if new.status != TaskStatus::Enabled {
        return None;
    }
    let (old, _) = tasks.task(&new.id)?;
    let alerts = tasks.alerts_of(&new.id).await;
    if alerts.is_empty() {
        return None;
    }
    let plan = tasks.runner.plan(new).ok()?;
    let old = tasks.runner.plan(&old).ok()?;
    let out_of_reach = OutOfReach::new(plan.out_of_reach(&old));
    let (ending, mut staying): (Vec<_>, Vec<_>) =
        alerts.iter().partition(|alert| out_of_reach.contains(&alert.origin));
    let in_doubt = OutOfReach::new(plan.may_be_out_of_reach(&old));
    staying.retain(|alert| in_doubt.contains(&alert.origin));
    let ending = name_alerts(&ending)
        .map(|alerts| format!("this change ends {alerts}, which the task can no longer raise"));
    let staying = name_alerts(&staying).map(|alerts| {
        format!(
            "the task now selects different points, so {alerts} will end if only other points \
             arrive, and keep firing if none do: to end them now, run `kapacitor delete alerts ID`"
        )
    });
    ending.into_iter().chain(staying).reduce(|first, second| format!("{first}; {second}"))
}

/// The note for a disabled task that has firing alerts.
pub(crate) async fn note_for_disabled(tasks: &Tasks, id: &str) -> Option<String> {
    let alerts = tasks.alerts_of(id).await;
    let count = match alerts.iter().map(CurrentAlert::key).collect::<BTreeSet<_>>().len() {
        0 => return None,
        1 => "1 alert keeps".to_owned(),
        count => format!("{count} alerts keep"),
    };
    Some(format!(
        "{count} firing while the task is disabled: to send recoveries, delete the task or run \
         `kapacitor delete alerts ID`"
    ))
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
