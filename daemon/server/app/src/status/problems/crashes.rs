//! Crashes of this member and of its tasks, and the alerts that have caused one.

use rules::tasks::restart_crashed::TaskCrashes;

use super::REMEMBERED;
use super::observer::Observation;
use super::symptom::{Symptom, symptom, task_symptom};

pub(super) fn alerts(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "look up the alert in its topic, and report this as a bug, attaching the log";
    let alerts = seen.app.services.crash_guard.reported(seen.now, REMEMBERED);
    let text = |alert| format!("{alert} crashed this member twice and is no longer retried");
    alerts.iter().map(|alert| symptom(alert, text(alert), remedy)).collect()
}

pub(super) fn member(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check the member's log for a panic, and the kernel log for an OOM kill; a clean \
        restart clears this";
    let crashes = seen.app.crash_file.crashes;
    let count = crashes.count(seen.now);
    let own =
        seen.member.members.iter().filter(|member| member.id == seen.app.member_id && count > 0);
    let found = own.map(|member| {
        let name = format!("member {}", member.addresses.api);
        let text = format!(
            "{name} crashed or was killed {}, and last started at {}",
            times(count),
            crashes.last.truncate(model::Duration::from_secs(1))
        );
        Symptom { count, ..symptom(name, text, remedy) }
    });
    found.collect()
}

pub(super) fn tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "report this as a bug, attaching the script and the log; disabling the task clears this";
    let found =
        seen.app.tasks.crashed(seen.now).into_iter().map(|(id, TaskCrashes { crashes, panic })| {
            let count = crashes.count(seen.now);
            let text = format!(
                "task {id} crashed {} and lost its state, most recently at {}: {panic}",
                times(count),
                crashes.last.truncate(model::Duration::from_secs(1))
            );
            Symptom { count, ..task_symptom(&id, text, remedy) }
        });
    found.collect()
}

fn times(count: u64) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}
