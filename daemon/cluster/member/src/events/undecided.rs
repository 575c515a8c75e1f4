//! The events of a task that has just stopped being ready here.
//!
//! Such events are dropped if the task is ready on another member. But the same failure, such as an
//! InfluxDB outage in the middle of a read, can hit all members at once, and each would rely on the
//! others. So the decision waits until their news has had time to arrive.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::Event;
use model::Str;

use super::Events;

/// Maximum number of events that wait, per task. Further ones are dropped.
const MAX_EVENTS: usize = 100_000;

/// By task.
pub(super) type Undecided = BTreeMap<Str, UndecidedEvents>;

pub(super) struct UndecidedEvents {
    until: Duration,
    events: Vec<Event>,
}

impl Events {
    /// Call this before the progress of a local task changes, or it stops. Its waiting events came
    /// from a state that it no longer has.
    pub(super) fn restart_undecided(&mut self, task: &Str, stops_being_ready: bool) {
        let dropped = self.undecided.remove(task).map_or(0, |waiting| waiting.events.len());
        self.counters.warming_up += dropped as u64;
        if stops_being_ready {
            let waiting = UndecidedEvents { until: self.order.spread_at(), events: Vec::new() };
            self.undecided.insert(task.clone(), waiting);
        }
    }

    /// Keeps an event until the decision. Returns it if its task has none to wait for.
    pub(super) fn hold_undecided(&mut self, event: Event) -> Option<Event> {
        let waiting = self.undecided.get_mut(&event.body.data.task).filter(|waiting| {
            let has_begun =
                !waiting.events.is_empty() || self.order.is_ready_only_elsewhere(&event);
            has_begun && waiting.events.len() < MAX_EVENTS
        });
        let Some(waiting) = waiting else { return Some(event) };
        waiting.events.push(event);
        None
    }

    pub(super) fn undecided_timeout(&self) -> Option<Duration> {
        self.undecided.values().map(|waiting| waiting.until).min()
    }

    /// Raises the events whose wait is over, which drops them if their task is still ready elsewhere.
    pub(super) fn raise_decided(&mut self) {
        let now = self.now.elapsed;
        let due = self.undecided.extract_if(.., |_, waiting| waiting.until <= now);
        for event in due.flat_map(|(_, waiting)| waiting.events).collect::<Vec<_>>() {
            self.raise(event);
        }
    }
}
