//! The alerts that are currently firing, across all topics.

use std::cmp::Reverse;
use std::sync::Arc;

use model::{Str, Time};

use super::{Entry, Topics};
use crate::{Event, EventState, Level};

/// The event ids that are not OK.
#[derive(Clone, Debug, Default)]
pub struct Firing {
    /// The counts for INFO, WARNING and CRITICAL, excluding silenced alerts.
    pub levels: [usize; 3],
    pub silenced: usize,
    /// The number of alerts that match the filter.
    pub found: usize,
    /// The first matching alerts: highest level and newest first, silenced ones last.
    pub shown: Vec<FiringEvent>,
}

/// An event id that is not OK.
#[derive(Clone, Debug)]
pub struct FiringEvent {
    pub topic: Str,
    pub id: Str,
    pub state: EventState,
    /// `None` if only the state is known, for example after a restart.
    pub event: Option<Arc<Event>>,
}

/// A firing alert, as a filter sees it.
#[derive(Clone, Copy, Debug)]
pub struct FiringEntry<'a> {
    pub topic: &'a str,
    pub id: &'a str,
    pub level: Level,
    pub message: &'a str,
    /// `None` if only the state is known.
    pub event: Option<&'a Event>,
}

impl FiringEvent {
    /// The event time at which it started firing.
    pub fn since(&self) -> Time {
        self.state.time.minus(self.state.duration)
    }
}

impl Entry {
    fn since(&self) -> Time {
        match self {
            Self::Event(event) => event.body.time.minus(event.body.duration),
            Self::Restored(state) => state.time.minus(state.duration),
        }
    }

    fn message(&self) -> &str {
        match self {
            Self::Event(event) => &event.body.message,
            Self::Restored(state) => &state.message,
        }
    }
}

impl Topics {
    /// The events of all firing alerts, except those that were restored.
    pub(crate) fn firing_events(&self) -> impl Iterator<Item = &Event> {
        let states = self.open.values().flat_map(|topic| topic.states.values());
        states.filter_map(|entry| match entry {
            Entry::Event(event) if event.body.level > Level::Ok => Some(&**event),
            _ => None,
        })
    }

    /// Counts the firing alerts in open topics, and returns at most `limit` of them.
    pub fn firing(
        &self,
        limit: usize,
        is_silenced: impl Fn(&Event) -> bool,
        is_wanted: impl Fn(FiringEntry<'_>) -> bool,
    ) -> Firing {
        let mut firing = Firing::default();
        let mut found = Vec::new();
        for (name, topic) in self.open.iter().filter(|(_, topic)| topic.level() > Level::Ok) {
            for (id, entry) in topic.states.iter().filter(|(_, entry)| entry.level() > Level::Ok) {
                let (level, message) = (entry.level(), entry.message());
                let event = if let Entry::Event(event) = entry { Some(&**event) } else { None };
                let silenced = event.is_some_and(&is_silenced);
                if silenced {
                    firing.silenced += 1;
                } else {
                    firing.levels[level as usize - 1] += 1;
                }
                if is_wanted(FiringEntry { topic: name, id, level, message, event }) {
                    let order = (silenced, Reverse(level), Reverse(entry.since()), name, id);
                    found.push((order, entry));
                }
            }
        }
        firing.found = found.len();
        if found.len() > limit {
            found.select_nth_unstable_by_key(limit, |(order, _)| *order);
            found.truncate(limit);
        }
        found.sort_unstable_by_key(|(order, _)| *order);
        let shown = found.into_iter().map(|((_, _, _, topic, id), entry)| FiringEvent {
            topic: topic.clone(),
            id: id.clone(),
            state: entry.state(),
            event: if let Entry::Event(event) = entry { Some(event.clone()) } else { None },
        });
        firing.shown = shown.collect();
        firing
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::tests::event;

    #[test]
    fn the_worst_come_first_and_silenced_ones_last() {
        let mut topics = Topics::new(true);
        for (topic, id, level, at) in [
            ("a", "fine", Level::Ok, 9),
            ("a", "old", Level::Warning, 1),
            ("a", "new", Level::Warning, 2),
            ("north", "worst", Level::Critical, 1),
            ("north", "least", Level::Info, 3),
            ("closed", "gone", Level::Critical, 3),
        ] {
            topics.collect(event(topic, id, level, at));
        }
        topics.close("closed");
        let look = |limit, part: &str| {
            let is_wanted = |it: FiringEntry<'_>| it.id.contains(part) || it.topic.contains(part);
            let firing = topics.firing(limit, |event| &*event.body.id == "new", is_wanted);
            assert_eq!((firing.levels, firing.silenced), ([1, 1, 1], 1), "all are counted");
            let ids = firing.shown.iter().map(|shown| shown.id.to_string());
            (firing.found, ids.collect::<Vec<_>>().join(" "))
        };
        assert_eq!(look(9, ""), (4, "worst old least new".to_owned()));
        assert_eq!(look(2, ""), (4, "worst old".to_owned()));
        assert_eq!(look(0, ""), (4, String::new()));
        assert_eq!(look(9, "ol"), (1, "old".to_owned()));
        assert_eq!(look(9, "north"), (2, "worst least".to_owned()), "by topic");
    }
}
