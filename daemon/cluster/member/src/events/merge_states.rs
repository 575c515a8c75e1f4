//! Changes of states that come without an event: from other members, from restarted alert nodes,
//! and from deletions.

use std::sync::Arc;

use alert::{Event, EventOrigin, EventState, Level, Position};
use model::Str;
use rpc::{RowKey, TopicState};

use super::ending::ended_at;
use super::states::ok_without_texts;
use super::{Effect, Events};
use crate::persist::Record;

impl Events {
    /// The state that other members may see: the last one that is confirmed.
    pub(crate) fn state_row(&self, key: RowKey) -> Option<TopicState> {
        self.order.provisional.confirmed(key, self.states.row(key)?)
    }

    /// Merges the state of a peer.
    pub(crate) fn merge_peer_state(&mut self, mut theirs: TopicState) {
        let Some(own) = self.states.topics().alert(&theirs.topic, &theirs.id) else {
            self.merge_state(theirs);
            return;
        };
        let origin = &mut theirs.state.origin;
        // An OK state without texts has no origin either.
        if origin.task.is_empty() && !origin.source.is_received() {
            *origin = own.origin.clone();
        }
        let is_same_alert = origin.source == own.origin.source
            && origin.group == own.origin.group
            && origin.version == own.origin.version;
        let position = self.states.position(&theirs.topic, &theirs.id);
        if is_same_alert
            && position == theirs.position
            && ended_at(&own).is_none()
            && own.level < theirs.state.level
        {
            // Members have raised different levels for the same data. Receivers may have either.
            self.send_as_latest(Event::from_state(theirs.topic, theirs.id, position, theirs.state));
        } else {
            self.merge_state(theirs);
        }
    }

    /// Merges a state, if it is newer or supplies missing texts.
    pub(super) fn merge_state(&mut self, theirs: TopicState) {
        let TopicState { topic, id, state, .. } = &theirs;
        let version = theirs.version();
        let own = self.states.version(topic, id);
        let is_same = own.is_some_and(|own| own.is_same_event(&version));
        if is_same && self.states.index().has_texts(topic, id) {
            self.merge_reading(&theirs);
            return;
        }
        if own > Some(version) {
            return;
        }
        let lacks_texts =
            state.level == Level::Ok && state.message.is_empty() && state.details.is_empty();
        if lacks_texts && self.states.topics().stored(topic, id).is_none() {
            self.states.put_unlisted(&theirs);
        } else {
            let has_room = self.states.put(&theirs);
            if !has_room {
                return;
            }
            self.hide_unless_running(topic);
        }
        self.state_changed(topic, id);
        if state.why_ended.is_some()
            && own.is_some_and(|own| own.level != Level::Ok)
            && let Some(ended) = self.states.last_event(topic, id)
        {
            self.announce_ending(&ended.body);
        }
        // If only the texts were missing, the journal already has this state.
        if self.states.is_persistent() && !is_same {
            self.effects.push_back(Effect::Write(Record::EventState(theirs)));
        }
    }

    /// Sets the state of an event id, at the request of a restarted alert node.
    pub(crate) fn restore_state(&mut self, topic: &Str, id: &Str, mut state: EventState) {
        if let Some(task) = self.order.task(self.me, &state.origin.task) {
            state.origin.version = task.version;
        }
        let mut event =
            Event::from_state(topic.clone(), id.clone(), Position::FIRST, state.clone());
        Arc::make_mut(&mut event.body).default_id = self.rivals.rule_of(&state.origin);
        self.assign_key(&mut event);
        let id = event.body.key();

        // The handlers of this topic were last told that the alert has ended with its task.
        if state.level != Level::Ok && self.states.ended_by_task(topic, id).is_some() {
            self.send_as_latest(event);
            return;
        }

        let position = self.states.position(topic, id).max(Position::at(state.time));
        let row = TopicState::new(topic, id, position, state);
        let has_room = self.states.put(&row);
        if !has_room {
            return;
        }
        self.state_changed(topic, id);
        if self.states.is_persistent() {
            self.effects.push_back(Effect::Write(Record::EventState(row)));
        }
    }

    pub(super) fn remove_state(&mut self, topic: &Str, id: &Str) {
        self.states.remove(topic, id);
        self.state_changed(topic, id);
    }

    /// Like [`Self::drop_topic`], but keeps the positions of its recoveries. They outrank the firing
    /// states that a member which was down, or a waiting event, would otherwise bring back.
    pub(crate) fn drop_all_but_recoveries(&mut self, topic: &Str) {
        let recovery = |(id, position): (&Str, Position)| {
            TopicState::new(topic, id, position, ok_without_texts(position, EventOrigin::default()))
        };
        let recoveries: Vec<_> = self.states.index().recoveries(topic).map(recovery).collect();
        self.drop_topic(topic);
        for state in recoveries {
            self.merge_state(state);
        }
    }

    /// Drops all states of a topic.
    pub(crate) fn drop_topic(&mut self, topic: &Str) {
        let firing_ids = self.states.delete_topic(topic);
        for id in firing_ids {
            self.state_changed(topic, &id);
        }
        self.group_messages.topic_deleted(self.now.wall, topic);
        self.effects.push_back(Effect::Write(Record::Dropped(topic.clone())));
    }
}
