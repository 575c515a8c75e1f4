//! The levels of alerts as the topics have them. Tasks compare these with their own levels, and
//! report each lasting difference as a [`Correction`].

use std::sync::Arc;

use model::Str;
use rustc_hash::FxHashMap;

use super::{Entry, Topics};
use crate::{Body, Level, Source};

/// The alerts that were on at one moment, by the node that raised them.
#[derive(Debug, Default)]
pub struct TopicLevels {
    by_source: FxHashMap<Source, Vec<TopicLevel>>,
    /// True if there are no other members, so that this one has raised all of these alerts.
    pub are_all_own: bool,
}

/// An alert that is on in one topic.
#[derive(Debug)]
pub struct TopicLevel {
    pub topic: Str,
    pub id: Str,
    /// The id of the group that raised it.
    pub group: Str,
    pub level: Level,
}

/// The level that a task has for an alert, while a topic has had another one for some time.
#[derive(Clone, Debug)]
pub struct Correction {
    pub topic: Str,
    /// The event to send. The member gives it a position.
    pub body: Arc<Body>,
    /// True if other members may not get the task's points.
    pub is_fed_locally: bool,
}

impl TopicLevels {
    /// The alerts of one node, in no particular order.
    pub fn of(&self, source: &Source) -> &[TopicLevel] {
        self.by_source.get(source).map_or(&[], Vec::as_slice)
    }
}

impl Topics {
    /// The levels in all open topics.
    pub fn levels(&self) -> TopicLevels {
        let mut levels = TopicLevels::default();
        for (name, topic) in self.open.iter().filter(|(_, topic)| topic.level() > Level::Ok) {
            for (id, entry) in topic.states.iter().filter(|(_, entry)| entry.level() > Level::Ok) {
                let (source, group) = match entry {
                    Entry::Event(event) => (&event.body.source, &event.body.data.group),
                    Entry::Restored(state) => (&state.origin.source, &state.origin.group),
                };
                levels.by_source.entry(source.clone()).or_default().push(TopicLevel {
                    topic: name.clone(),
                    id: id.clone(),
                    group: group.clone(),
                    level: entry.level(),
                });
            }
        }
        levels
    }
}
