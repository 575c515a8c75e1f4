//! `kapacitor list KIND [PATTERN…]`. The columns and their widths are those of the original.
//! Tasks get three more columns for their usage if any of them runs, and one for their health if
//! any is enabled.

use client::recording::{Recording, Replay};
use client::task::{Task, Template, Usage};
use client::{Client, HandlerSpec, Level};

use super::dbrp;
use crate::command::{Call, Command, CommandResult, FORMAT, Failure};
use crate::dates::rfc822;
use crate::silence;
use crate::table::{left, right};

pub(crate) const COMMAND: Command = Command {
    name: "list",
    arguments: "(tasks|rules|templates|recordings|replays|topics|handlers|topic-handlers|inhibitions|service-tests|alerts|silences) [ID or pattern]...",
    about: "Lists tasks, templates, recordings, replays, topics, handlers, inhibition rules or services.\n\
            `rules` is an alias for `tasks`. `handlers` is like `topic-handlers`, but also shows \
            matchers.\n\
            For handlers or topic-handlers, the first pattern selects topics and the others \
            select handlers.\n\
            For alerts and silences, see: kapacitor help list alerts, kapacitor help list \
            silences",
    flags: &[FORMAT],
    run: |call| Box::pin(run(call)),
};

pub(crate) const SILENCES: Command = Command { name: "list silences", ..silence::LIST };

/// The kinds as messages name them.
const KINDS: &str = "'tasks', 'templates', 'recordings', 'replays', 'topics', 'handlers', \
                     'topic-handlers', 'inhibitions', 'service-tests', 'rules', 'alerts' or 'silences'";

async fn run(call: Call) -> CommandResult {
    let arguments = call.arguments();
    let Some((kind, patterns)) = arguments.split_first() else {
        return Err(Failure::Usage(format!("Must specify {KINDS}")));
    };
    let client = call.client()?;
    match *kind {
        "tasks" | "rules" => tasks(&call, &client, patterns).await,
        "templates" => templates(&call, &client, patterns).await,
        "recordings" => recordings(&call, &client, patterns).await,
        "replays" => replays(&call, &client, patterns).await,
        "topics" => topics(&call, &client, patterns).await,
        "handlers" => {
            let columns = [left("Topic", 11), left("ID", 11), left("Kind", 11), left("Match", 0)];
            Ok(call.show_list("handlers", handlers(&client, patterns).await?, columns, |spec| {
                [spec.topic, spec.id, spec.kind, spec.matching.to_string()]
            }))
        }
        "topic-handlers" => {
            let columns = [left("Topic", 11), left("ID", 11), left("Kind", 11)];
            Ok(call.show_list("handlers", handlers(&client, patterns).await?, columns, |spec| {
                [spec.topic, spec.id, spec.kind]
            }))
        }
        "inhibitions" => inhibitions(&call, &client, patterns).await,
        "service-tests" => {
            let found = find_all(patterns, async |pattern| client.services(pattern).await).await?;
            Ok(call
                .show_list("services", found, [left("Service Name", 0)], |service| [service.name]))
        }
        _ => Err(COMMAND.unknown_choice(kind, KINDS)),
    }
}

/// Concatenates the results for each pattern. Without patterns, finds everything.
async fn find_all<T>(
    patterns: &[&str],
    find: impl AsyncFn(&str) -> Result<Vec<T>, client::Error>,
) -> Result<Vec<T>, client::Error> {
    let mut found = Vec::new();
    for pattern in if patterns.is_empty() { &[""] } else { patterns } {
        found.extend(find(pattern).await?);
    }
    Ok(found)
}

async fn tasks(call: &Call, client: &Client, patterns: &[&str]) -> CommandResult {
    let table_fields = ["type", "status", "executing", "dbrps", "link"];
    let fields = if call.is_json() { &[][..] } else { &table_fields };
    let find = async |pattern: &str| {
        client.list_with("tasks", pattern, fields, &[("usage", "true"), ("health", "true")]).await
    };
    let mut found: Vec<Task> = find_all(patterns, find).await?;
    found.sort_by(|a, b| a.id.cmp(&b.id));
    found.dedup_by(|a, b| a.id == b.id);
    let has_usage = found.iter().any(|task| task.usage.is_some());
    let has_health = found.iter().any(|task| task.status == "enabled" && task.health.is_some());
    let usage_column = |title| right(if has_usage { title } else { "" }, 7).spacing(2);
    let columns = [
        left("ID", 3),
        left("Type", 10),
        left("Status", 10),
        left("Executing", 10),
        left("Databases and Retention Policies", 0),
        usage_column("CPU"),
        usage_column("Memory"),
        usage_column("Delay"),
        left(if has_health { "  Health" } else { "" }, 0),
    ];
    let row = |Task { id, kind, status, executing, dbrps, usage, health, .. }| {
        let [cpu, memory, delay] = usage.map_or_default(Usage::describe);
        // The column on its left is right-aligned, so this one needs its own margin.
        let health = health.filter(|_| has_health);
        let health = health.map_or_default(|health| format!("  {}", health.state.name()));
        [id, kind, status, executing.to_string(), dbrp::show(&dbrps), cpu, memory, delay, health]
    };
    Ok(call.show_list("tasks", found, columns, row))
}

async fn templates(call: &Call, client: &Client, patterns: &[&str]) -> CommandResult {
    let fields = if call.is_json() { &[][..] } else { &["type", "vars", "link"] };
    let find = async |pattern: &str| client.list::<Template>("templates", pattern, fields).await;
    let mut found = find_all(patterns, find).await?;
    found.sort_by(|a, b| a.id.cmp(&b.id));
    found.dedup_by(|a, b| a.id == b.id);
    let columns = [left("ID", 3), left("Type", 10), left("Vars", 40)];
    Ok(call.show_list("templates", found, columns, |Template { id, kind, vars, .. }| {
        [id, kind, vars.into_keys().collect::<Vec<_>>().join(",")]
    }))
}

async fn recordings(call: &Call, client: &Client, patterns: &[&str]) -> CommandResult {
    let found =
        find_all(patterns, async |pattern| client.list("recordings", pattern, &[]).await).await?;
    let columns = [("ID", 3), ("Type", 8), ("Status", 10), ("Size", 10), ("Date", 23)];
    let row = |Recording { job, kind, size: bytes }| {
        [job.id, kind, job.status, size(bytes), rfc822(&job.date, &call.environment.zone)]
    };
    Ok(call.show_list("recordings", found, columns.map(|(title, min)| left(title, min)), row))
}

async fn replays(call: &Call, client: &Client, patterns: &[&str]) -> CommandResult {
    let found =
        find_all(patterns, async |pattern| client.list("replays", pattern, &[]).await).await?;
    let columns =
        [("ID", 3), ("Task", 5), ("Recording", 10), ("Status", 9), ("Clock", 8), ("Date", 23)];
    let row = |Replay { job, task, recording, clock }| {
        [job.id, task, recording, job.status, clock, rfc822(&job.date, &call.environment.zone)]
    };
    Ok(call.show_list("replays", found, columns.map(|(title, min)| left(title, min)), row))
}

/// Formats a number of bytes as `1.2 kB` or `12 kB`.
fn size(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["B", "kB", "MB", "GB", "TB"];
    let unit = (bytes.max(1).ilog(1000) as usize).min(UNITS.len() - 1);
    let value = bytes as f64 / 1000_f64.powi(unit as i32);
    let digits = usize::from(unit > 0 && value < 10.0);
    format!("{value:.digits$} {}", UNITS[unit])
}

async fn topics(call: &Call, client: &Client, patterns: &[&str]) -> CommandResult {
    let found = find_all(patterns, async |pattern| client.topics(pattern, Level::Ok).await).await?;
    let columns = [left("ID", 3), left("Level", 9), right("Collected", 10)];
    Ok(call.show_list("topics", found, columns, |topic| {
        [topic.id, topic.level.to_string(), topic.collected.to_string()]
    }))
}

async fn inhibitions(call: &Call, client: &Client, patterns: &[&str]) -> CommandResult {
    let find =
        async |pattern: &str| client.get_list(&["inhibitions"], &[("pattern", pattern)]).await;
    let found: Vec<notify::InhibitionRule> = find_all(patterns, find).await?;
    let columns = [left("ID", 3), left("Source", 7), left("Target", 7), left("Equal", 0)];
    Ok(call.show_list("inhibitions", found, columns, |rule| {
        [rule.id, rule.source.to_string(), rule.target.to_string(), rule.equal.join(",")]
    }))
}

async fn handlers(client: &Client, patterns: &[&str]) -> Result<Vec<HandlerSpec>, client::Error> {
    let (topics, patterns) = patterns.split_first().unwrap_or((&"", &[]));
    let mut found = Vec::new();
    for topic in client.topics(topics, Level::Ok).await? {
        found.extend(
            find_all(patterns, async |pattern| client.handlers(&topic.id, pattern).await).await?,
        );
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_name_every_kind() {
        for kind in COMMAND.choices().expect("choices") {
            assert!(KINDS.contains(&format!("'{kind}'")), "{kind}");
        }
    }

    #[test]
    fn sizes_have_the_unit_that_people_read() {
        for (bytes, expect) in [
            (0, "0 B"),
            (999, "999 B"),
            (1_234, "1.2 kB"),
            (12_345, "12 kB"),
            (2_500_000, "2.5 MB"),
            (7_000_000_000, "7.0 GB"),
        ] {
            assert_eq!(size(bytes), expect);
        }
    }
}
