//! What a handler with `notify` has told its receiver about one group. The members share this.

use std::collections::BTreeMap;

use model::{Duration, MemberId, Str, Tags, Time, compare_texts};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

use crate::{HandlerName, Level, Position};

/// Identifies a group on all members: a hash of its topic, its handler and its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupKey(pub u128);

/// The last message of a group. See [`Report::merged_with`].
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
    /// The firing alerts, and those that have ended recently, sorted by id.
    pub alerts: Vec<ReportedAlert>,
    /// For each member, the time of its last message that this report is or is known to follow.
    /// Sorted by member. Entries that are [`Report::MAX_AGE`] older than the report are dropped.
    pub senders: Vec<(MemberId, Time)>,
    /// True if the receiver has got different messages in an unknown order, so it needs another.
    pub is_uncertain: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReportedAlert {
    pub id: Str,
    pub level: Level,
    /// The position of the event that was reported.
    pub position: Position,
    /// When the alert was last in a message.
    pub at: Time,
    /// The tags that the alert was sent with, if the receiver identifies alerts by their tags.
    pub tags: Option<Tags>,
}

impl GroupKey {
    pub fn new(topic: &str, handler: &str, group: &str) -> Self {
        let mut hasher = Xxh3::new();
        for text in [topic, handler, group] {
            hasher.update(&(text.len() as u32).to_le_bytes());
            hasher.update(text.as_bytes());
        }
        Self(hasher.digest128())
    }
}

impl Report {
    /// A report without firing alerts is kept this long, so that it replaces those of members
    /// that were away.
    pub const MAX_AGE: Duration = Duration::from_secs(24 * 3600);

    pub fn group_key(&self) -> GroupKey {
        GroupKey::new(&self.topic, &self.handler, &self.group)
    }

    pub fn handler_name(&self) -> HandlerName {
        HandlerName { topic: self.topic.clone(), handler: self.handler.clone() }
    }

    /// The level that the receiver has for the group.
    pub fn level(&self) -> Level {
        self.alerts.iter().map(|alert| alert.level).max().unwrap_or_default()
    }

    pub fn alert(&self, id: &str) -> Option<&ReportedAlert> {
        let found = self.alerts.binary_search_by(|alert| compare_texts(&alert.id, id));
        found.ok().map(|index| &self.alerts[index])
    }

    /// The report that follows this one at `now`, or just after it, and lists these alerts.
    #[must_use]
    pub fn followed_by(&self, now: Time, alerts: impl Iterator<Item = ReportedAlert>) -> Self {
        let at = self.at.plus(Duration(1)).max(now);
        let alerts = alerts.map(|alert| ReportedAlert { at, ..alert }).collect();
        Self { at, alerts, is_uncertain: false, ..self.clone() }
    }

    pub fn add_sender(&mut self, member: MemberId, at: Time) {
        let mut senders: BTreeMap<_, _> = self.senders.drain(..).collect();
        senders.entry(member).and_modify(|last| *last = at.max(*last)).or_insert(at);
        self.senders = senders.into_iter().filter(|(_, at)| self.is_recent(*at)).collect();
    }

    /// The later of two reports of a group. If its sender did not know of the other, the receiver
    /// may have either. The result then has the alerts that are firing in any of them, and is
    /// uncertain.
    #[must_use]
    pub fn merged_with(&self, other: &Self) -> Self {
        let is_earlier = (self.at, &self.alerts) < (other.at, &other.alerts);
        let (earlier, later) = if is_earlier { (self, other) } else { (other, self) };
        let mut merged = later.clone();
        if later.follows(earlier) || later.levels().eq(earlier.levels()) {
            return merged;
        }
        merged.at = later.at.plus(Duration(1));
        merged.is_uncertain = true;
        for (member, at) in &earlier.senders {
            merged.add_sender(*member, *at);
        }
        merged.alerts.extend(earlier.alerts.iter().cloned());
        merged.alerts.sort_by(|a, b| a.id.cmp(&b.id).then(b.level.cmp(&a.level)));
        merged.alerts.dedup_by(|lower, higher| lower.id == higher.id);
        merged
    }

    /// True if the sender of this report knew of all recent messages that `earlier` knows of.
    fn follows(&self, earlier: &Self) -> bool {
        earlier.senders.iter().filter(|(_, at)| self.is_recent(*at)).all(|(member, at)| {
            self.senders.iter().any(|(sender, last)| sender == member && at <= last)
        })
    }

    fn is_recent(&self, at: Time) -> bool {
        self.at < at.plus(Self::MAX_AGE)
    }

    fn levels(&self) -> impl Iterator<Item = (&Str, Level)> {
        let firing = self.alerts.iter().filter(|alert| alert.level != Level::Ok);
        firing.map(|alert| (&alert.id, alert.level))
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
