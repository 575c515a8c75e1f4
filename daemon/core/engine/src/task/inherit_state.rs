//! Carries the state of a task over to its next version, and gives the other nodes their history.

use std::collections::BTreeMap;

use model::Time;

use super::Task;
use crate::graph::{Sending, Slot};
use crate::node::alert::{Alert, AlertNode};
use crate::node::rolling::Rolling;
use crate::plan::fingerprint::Continued;
use crate::plan::{Lookback, Plan};
use crate::snapshot::{InputState, Resumption, Snapshot, SnapshotOrigin, SnapshotTimes};
use crate::split_points::SplitPoints;
use crate::{World, snapshot};

impl Task {
    /// Gives a task that has just started the state of those nodes of an `old` version that it
    /// continues.
    ///
    /// A node continues another if it and all nodes before it compute the same. A running total needs
    /// only the same input, and an alert keeps its levels as long as it has the same ids.
    pub fn inherit(&mut self, old: &Self, now: Time) {
        let continued = if self.dbrps != old.dbrps {
            Continued::Alerts
        } else if self.has_lateness && self.graph.context.frontier.is_shared() {
            Continued::Totals
        } else {
            Continued::SameNodes
        };
        let predecessors = self.plan.predecessors(&old.plan, continued);
        let pairs = || predecessors.iter().enumerate().filter_map(|(id, old)| Some((id, (*old)?)));

        // Nodes can exchange their state only in its encoded form.
        let nodes = pairs().map(|(_, id)| ("".into(), old.graph.slots[id].save())).collect();
        let times = SnapshotTimes::at(now);
        let input = InputState {
            seen: old.seen.clone(),
            outage: old.graph.context.frontier.outage.clone(),
            parts: old.graph.context.split.parts(),
            input_since: BTreeMap::new(),
            empty_nodes: Vec::new(),
            sources: old.known_sources(),
        };
        let bytes = Snapshot { times, input, nodes, _sharing: old.account.sharing() }.encode();

        let needs = self.plan.lookbacks();
        let needed = old.plan.lookbacks();
        let is_out_of_reach = self.plan.out_of_reach(&old.plan);
        let is_excluded = self.plan.excluded_groups(&old.plan);
        let mut read = || -> Result<_, snapshot::SnapshotError> {
            let (_, mut from) = snapshot::open(&bytes)?;
            from.read::<usize>()?;
            let InputState { seen, outage, parts, input_since, sources, .. } = from.read()?;
            self.restore_sources(sources);
            self.seen.restore(seen);
            self.graph.context.frontier.outage = outage;
            self.graph.context.split = SplitPoints::new(parts, &self.plan);
            self.input_since = input_since;
            for (id, old_id) in pairs() {
                self.input_since.extend(old.input_since.get(&old_id).map(|since| (id, *since)));
                from.read::<model::Str>()?;
                let slot = &mut self.graph.slots[id];
                slot.restore(&mut from)?;
                // A streak was only followed back as far as the old thresholds needed.
                let is_streak =
                    matches!(self.plan.nodes[id].definition.lookback(), Lookback::Streak { .. });
                slot.info.is_empty = old.graph.slots[old_id].info.is_empty
                    || (is_streak && needs[id] > needed[old_id]);
                let rolling =
                    self.plan.nodes[id].get::<Rolling>().zip(old.plan.nodes[old_id].get());
                slot.info.is_empty |= rolling.is_some_and(|(new, old)| new.adds_to(old));
                if let Some(alert) = old.plan.nodes[old_id].get::<Alert>()
                    && let Some(node) = slot.node.as_alert_mut()
                {
                    let name = &old.plan.nodes[old_id].name;
                    node.adapt_to_edit(alert, &|tags| is_out_of_reach(name, tags));
                    let (filters, has_new_filter) = self.plan.filters_since(id, &old.plan, old_id);
                    let old_node = old.graph.slots[old_id].node.as_alert();
                    let is_watching = old_node.is_some_and(AlertNode::watches_rejections);
                    // For a `deadman`, rejected points are silence.
                    if (has_new_filter || is_watching) && !alert.is_deadman() {
                        node.watch_rejections(filters, &|tags| is_excluded(name, tags));
                    }
                    let new = &self.plan.nodes[id];
                    slot.info.lacks_last_values &= old.graph.slots[old_id].info.lacks_last_values
                        || !new.get::<Alert>().is_some_and(|new| new.judges_like(alert))
                        || parent(&self.plan, id).and_then(|id| predecessors[id])
                            != parent(&old.plan, old_id);
                    // A condition whose calls have changed has lost the readings of its `rate`.
                    slot.info.is_empty |= new.rate_period > Some(model::Duration(0))
                        && new.get().is_none_or(|new: &Alert| !new.calls_like(alert));
                }
            }
            Ok(from.groups)
        };
        let groups = read().expect("a node can read the state of one that it continues");

        let resumption =
            Resumption { origin: SnapshotOrigin::Peer, taken: now, now, groups: &groups };
        self.resume(&resumption);
    }

    /// Replaces the nodes that have no state with those of `past`, a task of the same plan that has
    /// read the history. With `None`, they go on without a history.
    pub fn take_past_points(&mut self, mut past: Option<Self>) {
        let past_sources = past.as_mut().and_then(|past| past.graph.context.sources.take());
        let now = past.as_ref().map(|past| past.graph.now().max(self.graph.now()));
        for (slot, past) in
            self.graph.slots.iter_mut().zip(past.into_iter().flat_map(|task| task.graph.slots))
        {
            if slot.info.is_empty {
                let mut replaced = std::mem::replace(&mut slot.node, past.node);
                if let Some((new, old)) = slot.node.as_alert_mut().zip(replaced.as_alert()) {
                    new.keep_silent_alerts(old);
                }
                let rolling = slot.node.as_rolling_mut().zip(replaced.as_rolling_mut());
                if let Some(((new, old), now)) = rolling.zip(now) {
                    new.keep_known(old, now);
                }
                slot.stages = past.stages;
            }
        }
        self.graph.slots.iter_mut().for_each(|slot| slot.info.is_empty = false);
        if let Some((sources, past)) = self.graph.context.sources.as_mut().zip(past_sources) {
            sources.add_past(past.known);
        }
        if let Some(now) = now {
            self.graph.reset_timers(now);
        }
        // The history may have had other groups.
        if self.graph.context.activity.take().is_some() {
            self.graph.track_groups();
        }
    }

    /// Sets what the task sends for its next input. After [`Sending::Nothing`], each alert sends
    /// its level if that differs from the one in its topic.
    pub fn set_sending(&mut self, sending: Sending, now: Time, world: &dyn World) {
        self.graph.begin_call(now);
        self.graph.context.sending = sending;
        for id in 0..self.graph.slots.len() {
            let (node, mut out) = self.graph.node(id, world);
            if let Some(deadman) = node.as_deadman_mut() {
                deadman.sending_changed(&mut out);
            } else if let Some(alert) = node.as_alert_mut() {
                alert.sending_changed(&mut out);
            }
        }
    }

    /// True while a node waits for a response.
    pub fn is_waiting(&self) -> bool {
        self.graph.slots.iter().any(Slot::is_busy)
    }
}

/// The id of the node that feeds this one.
fn parent(plan: &Plan, id: usize) -> Option<usize> {
    Some(plan.chain_before(&plan.nodes[id]).next()?.id)
}
