//! Finds the alerts that have one ID, and chooses the [key](crate::join_key) of a new event.

use model::Str;

use super::{Entry, EventState, Topic, Topics};
use crate::{Body, CurrentAlert, DefaultId, Level, Source, join_key, split_key};

/// What other rules mean for the key of an alert that begins under a default ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rivalry {
    /// No other rule is known to have the ID. It's the key, unless an alert is firing under it.
    Alone,
    /// Another rule can have the ID, so the key names the rule.
    Contested,
    /// Some member doesn't know keys yet, so the ID is the key in any case.
    Ignored,
}

impl Topics {
    /// Gives the event of a task its key: that of the alert which it continues, or else a new one.
    /// Returns `None` if that is its ID.
    pub fn key_for(
        &self,
        topic: &str,
        body: &Body,
        rivalry: impl FnOnce(&DefaultId) -> Rivalry,
    ) -> Option<Str> {
        let topic = self.any(topic);
        let id = &body.id;
        let Some(rule) = &body.default_id else {
            // An edit may have given the rule an explicit ID with the same text.
            let topic = topic?;
            let is_continued = |key: &&Str| {
                let entry = &topic.states[*key];
                entry.level() != Level::Ok && *entry.raised_by().1 == body.source
            };
            return topic.keys_with_rule.get(id)?.iter().find(is_continued).cloned();
        };

        // The alert may have ended already, on a member that is ahead of this one.
        let last = topic.and_then(|topic| topic.state_of(id, rule));
        let is_continued = |(_, last): &(&Str, &Entry)| {
            last.level() != Level::Ok || body.level == Level::Ok || body.time <= last.time()
        };
        if let Some((key, _)) = last.filter(is_continued) {
            return (key != id).then(|| key.clone());
        }

        let is_taken = |key: &Str| {
            let entry = topic.and_then(|topic| topic.states.get(key));
            entry.is_some_and(|entry| entry.level() != Level::Ok)
        };
        match rivalry(rule) {
            Rivalry::Ignored => return None,
            Rivalry::Alone if !is_taken(id) => return None,
            Rivalry::Alone | Rivalry::Contested => {}
        }
        // After an edit, the alert of another node may be firing under this node's name.
        let names = std::iter::successors(Some(rule.name()), |name| Some(format!("{name}+")));
        names.map(|name| join_key(id, &name)).find(|key| !is_taken(key))
    }

    /// The key of the state that a rule has under its default ID, in an open or closed topic.
    pub fn key_of_rule(&self, topic: &str, id: &str, rule: &DefaultId) -> Option<&Str> {
        self.any(topic)?.state_of(id, rule).map(|(key, _)| key)
    }

    /// The state that an alert node has under an ID. `rule` is `None` unless that is a default ID.
    pub fn state_of_rule(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&DefaultId>,
    ) -> Option<EventState> {
        match rule {
            Some(rule) => self.stored(topic, self.key_of_rule(topic, id, rule)?),
            None => self.stored(topic, id),
        }
    }

    /// The alerts with an ID in an open or closed topic.
    pub fn alerts_with_id(&self, topic: &str, id: &str) -> Vec<CurrentAlert> {
        let states = self.any(topic).into_iter().flat_map(|found| found.with_id(id));
        states.filter_map(|(key, _)| self.alert(topic, key)).collect()
    }

    pub(super) fn any(&self, topic: &str) -> Option<&Topic> {
        self.open.get(topic).or_else(|| self.closed.get(topic))
    }
}

impl Topic {
    /// The states with an ID, in the order of their keys.
    pub(super) fn with_id(&self, id: &str) -> impl Iterator<Item = (&Str, &Entry)> + use<'_> {
        let others = self.keys_with_rule.get(id).into_iter().flatten();
        let others = others.map(|key| (key, &self.states[key]));
        self.states.get_key_value(id).into_iter().chain(others)
    }

    /// A rule's firing state with an ID, or else its newest one.
    fn state_of(&self, id: &str, rule: &DefaultId) -> Option<(&Str, &Entry)> {
        let own = self.with_id(id).filter(|(key, entry)| match entry.raised_by() {
            // Only its key can tell whose recovery it is, if its texts have been forgotten.
            (task, _) if task.is_empty() && ***key != *id => **key == rule.key(id),
            (task, source) => rule.owns(task, source),
        });
        // Two firing states are taken in the same order on all members.
        own.max_by_key(|(_, entry)| match entry.level() {
            Level::Ok => (false, Some(entry.time())),
            _ => (true, None),
        })
    }

    /// Call this when a state has been added under a new key.
    pub(super) fn index_key(&mut self, key: &Str) {
        let (id, rule) = split_key(key);
        if !rule.is_empty() {
            let keys = self.keys_with_rule.entry(id.into()).or_default();
            keys.reserve_exact(1);
            keys.insert(keys.partition_point(|known| known < key), key.clone());
        }
    }

    pub(super) fn remove(&mut self, key: &str) {
        let Some(entry) = self.states.remove(key) else { return };
        self.levels[entry.level() as usize] -= 1;
        let (id, _) = split_key(key);
        if let Some(keys) = self.keys_with_rule.get_mut(id) {
            keys.retain(|known| **known != *key);
            if keys.is_empty() {
                self.keys_with_rule.remove(id);
            }
        }
    }
}

impl Entry {
    pub(super) fn raised_by(&self) -> (&Str, &Source) {
        match self {
            Self::Event(event) => (&event.body.data.task, &event.body.source),
            Self::Restored(state) => (&state.origin.task, &state.origin.source),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::Rivalry::{Alone, Contested, Ignored};
    use super::*;
    use crate::Level::{Critical, Ok, Warning};
    use crate::sample::event;

    /// Raises an event of `TASK` or `TASK:NODE`, and returns the rule in its key.
    fn raise(topics: &mut Topics, rule: &str, level: Level, at: i64, rivalry: Rivalry) -> String {
        let (task, node) = rule.split_once(':').unzip();
        let task = task.unwrap_or(rule);
        let mut event = event("t", "disk", level, at);
        let body = Arc::make_mut(&mut event.body);
        body.data.task = task.into();
        body.source = Source::for_node(None, task, node.unwrap_or("alert2"));
        let (task, node) = (task.into(), node.map(Str::from));
        body.default_id = Some(Arc::new(DefaultId { task, node, measurement: None, tags: None }));
        body.key_with_rule = topics.key_for("t", body, |_| rivalry);
        topics.collect(event).event.body.rule().to_owned()
    }

    #[test]
    fn an_alert_keeps_its_key_until_it_ends() {
        let mut topics = Topics::new(true);
        for (rule, level, at, rivalry, expect, why) in [
            ("a", Critical, 1, Alone, "", "a single rule uses the ID"),
            ("b", Critical, 2, Alone, "b", "the ID is taken"),
            ("a", Warning, 3, Contested, "", "the incident is open"),
            ("a", Ok, 5, Contested, "", "and is resolved under its key"),
            ("a", Warning, 4, Contested, "", "a member that lags raises the same events"),
            ("a", Ok, 5, Contested, "", "up to the recovery"),
            ("a", Critical, 6, Contested, "a", "the next incident names its rule"),
            ("b", Ok, 7, Ignored, "b", "an older member doesn't orphan an incident"),
            ("b", Critical, 8, Ignored, "", "but new ones have the key that it knows"),
            ("c:alert2", Critical, 9, Contested, "c:alert2", "one of several nodes"),
            ("c:alert4", Critical, 9, Contested, "c:alert4", "and another one"),
        ] {
            assert_eq!(raise(&mut topics, rule, level, at, rivalry), expect, "{why}");
        }
        let firing = topics.alerts_with_id("t", "disk").into_iter().filter(|a| a.level != Ok);
        let tasks: Vec<_> = firing.map(|alert| alert.origin.task.to_string()).collect();
        assert_eq!(tasks, ["b", "a", "c", "c"]);
    }

    #[test]
    fn the_id_stands_for_its_worst_alert_and_forgotten_keys_leave_no_trace() {
        let mut topics = Topics::new(true);
        raise(&mut topics, "a", Critical, 1, Contested);
        raise(&mut topics, "b", Warning, 2, Contested);
        assert_eq!(topics.event("t", "disk").map(|state| state.level), Some(Critical));
        let listed = topics.events("t", Ok).expect("open");
        assert!(listed.iter().map(|(id, _)| &**id).eq(["disk", "disk"]));

        raise(&mut topics, "a", Ok, 3, Contested);
        topics.close("t");
        assert_eq!(topics.alerts_with_id("t", "disk").len(), 1);
        topics.remove("t", &join_key(&"disk".into(), "b"));
        assert!(topics.closed["t"].keys_with_rule.is_empty());
    }
}
