//! Statistics of a running task.

use model::{Str, Time};

use super::Task;
use crate::graph::Slot;

#[derive(Clone, Debug, PartialEq)]
pub struct NodeStats {
    /// `eval2`
    pub name: Str,
    /// `eval`
    pub kind: &'static str,
    /// The edge that it provides: `stream` or `batch`.
    pub edge: &'static str,
    /// Messages received. A batch counts as one.
    pub collected: u64,
    /// Messages sent, summed over its children.
    pub emitted: u64,
    pub errors: u64,
    /// Groups for which it keeps state.
    pub working_cardinality: u64,
    /// Moving average of the time per message, excluding its children.
    pub avg_exec_time_ns: i64,
    /// Counters specific to its kind, such as `crits_triggered`.
    pub extra: Vec<(&'static str, i64)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EdgeStats {
    pub parent: Str,
    pub child: Str,
    /// `stream` or `batch`.
    pub edge: &'static str,
    /// Messages that the parent has sent.
    pub collected: u64,
    /// Messages that the child has received.
    pub emitted: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct TaskStats {
    /// Messages at the source during the last full second.
    pub throughput: f64,
    /// In order of id.
    pub nodes: Vec<NodeStats>,
    /// In order of parent and child.
    pub edges: Vec<EdgeStats>,
}

/// Counts messages per whole second of the wall clock.
#[derive(Default)]
pub(super) struct Throughput {
    second: i64,
    count: u64,
    /// The count of the second before.
    previous: u64,
}

impl Throughput {
    pub(super) fn count(&mut self, now: Time, messages: u64) {
        let second = now.0.div_euclid(1_000_000_000);
        if second != self.second {
            let previous = if second == self.second + 1 { self.count } else { 0 };
            *self = Self { second, count: 0, previous };
        }
        self.count += messages;
    }

    /// Messages in the last full second.
    fn rate(&self, now: Time) -> f64 {
        match now.0.div_euclid(1_000_000_000) - self.second {
            0 => self.previous as f64,
            1 => self.count as f64,
            _ => 0.0,
        }
    }
}

impl Task {
    /// `now` is the wall clock.
    pub fn stats(&self, now: Time) -> TaskStats {
        let mut nodes = Vec::new();
        let mut edges = Vec::new();
        // As in the original, query results count as collected by both the query and the root.
        let results = |slot: &Slot| if slot.node.is_source() { slot.info.emitted } else { 0 };
        for (planned, slot) in self.plan.nodes.iter().zip(&self.graph.slots) {
            let info = &slot.info;
            let edge = planned.provides.name();
            let children = planned.children.iter().map(|child| &self.graph.slots[child.node]);
            edges.extend(children.clone().map(|child| EdgeStats {
                parent: info.name.clone(),
                child: child.info.name.clone(),
                edge,
                collected: info.emitted,
                emitted: info.emitted.saturating_sub(child.inbox.len() as u64),
            }));
            nodes.push(NodeStats {
                name: info.name.clone(),
                kind: planned.kind.label,
                edge,
                collected: info.collected + results(slot) + children.map(results).sum::<u64>(),
                emitted: info.emitted * planned.children.len() as u64,
                errors: info.errors,
                working_cardinality: slot.node.cardinality() as u64,
                avg_exec_time_ns: info.average as i64,
                extra: slot.node.counters(),
            });
        }
        TaskStats { throughput: self.throughput.rate(now), nodes, edges }
    }

    /// True if the task has had a point, or a query result with data, since it started.
    pub fn has_had_data(&self) -> bool {
        let has_results = |slot: &Slot| slot.node.is_source() && slot.info.emitted > 0;
        self.points > 0 || self.graph.slots.iter().any(has_results)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throughput_is_that_of_the_last_full_second() {
        let at = |ms: i64| Time(ms * 1_000_000);
        let mut throughput = Throughput::default();
        throughput.count(at(1_100), 3);
        throughput.count(at(1_900), 4);
        assert_eq!(throughput.rate(at(1_950)), 0.0);
        assert_eq!(throughput.rate(at(2_000)), 7.0);
        throughput.count(at(2_100), 1);
        assert_eq!(throughput.rate(at(2_200)), 7.0);
        assert_eq!(throughput.rate(at(9_000)), 0.0);
    }
}
