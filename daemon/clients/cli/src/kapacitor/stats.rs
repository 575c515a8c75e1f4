//! `kapacitor stats (general|ingress)` and `kapacitor vars`

use client::server::{Statistics, StatisticsSet};

use crate::command::{Call, Command, CommandResult, FORMAT, Output};
use crate::table::{left, right};

pub(crate) const STATS: Command = Command {
    name: "stats",
    arguments: "(general|ingress)",
    about: "Shows the member's statistics.\n\
            `general` shows its IDs and the number of tasks, `ingress` the points received per \
            measurement.",
    flags: &[FORMAT],
    run: |call| Box::pin(stats(call)),
};

pub(crate) const VARS: Command = Command {
    name: "vars",
    arguments: "",
    about: "Prints all of the member's statistics as JSON.",
    flags: &[],
    run: |call| Box::pin(vars(call)),
};

async fn stats(call: Call) -> CommandResult {
    let show = match call.arguments()[..] {
        ["general", ..] => general,
        ["ingress", ..] => ingress,
        [other, ..] => {
            return Err(format!(
                "unknown stats category '{other}', expected 'general' or 'ingress'"
            )
            .into());
        }
        [] => return Err("must provide a stats category".to_owned().into()),
    };
    Ok(show(&call, call.client()?.statistics().await?))
}

async fn vars(call: Call) -> CommandResult {
    let json = call.client()?.statistics_text().await?;
    Ok(Output::data(format!("{}\n", json.trim_end())))
}

fn general(call: &Call, statistics: Statistics) -> Output {
    let lines = [
        ("ClusterID:", &statistics.cluster_id),
        ("ServerID:", &statistics.server_id),
        ("Host:", &statistics.host),
        ("Tasks:", &statistics.num_tasks.to_string()),
        ("Enabled Tasks:", &statistics.num_enabled_tasks.to_string()),
        ("Subscriptions:", &statistics.num_subscriptions.to_string()),
        ("Platform:", &statistics.platform),
        ("Version:", &statistics.version),
    ];
    call.show(&statistics, || lines.map(|(label, value)| format!("{label:30}{value}\n")).concat())
}

fn ingress(call: &Call, statistics: Statistics) -> Output {
    let tag = |set: &StatisticsSet, name: &str| set.tags.get(name).cloned().unwrap_or_default();
    let row = |set: &StatisticsSet| {
        let points = set.values.get("points_received").map_or_default(ToString::to_string);
        [tag(set, "database"), tag(set, "retention_policy"), tag(set, "measurement"), points]
    };
    let mut sets: Vec<StatisticsSet> = statistics.kapacitor.into_values().collect();
    sets.retain(|set| set.name == "ingress" && tag(set, "task_master") == "main");
    sets.sort_by_cached_key(row);
    let columns = [
        left("Database", 9),
        left("Retention Policy", 17),
        left("Measurement", 12),
        right("Points Received", 15),
    ];
    call.show_list("ingress", sets, columns, |set| row(&set))
}
