//! When data last entered a task, and when it last reached an alert or an output. These times are
//! for display only: they change no result, and aren't part of a snapshot.

use model::{Duration, Time};

use super::Task;

/// The nodes that put data to use, by label. A `deadman` uses the points that its `stats` counts.
const OUTPUTS: [&str; 7] = [
    "alert",
    "stats",
    "http_out",
    "http_post",
    "influxdb_out",
    "kapacitor_loopback",
    "k8s_autoscale",
];

/// The nodes that are outputs only at the end of a pipeline.
const FINAL_OUTPUTS: [&str; 2] = ["log", "udf"];

/// The last arrival of data from a measurement or a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastData {
    /// The wall-clock time of the arrival.
    pub at: Time,
    /// The usual time between arrivals. Zero if it isn't known yet.
    pub interval: Duration,
}

impl Task {
    /// The wall-clock time at which a stream task last received a point.
    pub fn last_point(&self) -> Option<Time> {
        self.graph.slots.first()?.info.last_input
    }

    /// The last result of each query that has found data.
    pub fn last_results(&self) -> impl Iterator<Item = LastData> {
        self.graph.slots.iter().filter_map(|slot| slot.node.last_data())
    }

    /// Why a batch task gets no data at present: the last query of one of its nodes has failed, or
    /// an outage holds back a query that is due.
    pub fn query_failure(&self) -> Option<String> {
        let outage = self.outage().filter(|outage| outage.end.is_none());
        self.graph.slots.iter().find_map(|slot| slot.node.query_failure(outage))
    }

    /// The wall-clock time at which data last reached an alert or an output. Points that wait in a
    /// window or an aggregate count too, unless that node's previous result was filtered out.
    pub fn last_match(&self) -> Option<Time> {
        let last_input = |id: usize| self.graph.slots[id].info.last_input;

        // Edges lead to higher ids, so each node comes after all that it feeds.
        let mut matched = vec![None; self.plan.nodes.len()];
        for node in self.plan.nodes.iter().rev() {
            let label = node.kind.label;
            let children = || node.children.iter().map(|child| child.node);
            let fed = || children().chain(node.watchers.iter().copied());
            let is_output = OUTPUTS.contains(&label)
                || (FINAL_OUTPUTS.contains(&label) && node.children.is_empty());
            let holds_points = label == "window" || node.kind.go_type == "InfluxQLNode";
            let is_waiting = holds_points && fed().any(|child| matched[child] >= last_input(child));
            matched[node.id] = if is_output || is_waiting {
                last_input(node.id)
            } else {
                fed().filter_map(|child| matched[child]).max()
            };
        }
        matched.first().copied().flatten()
    }
}
