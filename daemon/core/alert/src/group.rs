//! The alerts that one message of a handler with `notify` is about.

mod title;

use std::sync::Arc;

use model::{Duration, Str, Tags, Time};

use crate::{Event, Level};
pub use title::{Title, mentions};

/// The content of a message. The event that carries it has the worst level and the common tags of
/// these alerts.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AlertGroup {
    /// The values of the `group-by` tags. `None` if the handler sends each alert by itself.
    pub key: Option<Tags>,
    pub occasion: Occasion,
    /// True if the handler has its own template for the message.
    pub has_own_message: bool,
    /// The firing alerts, the worst [trouble](GroupedAlert::trouble) first, and then those that
    /// have ended since the last message.
    pub alerts: Vec<GroupedAlert>,
}

/// Why a message is sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Occasion {
    /// An alert has begun or ended, or has another level.
    #[default]
    Change,
    /// Nothing has changed since the last message.
    Reminder,
    /// No one has acknowledged an alert within this time, the handler's `after`.
    Escalation(Duration),
}

#[derive(Clone, Debug, PartialEq)]
pub struct GroupedAlert {
    /// The alert's current state. `previous` is its level in the last message.
    pub event: Arc<Event>,
    /// True if the alert came and went before any message could report it.
    pub was_missed: bool,
    /// True if the alert is still firing, but the handler's `match` no longer selects it, so the
    /// message shows it as OK.
    pub has_left: bool,
    /// True if only `keepFor` holds the alert at this level.
    pub is_recovering: bool,
    /// The time of the data behind its text, if that text is not current.
    pub text_from: Option<Time>,
    /// Who has acknowledged the alert.
    pub acknowledged_by: Option<Str>,
}

impl GroupedAlert {
    /// An alert about which there is nothing to add.
    pub fn new(event: Arc<Event>) -> Self {
        Self {
            event,
            was_missed: false,
            has_left: false,
            is_recovering: false,
            text_from: None,
            acknowledged_by: None,
        }
    }

    /// The level that its text is about. If the receiver already has a level that only `keepFor`
    /// holds, that is the lower level that its conditions give.
    pub fn trouble(&self) -> Level {
        let Event { body, previous, .. } = &*self.event;
        if self.is_recovering && *previous == body.level { body.true_level() } else { body.level }
    }

    /// True if it is still firing, but none of its conditions is true.
    pub fn is_repaired(&self) -> bool {
        self.trouble() == Level::Ok && self.event.body.level != Level::Ok
    }
}

impl AlertGroup {
    /// `dc=north,switch=a`. A comma in a value is escaped, so that different keys get different
    /// texts.
    pub fn describe_key(key: &Tags) -> String {
        let pairs: Vec<String> = key
            .iter()
            .map(|(name, value)| {
                format!("{name}={}", value.replace('\\', r"\\").replace(',', r"\,"))
            })
            .collect();
        pairs.join(",")
    }

    /// The highest level of its alerts.
    pub fn level(&self) -> Level {
        self.alerts.iter().map(|alert| alert.event.body.level).max().unwrap_or_default()
    }

    pub fn firing(&self) -> impl Iterator<Item = &GroupedAlert> + Clone {
        self.alerts.iter().filter(|alert| alert.event.body.level != Level::Ok)
    }
}
