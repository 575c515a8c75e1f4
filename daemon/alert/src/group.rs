//! The alerts that one message of a handler with `notify` is about.

use std::fmt::Write as _;
use std::sync::Arc;

use model::{Str, Tags};

use crate::{Event, Level};

/// The content of a message. The event that carries it has the worst level and the common tags of
/// these alerts.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AlertGroup {
    /// The values of the `group-by` tags. `None` if the handler sends each alert by itself.
    pub key: Option<Tags>,
    /// True if nothing has changed since the last message.
    pub is_reminder: bool,
    /// True if the handler has its own template for the message.
    pub has_own_message: bool,
    /// The alerts that are on, the worst first, and then those that have ended since the last
    /// message.
    pub alerts: Vec<GroupedAlert>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct GroupedAlert {
    /// The alert's current state. `previous` is its level in the last message.
    pub event: Arc<Event>,
    /// True if the alert came and went before any message could report it.
    pub was_missed: bool,
    /// True if the alert is still on, but the handler's `match` no longer takes it, so the message
    /// shows it as OK.
    pub has_left: bool,
    /// Who has acknowledged the alert.
    pub acknowledged_by: Option<Str>,
}

impl AlertGroup {
    /// The subject line: `40 alerts for switch=a (2 more have ended)`, or the first line of the
    /// group's only alert. Returns `None` for an alert that is sent by itself.
    pub fn subject(&self) -> Option<String> {
        let key = self.key.as_ref()?;
        if let Some(line) = self.only_message().and_then(|message| message.lines().next()) {
            return Some(line.to_owned());
        }
        let firing = self.firing().count();
        let ended = self.alerts.len() - firing;
        let count = if firing > 0 { firing } else { ended };
        let mut text = format!("{count} alert{}", if count == 1 { "" } else { "s" });
        if !key.is_empty() {
            let _ = write!(text, " for {}", Self::describe_key(key));
        }
        let change = match (self.alerts.iter().any(|alert| alert.has_left), ended) {
            (false, 1) => "has ended",
            (false, _) => "have ended",
            (true, 1) => "no longer belongs here",
            (true, _) => "no longer belong here",
        };
        Some(match (firing, ended) {
            (_, 0) => text,
            (0, _) => format!("{text} {change}"),
            _ => format!("{text} ({ended} more {change})"),
        })
    }

    /// The message of its alert, if it has only one.
    pub fn only_message(&self) -> Option<&str> {
        let [alert] = &self.alerts[..] else { return None };
        Some(alert.event.body.message.trim()).filter(|message| !message.is_empty())
    }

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

    pub fn firing(&self) -> impl Iterator<Item = &GroupedAlert> + Clone {
        self.alerts.iter().filter(|alert| alert.event.body.level != Level::Ok)
    }
}
