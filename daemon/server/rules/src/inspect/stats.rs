//! The counters of a running task, in the format of the API.

use client::task::EventTime;
use engine::{DroppedSeries, NodeStats, Task, TaskStats};
use platform::system::clock;
use serde_json::{Map, Value as Json, json};

/// Renders the `event-time` field of a running task, unless there is nothing to say.
pub(super) fn event_time(task: &Task) -> Option<EventTime> {
    let counts = task.dropped().counts().filter(|(_, count)| *count > 0);
    let event_time = EventTime {
        delay: Some(task.delay()).filter(|delay| delay.0 > 0).map(|delay| delay.to_string()),
        dropped: counts.map(|(reason, count)| (reason.name().to_owned(), count)).collect(),
        last_dropped: task.dropped().last().map(DroppedSeries::explain),
        advice: task.advice(clock::now()),
    };
    (event_time != EventTime::default()).then_some(event_time)
}

/// Renders the `stats` field of a running task.
pub fn stats(stats: &TaskStats) -> Json {
    let node = |node: &NodeStats| {
        let values = json!({
            "avg_exec_time_ns": node.avg_exec_time_ns, "collected": node.collected,
            "emitted": node.emitted,
        });
        (node.name.to_string(), with_node_counters(values, node))
    };
    let nodes: Map<String, Json> = stats.nodes.iter().map(node).collect();
    json!({"task-stats": {"throughput": stats.throughput}, "node-stats": nodes})
}

/// Adds the counters of a node that both `/tasks` and `/debug/vars` show.
pub fn with_node_counters(mut values: Json, node: &NodeStats) -> Json {
    values["errors"] = node.errors.into();
    values["working_cardinality"] = node.working_cardinality.into();
    for (name, value) in &node.extra {
        values[name] = json!(value);
    }
    values
}
