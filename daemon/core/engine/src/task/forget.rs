//! Forgets a group, on request or when its alert has expired.

use alert::CurrentAlert;
use model::Time;

use super::{Task, World};
use crate::ForgottenGroup;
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

    /// The alerts that match, are neither on nor pending, and could fire without further data,
    /// because a `deadman` or a `barrier` watches their group. Their level is OK.
    ///
    /// The match must depend on the group, as `host=web7` does. Whoever ends all alerts of a task
    /// or a team must still hear of a host that has died a moment ago.
    pub fn watched_alerts(
        &self,
        mut matches: impl FnMut(&CurrentAlert) -> bool,
    ) -> Vec<CurrentAlert> {
        let slots = &self.graph.slots;
        let mut found = Vec::new();
        for (alert_id, slot) in slots.iter().enumerate() {
            let Some(alert) = slot.node.as_alert() else { continue };
            let before = lineage(&self.plan.nodes, alert_id).into_iter();
            for group in before.flat_map(|id| slots[id].node.watched_groups()) {
                found.extend(alert.watched_alert(&group, &mut matches));
            }
        }
        found
    }

    /// Drops the state of a group in the `alert`, `stats` and `barrier` nodes up to this one. Its
    /// level is then read from the topics again, and it raises nothing until it has sent a newer
    /// point. [`crate::Forgotten`] records this for the task's later states.
    pub fn forget_group(
        &mut self,
        now: Time,
        node: &str,
        group: &str,
        alert: &str,
        world: &dyn World,
    ) {
        let newest = self.drop_group(now, node, group, world);
        let until = newest.map_or(now, |newest| newest.max(now));
        self.graph.context.forgotten.add(node, group, alert, now, until);
    }

    /// Drops the groups that were forgotten after the snapshot that the task has just restored.
    pub(super) fn forget_again(&mut self, saved: Time, now: Time) {
        for ForgottenGroup { node, group, .. } in self.graph.context.forgotten.after(saved) {
            self.drop_group(now, &node, &group, &NoTopics);
        }
    }

    /// Returns the time of the group's newest data, if the nodes knew it.
    fn drop_group(
        &mut self,
        now: Time,
        node: &str,
        group: &str,
        world: &dyn World,
    ) -> Option<Time> {
        let alert = self.plan.nodes.iter().position(|planned| *planned.name == *node)?;
        let mut path = vec![alert];
        // Parents have lower ids than their children.
        for id in (0..alert).rev() {
            if self.plan.nodes[id].children.iter().any(|child| path.contains(&child.node)) {
                path.push(id);
            }
        }
        self.graph.begin_call(now);
        let mut newest = None;
        for id in path.into_iter().rev() {
            let (node, mut out) = self.graph.node(id, world);
            newest = newest.max(node.forget_group(group, &mut out));
        }
        newest
    }
}

/// The world of a task that is being restored.
pub(crate) struct NoTopics;

impl World for NoTopics {}
