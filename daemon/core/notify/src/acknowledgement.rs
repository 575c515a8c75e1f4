//! Acknowledgements: someone is handling an alert, so it needs no reminder and no escalation.

use std::collections::BTreeMap;

use alert::{Body, CurrentAlert, Event, Level, Topics};
use model::{Str, Time};
use serde::{Deserialize, Serialize};

use crate::silence::time;

/// Someone has acknowledged an alert. This applies to the alert's id in all topics, until the alert
/// ends or gets worse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub alert: Str,
    /// The level that was acknowledged.
    pub level: Level,
    /// The time of the alert's last event when it was acknowledged. An alert with the same id that
    /// begins later is not covered.
    #[serde(with = "time")]
    pub event_time: Time,
    /// When it was acknowledged.
    #[serde(with = "time")]
    pub at: Time,
    pub author: Str,
    #[serde(default)]
    pub comment: Str,
}

impl Acknowledgement {
    /// Acknowledges an id in its current state, without an author. Returns `None` if no topic has
    /// it as firing.
    pub fn for_alert(topics: &Topics, alert: &Str, now: Time) -> Option<Self> {
        let states = topics.names().flat_map(|topic| topics.alerts_with_id(topic, alert));
        let states = states.map(|state| (state.level, state.time));
        let firing: Vec<(Level, Time)> = states.filter(|(level, _)| *level != Level::Ok).collect();
        Some(Self {
            alert: alert.clone(),
            level: firing.iter().map(|(level, _)| *level).max()?,
            event_time: firing.iter().map(|(_, time)| *time).max()?,
            at: now,
            author: Str::default(),
            comment: Str::default(),
        })
    }

    /// True if the alert has neither ended nor got worse since.
    pub fn covers(&self, alert: &CurrentAlert) -> bool {
        self.covers_level(alert.level, alert.time, alert.since, alert.level_since)
    }

    /// An alert that has come back to the acknowledged level may have been worse meanwhile, unless
    /// that level is the highest.
    fn covers_level(&self, level: Level, time: Time, since: Time, level_since: Time) -> bool {
        let was_never_worse = level == Level::Critical || level_since <= self.event_time;
        let is_unchanged = level == self.level && was_never_worse;
        // If the acknowledged event came from a clock that was ahead, the next alert may begin
        // before its time.
        let is_same_alert =
            since <= self.event_time && (since <= self.at || time >= self.event_time);
        level != Level::Ok && is_same_alert && (level < self.level || is_unchanged)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Acknowledgements(BTreeMap<Str, Acknowledgement>);

impl Acknowledgements {
    /// Sets or removes the acknowledgement of an alert id.
    pub fn set(&mut self, alert: &Str, acknowledgement: Option<Acknowledgement>) {
        match acknowledgement {
            Some(acknowledgement) => self.0.insert(alert.clone(), acknowledgement),
            None => self.0.remove(alert),
        };
    }

    /// The acknowledgement of an id, whether or not it still applies.
    pub fn get(&self, alert: &str) -> Option<&Acknowledgement> {
        self.0.get(alert)
    }

    /// The acknowledgement that applies to an alert in this state.
    pub fn covering(&self, event: &Event) -> Option<&Acknowledgement> {
        let Body { id, level, time, duration, .. } = &*event.body;
        self.get(id).filter(|acknowledgement| {
            acknowledgement.covers_level(
                *level,
                *time,
                time.minus(*duration),
                event.level_since.unwrap_or(*time),
            )
        })
    }

    pub fn iter(&self) -> impl Iterator<Item = &Acknowledgement> {
        self.0.values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_acknowledgement_of_an_event_from_the_future_does_not_cover_the_next_alert() {
        let acknowledgement = Acknowledgement {
            alert: "a".into(),
            level: Level::Critical,
            event_time: Time(70),
            at: Time(10),
            author: Str::default(),
            comment: Str::default(),
        };
        for (case, time, since, expect) in [
            ("the same event", 70, 70, true),
            ("a later one by the same clock", 80, 70, true),
            ("the clock was corrected", 20, 5, true),
            ("the next alert, by the corrected clock", 25, 20, false),
            ("the next alert, by the same clock", 90, 90, false),
        ] {
            let covers =
                acknowledgement.covers_level(Level::Critical, Time(time), Time(since), Time(since));
            assert_eq!(covers, expect, "{case}");
        }
    }
}
