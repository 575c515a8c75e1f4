//! Counts the current alerts for `/metrics`. Each alert counts once, in the state in which the list
//! of alerts shows it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use alert::{ALERT_NAME, CurrentAlert, Level, Source};
use client::alerts::AlertState;
use dataplane::cluster::member_handle::Gone;
use dataplane::runner::workers::RunningTask;
use member::Member;
use model::{Str, Time};
use platform::system::clock;

use super::alerts::ListedAlert;
use crate::App;

/// Maximum number of names for the alerts that none of our tasks raises. Their senders choose the
/// names, so the alerts with further ones are counted under an empty name.
const MAX_OTHER_NAMES: usize = 1_000;

/// Numbers of alerts by task, level and the name of their state.
pub type AlertCounts = BTreeMap<(Str, Level, &'static str), usize>;

/// Alerts that are pending, or held back by `.inhibit()`, count only where their task runs.
///
/// # Errors
/// [`Gone`] if this member is shutting down.
pub async fn read(app: &App) -> Result<AlertCounts, Gone> {
    let mut counts = app.member.look(|member| count_firing(member, clock::now())).await?;
    counts = limit_names(counts, |name| app.tasks.task(name).is_some());

    let look = |running: &RunningTask| {
        let held = running.task().held_alerts(clock::now());
        held.map(|held| (held.alert.level, ListedAlert::held(&held).state())).collect::<Vec<_>>()
    };
    for (task, held) in app.runner.look_at(&app.runner.running(), look).await {
        for (level, state) in held {
            *counts.entry((task.clone(), level, state.name())).or_default() += 1;
        }
    }
    Ok(counts)
}

fn count_firing(member: &Member, now: Time) -> AlertCounts {
    let mut alerts = HashMap::new();
    for alert in member.topics().firing_alerts() {
        if matches!(alert.origin.source, Source::Aggregate(_)) {
            continue;
        }
        let (source, id) = alert.key();
        let counted = (name_of(&alert), alert.level, state_of(member, &alert, now));
        let known = alerts.entry((source.clone(), id.clone())).or_insert_with(|| counted.clone());
        // An alert counts as silenced only if it is silenced in all of its topics.
        if known.2 == AlertState::Silenced {
            *known = counted;
        }
    }
    alerts.into_values().fold(AlertCounts::new(), |mut counts, (name, level, state)| {
        *counts.entry((name, level, state.name())).or_default() += 1;
        counts
    })
}

/// Its task, or else its `alertname`.
fn name_of(alert: &CurrentAlert) -> Str {
    let task = Some(&alert.origin.task).filter(|task| !task.is_empty());
    task.or_else(|| alert.origin.alert_tags().get(ALERT_NAME)).cloned().unwrap_or_default()
}

fn state_of(member: &Member, alert: &CurrentAlert, now: Time) -> AlertState {
    let acknowledgement = member.acknowledgements().get(&alert.id).filter(|ack| ack.covers(alert));
    let listed = ListedAlert {
        silenced_until: member.silence_index().end_for_alert(alert, now),
        inhibited_by: member.inhibition_rules().cause_of_alert(alert).map(|cause| cause.key),
        acknowledged_by: acknowledgement.map(|ack| &ack.author),
        ..ListedAlert::plain(alert)
    };
    listed.state()
}

fn limit_names(counts: AlertCounts, is_task: impl Fn(&str) -> bool) -> AlertCounts {
    let names: BTreeSet<Str> = counts.keys().map(|(name, ..)| name.clone()).collect();
    let others = names.into_iter().filter(|name| !name.is_empty() && !is_task(name));
    let excess: BTreeSet<Str> = others.skip(MAX_OTHER_NAMES).collect();
    let mut limited = AlertCounts::new();
    for ((name, level, state), count) in counts {
        let name = if excess.contains(&name) { Str::default() } else { name };
        *limited.entry((name, level, state)).or_default() += count;
    }
    limited
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn senders_cannot_add_series_without_limit() {
        let names = (0..MAX_OTHER_NAMES + 5).map(|number| format!("sent{number}"));
        let one = |name: String| ((name.into(), Level::Critical, "firing"), 1);
        let counts = names.chain(["task".to_owned()]).map(one).collect();
        let limited = limit_names(counts, |name| name == "task");
        assert_eq!(limited.len(), MAX_OTHER_NAMES + 2);
        assert_eq!(limited[&("".into(), Level::Critical, "firing")], 5);
        assert_eq!(limited[&("task".into(), Level::Critical, "firing")], 1);
    }
}
