//! The latest state of each event id in each topic.
//!
//! A state is kept in two places. [`Topics`] has its texts, which other threads read, too, and the
//! [`StateIndex`] has its position and its share of the digests. Only [`States`] writes to either,
//! so every state in a topic is also in the index, unless it is OK and the index has dropped it.

use std::ops::Deref;
use std::sync::Arc;

use alert::{
    AnonymousTopic, Body, Collected, CurrentAlert, DefaultId, Event, EventOrigin, EventState,
    Insertions, Level, Position, Reading, Refreshed, SharedTopics, Source, TopicReader, Topics,
};
use model::{Str, Time};
use rpc::{RowKey, StateVersion, TopicState};

use super::state_index::StateIndex;
use super::task_endings::TaskEndings;
use crate::config::Config;

pub(crate) struct States {
    topics: SharedTopics,
    index: StateIndex,
    task_endings: TaskEndings,
    /// `[alert] persist-topics`.
    is_persistent: bool,
}

impl States {
    pub(super) fn new(config: &Config) -> Self {
        let topics = Topics::new(config.persist_topics).within(config.limits.topic_states);
        Self {
            topics: SharedTopics::new(topics),
            index: StateIndex::new(config.limits.ok_states),
            task_endings: TaskEndings::default(),
            is_persistent: config.persist_topics,
        }
    }

    /// True if states belong in the journal.
    pub(super) fn is_persistent(&self) -> bool {
        self.is_persistent
    }

    pub(crate) fn topics(&self) -> impl Deref<Target = Topics> {
        self.topics.read()
    }

    pub(crate) fn topic_reader(&self) -> TopicReader {
        self.topics.reader()
    }

    pub(crate) fn index(&self) -> &StateIndex {
        &self.index
    }

    /// The number of OK states that were dropped because there were too many.
    pub(crate) fn forgotten(&self) -> u64 {
        self.topics().forgotten() + self.index.forgotten()
    }

    pub(crate) fn version(&self, topic: &str, id: &str) -> Option<StateVersion> {
        self.index.version(topic, id)
    }

    /// The position of the latest event of an id.
    pub(super) fn position(&self, topic: &str, id: &str) -> Position {
        self.version(topic, id).map_or(Position::FIRST, |version| version.position)
    }

    /// The position of the latest event that an alert node has under an ID. `rule` is `None` unless
    /// that is a default ID. An ending that a change of the task has caused doesn't count.
    pub(crate) fn position_of_rule(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&DefaultId>,
    ) -> Option<Position> {
        let of_key = |key: &str| {
            let version = self.version(topic, key);
            version.filter(|_| self.ended_by_task(topic, key).is_none()).map(|last| last.position)
        };
        let Some(rule) = rule else { return of_key(id) };
        let topics = self.topics();
        if let Some(key) = topics.key_of_rule(topic, id, rule) {
            return of_key(key);
        }
        // Of a recovery from before a restart, only the key and the position are known.
        let is_unlisted = topics.level_of(topic, id).is_none();
        of_key(&rule.key(id)).or_else(|| of_key(id).filter(|_| is_unlisted))
    }

    /// The position of an alert's last event, if that is an [ending by its task](TaskEndings).
    pub(crate) fn ended_by_task(&self, topic: &str, id: &str) -> Option<Position> {
        self.task_endings.position(topic, id).filter(|ended| self.position(topic, id) <= *ended)
    }

    /// True if the event's id has a later state, or one with the same position and another level
    /// or true level.
    pub(super) fn supersedes(&self, event: &Event) -> bool {
        let new = StateVersion::from_event(event);
        let known = self.version(&event.topic, event.body.key());
        known.is_some_and(|known| known != new && known.position >= new.position)
    }

    /// A state with its texts. Those of an OK state are empty if they are no longer known.
    pub(super) fn row(&self, key: RowKey) -> Option<TopicState> {
        let (topic, id, StateVersion { position, level, .. }) = self.index.row(key)?;
        let state = self.topics().stored(topic, id).or_else(|| {
            (level == Level::Ok).then(|| ok_without_texts(position, EventOrigin::default()))
        })?;
        Some(TopicState::new(topic, id, position, state))
    }

    /// The state of an id as an event. The texts of an OK state may have been forgotten.
    pub(super) fn last_event(&self, topic: &Str, id: &Str) -> Option<Arc<Event>> {
        let StateVersion { position, level, .. } = self.version(topic, id)?;
        let without_texts = || {
            let state = ok_without_texts(position, EventOrigin::default());
            Arc::new(Event::from_state(topic.clone(), id.clone(), position, state))
        };
        let event = self.topics().last_event(topic, id, position);
        event.or_else(|| (level == Level::Ok).then(without_texts))
    }

    /// The firing alerts that match, ordered by topic and id. An imported alert in an anonymous
    /// topic belongs to the node of that topic.
    pub(crate) fn firing_alerts(
        &self,
        matches: impl Fn(&CurrentAlert) -> bool,
    ) -> Vec<CurrentAlert> {
        let with_origin = |mut alert: CurrentAlert| {
            if alert.origin.task.is_empty()
                && let Some(task) = AnonymousTopic::task_of(&alert.topic)
            {
                alert.origin.task = task.into();
                alert.origin.source = Source::from(alert.topic.clone());
            }
            alert
        };
        let mut alerts: Vec<_> =
            self.topics().firing_alerts().map(with_origin).filter(matches).collect();
        alerts.sort_by(|a, b| (&a.topic, &a.id, &a.rule).cmp(&(&b.topic, &b.id, &b.rule)));
        alerts
    }

    /// Makes an event the state of its id, if its topic has room, and fills in its previous level.
    pub(super) fn collect(&mut self, event: Event) -> Collected {
        let collected = self.topics.write().collect(event);
        if collected.remembered {
            let event = &collected.event;
            self.index.put(&event.topic, event.body.key(), StateVersion::from_event(event));
            let Body { position, why_ended, .. } = &*event.body;
            let id = event.body.key();
            self.task_endings.observe(&event.topic, id, *position, why_ended.as_ref());
        }
        collected
    }

    /// Replaces the state of an id. Returns false if its topic has no room for it.
    pub(super) fn put(&mut self, row: &TopicState) -> bool {
        let has_room = self.topics.write().restore(&row.topic, row.id.clone(), row.state.clone());
        if has_room {
            self.index.put(&row.topic, &row.id, row.version());
            self.task_endings.observe(
                &row.topic,
                &row.id,
                row.position,
                row.state.why_ended.as_ref(),
            );
        }
        has_room
    }

    /// See [`Topics::refresh`].
    pub(super) fn refresh(&mut self, now: Time, topic: &Str, body: &Body) -> Option<Refreshed> {
        let refreshed = self.topics.write().refresh(now, topic, body)?;
        if refreshed == Refreshed::TrueLevel {
            let position = self.position(topic, body.key());
            let reading = self.topics().reading(topic, body.key());
            let version = StateVersion::new(position, body.level, reading.as_deref());
            self.index.put(topic, body.key(), version);
        }
        Some(refreshed)
    }

    /// Takes the reading of a state that is at the same event as the stored one.
    pub(super) fn set_reading(&mut self, row: &TopicState, reading: Arc<Reading>) {
        self.topics.write().set_reading(&row.topic, &row.id, reading);
        self.index.put(&row.topic, &row.id, row.version());
    }

    /// Notes that an id is OK without listing it in its topic, because there is no text to show.
    pub(super) fn put_unlisted(&mut self, row: &TopicState) {
        self.index.put(&row.topic, &row.id, row.version());
    }

    /// Restores a state from the journal. An anonymous topic stays hidden until its task starts. An
    /// OK state keeps its texts only if a message `needs_texts`.
    pub(super) fn restore(&mut self, row: TopicState, needs_texts: bool) {
        let version = row.version();
        let TopicState { topic, id, state, position, .. } = row;
        self.task_endings.observe(&topic, &id, position, state.why_ended.as_ref());
        if state.level == Level::Ok && (!needs_texts || state.message.is_empty()) {
            self.index.put_without_texts(&topic, &id, version);
        } else if self.is_persistent {
            self.index.put(&topic, &id, version);
            self.topics.write().restore(&topic, id, state);
            if AnonymousTopic::is(&topic) {
                self.hide_topic(&topic);
            }
        }
    }

    pub(super) fn remove(&mut self, topic: &str, id: &str) {
        self.topics.write().remove(topic, id);
        self.index.remove(topic, id);
    }

    /// Deletes a topic with its states. Returns the ids that were not OK.
    pub(super) fn delete_topic(&mut self, topic: &Str) -> Vec<Str> {
        self.topics.write().delete(topic);
        let firing_ids = self.index.firing_ids(topic).collect();
        self.index.remove_topic(topic);
        firing_ids
    }

    /// Lists a topic in the API, even if it has no states.
    pub(super) fn show_topic(&mut self, topic: &Str) {
        self.topics.write().touch(topic);
    }

    /// Stops listing a topic; see [`Topics::close`].
    pub(super) fn hide_topic(&mut self, topic: &str) {
        self.topics.write().close(topic);
    }
}

pub(super) fn ok_without_texts(position: Position, origin: EventOrigin) -> EventState {
    EventState {
        time: position.time,
        level: Level::Ok,
        message: "".into(),
        details: "".into(),
        duration: model::Duration(0),
        origin,
        level_since: None,
        reading: None,
        why_ended: None,
        insertions: Insertions::default(),
    }
}
