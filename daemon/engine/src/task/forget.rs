//! Forgets a group, when its alert is ended by hand or has expired.

use model::Time;

use super::{Task, World};
use crate::node::alert::Alert;
use crate::plan::lineage;

impl Task {
    /// Drops the groups that have just expired in an alert node, there and in the nodes before it.
    /// Other alert nodes keep their levels.
    pub(super) fn forget_expired(&mut self, alert: usize, world: &dyn World) {
        let groups = std::mem::take(&mut self.graph.context.expired);
        if !groups.is_empty() {
            let mut nodes = lineage(&self.plan.nodes, alert);
            nodes.retain(|id| *id == alert || self.plan.nodes[*id].get::<Alert>().is_none());
            self.graph.forget_in(nodes, groups, world);
        }
    }

    /// Drops the state of a group in the `alert` and `stats` nodes up to this one. Its level is
    /// then read from the topics again, and a `deadman` says nothing about the group until it sends
    /// points again.
    pub fn forget_group(&mut self, now: Time, node: &str, group: &str, world: &dyn World) {
        let Some(alert) = self.plan.nodes.iter().position(|planned| *planned.name == *node) else {
            return;
        };
        let mut path = vec![alert];
        // Parents have lower ids than their children.
        for id in (0..alert).rev() {
            if self.plan.nodes[id].children.iter().any(|child| path.contains(&child.node)) {
                path.push(id);
            }
        }
        self.graph.begin_call(now);
        for id in path.into_iter().rev() {
            let (node, mut out) = self.graph.node(id, world);
            node.forget_group(group, &mut out);
        }
    }
}
