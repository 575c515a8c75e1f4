//! The firing alerts that `publish` handlers have copied to other topics.
//!
//! A copy must end with its alert, even if its handler has been deleted since, or doesn't match the
//! recovery.

use model::Str;

use super::{Entry, Topics};
use crate::{Body, Level};

impl Topics {
    /// The topics in which a published copy of this alert is firing.
    pub fn topics_with_copy(&self, body: &Body) -> impl Iterator<Item = &Str> {
        let key = body.key();
        let from = (key.clone(), Str::default());
        let copies = self.copies.range(from..).take_while(move |(known, _)| known == key);
        copies.map(|(_, topic)| topic).filter(move |topic| {
            let entry = self.any(topic).and_then(|topic| topic.states.get(key));
            entry.is_some_and(|entry| *entry.raised_by().1 == body.source)
        })
    }

    /// The topic and the key of each published copy that is firing.
    pub fn copies(&self) -> impl Iterator<Item = (&Str, &Str)> {
        self.copies.iter().map(|(key, topic)| (topic, key))
    }

    /// True if this alert's own node has raised it in a topic.
    pub fn has_original(&self, topic: &str, body: &Body) -> bool {
        let entry = self.any(topic).and_then(|topic| topic.states.get(body.key()));
        entry.is_some_and(|entry| entry.hops() == 0 && *entry.raised_by().1 == body.source)
    }

    /// Call this after the state of a key was set or removed.
    pub(super) fn index_copy(&mut self, topic: &Str, key: &Str) {
        let entry = self.any(topic).and_then(|topic| topic.states.get(key));
        if entry.is_some_and(|entry| entry.hops() > 0 && entry.level() != Level::Ok) {
            self.copies.insert((key.clone(), topic.clone()));
        } else if !self.copies.is_empty() {
            self.copies.remove(&(key.clone(), topic.clone()));
        }
    }
}

impl Entry {
    fn hops(&self) -> u8 {
        match self {
            Self::Event(event) => event.hops,
            Self::Restored(state) => state.origin.hops,
        }
    }
}
