//! What a handler with `notify` has told its receiver about one group. The members share this.

use model::{Str, Tags, Time};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

use crate::{HandlerName, Level, Position};

/// Identifies a group on all members: a hash of its topic, its handler and its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupKey(pub u128);

/// The last message of a group. Of two reports, the later one wins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub topic: Str,
    pub handler: Str,
    /// The id of the group's messages.
    pub group: Str,
    /// The values of the `group-by` tags. `None` for an alert that is sent by itself.
    pub key: Option<Tags>,
    /// When the receiver took the message. It is always later than the report that it replaces.
    pub at: Time,
    /// The alerts that are on, and those that have ended recently, sorted by id.
    pub alerts: Vec<ReportedAlert>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReportedAlert {
    pub id: Str,
    pub level: Level,
    /// The position of the event that was reported.
    pub position: Position,
    /// When it was last in a message.
    pub at: Time,
    /// The tags that it was sent with, if the receiver identifies alerts by them.
    #[serde(default)]
    pub tags: Option<Tags>,
}

impl GroupKey {
    pub fn of(topic: &str, handler: &str, group: &str) -> Self {
        let mut hasher = Xxh3::new();
        for text in [topic, handler, group] {
            hasher.update(&(text.len() as u32).to_le_bytes());
            hasher.update(text.as_bytes());
        }
        Self(hasher.digest128())
    }
}

impl Report {
    pub fn group_key(&self) -> GroupKey {
        GroupKey::of(&self.topic, &self.handler, &self.group)
    }

    pub fn handler_name(&self) -> HandlerName {
        HandlerName { topic: self.topic.clone(), handler: self.handler.clone() }
    }

    /// The level that the receiver has for the group.
    pub fn level(&self) -> Level {
        self.alerts.iter().map(|alert| alert.level).max().unwrap_or_default()
    }

    pub fn alert(&self, id: &str) -> Option<&ReportedAlert> {
        let found = self.alerts.binary_search_by(|alert| (*alert.id).cmp(id));
        found.ok().map(|index| &self.alerts[index])
    }

    pub fn is_later_than(&self, other: &Self) -> bool {
        (self.at, &self.alerts) > (other.at, &other.alerts)
    }

    /// Identifies this version of the group's report, for the comparison with other members.
    pub fn hash(&self) -> u64 {
        let mut hasher = Xxh3::with_seed(self.group_key().0 as u64);
        hasher.update(&self.at.0.to_le_bytes());
        for alert in &self.alerts {
            hasher.update(alert.id.as_bytes());
            hasher.update(&[0, alert.level.number()]);
        }
        hasher.digest()
    }
}
