//! Finds out which handlers the edit of a script has added, changed or removed.
//!
//! The ID of such a handler is only its place in the script, so they're compared by destination.
//! The old handlers come with the edit, and the new ones when the task starts again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Farewell, HandlerName, HandlerSpec};
use model::Str;
use notify::{Handler, HandlerChange};

use super::Events;
use crate::input::TaskEdit;

/// The alert nodes of the tasks that were edited and haven't started since, by task.
pub(super) type EditedScripts = BTreeMap<Str, Vec<EditedNode>>;

pub(super) struct EditedNode {
    /// Its anonymous topic after the edit.
    topic: Str,
    /// The handlers that its alerts were sent to.
    old: Vec<Arc<Handler>>,
    /// The IDs of the alerts that this member has carried over to the new version.
    alerts: BTreeSet<Str>,
}

impl Events {
    /// Call this before the alerts of a task are carried over to its new version.
    pub(crate) fn note_script_edit(&mut self, edit: &TaskEdit) {
        // After several edits of a disabled task, the receivers are still those from before the first.
        let mut earlier = self.edited_scripts.remove(&edit.id).unwrap_or_default();
        let mut nodes = Vec::new();
        for (old, new) in &edit.alerts {
            let Some(new) = new else { continue };
            let topic = old.source.name();
            let handlers = match earlier.extract_if(.., |node| node.topic == *topic).next() {
                Some(node) => node.old,
                None => edit.inline.get(topic).into_iter().flatten().filter_map(compile).collect(),
            };
            let is_old = |id: &Str| {
                self.states.last_event(topic, id).is_some_and(|state| state.version != edit.version)
            };
            let alerts: BTreeSet<Str> =
                self.states.index().firing_ids(topic).filter(is_old).collect();
            if !new.is_anonymous {
                self.follow_node(&EditedNode { topic: topic.clone(), old: handlers, alerts }, &[]);
            } else if !alerts.is_empty() || self.dedup.is_busy(topic) {
                nodes.push(EditedNode { topic: new.source.name().clone(), old: handlers, alerts });
            }
        }
        if !nodes.is_empty() {
            self.edited_scripts.insert(edit.id.clone(), nodes);
        }
    }

    /// Call this when a task has started, and its handlers are loaded.
    pub(super) fn follow_script_edit(&mut self, task: &Str) {
        for node in self.edited_scripts.remove(task).unwrap_or_default() {
            let new: Vec<_> = self.handlers.for_topic(&node.topic).cloned().collect();
            let is_inline = |new: &Arc<Handler>| self.handlers.is_inline(&new.name());
            let new: Vec<_> = new.into_iter().filter(is_inline).collect();
            self.follow_node(&node, &new);
        }
    }

    fn follow_node(
        &mut self,
        EditedNode { topic, old, alerts }: &EditedNode,
        new: &[Arc<Handler>],
    ) {
        // A member that is starting has outdated alerts.
        if !self.order.is_ready() {
            return;
        }
        let only_in = |own: &[Arc<Handler>], other: &[Arc<Handler>]| {
            let is_shared =
                |own: &Handler| other.iter().any(|o| o.destination() == own.destination());
            own.iter().filter(|own| !is_shared(own)).cloned().collect::<Vec<_>>().into_iter()
        };
        let mut removed = only_in(old, new);
        let mut added = only_in(new, old);
        loop {
            let (old, new) = (removed.next(), added.next());
            let Some(handler) = new.as_ref().or(old.as_ref()) else { return };
            let name = HandlerName { topic: topic.clone(), handler: handler.name().handler };
            let cause =
                if new.is_some() { Farewell::HandlerChanged } else { Farewell::HandlerDeleted };
            if let Some(change) = HandlerChange::new(old, new, cause) {
                let mut queued = self.alerts_of(&name);
                // The events that wait under this name go to the new receiver, also those of an
                // alert that has ended.
                let has_same_name = change.old.as_ref().is_some_and(|old| old.name() == name);
                queued.retain(|alert| {
                    if alert.is_state(&self.states) {
                        alerts.contains(alert.id())
                    } else {
                        change.is_move() && has_same_name
                    }
                });
                self.follow_change(&name, &change, queued);
            }
        }
    }
}

fn compile(spec: &HandlerSpec) -> Option<Arc<Handler>> {
    Handler::compile(Arc::new(spec.clone())).ok().map(Arc::new)
}
