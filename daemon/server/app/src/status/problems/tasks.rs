//! Problems of tasks that are stopped, fail, lack points or fall behind.

use std::collections::{BTreeMap, BTreeSet};

use model::{Str, Time};
use replica::{Cause, Gap};

use super::observer::Observation;
use super::symptom::{Symptom, symptom, task_symptom};

pub(super) fn stopped_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.app.tasks.stopped().into_iter().map(|(id, why)| {
        let text = format!("task {id} is not running: {why}");
        task_symptom(&id, text, "fix the error, then enable the task again")
    });
    found.collect()
}

pub(super) fn failing_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "fix the script, or the client that writes the points; if a point's fields arrive \
        on separate lines, merge them with |flatten()";
    let found = seen.failing_tasks.iter().map(|(id, failure)| {
        let text = format!("task {id} fails on every input to {}: {}", failure.node, failure.error);
        Symptom { count: failure.messages, ..task_symptom(id, text, remedy) }
    });
    found.collect()
}

pub(super) fn missing_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "define and enable it there too, or remove share-definitions = false from [cluster]";
    let found = seen.member.missing_tasks.iter().map(|(id, members)| {
        let text = format!("task {id} is not running on {}", members.join(", "));
        task_symptom(id, text, remedy)
    });
    found.collect()
}

pub(super) fn lacking_past_points(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "wait, or shorten the task's period; if InfluxDB has the points, increase [task] \
        catch-up and reload the task";
    let found = seen.lacking_past_points.iter().map(|(id, until)| {
        let text =
            format!("task {id} cannot alert until {until}, because it doesn't have enough history");
        task_symptom(id, text, remedy)
    });
    found.collect()
}

pub(super) fn gaps(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check InfluxDB for incidents during that period, and make sure this member has \
        permission to query it; this clears after an hour";
    let mut by_reason = BTreeMap::<&str, Vec<_>>::new();
    for (task, gap) in &seen.gaps {
        by_reason.entry(&gap.why).or_default().push((task, gap));
    }
    let describe = |(why, gaps): (&str, Vec<(&Str, &Gap)>)| {
        let second = |time: Time| time.truncate(model::Duration::from_secs(1));
        let from = second(gaps.iter().map(|(_, gap)| gap.from).min()?);
        let until = second(gaps.iter().map(|(_, gap)| gap.until).max()?);
        let missed = format!("missed the points from {from} to {until}: {why}");
        let found = match gaps[..] {
            [(task, _)] => task_symptom(task, format!("task {task} has {missed}"), remedy),
            _ => {
                let first = gaps.iter().map(|(task, _)| task).min()?;
                let text = format!("{} tasks have {missed}", gaps.len());
                symptom(format!("task {first} and others"), text, remedy)
            }
        };
        Some(Symptom { count: gaps.len() as u64, ..found })
    };
    by_reason.into_iter().filter_map(describe).collect()
}

pub(super) fn lagging_tasks(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.lagging_tasks.iter().map(|(cause, tasks)| {
        let (subject, remedy) = match cause {
            Cause::MissedWrite(database) | Cause::Gap(database) => (
                format!("database {database}"),
                "check the database's subscription (SHOW SUBSCRIPTIONS), replication or Telegraf \
                 output, and the network between the writer and this member",
            ),
            Cause::Stall => (
                "stalls".to_owned(),
                "check the member's host for VM snapshots, swapping and CPU limits",
            ),
            Cause::CutOff => ("network".to_owned(), "check the network between the members"),
            Cause::DroppedPoints => (
                "load".to_owned(),
                "give the member more CPU, or distribute the tasks with task-members",
            ),
        };
        let text = match &tasks[..] {
            [task] => format!("task {task} keeps falling behind: {cause}"),
            _ => format!("{} tasks keep falling behind: {cause}", tasks.len()),
        };
        Symptom { count: tasks.len() as u64, ..symptom(subject, text, remedy) }
    });
    found.collect()
}

pub(super) fn point_times(seen: &Observation<'_>) -> Vec<Symptom> {
    let describe = |series: &engine::DroppedSeries| {
        let minutes = (series.ahead().as_secs_f64() / 60.0).round();
        let side = if minutes > 0.0 { "ahead" } else { "behind" };
        format!("{series} (about {} min {side})", minutes.abs().max(1.0))
    };
    let found = seen.mistimed.iter().map(|(id, dropped)| {
        let oldest = dropped.iter().min_by_key(|series| series.ahead());
        let remedy = match oldest.and_then(engine::DroppedSeries::remedy) {
            Some(remedy) => {
                format!("if the sending host's clock is wrong, correct it; otherwise {remedy}")
            }
            None => "correct the clock or time zone on the host that writes them".to_owned(),
        };
        let series: BTreeSet<String> = dropped.iter().map(describe).collect();
        let series = series.into_iter().collect::<Vec<_>>().join("; ");
        let text = format!("task {id} keeps dropping points because of their timestamps: {series}");
        Symptom { count: dropped.len() as u64, ..task_symptom(id, text, &remedy) }
    });
    found.collect()
}

pub(super) fn disagreements(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.audit.disagreements.iter().map(|found| {
        let subject = format!("{} of task {}", found.node, found.task);
        let text = format!(
            "members may raise the alerts of task {} at different times, causing duplicates: {}: {}",
            found.task, found.node, found.why
        );
        symptom(subject, text, "base the node on point timestamps instead")
    });
    found.collect()
}
