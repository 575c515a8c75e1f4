//! Gives a firing alert a newer [`Reading`], without an event.

use std::sync::Arc;

use model::{Duration, Time};

use super::{Entry, Topics};
use crate::{Body, Level, Reading};

/// A stored time that lies further in the future than this does not keep newer readings out.
const MAX_AHEAD: Duration = Duration::from_secs(10);

/// What a refresh has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refreshed {
    /// Only the texts and values.
    Text,
    /// Also the level that the conditions give, which decides whether messages are due.
    TrueLevel,
}

impl Topics {
    /// Takes the reading in the body of a refresh. Returns `None` if the topic does not have that
    /// alert at that level, or has newer data.
    pub fn refresh(&mut self, now: Time, topic: &str, body: &Body) -> Option<Refreshed> {
        let new = body.reading.as_ref()?;
        let entry = self.entry_mut(topic, body.key())?;
        let (source, group) = match &*entry {
            Entry::Event(event) => (&event.body.source, &event.body.data.group),
            Entry::Restored(state) => (&state.origin.source, &state.origin.group),
        };
        let is_same_alert =
            entry.level() == body.level && *source == body.source && *group == body.data.group;
        let old = entry.reading();
        let read_at = old.map_or(entry.time(), |old| old.time);
        let is_outdated = new.time < read_at && read_at <= now.plus(MAX_AHEAD);
        if !is_same_alert || is_outdated {
            return None;
        }

        let last_change = old.and_then(|old| old.changed_at);
        let (changed_at, refreshed) = if new.level == entry.true_level() {
            (last_change, Refreshed::Text)
        } else {
            let after_last = last_change.map(|at| at.plus(Duration(1)));
            (after_last.max(Some(new.time)), Refreshed::TrueLevel)
        };
        entry.set_reading(Arc::new(Reading { changed_at, ..Reading::clone(new) }));
        Some(refreshed)
    }

    /// Replaces the reading of an alert by that of another member.
    pub fn set_reading(&mut self, topic: &str, id: &str, reading: Arc<Reading>) {
        if let Some(entry) = self.entry_mut(topic, id) {
            entry.set_reading(reading);
        }
    }

    /// The reading of an alert in an open or closed topic, if it has one.
    pub fn reading(&self, topic: &str, id: &str) -> Option<Arc<Reading>> {
        let topic = self.open.get(topic).or_else(|| self.closed.get(topic))?;
        topic.states.get(id)?.reading().cloned()
    }

    fn entry_mut(&mut self, topic: &str, id: &str) -> Option<&mut Entry> {
        self.open.get_mut(topic).or_else(|| self.closed.get_mut(topic))?.states.get_mut(id)
    }
}

impl Entry {
    pub(super) fn reading(&self) -> Option<&Arc<Reading>> {
        match self {
            Self::Event(event) => event.body.reading.as_ref(),
            Self::Restored(state) => state.reading.as_ref(),
        }
    }

    pub(super) fn true_level(&self) -> Level {
        self.reading().map_or(self.level(), |reading| reading.level)
    }

    fn set_reading(&mut self, reading: Arc<Reading>) {
        match self {
            Self::Event(event) => *event = Arc::new(event.with_reading(reading)),
            Self::Restored(state) => state.reading = Some(reading),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Level::{Critical, Ok, Warning};
    use crate::sample::{event, refresh};

    #[test]
    fn a_refresh_changes_the_text_of_its_own_alert_but_not_its_event() {
        let now = Time(1_000_000_000_000);
        let mut topics = Topics::new(true);
        topics.collect(event("t", "a", Critical, 100));
        // The alert's level, the true level and the time of each refresh, and its effect.
        for (level, true_level, at, expect) in [
            (Critical, Critical, 99, None),
            (Warning, Ok, 110, None),
            (Critical, Critical, 160, Some(Refreshed::Text)),
            (Critical, Ok, 150, None),
            (Critical, Ok, 170, Some(Refreshed::TrueLevel)),
            (Critical, Ok, 5_000, Some(Refreshed::Text)),
            (Critical, Warning, 180, Some(Refreshed::TrueLevel)),
        ] {
            let body = refresh("t", "a", level, true_level, at).body;
            assert_eq!(topics.refresh(now, "t", &body), expect, "at {at}");
        }
        let alert = topics.alert("t", "a").expect("firing");
        assert_eq!((&*alert.message, alert.is_recovering), ("WARNING at 180", true));
        let state = topics.event("t", "a").expect("firing");
        assert_eq!(state.message, event("t", "a", Critical, 100).body.message);
        assert_eq!(topics.topic("t").map(|topic| topic.collected), Some(1));
    }
}
