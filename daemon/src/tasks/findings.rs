//! What keeps a task from getting points, or its alerts from being sent, although it runs: for the notes of `define`,
//! and for whoever looks at the task later.

use std::fmt;

use alert::handler::{Action, Sections};
use engine::{Filter, Plan};
use model::nearest;

use super::definition::{Dbrp, Definition};
use super::{Tasks, script, vars};
use crate::influxdb::inventory::Inventory;

/// Names that stand for all that there are.
const SHOWN: usize = 5;

/// Something wrong with a task or a handler that was accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) kind: FindingKind,
    /// What is wrong.
    pub(crate) text: String,
    /// What to do, or what was meant.
    pub(crate) remedy: String,
}

/// The kinds of findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FindingKind {
    /// The task has a value for a var that its script does not declare any more.
    UnknownVar,
    /// The script asks for points that the databases and retention policies of the task exclude.
    ExcludedData,
    /// No InfluxDB has the database, retention policy or measurement.
    MissingData,
    /// The same of a measurement whose name looks like no other one: its first points may be still to come.
    NoDataYet,
    /// A handler needs a section of kapacitor.conf that is missing or switched off.
    MissingSection,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.text, self.remedy)
    }
}

impl Tasks {
    /// What a user should know of a task that he has changed; with `ask` also what InfluxDB lacks.
    pub(crate) async fn notes(&self, id: &str, ask: bool) -> Vec<String> {
        let Some((task, _)) = self.task(id) else { return Vec::new() };
        let databases = task.dbrps.iter().map(|dbrp| &*dbrp.db).collect();
        let influxdbs = &self.runner.common.influxdbs;
        let inventory = if ask { influxdbs.inventory(&databases).await } else { None };
        let mut notes: Vec<String> =
            self.findings(&task, inventory.as_ref()).iter().map(ToString::to_string).collect();
        if self.runner.cluster().align_windows
            && let Some(plan) = self.plan_of(&task)
        {
            let anchored = plan.unaligned_windows().into_iter();
            let anchored: Vec<String> =
                anchored.map(|(node, every)| format!("{node} to multiples of {every}")).collect();
            if !anchored.is_empty() {
                let anchored = anchored.join(", ");
                notes
                    .push(format!("in a cluster windows without align() are anchored: {anchored}"));
            }
        }
        notes
    }

    /// What is wrong with a task, as far as its definition tells. Without an inventory nothing is said of missing data.
    pub(crate) fn findings(
        &self,
        task: &Definition,
        inventory: Option<&Inventory>,
    ) -> Vec<Finding> {
        // One that cannot run shows its error.
        let Some(plan) = self.plan_of(task) else { return Vec::new() };
        let program = tick::parse(&task.script).ok();
        let unknown = program.map(|program| script::undeclared(&program, task.vars.keys()));
        let unused = |why| Finding {
            kind: FindingKind::UnknownVar,
            text: "a var of the task has no effect".to_owned(),
            remedy: why,
        };
        let mut found: Vec<Finding> = unknown.into_iter().flatten().map(unused).collect();
        let reads = plan.measurements();
        found.extend(reads.iter().filter_map(|read| excluded(read, &task.dbrps)));
        let missing = inventory.map(|all| missing(&task.dbrps, &reads, all)).unwrap_or_default();
        let missing = missing.into_iter().filter(|(data, _)| !self.has_own_source(*data));
        found.extend(missing.map(|(_, finding)| finding));
        let sections = self.runner.common.services.sections();
        found.extend(plan.handlers().filter_map(|(kind, options)| {
            missing_section(&sections, &Action::parse(kind, options.as_object()?).ok()?)
        }));
        found.dedup();
        found
    }

    fn plan_of(&self, task: &Definition) -> Option<Plan> {
        let vars = vars::from_json(&task.vars).ok()?;
        Some(script::check(&task.script, &vars, &self.functions()).ok()?.plan)
    }

    /// Whether such points come without InfluxDB: others write them to this member, or it makes them.
    fn has_own_source(&self, [database, policy, measurement]: [&str; 3]) -> bool {
        let came = self.runner.ingest.received().into_keys().any(|(db, rp, name)| {
            // Those of too many measurements are counted under an empty name.
            let is_it = measurement.is_empty() || name.is_empty() || *name == *measurement;
            *db == *database && *rp == *policy && is_it
        });
        let writes_back = |task: &Definition| {
            let names = || task.vars.values().any(|var| var["value"] == database);
            task.script.contains("kapacitorLoopback") && (task.script.contains(database) || names())
        };
        came || self.runner.common.services.overrides.in_effect().stats.database == database
            || self.known().tasks.values().any(|(task, _)| writes_back(task))
    }
}

/// What no InfluxDB has of what a task reads, each with its database, retention policy and measurement.
fn missing<'a>(
    dbrps: &'a [Dbrp],
    reads: &'a [Filter],
    all: &Inventory,
) -> Vec<([&'a str; 3], Finding)> {
    let mut found = Vec::new();
    for Dbrp { db, rp } in dbrps {
        let Some(database) = all.get(db) else {
            let finding = missing_data(&format!("database {db:?}"), db, all.keys());
            found.push(([&**db, rp, ""], finding));
            continue;
        };
        // Points that others write may have no policy.
        if !rp.is_empty() && !database.policies.contains(rp) {
            let what = format!("retention policy {rp:?} in database {db:?}");
            found.push(([db, rp, ""], missing_data(&what, rp, &database.policies)));
            continue;
        }
        let names =
            reads.iter().filter(|read| read.matches_pair(db, rp)).map(|it| &*it.measurement);
        for name in names.filter(|name| !name.is_empty() && database.lacks(name)) {
            let what = format!("measurement {name:?} in database {db:?}");
            let mut finding = missing_data(&what, name, &database.measurements);
            if nearest(name, database.measurements.iter().map(String::as_str)).is_none() {
                finding.kind = FindingKind::NoDataYet;
            }
            found.push(([db, rp, name], finding));
        }
    }
    found
}

/// What a `from` asks for although the task does not get it.
fn excluded(read: &Filter, dbrps: &[Dbrp]) -> Option<Finding> {
    if dbrps.iter().any(|dbrp| read.matches_pair(&dbrp.db, &dbrp.rp)) {
        return None;
    }
    let wanted = match (&*read.database, &*read.retention_policy) {
        (database, "") => format!("database {database:?}"),
        ("", policy) => format!("retention policy {policy:?}"),
        (database, policy) => format!("{database}.{policy}"),
    };
    let gets: Vec<String> = dbrps.iter().map(|dbrp| format!("{}.{}", dbrp.db, dbrp.rp)).collect();
    Some(Finding {
        kind: FindingKind::ExcludedData,
        text: format!(
            "from() asks for points of {wanted}, but the task only gets those of {}",
            gets.join(", ")
        ),
        remedy: "correct the script, or the task's dbrp".to_owned(),
    })
}

fn missing_data<'a>(
    what: &str,
    name: &str,
    known: impl IntoIterator<Item = &'a String> + Clone,
) -> Finding {
    let known = || known.clone().into_iter().map(String::as_str);
    let some: Vec<&str> = known().take(SHOWN).collect();
    let remedy = match nearest(name, known()) {
        Some(near) => format!("did you mean {near:?}?"),
        None if some.is_empty() => "it has none".to_owned(),
        None if known().count() > SHOWN => format!("it has {}, …", some.join(", ")),
        None => format!("it has {}", some.join(", ")),
    };
    Finding { kind: FindingKind::MissingData, text: format!("InfluxDB has no {what}"), remedy }
}

/// The section that a handler lacks.
pub(crate) fn missing_section(sections: &Sections, action: &Action) -> Option<Finding> {
    let why = sections.element(action.kind, &action.options).err()?;
    let section = action.kind.section.as_ref()?;
    let kind = action.kind.name;
    Some(Finding {
        kind: FindingKind::MissingSection,
        text: format!("{kind} alerts cannot be sent: {why}"),
        remedy: format!("set up {section} in kapacitor.conf"),
    })
}
