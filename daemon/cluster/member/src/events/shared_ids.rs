//! Notices tasks that give their alerts the same ID with `.id()`, so that the recovery of one ends
//! the incident of the other.

use std::collections::BTreeMap;

use alert::{AnonymousTopic, Event, Level, Topics};
use model::Str;
use notify::Handlers;

use super::delivery_order::DeliveryOrder;
use crate::view::SharedId;

/// Maximum number of pairs of tasks that are remembered.
const MAX_PAIRS: usize = 100;

#[derive(Debug, Default)]
pub(super) struct SharedIds {
    /// One shared id for each pair of tasks. Each pair is sorted, so that it is listed once.
    by_pair: BTreeMap<[TaskVersion; 2], Str>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct TaskVersion {
    task: Str,
    version: u64,
}

impl SharedIds {
    /// Call this before an event becomes the state of its id.
    pub(super) fn observe(&mut self, event: &Event, topics: &Topics, handlers: &Handlers) {
        let id = event.body.key();
        let task = &event.body.data.task;
        if event.body.default_id.is_some()
            || topics.is_repeat(event)
            || self.by_pair.len() >= MAX_PAIRS
        {
            return;
        }
        let kinds = |topic: &str| {
            handlers.for_topic(topic).map(|handler| handler.action().kind.name).collect::<Vec<_>>()
        };
        let mut own_kinds = kinds(&event.topic);
        own_kinds.retain(|kind| notify::keeps_incidents(kind) && AnonymousTopic::is(&event.topic));
        let inline = topics.anonymous().take_while(|_| !own_kinds.is_empty());
        let others =
            std::iter::once(&event.topic).chain(inline).filter_map(|topic| topics.alert(topic, id));
        for other in others.filter(|other| other.level != Level::Ok && other.origin.task != *task) {
            if other.topic == event.topic
                || kinds(&other.topic).iter().any(|kind| own_kinds.contains(kind))
            {
                let mut pair = [
                    TaskVersion { task: task.clone(), version: event.version },
                    TaskVersion { task: other.origin.task, version: other.origin.version },
                ];
                pair.sort();
                self.by_pair.insert(pair, event.body.id.clone());
            }
        }
    }

    /// Forgets the pairs in which a task was edited or has stopped.
    pub(super) fn drop_outdated(&mut self, order: &DeliveryOrder) {
        let runs = |TaskVersion { task, version }: &TaskVersion| {
            order
                .instances(task)
                .any(|(_, instance)| instance.version == *version && !instance.progress.is_stopped)
        };
        self.by_pair.retain(|pair, _| pair.iter().all(runs));
    }

    pub(super) fn list(&self) -> Vec<SharedId> {
        let shown = |([first, second], id): (&[TaskVersion; 2], &Str)| SharedId {
            tasks: [first.task.clone(), second.task.clone()],
            id: id.clone(),
        };
        self.by_pair.iter().map(shown).collect()
    }
}
