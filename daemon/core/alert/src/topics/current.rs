//! The current state of each alert across all topics, without the details, which are costly to
//! render.

use model::{Str, Time};

use super::{Entry, Topics, id_in};
use crate::{EventOrigin, Level, join_key, split_key};

/// The last event of an id in one topic.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CurrentAlert {
    pub topic: Str,
    pub id: Str,
    /// The rule in its [key](join_key), or empty.
    #[serde(default)]
    pub rule: Str,
    pub level: Level,
    /// True if only `keepFor` holds the alert at its level.
    pub is_recovering: bool,
    /// The newest text: that of its reading, or else of its last event.
    pub message: Str,
    /// The event time at which the alert left OK or, if it is OK, at which it recovered.
    pub since: Time,
    /// The event time at which the alert reached its level.
    pub level_since: Time,
    /// The time of its last event.
    pub time: Time,
    pub origin: EventOrigin,
    /// See [`Body::why_ended`](crate::Body::why_ended).
    pub why_ended: Option<Str>,
}

impl CurrentAlert {
    /// True if one of its `.inhibit()` calls applies to the other alert.
    pub fn inhibits(&self, other: &Self) -> bool {
        self.origin.participant().inhibits(other.origin.participant())
    }

    /// Identifies the alert in its topic.
    pub fn key_in_topic(&self) -> Str {
        join_key(&self.id, &self.rule)
    }

    /// Identifies the alert across topics: its source (or else its topic), and its id.
    pub fn key(&self) -> (&Str, &Str) {
        let source = self.origin.source.name();
        (if source.is_empty() { &self.topic } else { source }, &self.id)
    }
}

impl Entry {
    fn current(&self, topic: &Str, key: &Str) -> CurrentAlert {
        let (message, duration, mut origin, why_ended) = match self {
            Self::Event(event) => {
                let body = &event.body;
                (&body.message, body.duration, event.origin(), &body.why_ended)
            }
            Self::Restored(state) => {
                (&state.message, state.duration, state.origin.clone(), &state.why_ended)
            }
        };
        // A received alert has no events but its changes of level, however long it lasts.
        if let Some(reading) = self.reading().filter(|_| origin.source.is_received()) {
            origin.annotations = reading.annotations.clone();
        }
        let level = self.level();
        let time = self.time();
        let message = self.reading().map_or(message, |reading| &reading.message).clone();
        let since = if level == Level::Ok { time } else { time.minus(duration) };
        CurrentAlert {
            topic: topic.clone(),
            id: id_in(key),
            rule: split_key(key).1.into(),
            level,
            is_recovering: self.true_level() < level,
            message,
            since,
            level_since: self.level_since(),
            time,
            origin,
            why_ended: why_ended.clone(),
        }
    }
}

impl Topics {
    /// The alerts of at least level `min` in all open topics, highest level first.
    pub fn alerts(&self, min: Level) -> impl Iterator<Item = CurrentAlert> {
        let levels = Level::ALL.into_iter().rev().filter(move |level| *level >= min);
        levels.flat_map(move |level| {
            let topics =
                self.open.iter().filter(move |(_, topic)| topic.levels[level as usize] > 0);
            topics.flat_map(move |(name, topic)| {
                let states = topic.states.iter().filter(move |(_, entry)| entry.level() == level);
                states.map(move |(id, entry)| entry.current(name, id))
            })
        })
    }

    /// The alerts that are not OK in all topics, open or closed, in no particular order.
    pub fn firing_alerts(&self) -> impl Iterator<Item = CurrentAlert> {
        let topics = self.open.iter().chain(&self.closed);
        topics.filter(|(_, topic)| topic.level() > Level::Ok).flat_map(|(name, topic)| {
            let states = topic.states.iter().filter(|(_, entry)| entry.level() > Level::Ok);
            states.map(move |(id, entry)| entry.current(name, id))
        })
    }

    /// One alert in an open or closed topic.
    pub fn alert(&self, topic: &str, id: &str) -> Option<CurrentAlert> {
        let (name, topic) =
            self.open.get_key_value(topic).or_else(|| self.closed.get_key_value(topic))?;
        topic.states.get_key_value(id).map(|(id, entry)| entry.current(name, id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::event;

    #[test]
    fn the_highest_levels_come_first() {
        let mut topics = Topics::new(true);
        for (topic, id, level) in [
            ("a", "fine", Level::Ok),
            ("a", "warm", Level::Warning),
            ("b", "hot", Level::Critical),
            ("closed", "gone", Level::Critical),
        ] {
            topics.collect(event(topic, id, level, 1));
        }
        topics.close("closed");
        let ids = |min| topics.alerts(min).map(|alert| alert.id.to_string()).collect::<Vec<_>>();
        assert_eq!(ids(Level::Ok), ["hot", "warm", "fine"]);
        assert_eq!(ids(Level::Info), ["hot", "warm"]);
    }

    #[test]
    fn a_restored_alert_keeps_its_task_and_tags() {
        let mut raised = Topics::new(true);
        let mut restored = Topics::new(true);
        let event = raised.collect(event("a", "hot", Level::Critical, 1)).event;
        restored.restore(&event.topic, event.body.id.clone(), event.body.state());
        let alert = restored.alert("a", "hot").expect("restored");
        assert_eq!((&*alert.origin.task, alert.origin.tags.len()), ("al", 1));
        assert_eq!(Some(alert), raised.alert("a", "hot"));
    }
}
