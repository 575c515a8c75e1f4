//! Adds and ends the published copies of firing alerts when a `publish` handler changes.

use notify::Handler;

use super::Events;
use super::farewells::GRACE;

impl Events {
    /// Call this after a topic handler was added, edited or deleted.
    pub(super) fn follow_publishers(&mut self, old: Option<&Handler>, new: Option<&Handler>) {
        if let Some(new) = new.filter(|new| new.publishes()) {
            let states: Vec<_> = self.firing_states(&new.name().topic).collect();
            let last = |topic: &str, key: &str| self.states.position(topic, key);
            self.publisher.publish_firing(new, &self.states.topics(), states.into_iter(), last);
        }
        // The same `apply` may have another handler that publishes these alerts.
        if old.is_some_and(Handler::publishes) {
            self.copies_due = Some(self.now.elapsed + GRACE);
        }
    }

    pub(super) fn end_unpublished_copies(&mut self) {
        if self.copies_due.take_if(|due| *due <= self.now.elapsed).is_some() {
            let last = |topic: &str, key: &str| self.states.position(topic, key);
            self.publisher.end_unpublished(&self.handlers, &self.states.topics(), last);
        }
    }
}
