//! The notes that `kapacitor define` and `kapacitor apply` print about a task that was accepted.

pub(crate) mod firing_alerts;
pub(crate) mod lacking_past_points;

use std::slice;

use dataplane::definition::{TaskDefinition, TaskStatus};
use dataplane::influxdb::inventory::Inventory;
use model::Dbrp;

use crate::inspect;
use crate::inspect::findings::Finding;
use crate::tasks::Tasks;

/// Returns hints for the user who changed a task. If the task `is_redefined`, they include its
/// defects, and what InfluxDB lacks for it.
pub async fn for_task(tasks: &Tasks, id: &str, is_redefined: bool) -> Vec<String> {
    let Some((task, _)) = tasks.task(id) else { return Vec::new() };
    if task.status == TaskStatus::Disabled && !is_redefined {
        return firing_alerts::note_for_disabled(tasks, id).await.into_iter().collect();
    }
    let findings = if is_redefined {
        findings_with_influxdb(tasks, &task).await
    } else {
        inspect::findings::examine(tasks, &task, None)
    };
    let mut notes: Vec<String> = findings.iter().map(ToString::to_string).collect();
    if is_redefined {
        notes.extend(inspect::findings::defects(tasks, &task).iter().map(ToString::to_string));
    }
    if tasks.runner.cluster().align_windows
        && let Ok(checked) = tasks.check_without_overrides(&task)
    {
        let windows = checked.plan.unaligned_windows().into_iter();
        let windows = windows.map(|(node, every)| format!("{node} to multiples of {every}"));
        let windows = windows.collect::<Vec<_>>().join(", ");
        if !windows.is_empty() {
            notes.push(format!(
                "in a cluster, windows without align() are aligned automatically: {windows}"
            ));
        }
    }
    notes.extend(likely_mistakes(tasks, &task));
    notes.extend(lacking_past_points::notes(tasks, &[id]).await.into_iter().map(|(_, note)| note));
    notes
}

/// Returns hints about tasks, which need not be stored yet.
pub(crate) async fn for_folder(tasks: &Tasks, definitions: &[TaskDefinition]) -> Vec<String> {
    if definitions.is_empty() {
        return Vec::new();
    }
    let inventory = inspect::findings::inventory_for(tasks, definitions).await;
    let notes = definitions.iter().flat_map(|task| {
        let findings = inspect::findings::examine(tasks, task, inventory.as_ref()).into_iter();
        let defects = inspect::findings::defects(tasks, task).into_iter();
        let notes = defects
            .map(|defect| defect.to_string())
            .chain(findings.map(|finding| finding.to_string()))
            .chain(likely_mistakes(tasks, task));
        notes.map(|note| format!("task {}: {note}", task.id))
    });
    tokio::task::block_in_place(|| notes.collect())
}

/// Tasks are often defined by the hundred, so a recent inventory may show that nothing is
/// missing. A finding always comes from a new one.
async fn findings_with_influxdb(tasks: &Tasks, task: &TaskDefinition) -> Vec<Finding> {
    let influxdbs = tasks.runner.influxdbs();
    if let Some(recent) = influxdbs.recent_inventory()
        && has_keys_for(tasks, task, &recent)
        && inspect::findings::examine(tasks, task, Some(&recent)).is_empty()
    {
        return Vec::new();
    }
    let inventory = inspect::findings::inventory_for(tasks, slice::from_ref(task)).await;
    let findings = inspect::findings::examine(tasks, task, inventory.as_ref());
    if let Some(inventory) = inventory {
        influxdbs.remember_inventory(inventory);
    }
    findings
}

/// True if the inventory has the fields and tags of all measurements that the task reads.
fn has_keys_for(tasks: &Tasks, task: &TaskDefinition, all: &Inventory) -> bool {
    let Ok(checked) = tasks.check_without_overrides(task) else { return false };
    checked.plan.measurements().iter().all(|read| {
        let has_keys = |dbrp: &Dbrp| {
            all.get(&*dbrp.db)
                .is_some_and(|database| database.keys.contains_key(&*read.measurement))
        };
        task.dbrps.iter().all(has_keys)
    })
}

/// See [`engine::Plan::likely_mistakes`].
fn likely_mistakes(tasks: &Tasks, task: &TaskDefinition) -> Vec<String> {
    match (tasks.check_without_overrides(task), tick::parse(&task.script)) {
        (Ok(checked), Ok(program)) => checked.plan.likely_mistakes(&program),
        _ => Vec::new(),
    }
}
