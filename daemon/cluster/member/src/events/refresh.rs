//! Keeps the texts of firing alerts current, and follows whether they are recovering.
//!
//! A refresh is no event: no handler gets it, and the history does not list it. It changes the
//! [`Reading`] of a state, which messages and lists use when they need a text.

use std::sync::Arc;

use alert::{Event, Reading, Refreshed};
use dedup::{PendingEvent, QueueId};
use model::Str;
use rpc::TopicState;

use super::state_index::row_key;
use super::{Effect, Events};
use crate::persist::Record;

impl Events {
    /// Takes a refresh of a local task.
    pub(super) fn refresh(&mut self, refresh: &Event) {
        let body = &refresh.body;
        for topic in self.handlers.with_publish_targets(&refresh.topic) {
            let Some(refreshed) = self.states.refresh(self.now.wall, &topic, body) else {
                continue;
            };
            self.reading_changed(&topic, body.key(), refreshed);
            self.push_state(&topic, body);
        }
    }

    /// Takes the reading of a peer's state that is at the same event as this member's, if it is
    /// newer.
    pub(super) fn merge_reading(&mut self, theirs: &TopicState) {
        let TopicState { topic, id, state, .. } = theirs;
        let Some(reading) = &state.reading else { return };
        let own_version = self.states.version(topic, id);
        let own_time = self.states.topics().reading(topic, id).map(|own| own.time);
        if (Some(theirs.version()), Some(reading.time)) <= (own_version, own_time) {
            return;
        }
        self.states.set_reading(theirs, Arc::clone(reading));
        let has_turned = own_version != Some(theirs.version());
        let refreshed = if has_turned { Refreshed::TrueLevel } else { Refreshed::Text };
        self.reading_changed(topic, id, refreshed);
    }

    pub(super) fn reading_changed(&mut self, topic: &Str, id: &Str, refreshed: Refreshed) {
        let Some(state) = self.states.last_event(topic, id) else { return };
        if let Some(reading) = &state.body.reading {
            let handlers: Vec<_> =
                self.handlers.external(topic).map(|(id, _)| id.clone()).collect();
            for handler in handlers {
                self.refresh_held(&state, &handler, || Arc::clone(reading));
            }
        }
        if refreshed == Refreshed::Text {
            return;
        }

        self.state_changed(topic, id);
        // Without this, a restart would escalate an alert that is recovering.
        if self.states.is_persistent()
            && let Some(row) = self.states.row(row_key(topic, id))
        {
            self.effects.push_back(Effect::Write(Record::EventState(row)));
        }
    }

    /// A pending event from the journal, which has it as it was raised. If a silence has held it
    /// back, it gets the reading of its alert's restored state.
    pub(super) fn refresh_restored(&self, event: Arc<Event>) -> Arc<Event> {
        let Some(state) = self.states.last_event(&event.topic, event.body.key()) else {
            return event;
        };
        let has_dropped = state.body.level < event.body.level;
        let lower_level_reading = || has_dropped.then(|| Arc::new(Reading::from_body(&state.body)));
        let Some(reading) = state.body.reading.clone().or_else(lower_level_reading) else {
            return event;
        };
        let now = self.now.wall;
        let was_silenced = self.order.muting().end_for(&event, now, now).is_some();
        notify::refresh_held(&event, was_silenced, &reading).map_or(event, Arc::new)
    }

    /// Passes a reading to the event of this alert that a handler without `notify` still holds
    /// back, if there is one.
    pub(super) fn refresh_held(
        &mut self,
        alert: &Event,
        handler: &str,
        reading: impl FnOnce() -> Arc<Reading>,
    ) {
        let queue = QueueId::new(alert, handler);
        let Some(PendingEvent { event, .. }) = self.dedup.waiting_in(queue).last() else { return };
        let is_silenced = self.order.muting().holds(&event, self.now.wall);
        if let Some(refreshed) = notify::refresh_held(&event, is_silenced, &reading()) {
            self.dedup.replace(self.now.elapsed, queue, refreshed, &self.order);
        }
    }
}
