//! Notices tasks that use the same alert id. The default id has only the measurement and the group,
//! so two rules about one disk share it, and the recovery of one ends the incident of the other.

use std::collections::BTreeMap;

use alert::{AnonymousTopic, Event, Level};
use model::Str;

use super::Events;
use crate::view::SharedId;

/// Maximum number of pairs of tasks that are remembered.
const MAX_PAIRS: usize = 100;

/// For each pair of tasks, each with its version: one id that they share.
pub(super) type SharedIds = BTreeMap<[(Str, u64); 2], Str>;

impl Events {
    /// Call this before an event becomes the state of its id.
    pub(super) fn note_if_shared(&mut self, event: &Event) {
        let id = &event.body.id;
        let task = &event.body.data.task;
        let topics = self.topics.read();
        if topics.is_repeat(event) || self.shared_ids.len() >= MAX_PAIRS {
            return;
        }
        let kinds = |topic: &str| {
            self.handlers.of_topic(topic).map(|it| it.action().kind.name).collect::<Vec<_>>()
        };
        let mut own_kinds = kinds(&event.topic);
        own_kinds.retain(|kind| notify::keeps_incidents(kind) && AnonymousTopic::is(&event.topic));
        let inline = topics.anonymous().take_while(|_| !own_kinds.is_empty());
        let others =
            std::iter::once(&event.topic).chain(inline).filter_map(|topic| topics.alert(topic, id));
        for other in others.filter(|it| it.level != Level::Ok && it.origin.task != *task) {
            if other.topic == event.topic
                || kinds(&other.topic).iter().any(|kind| own_kinds.contains(kind))
            {
                let mut pair =
                    [(task.clone(), event.version), (other.origin.task, other.origin.version)];
                pair.sort();
                self.shared_ids.insert(pair, id.clone());
            }
        }
    }

    /// Forgets the pairs in which a task was edited or has stopped.
    pub(super) fn drop_outdated_shared_ids(&mut self) {
        let tasks = &self.order.tasks;
        let runs = |(task, version): &(Str, u64)| {
            tasks.get(task).is_some_and(|all| {
                all.iter().any(|(_, it)| it.version == *version && !it.progress.is_stopped)
            })
        };
        self.shared_ids.retain(|pair, _| pair.iter().all(runs));
    }

    pub(crate) fn shared_ids(&self) -> Vec<SharedId> {
        let shown = |([(a, _), (b, _)], id): (&[(Str, u64); 2], &Str)| SharedId {
            tasks: [a.clone(), b.clone()],
            id: id.clone(),
        };
        self.shared_ids.iter().map(shown).collect()
    }
}
