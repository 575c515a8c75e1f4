//! The levels of alerts as the topics have them. Tasks compare these with their own levels, and
//! report each lasting difference as a [`Correction`].

use std::ops::Range;
use std::sync::Arc;

use model::Str;
use rustc_hash::FxHashMap;

use super::{Entry, Topics};
use crate::{Body, Level, Source, split_key};

/// The alerts that were firing at one moment, by the node that raised them.
#[derive(Debug, Default)]
pub struct TopicLevels {
    by_source: FxHashMap<Source, Vec<NodeLevels>>,
    /// True if there are no other members, so that this one has raised all of these alerts.
    pub are_all_own: bool,
}

/// The alerts of one node in one topic.
///
/// The texts are copied. Sharing them would write to two reference counts per alert, all over the
/// heap, and that takes much longer.
#[derive(Debug)]
struct NodeLevels {
    topic: Str,
    /// The id and the group of each alert, one after the other.
    texts: String,
    /// For each alert: where its id and its group are in `texts`, and its level.
    alerts: Vec<(Range<usize>, Range<usize>, Level)>,
}

/// An alert that is firing in one topic.
#[derive(Debug)]
pub struct TopicLevel<'a> {
    pub id: &'a str,
    /// The id of the group that raised it.
    pub group: &'a str,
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
    /// The alerts of one node in one topic, in no particular order.
    pub fn for_source(&self, source: &Source, topic: &str) -> Vec<TopicLevel<'_>> {
        let mut topics = self.by_source.get(source).into_iter().flatten();
        let Some(found) = topics.find(|node| *node.topic == *topic) else { return Vec::new() };
        let alerts = found.alerts.iter().cloned().map(|(id, group, level)| TopicLevel {
            id: &found.texts[id],
            group: &found.texts[group],
            level,
        });
        alerts.collect()
    }
}

impl NodeLevels {
    fn new(topic: &Str) -> Self {
        Self { topic: topic.clone(), texts: String::new(), alerts: Vec::new() }
    }

    fn add_text(&mut self, text: &str) -> Range<usize> {
        let start = self.texts.len();
        self.texts.push_str(text);
        start..self.texts.len()
    }
}

impl Topics {
    /// The levels in all open topics.
    pub fn levels(&self) -> TopicLevels {
        let mut levels = TopicLevels::default();
        for (name, topic) in self.open.iter().filter(|(_, topic)| topic.level() > Level::Ok) {
            // This pass does nothing else, so the processor can wait for many events at once.
            let firing = topic.states.iter().filter(|(_, entry)| entry.level() > Level::Ok);
            let firing = firing.map(|(key, entry)| {
                let (source, group) = match entry {
                    Entry::Event(event) => (&event.body.source, &event.body.data.group),
                    Entry::Restored(state) => (&state.origin.source, &state.origin.group),
                };
                (source, TopicLevel { id: split_key(key).0, group, level: entry.level() })
            });
            let firing: Vec<_> = firing.filter(|(source, _)| !source.is_received()).collect();

            let mut by_source = FxHashMap::default();
            for (source, TopicLevel { id, group, level }) in firing {
                let node = by_source.entry(source).or_insert_with(|| NodeLevels::new(name));
                let alert = (node.add_text(id), node.add_text(group), level);
                node.alerts.push(alert);
            }
            #[expect(clippy::iter_over_hash_type, reason = "each source has its own list")]
            for (source, node) in by_source {
                levels.by_source.entry(source.clone()).or_default().push(node);
            }
        }
        levels
    }
}
