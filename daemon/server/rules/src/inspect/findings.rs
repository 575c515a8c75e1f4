//! Finds reasons why a running task gets no points, or why its alerts cannot be sent. They appear
//! as notes of `define`, and in the list of problems.

use std::collections::BTreeSet;

use dataplane::definition::{TaskDefinition, script};
use dataplane::influxdb::inventory::Inventory;
use engine::{Defect, Filter, Plan};
use model::{Dbrp, nearest};
use receiver::{Action, Sections};
use tokio::task::block_in_place;

use crate::tasks::Tasks;

/// Maximum number of existing names that a remedy lists.
const SHOWN: usize = 5;

/// The measurements that the rules in `library/` read. They are never taken for typos, although
/// `net` resembles `mem`.
const LIBRARY_MEASUREMENTS: [&str; 21] = [
    "cpu",
    "disk",
    "docker_container_health",
    "docker_container_status",
    "http_response",
    "influxdb_httpd",
    "kubernetes_claim_usage",
    "kubernetes_daemonset",
    "kubernetes_deployment",
    "kubernetes_job",
    "kubernetes_node",
    "kubernetes_persistentvolumeclaim",
    "kubernetes_pod_container",
    "kubernetes_statefulset",
    "mem",
    "net",
    "ping",
    "postgresql",
    "system",
    "systemd_units",
    "x509_cert",
];

/// A likely mistake in a task or handler that was accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}: {remedy}")]
pub struct Finding {
    pub kind: FindingKind,
    pub text: String,
    /// An instruction, or a suggestion for the intended name.
    pub remedy: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FindingKind {
    /// The task has a value for a var that its script does not declare: not yet, or not any more.
    UnknownVar,
    /// The script selects points that the databases and retention policies of the task exclude.
    ExcludedData,
    /// No InfluxDB has the database, retention policy, measurement or field.
    MissingData,
    /// The measurement is missing, but does not look like a typo: its first points may still
    /// arrive.
    NoDataYet,
    /// A handler needs a section of kapacitor.conf that is missing or disabled.
    MissingSection,
}

/// Names points that a task reads.
#[derive(Clone, Copy)]
struct DataName<'a> {
    database: &'a str,
    policy: &'a str,
    /// Empty for all measurements.
    measurement: &'a str,
}

/// Asks InfluxDB about the data that these tasks read, down to its fields and tags.
pub async fn inventory_for(tasks: &Tasks, definitions: &[TaskDefinition]) -> Option<Inventory> {
    let influxdbs = tasks.runner.influxdbs();
    let databases = definitions.iter().flat_map(|task| &task.dbrps).map(|dbrp| &*dbrp.db).collect();
    let mut inventory = influxdbs.inventory(&databases).await?;
    let mut measurements = BTreeSet::new();
    block_in_place(|| {
        for task in definitions {
            let Ok(checked) = tasks.check_without_overrides(task) else { continue };
            for read in checked.plan.measurements() {
                let databases = task.dbrps.iter().map(|dbrp| &*dbrp.db);
                measurements.extend(databases.map(|db| (db, read.measurement.clone())));
            }
        }
    });
    influxdbs.add_keys(&mut inventory, &measurements).await;
    Some(inventory)
}

/// Examines the definition of a task. Missing data is reported only with an inventory.
pub fn examine(
    tasks: &Tasks,
    task: &TaskDefinition,
    inventory: Option<&Inventory>,
) -> Vec<Finding> {
    // A task with an invalid script already shows its error.
    let Ok(checked) = tasks.check_without_overrides(task) else { return Vec::new() };
    let text = "one of the task's vars has no effect";
    let unused = |remedy| Finding { kind: FindingKind::UnknownVar, text: text.into(), remedy };
    let undeclared = script::undeclared(&task.script, &task.vars);
    let mut found: Vec<Finding> = undeclared.into_iter().map(unused).collect();
    let reads = checked.plan.measurements();
    found.extend(reads.iter().filter_map(|read| excluded(read, &task.dbrps)));
    let missing = inventory.map_or_default(|all| missing(&task.dbrps, &reads, all));
    let missing = missing.into_iter().filter(|(data, _)| !has_own_source(tasks, *data));
    found.extend(missing.map(|(_, finding)| finding));
    found.extend(inventory.iter().flat_map(|all| missing_keys(&checked.plan, &task.dbrps, all)));
    let sections = tasks.runner.services().sections();
    let actions = script::actions(&checked.plan);
    found.extend(actions.filter_map(|action| missing_section(&sections, &action)));
    found.dedup();
    found
}

/// The [defects](Plan::defects) of a task that this member's configuration doesn't make up for.
pub fn defects(tasks: &Tasks, task: &TaskDefinition) -> Vec<Defect> {
    let Ok(checked) = tasks.check_without_overrides(task) else { return Vec::new() };
    let has_global_handler = tasks.runner.services().sections().global().next().is_some();
    let mut defects = checked.plan.defects();
    defects.retain(|defect| !(has_global_handler && matches!(defect, Defect::NoReceiver { .. })));
    defects
}

/// True if such points arrive without InfluxDB: clients write them here, or this member creates
/// them.
fn has_own_source(tasks: &Tasks, data: DataName<'_>) -> bool {
    let DataName { database, policy, measurement } = data;
    let has_arrived = tasks.runner.ingest.received().into_keys().any(|(db, rp, name)| {
        // Beyond a limit, measurements are counted under an empty name.
        let is_same_measurement =
            measurement.is_empty() || name.is_empty() || *name == *measurement;
        *db == *database && *rp == *policy && is_same_measurement
    });
    let writes_back = |task: &TaskDefinition| {
        let names = || task.vars.values().any(|var| var["value"] == database);
        task.script.contains("kapacitorLoopback") && (task.script.contains(database) || names())
    };
    has_arrived
        || tasks.runner.services().overrides.in_effect().stats.database == database
        || !tasks.select(|task, _| writes_back(task)).is_empty()
}

/// Finds data that a task reads but no InfluxDB has.
fn missing<'a>(
    dbrps: &'a [Dbrp],
    reads: &'a [Filter],
    all: &Inventory,
) -> Vec<(DataName<'a>, Finding)> {
    let mut found = Vec::new();
    for Dbrp { db, rp } in dbrps {
        let whole_policy = DataName { database: db, policy: rp, measurement: "" };
        let Some(database) = all.get(&**db) else {
            let mut finding = missing_data(&format!("database {db:?}"), db, all.keys());
            // InfluxDB lists only the databases that the login may use.
            if nearest(db, all.keys().map(String::as_str)).is_none() {
                finding.remedy.push_str(". If it exists, grant the InfluxDB user read access");
            }
            found.push((whole_policy, finding));
            continue;
        };
        // Points that clients write directly may have no retention policy.
        if !rp.is_empty() && !database.policies.contains(&**rp) {
            let what = format!("retention policy {rp:?} in database {db:?}");
            found.push((whole_policy, missing_data(&what, rp, &database.policies)));
            continue;
        }
        let names =
            reads.iter().filter(|read| read.matches_pair(db, rp)).map(|read| &*read.measurement);
        for name in names.filter(|name| !name.is_empty() && database.lacks(name)) {
            let what = format!("measurement {name:?} in database {db:?}");
            let mut finding = missing_data(&what, name, &database.measurements);
            let similar = nearest(name, database.measurements.iter().map(String::as_str));
            if LIBRARY_MEASUREMENTS.contains(&name) {
                finding.kind = FindingKind::NoDataYet;
                "the task won't alert until Telegraf sends it".clone_into(&mut finding.remedy);
            } else if similar.is_none() {
                finding.kind = FindingKind::NoDataYet;
            }
            found.push((DataName { measurement: name, ..whole_policy }, finding));
        }
    }
    found
}

/// Finds the names that a script needs in a measurement, and that none of its points in InfluxDB
/// has.
fn missing_keys(plan: &Plan, dbrps: &[Dbrp], all: &Inventory) -> Vec<Finding> {
    let mut found = Vec::new();
    for (read, names) in plan.needed_names() {
        let measurement = &*read.measurement;
        let dbrps = dbrps.iter().filter(|dbrp| read.matches_pair(&dbrp.db, &dbrp.rp));
        let keys: Vec<_> =
            dbrps.filter_map(|dbrp| all.get(&*dbrp.db)?.keys.get(measurement)).collect();
        let fields = keys.iter().flat_map(|keys| &keys.fields);
        let known: Vec<_> = fields.chain(keys.iter().flat_map(|keys| &keys.tags)).collect();
        for (name, line) in names {
            if !known.is_empty() && known.iter().all(|key| ***key != *name) {
                let what =
                    format!("field or tag {name:?} (line {line}) in measurement {measurement:?}");
                found.push(missing_data(&what, &name, known.iter().copied()));
            }
        }
    }
    found
}

/// Finds a `from` that selects points outside the task's databases and retention policies.
fn excluded(read: &Filter, dbrps: &[Dbrp]) -> Option<Finding> {
    Some(Finding {
        kind: FindingKind::ExcludedData,
        text: read.excluded_by(dbrps)?,
        remedy: "correct the script, or the task's dbrp".to_owned(),
    })
}

fn missing_data<'a>(
    what: &str,
    name: &str,
    known: impl IntoIterator<Item = &'a String> + Clone,
) -> Finding {
    let remedy = suggest(name, known);
    Finding { kind: FindingKind::MissingData, text: format!("InfluxDB has no {what}"), remedy }
}

/// `did you mean "cpu"?`, or else some of the known names.
pub fn suggest<'a>(name: &str, known: impl IntoIterator<Item = &'a String> + Clone) -> String {
    let known = || known.clone().into_iter().map(String::as_str);
    let some: Vec<&str> = known().take(SHOWN).collect();
    match nearest(name, known()) {
        Some(near) => format!("did you mean {near:?}?"),
        None if some.is_empty() => "found none".to_owned(),
        None if known().count() > SHOWN => format!("found {}, …", some.join(", ")),
        None => format!("found only {}", some.join(", ")),
    }
}

/// Finds a section of kapacitor.conf that a handler needs but does not have.
pub fn missing_section(sections: &Sections, action: &Action) -> Option<Finding> {
    let why = sections.element(action.kind, &action.options).err()?;
    let section = action.kind.section.as_ref()?;
    let kind = action.kind.name;
    Some(Finding {
        kind: FindingKind::MissingSection,
        text: format!("{kind} alerts cannot be sent: {why}"),
        remedy: format!("configure {section} in kapacitor.conf"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_measurements_of_the_library_are_listed() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../library/templates");
        let mut read = BTreeSet::new();
        for file in std::fs::read_dir(folder).expect("the library") {
            let script = std::fs::read_to_string(file.expect("readable").path()).expect("readable");
            let calls = script.split("|from('").skip(1);
            read.extend(calls.filter_map(|rest| Some(rest.split_once('\'')?.0.to_owned())));
        }
        assert_eq!(Vec::from_iter(read), LIBRARY_MEASUREMENTS);
    }
}
