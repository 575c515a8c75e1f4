//! The undisturbed run: the same tasks on one perfect member, which gets each write at once. Its events are the truth.

use std::collections::BTreeMap;

use alert::Event;
use engine::{Effect, Plan, Task};
use model::{Str, Time};

use crate::observed::EventName;
use crate::rules;
use crate::source::Write;

pub(crate) struct Undisturbed {
    tasks: BTreeMap<Str, Task>,
}

/// The tasks never restart, so they need nothing from the topics.
struct NoTopics;

impl engine::World for NoTopics {}

impl Undisturbed {
    pub(crate) fn new(plan: &Plan, tasks: &[Str]) -> Self {
        Self { tasks: tasks.iter().map(|id| (id.clone(), rules::start(plan, id))).collect() }
    }

    /// Handles the timeouts that are due, and then a write. Returns the events with their tasks.
    pub(crate) fn handle(&mut self, now: Time, write: &Write) -> Vec<(Str, EventName)> {
        let mut events = Vec::new();
        for (id, task) in &mut self.tasks {
            task.handle_timeout(now, &NoTopics);
            task.handle_points(now, &write.points[id], &NoTopics);
            while let Some(effect) = task.poll_effect() {
                if let Effect::Raise { topic, body } = effect {
                    events.push((id.clone(), EventName::from(&Event::new(topic, body))));
                }
            }
        }
        events
    }

    #[cfg(test)]
    pub(crate) fn total(&self, task: &str) -> Option<String> {
        rules::total(self.tasks.get(task)?)
    }
}
