//! Log lines of tasks. Those of `log` nodes have the original's messages and keys, which Chronograf
//! shows.

use engine::{LogEntry, LogLevel};
use model::{Fields, Tags};
use serde_json::Value as Json;

use crate::cause_log;

/// The level for an entry of a live task. When InfluxDB fails, the queries of all tasks fail with
/// the same error, and only the first of them keeps its level.
pub(super) fn level_for(node: &str, level: LogLevel, entry: &LogEntry) -> LogLevel {
    match entry {
        LogEntry::Error(error) if node.starts_with("query") => {
            if cause_log::is_news(error.text.clone()) { level } else { LogLevel::Debug }
        }
        _ => level,
    }
}

/// Logs an entry of a task. `master` is `main`, or the replay that the task runs in.
pub fn log_entry(
    master: &str,
    task: &str,
    node: &str,
    level: LogLevel,
    prefix: &str,
    entry: &LogEntry,
) {
    macro_rules! line {
        ($($fields:tt)+) => {
            match level {
                LogLevel::Debug => line_at!(debug, $($fields)+),
                LogLevel::Info => line_at!(info, $($fields)+),
                LogLevel::Warn => line_at!(warn, $($fields)+),
                LogLevel::Error => line_at!(error, $($fields)+),
            }
        };
    }
    macro_rules! line_at {
        ($level:ident, $($fields:tt)+) => {
            tracing::$level!(service = "kapacitor", task_master = master, task, node, $($fields)+)
        };
    }

    match entry {
        LogEntry::Text(text) => line!("{text}"),
        LogEntry::Error(error) => line!("{error}"),
        LogEntry::Point(point, group) => line!(
            prefix,
            name = &*point.name,
            db = &*point.database,
            rp = &*point.retention_policy,
            group = group.id(),
            json.dimension = %group.dimensions().tags.iter().map(|tag| &**tag).collect::<Json>(),
            json.tag = %tags_json(&point.tags),
            json.field = %fields_json(&point.fields),
            time = %point.time,
            "point"
        ),
        LogEntry::Batch(batch) => {
            let name = &*batch.name;
            let group = batch.group.id();
            let edge = |message: &str| {
                let tags = batch.group.tags();
                line!(prefix, name, group, json.tag = %tags_json(tags), time = %batch.tmax, "{message}");
            };

            edge("begin batch");
            for point in batch.points.iter() {
                line!(
                    prefix,
                    name,
                    group,
                    json.tag = %tags_json(&point.tags),
                    json.field = %fields_json(&point.fields),
                    time = %point.time,
                    "batch point"
                );
            }
            edge("end batch");
        }
    }
}

fn tags_json(tags: &Tags) -> Json {
    tags.iter().map(|(name, value)| (&**name, &**value)).collect()
}

fn fields_json(fields: &Fields) -> Json {
    let json = |value| {
        let mut text = String::new();
        alert::json::write_value(&mut text, value);
        serde_json::from_str::<Json>(&text).unwrap_or_default()
    };
    fields.iter().map(|(name, value)| (&**name, json(value))).collect()
}
