//! Errors in `kapacitor.conf`, in definitions and in the files that they come from.

use model::Str;
use rpc::RegisterKey;
use rules::deploy::load_directory::LoadError;
use rules::inspect::findings::{Finding, FindingKind};

use super::observer::Observation;
use super::symptom::{Symptom, symptom, task_symptom};

pub(super) fn sections(seen: &Observation<'_>) -> Vec<Symptom> {
    let tasks =
        seen.audit.tasks.iter().filter(|(_, finding)| finding.kind == FindingKind::MissingSection);
    let handlers = seen.audit.handlers.iter().map(|(subject, finding)| {
        symptom(subject, format!("{subject}: {}", finding.text), &finding.remedy)
    });
    tasks.map(finding_symptom).chain(handlers).collect()
}

pub(super) fn definitions(seen: &Observation<'_>) -> Vec<Symptom> {
    let others = [FindingKind::MissingSection, FindingKind::NoDataYet];
    let all = seen.audit.tasks.iter().filter(|(_, finding)| !others.contains(&finding.kind));
    all.map(finding_symptom).collect()
}

pub(super) fn options(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "fix kapacitor.conf and restart the member";
    let found = seen.audit.options.iter();
    found.map(|(name, text)| symptom(format!("InfluxDB {name}"), text, remedy)).collect()
}

pub(super) fn files(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "fix the error, then send SIGHUP unless [load] watch is enabled; the previous \
        definitions remain in effect";
    let found = |LoadError { file, error }| {
        symptom(&file, format!("failed to load {file}: {error}"), remedy)
    };
    seen.app.loader.errors().into_iter().map(found).collect()
}

pub(super) fn two_sources(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "remove the file and send SIGHUP, or delete the definition on a member that \
        doesn't have the file and then copy the file to every member";
    let found = seen.audit.two_sources.iter().map(|key| {
        let text = format!(
            "{key} is defined both in a load directory and for the whole cluster, \
            so members may use different scripts"
        );
        match key {
            RegisterKey::Task { id } => task_symptom(id, text, remedy),
            _ => symptom(key.to_string(), text, remedy),
        }
    });
    found.collect()
}

pub(super) fn old_database(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = |text| symptom("old database", text, "or remove that file");
    seen.app.old_database().map(found).into_iter().collect()
}

fn finding_symptom((id, finding): &(Str, Finding)) -> Symptom {
    task_symptom(id, format!("task {id}: {}", finding.text), &finding.remedy)
}
