//! Topics: the last state of every alert, per topic.
//!
//! Call [`Topics::collect`] for each event. A topic is *open* while it is listed by the API, and
//! *closed* while its task is stopped. Lists are sorted by id.
//!
//! States are stored by the [key](crate::join_key) of their alert. An `id` that selects a single
//! state is such a key, except in [`Topics::event`].

mod causes;
mod copies;
mod current;
mod keys;
mod levels;
mod refresh;
mod shared;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Duration, Str, Time};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::{
    AnonymousTopic, Body, Event, EventOrigin, Glob, Inhibitions, Insertions, Level, Position,
    Reading, Source, split_key,
};
pub use current::CurrentAlert;
pub use keys::Rivalry;
pub use levels::{Correction, TopicLevel, TopicLevels};
pub use refresh::Refreshed;
pub use shared::{SharedTopics, TopicReader};

/// Maximum number of OK states per topic. Beyond it, the older half is forgotten.
const MAX_OK_STATES: usize = 10_000;

#[derive(Clone, Copy, Debug)]
struct Limits {
    /// The maximum number of states per topic.
    states: usize,
    /// The maximum number of OK states per topic.
    ok: usize,
}

/// The last state of an event id, as shown and stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventState {
    pub time: Time,
    pub level: Level,
    pub message: Str,
    pub details: Str,
    /// How long the alert has been active.
    pub duration: Duration,
    /// Empty for a state that was imported from another Kapacitor.
    pub origin: EventOrigin,
    /// The time of the event that brought the alert to this level; `None` if the last event did.
    pub level_since: Option<Time>,
    /// See [`Body::reading`].
    #[serde(default)]
    pub reading: Option<Arc<Reading>>,
    /// See [`Body::why_ended`].
    #[serde(default)]
    pub why_ended: Option<Str>,
    /// See [`Body::insertions`].
    #[serde(default)]
    pub insertions: Insertions,
}

/// The result of [`Topics::collect`].
#[derive(Clone, Debug)]
pub struct Collected {
    /// The event with its previous level, for the topic's handlers.
    pub event: Arc<Event>,
    /// False if the id is new and the topic is full.
    pub remembered: bool,
}

/// The summary of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicStatus {
    pub id: Str,
    /// The highest level of its events.
    pub level: Level,
    /// The number of events since the daemon started.
    pub collected: u64,
}

/// All topics of a member.
#[derive(Debug)]
pub struct Topics {
    persist: bool,
    limits: Limits,
    open: BTreeMap<Str, Topic>,
    /// The topics of stopped tasks, with their stored states.
    closed: BTreeMap<Str, Topic>,
    /// The states of both kinds of topics that inhibit other alerts.
    inhibitions: Inhibitions,
    /// The key and the topic of each firing alert that was published from another topic.
    copies: BTreeSet<(Str, Str)>,
    overflowed: u64,
    forgotten: u64,
}

#[derive(Debug, Default)]
struct Topic {
    collected: u64,
    states: FxHashMap<Str, Entry>,
    /// The sorted keys in `states` that name a rule, by their ID. No list is empty.
    keys_with_rule: FxHashMap<Str, Vec<Str>>,
    /// The number of states per level.
    levels: [usize; 4],
}

#[derive(Clone, Debug)]
enum Entry {
    Event(Arc<Event>),
    Restored(Box<EventState>),
}

impl Entry {
    fn level(&self) -> Level {
        match self {
            Self::Event(event) => event.body.level,
            Self::Restored(state) => state.level,
        }
    }

    fn time(&self) -> Time {
        match self {
            Self::Event(event) => event.body.time,
            Self::Restored(state) => state.time,
        }
    }

    fn level_since(&self) -> Time {
        let since = match self {
            Self::Event(event) => event.level_since,
            Self::Restored(state) => state.level_since,
        };
        since.unwrap_or(self.time())
    }

    fn state(&self) -> EventState {
        match self {
            Self::Event(event) => event.state(),
            Self::Restored(state) => EventState::clone(state),
        }
    }
}

impl Topics {
    /// `persist` is `[alert] persist-topics`. If it is true, a closed topic keeps its states.
    pub fn new(persist: bool) -> Self {
        let limits = Limits { states: usize::MAX, ok: MAX_OK_STATES };
        let open = BTreeMap::new();
        let closed = BTreeMap::new();
        let inhibitions = Inhibitions::default();
        let copies = BTreeSet::new();
        Self { persist, limits, open, closed, inhibitions, copies, overflowed: 0, forgotten: 0 }
    }

    /// Bounds the number of states per topic. Events with further ids are handled but not stored,
    /// and are counted by [`Topics::overflowed`].
    #[must_use]
    pub fn within(self, states: usize) -> Self {
        Self { limits: Limits { states, ok: MAX_OK_STATES.min(states / 8) }, ..self }
    }

    /// Sets the event's previous level, stores its state and counts it.
    pub fn collect(&mut self, mut event: Event) -> Collected {
        let limits = self.limits;
        let topic = self.open_topic(&event.topic);
        topic.collected += 1;
        let known = topic.states.get(event.body.key());
        event.previous = known.map_or(Level::Ok, Entry::level);
        event.level_since = if event.changed() { None } else { known.map(Entry::level_since) };
        let event = Arc::new(event);
        let entry = Entry::Event(Arc::clone(&event));
        let put = topic.put(event.body.key().clone(), entry, limits);
        self.index_cause(&event.topic, event.body.key());
        self.index_copy(&event.topic, event.body.key());
        let remembered = self.note(put);
        Collected { event, remembered }
    }

    /// Restores a state from disk, another topic or another member, without counting it as
    /// collected. Returns false if the topic is full.
    pub fn restore(&mut self, topic: &Str, id: Str, state: EventState) -> bool {
        let limits = self.limits;
        let put = self.open_topic(topic).put(id.clone(), Entry::Restored(Box::new(state)), limits);
        self.index_cause(topic, &id);
        self.index_copy(topic, &id);
        self.note(put)
    }

    /// Counts the result of `Topic::put`. Returns true if the state was stored.
    fn note(&mut self, put: Option<usize>) -> bool {
        self.overflowed += u64::from(put.is_none());
        self.forgotten += put.unwrap_or_default() as u64;
        put.is_some()
    }

    /// Creates or reopens a topic.
    pub fn touch(&mut self, topic: &Str) {
        self.open_topic(topic);
    }

    /// Closes a topic. If topics are persisted, its states return when it is reopened. Returns
    /// false if the topic is not open.
    pub fn close(&mut self, topic: &str) -> bool {
        let Some((id, mut topic)) = self.open.remove_entry(topic) else { return false };
        topic.forget_ok(0);
        if self.persist && !topic.states.is_empty() {
            topic.collected = 0;
            self.closed.insert(id, topic);
        } else {
            self.inhibitions.remove_where(|(topic, _)| *topic == id);
        }
        true
    }

    /// Deletes a topic and its states. Returns false for an unknown topic.
    pub fn delete(&mut self, topic: &str) -> bool {
        self.inhibitions.remove_where(|(source_topic, _)| **source_topic == *topic);
        self.copies.retain(|(_, in_topic)| **in_topic != *topic);
        let open = self.open.remove(topic).is_some();
        self.closed.remove(topic).is_some() || open
    }

    /// Deletes the state of an event id.
    pub fn remove(&mut self, topic: &str, id: &str) {
        self.inhibitions.set(&(topic.into(), id.into()), None);
        self.copies.remove(&(id.into(), topic.into()));
        let Some(topic) = self.open.get_mut(topic).or_else(|| self.closed.get_mut(topic)) else {
            return;
        };
        topic.remove(id);
    }

    /// Level and time of an event id in an open or closed topic.
    pub fn level_of(&self, topic: &str, id: &str) -> Option<(Level, Time)> {
        let topic = self.open.get(topic).or_else(|| self.closed.get(topic))?;
        topic.states.get(id).map(|entry| (entry.level(), entry.time()))
    }

    /// True if the event has the level and the task of the state of its id. An unknown id counts as
    /// OK.
    pub fn is_repeat(&self, event: &Event) -> bool {
        let Body { level, data, .. } = &*event.body;
        match self.open.get(&event.topic).and_then(|topic| topic.states.get(event.body.key())) {
            Some(Entry::Event(last)) => {
                last.body.level == *level && last.body.data.task == data.task
            }
            Some(Entry::Restored(state)) => state.level == *level && state.origin.task == data.task,
            None => *level == Level::Ok,
        }
    }

    /// The state of an event id in an open or closed topic.
    pub fn stored(&self, topic: &str, id: &str) -> Option<EventState> {
        let topic = self.open.get(topic).or_else(|| self.closed.get(topic))?;
        topic.states.get(id).map(Entry::state)
    }

    /// True if the state of an id has come as an event, and so has passed the handlers.
    pub fn was_collected(&self, topic: &str, id: &str) -> bool {
        matches!(self.any(topic).and_then(|topic| topic.states.get(id)), Some(Entry::Event(_)))
    }

    /// The state of an event id in an open or closed topic as an event. `position` is that of the
    /// state.
    pub fn last_event(&self, topic: &Str, id: &Str, position: Position) -> Option<Arc<Event>> {
        let states = &self.open.get(topic).or_else(|| self.closed.get(topic))?.states;
        Some(match states.get(id)? {
            Entry::Event(event) => Arc::clone(event),
            Entry::Restored(state) => Arc::new(Event::from_state(
                topic.clone(),
                id.clone(),
                position,
                EventState::clone(state),
            )),
        })
    }

    /// An open topic.
    pub fn topic(&self, id: &str) -> Option<TopicStatus> {
        self.open.get_key_value(id).map(|(id, topic)| topic.status(id))
    }

    /// The ids of all open topics, sorted.
    pub fn names(&self) -> impl Iterator<Item = &Str> {
        self.open.keys()
    }

    /// The ids of all anonymous topics, open or closed.
    pub fn anonymous(&self) -> impl Iterator<Item = &Str> {
        self.open.keys().chain(self.closed.keys()).filter(|id| AnonymousTopic::is(id))
    }

    /// The anonymous topics of a task, open or closed.
    pub fn anonymous_of<'a>(&'a self, task: &'a str) -> impl Iterator<Item = &'a Str> {
        let first = Source::for_node(None, task, "").name().clone();
        [&self.open, &self.closed].into_iter().flat_map(move |topics| {
            let names = topics.range(first.clone()..).map(|(name, _)| name);
            names.take_while(move |name| AnonymousTopic::task_of(name) == Some(task))
        })
    }

    /// Topics whose id matches and whose level is at least `min`.
    pub fn list<'a>(
        &'a self,
        pattern: &'a Glob,
        min: Level,
    ) -> impl Iterator<Item = TopicStatus> + 'a {
        self.open
            .iter()
            .filter(move |(id, topic)| topic.level() >= min && pattern.matches(id))
            .map(|(id, topic)| topic.status(id))
    }

    /// The states of at least level `min` in an open topic, each with the ID that users see.
    pub fn events(&self, topic: &str, min: Level) -> Option<Vec<(Str, EventState)>> {
        let states = self.open.get(topic)?.states.iter().filter(|(_, entry)| entry.level() >= min);
        let mut states: Vec<_> = states.collect();
        states.sort_by_key(|(key, _)| *key);
        Some(states.into_iter().map(|(key, entry)| (id_in(key), entry.state())).collect())
    }

    /// The worst state with the ID that users see, in an open topic.
    pub fn event(&self, topic: &str, id: &str) -> Option<EventState> {
        let states = self.open.get(topic)?.with_id(id).map(|(_, entry)| entry);
        states.max_by_key(|entry| (entry.level(), entry.time())).map(Entry::state)
    }

    /// The number of further states that a topic can store.
    pub fn room(&self, topic: &str) -> usize {
        self.limits.states.saturating_sub(self.any(topic).map_or(0, |topic| topic.states.len()))
    }

    /// The number of events that were not stored because their topic was full.
    pub fn overflowed(&self) -> u64 {
        self.overflowed
    }

    /// The number of OK states that were forgotten because their topic had too many.
    pub fn forgotten(&self) -> u64 {
        self.forgotten
    }

    /// Returns an open topic. Reopens or creates it if necessary.
    fn open_topic(&mut self, id: &Str) -> &mut Topic {
        self.open.entry(id.clone()).or_insert_with(|| self.closed.remove(id).unwrap_or_default())
    }
}

impl Topic {
    fn level(&self) -> Level {
        Level::ALL[self.levels.iter().rposition(|count| *count > 0).unwrap_or(0)]
    }

    fn status(&self, id: &Str) -> TopicStatus {
        TopicStatus { id: id.clone(), level: self.level(), collected: self.collected }
    }

    /// Returns the number of OK states that were forgotten, or `None` if the topic is full.
    fn put(&mut self, id: Str, entry: Entry, limits: Limits) -> Option<usize> {
        let level = entry.level();
        if let Some(known) = self.states.get_mut(&id) {
            self.levels[known.level() as usize] -= 1;
            *known = entry;
        } else {
            if self.states.len() >= limits.states {
                return None;
            }
            self.index_key(&id);
            self.states.insert(id, entry);
        }
        self.levels[level as usize] += 1;
        let has_too_many_ok = self.levels[Level::Ok as usize] > limits.ok;
        Some(if has_too_many_ok { self.forget_ok(limits.ok / 2) } else { 0 })
    }

    /// Forgets all OK states except the `keep` newest. Returns their number.
    fn forget_ok(&mut self, keep: usize) -> usize {
        if self.levels[Level::Ok as usize] <= keep {
            return 0;
        }
        let ok = self.states.iter().filter(|(_, entry)| entry.level() == Level::Ok);
        let mut ok: Vec<(Time, Str)> = ok.map(|(id, entry)| (entry.time(), id.clone())).collect();
        ok.sort_unstable();
        ok.truncate(ok.len().saturating_sub(keep));
        for (_, id) in &ok {
            self.remove(id);
        }
        ok.len()
    }
}

/// The ID that users see of the alert with this key.
fn id_in(key: &Str) -> Str {
    match split_key(key) {
        (_, "") => key.clone(),
        (id, _) => id.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::event;

    fn collect(topics: &mut Topics, topic: &str, id: &str, level: Level, at: i64) -> Level {
        topics.collect(event(topic, id, level, at)).event.previous
    }

    #[test]
    fn a_topic_remembers_the_last_state_of_each_event() {
        let mut topics = Topics::new(true);
        let topics = &mut topics;
        assert_eq!(collect(topics, "t", "a", Level::Critical, 1), Level::Ok);
        assert_eq!(collect(topics, "t", "b", Level::Info, 1), Level::Ok);
        assert_eq!(collect(topics, "t", "a", Level::Ok, 2), Level::Critical);
        assert_eq!(collect(topics, "t", "a", Level::Ok, 3), Level::Ok);
        let status = topics.topic("t").expect("known");
        assert_eq!((status.level, status.collected), (Level::Info, 4));
        let ids = |min| {
            let events = topics.events("t", min).expect("known");
            events.into_iter().map(|(id, _)| id.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(ids(Level::Ok), ["a", "b"]);
        assert_eq!(ids(Level::Info), ["b"]);
        assert!(topics.events("none", Level::Ok).is_none());
    }

    #[test]
    fn lists_follow_pattern_and_level() {
        let mut topics = Topics::new(true);
        collect(&mut topics, "vent:north", "x", Level::Warning, 1);
        collect(&mut topics, "furnace", "x", Level::Ok, 1);
        topics.touch(&"empty".into());
        for (pattern, min, ids) in [
            ("", Level::Ok, vec!["empty", "furnace", "vent:north"]),
            ("f*", Level::Ok, vec!["furnace"]),
            ("*", Level::Info, vec!["vent:north"]),
        ] {
            let glob = Glob::parse(pattern).expect("valid");
            let found: Vec<_> = topics.list(&glob, min).map(|t| t.id.to_string()).collect();
            assert_eq!(found, ids);
        }
    }

    #[test]
    fn a_closed_topic_comes_back_with_its_states_and_no_count() {
        for persist in [true, false] {
            let mut topics = Topics::new(persist);
            collect(&mut topics, "main:al:alert2", "a", Level::Critical, 1);
            collect(&mut topics, "main:al:alert2", "b", Level::Ok, 1);
            assert!(topics.close("main:al:alert2"));
            assert!(!topics.close("main:al:alert2"));
            assert!(topics.topic("main:al:alert2").is_none());
            let level = topics.level_of("main:al:alert2", "a").map(|(level, _)| level);
            assert_eq!(level, persist.then_some(Level::Critical));
            let previous = collect(&mut topics, "main:al:alert2", "b", Level::Info, 2);
            assert_eq!(previous, Level::Ok);
            let status = topics.topic("main:al:alert2").expect("reopened");
            assert_eq!(status.collected, 1);
            assert_eq!(status.level, if persist { Level::Critical } else { Level::Info });
            assert!(topics.delete("main:al:alert2"));
            assert!(topics.level_of("main:al:alert2", "a").is_none());
        }
    }

    #[test]
    fn ok_states_are_bounded_and_the_newest_stay() {
        let mut topics = Topics::new(true);
        collect(&mut topics, "t", "bad", Level::Critical, 0);
        for n in 0..=MAX_OK_STATES {
            collect(&mut topics, "t", &format!("id{n}"), Level::Ok, n as i64);
        }
        let events = topics.events("t", Level::Ok).expect("known");
        assert_eq!(events.len(), 1 + MAX_OK_STATES / 2);
        assert!(topics.event("t", "bad").is_some());
        assert!(topics.event("t", "id0").is_none());
        assert!(topics.event("t", &format!("id{MAX_OK_STATES}")).is_some());
        assert_eq!(topics.forgotten(), 1 + MAX_OK_STATES as u64 / 2);
    }

    #[test]
    fn events_of_further_ids_are_handled_but_not_remembered_by_a_full_topic() {
        let mut topics = Topics::new(true).within(2);
        let mut remembered = |id, level| {
            let collected = topics.collect(event("t", id, level, 1));
            (collected.remembered, topics.overflowed())
        };
        assert_eq!(remembered("a", Level::Critical), (true, 0));
        assert_eq!(remembered("b", Level::Critical), (true, 0));
        assert_eq!(remembered("c", Level::Critical), (false, 1));
        assert_eq!(remembered("b", Level::Info), (true, 1), "known ones go on");
        let state = topics.event("t", "a").expect("known");
        assert!(!topics.restore(&"t".into(), "d".into(), state.clone()));
        assert!(topics.restore(&"other".into(), "d".into(), state), "each topic for itself");
        assert_eq!(topics.overflowed(), 2);
    }
}
