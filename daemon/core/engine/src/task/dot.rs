//! A running task as a DOT graph with statistics.

use std::fmt::Write as _;

use model::{Duration, Time};
use tick::TaskType;

use super::{NodeStats, Task};

impl Task {
    /// Renders the graph with statistics as attributes or, with `labels`, as text on nodes and
    /// edges (`dot-view=labels`).
    pub fn dot_running(&self, id: &str, labels: bool, now: Time) -> String {
        let stats = self.stats(now);
        let unit = if self.plan.task_type() == TaskType::Batch { "batches" } else { "points" };
        let rate = format!("{:.2} {unit}/s", stats.throughput);
        let graph = if labels {
            format!("label=\"Throughput: {rate}\" forcelabels=true pad=\"0.8,0.5\"")
        } else {
            format!("throughput=\"{rate}\"")
        };
        let processed = if labels { "label=\"processed=" } else { "processed=\"" };
        let mut dot = format!("digraph {id} {{\ngraph [{graph}];\n");
        for node in self.plan.drawn().map(|node| &stats.nodes[node.id]) {
            let _ = write!(dot, "\n{} [{}];\n", node.name, attributes(node, labels));
            for edge in stats.edges.iter().filter(|edge| edge.parent == node.name) {
                let child = &edge.child;
                let count = edge.collected;
                let _ = writeln!(dot, "{} -> {child} [{processed}{count}\"];", node.name);
            }
        }
        dot + "}"
    }
}

fn attributes(node: &NodeStats, labels: bool) -> String {
    let mut all = vec![
        ("avg_exec_time_ns", Duration(node.avg_exec_time_ns).to_go_string()),
        ("errors", node.errors.to_string()),
        ("working_cardinality", node.working_cardinality.to_string()),
    ];
    all.extend(node.extra.iter().map(|(name, value)| (*name, value.to_string())));
    all.sort();
    if labels {
        let parts: Vec<String> =
            all.iter().map(|(name, value)| format!("{name}={value}")).collect();
        return format!("xlabel=\"{}\"", parts.join("\\r"));
    }
    all.iter().map(|(name, value)| format!("{name}=\"{value}\" ")).collect()
}
