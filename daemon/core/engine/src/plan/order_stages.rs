//! Decides which edges of a stream task get a stage that orders their messages.

use model::Duration;

use super::{Plan, PlannedNode};
use crate::node::Edge;
use crate::node::stream::Stream;
use crate::order::Role;
use crate::task::Settings;

/// How a node depends on the order of its stream, and what it does to that order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ordering {
    /// The node handles each point by itself.
    Ignores,
    /// The node handles each point by itself, and moves it to another group.
    Regroups,
    /// The node remembers earlier points.
    Follows,
    /// The node remembers earlier points, and emits data in an order of its own.
    Interleaves,
    /// The node computes one result from the series of a group.
    Combines,
}

/// What is known about the order of the messages on an edge, from the least to the most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Order {
    /// Messages come as they were written.
    Arrival,
    /// There are no repeats, but a group may have any order.
    Mixed,
    /// Each series is in order, and late points are marked.
    BySeries,
    /// Each group is in order.
    ByGroup,
    /// All messages are in order, because a timer creates them.
    Total,
}

/// What a node and the nodes after it do.
#[derive(Clone, Copy, Default)]
struct Branch {
    has_state: bool,
    alerts: bool,
    writes: bool,
    regroups: bool,
    /// The branch has a total that never ends, and that one repeated point would spoil for good.
    has_total: bool,
}

impl Plan {
    /// The lateness of a task with these settings. It is zero for a batch task.
    pub fn lateness(&self, settings: &Settings) -> Duration {
        let stream = self.nodes.first().and_then(PlannedNode::get::<Stream>);
        stream.map_or(Duration(0), |stream| stream.lateness.unwrap_or(settings.lateness))
    }

    /// The lateness that the script sets.
    pub(crate) fn own_lateness(&self) -> Option<Duration> {
        self.nodes.first()?.get::<Stream>()?.lateness
    }

    /// For each node and each of its inputs: the role of the stage there, if there is one.
    pub(crate) fn stages(&self) -> Vec<Vec<Option<Role>>> {
        let mut orders: Vec<Order> = Vec::with_capacity(self.nodes.len());
        let mut stages = Vec::with_capacity(self.nodes.len());
        for (node, branch) in self.nodes.iter().zip(self.branches()) {
            let ordering = self.ordering(node, branch);
            let role = |parent: &usize| {
                needs_stage(ordering, orders[*parent], self.nodes[*parent].provides).then(|| Role {
                    is_first: orders[*parent] == Order::Arrival,
                    combines: matches!(ordering, Ordering::Combines | Ordering::Regroups),
                    merges_groups: ordering == Ordering::Regroups,
                    keeps_stale: branch.writes && !branch.alerts && !branch.has_total,
                })
            };
            stages.push(node.parents().iter().map(role).collect());
            let input = node.parents().iter().map(|parent| orders[*parent]).min();
            orders.push(order_after(node, ordering, input));
        }
        stages
    }

    /// The ids of those children of a node whose branches remember nothing.
    pub(crate) fn stateless_children(&self, name: &str) -> Box<[usize]> {
        let branches = self.branches();
        let parent = self.nodes.iter().filter(|node| *node.name == *name);
        let children = parent.flat_map(|node| node.children.iter().map(|link| link.node));
        children.filter(|id| !branches[*id].has_state).collect()
    }

    /// True if a node after the one with this name moves data to other groups.
    pub(crate) fn regroups_after(&self, name: &str) -> bool {
        self.node_named(name).is_some_and(|node| self.branches()[node.id].regroups)
    }

    fn ordering(&self, node: &PlannedNode, branch: Branch) -> Ordering {
        let gets_batches = node.parents().iter().any(|id| self.nodes[*id].provides == Edge::Batch);
        match node.definition.ordering() {
            Ordering::Regroups if gets_batches && node.kind.label == "groupby" => {
                Ordering::Regroups
            }
            _ if gets_batches => Ordering::Ignores,
            // Points lose their marks in the inbox of an `httpPost`, so later nodes need another
            // stage.
            Ordering::Ignores if node.kind.label == "http_post" && branch.has_state => {
                Ordering::Interleaves
            }
            Ordering::Ignores if node.has_stateful_lambda => Ordering::Follows,
            Ordering::Regroups if node.has_stateful_lambda => Ordering::Interleaves,
            ordering => ordering,
        }
    }

    fn branches(&self) -> Vec<Branch> {
        let mut branches = vec![Branch::default(); self.nodes.len()];
        for node in self.nodes.iter().rev() {
            let ordering = node.definition.ordering();
            let mut branch = Branch {
                has_state: node.has_stateful_lambda
                    || !matches!(ordering, Ordering::Ignores | Ordering::Regroups),
                alerts: matches!(node.kind.label, "alert" | "k8s_autoscale"),
                writes: matches!(node.kind.label, "influxdb_out" | "kapacitor_loopback"),
                regroups: ordering == Ordering::Regroups,
                has_total: node.kind.label == "cumulativeSum" && node.provides == Edge::Stream,
            };
            for child in node.children.iter().map(|link| branches[link.node]) {
                branch.has_state |= child.has_state;
                branch.alerts |= child.alerts;
                branch.writes |= child.writes;
                branch.regroups |= child.regroups;
                branch.has_total |= child.has_total;
            }
            branches[node.id] = branch;
        }
        branches
    }
}

fn needs_stage(ordering: Ordering, input: Order, edge: Edge) -> bool {
    match ordering {
        Ordering::Ignores => false,
        // `groupBy` merges the batches of all groups that have the same time.
        Ordering::Regroups => edge == Edge::Batch && input < Order::Total,
        Ordering::Interleaves => input == Order::Arrival,
        Ordering::Follows => input < Order::BySeries,
        Ordering::Combines => input < Order::ByGroup,
    }
}

/// The order of a node's output, given that of its `input`, which is `None` for a root.
fn order_after(node: &PlannedNode, ordering: Ordering, input: Option<Order>) -> Order {
    let Some(input) = input else {
        return if node.get::<Stream>().is_some() { Order::Arrival } else { Order::Total };
    };
    match ordering {
        _ if input == Order::Total => input,
        _ if node.provides == Edge::Batch => Order::ByGroup,
        Ordering::Ignores => input,
        Ordering::Regroups => input.min(Order::Mixed),
        Ordering::Follows => input.max(Order::BySeries),
        Ordering::Interleaves => Order::Mixed,
        Ordering::Combines => Order::ByGroup,
    }
}
