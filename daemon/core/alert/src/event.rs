//! Events: raised by alert nodes, stored by topics and sent to handlers.

mod cut;

use std::borrow::Cow;
use std::sync::Arc;

use model::{Duration, Fields, Str, Tags, Time};
use serde::{Deserialize, Serialize};

use crate::{
    AlertGroup, Annotations, ConditionValues, DefaultId, Details, EventState, HandlerSpec,
    Insertions, Level, Position, Reading, Series, SeriesRow, Source, split_key,
};
pub(crate) use cut::pair_weight;
pub use cut::{MAX_EVENT_BYTES, head, text_of};

/// An event that is republished more often than this is considered a loop and dropped.
pub const MAX_HOPS: u8 = 16;

/// Maximum bytes of memory per byte of an event's wire form. An empty cell is two bytes on the wire
/// but a [`model::Value`] in memory, in a list that may have twice the capacity it needs.
pub const MEMORY_FACTOR: usize = 96;

/// An event of one topic. Immutable and cheap to clone, because the body is shared between topics.
///
/// Its [`model::wire`] encoding is used between members and in the journal.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub topic: Str,
    /// The previous level of the event's id in this *topic*; OK if unknown. Set by
    /// [`Topics::collect`](crate::Topics::collect).
    pub previous: Level,
    /// How often the event has been published to another topic.
    pub hops: u8,
    /// A hash of the script and vars of the task that raised the event; 0 without a task.
    pub version: u64,
    pub body: Arc<Body>,
    /// Set for a recovery that no task raised, and for an event that has outlived its handler.
    pub forced: Option<Forced>,
    /// The time of the event that brought the alert to this level; `None` if this event did. Set by
    /// [`Topics::collect`](crate::Topics::collect).
    pub level_since: Option<Time>,
    /// Set for a change of level that comes from a count by the clock. An event with that level from
    /// this time on is the same change, which another member has found earlier.
    #[serde(default)]
    pub same_change_from: Option<Time>,
    /// The alerts that a message of a handler with `notify` is about. Each member composes its own
    /// messages, so this field is never stored or sent to other members.
    #[serde(skip)]
    pub group: Option<Arc<AlertGroup>>,
    /// True if this only carries a new [`Body::reading`] from a task to its member.
    #[serde(skip)]
    pub is_refresh: bool,
    /// True for a recovery that no `publish` handler has passed on. It only ends the copy of its
    /// alert in this topic, and the incidents of that copy.
    #[serde(skip)]
    pub is_unpublished: bool,
}

/// Marks a recovery that is due to a change of the alert's task or handler, or to a request, or an
/// event that was waiting during such a change. The handlers may be gone by then, so the event
/// carries them, and any member can deliver it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forced {
    /// The id and the JSON of each handler.
    pub inline: Arc<[(Str, Str)]>,
    /// Set if the alert ends only for the one handler in `inline`. The event then isn't a state of
    /// its topic, and keeps the alert's level until it's sent.
    #[serde(default)]
    pub farewell: Option<Farewell>,
    /// Stands for [`Farewell::Outdated`]. A member that doesn't know a variant can't read the event.
    #[serde(default)]
    pub is_outdated: bool,
}

impl Forced {
    /// Carries one handler, which has this id in the event's topic.
    pub fn carrying(id: &Str, spec: &HandlerSpec, farewell: Option<Farewell>) -> Self {
        let is_outdated = farewell == Some(Farewell::Outdated);
        let farewell = if is_outdated { Some(Farewell::HandlerChanged) } else { farewell };
        Self { inline: [(id.clone(), spec.to_json().into())].into(), farewell, is_outdated }
    }
}

/// Why a receiver is told that it will hear no more of an alert, which may still be firing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Farewell {
    HandlerChanged,
    HandlerDeleted,
    TopicDeleted,
    /// The receiver has just got an event from before an edit, which no longer applies.
    #[serde(skip)]
    Outdated,
}

/// The part of an event that does not depend on the topic.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Body {
    /// Identifies the monitored thing, such as `cpu:host=a`.
    pub id: Str,
    pub message: Str,
    /// The HTML details. [`Body::details`] returns their text.
    pub details: Details,
    pub time: Time,
    /// How long the alert has been active, in event time. Late data can make it negative.
    pub duration: Duration,
    pub level: Level,
    pub data: Data,
    /// True if the event only updates the state of its topic and is not sent to handlers.
    pub quiet: bool,
    pub source: Source,
    /// The order among the events of its id. A summary uses the end of its window, which is the
    /// same on all members regardless of the events they received.
    pub position: Position,
    /// What has become of the alert since, or of its conditions while `keepFor` held its level.
    #[serde(default)]
    pub reading: Option<Arc<Reading>>,
    /// For the OK event of an alert that has not recovered: the reason why it has ended, such as
    /// `ann ended it`. Set by [`Body::ended`].
    #[serde(default)]
    pub why_ended: Option<Str>,
    /// The values that a template has inserted into the message.
    #[serde(default)]
    pub insertions: Insertions,
    /// The alert's [key](Body::key), if that names its rule.
    #[serde(default)]
    pub key_with_rule: Option<Str>,
    /// Set by a node that keeps the default ID, so that its member can choose the key.
    #[serde(skip)]
    pub default_id: Option<Arc<DefaultId>>,
    /// Set for a change of level that comes from a count by the clock: the interval of that count.
    /// Another member may have raised the same change this much earlier.
    #[serde(skip)]
    pub count_interval: Option<Duration>,
}

/// The data that caused an event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Data {
    /// Measurement.
    pub name: Str,
    pub task: Str,
    /// Category for inhibition; may be empty.
    pub category: Str,
    /// Group id; empty when ungrouped.
    pub group: Str,
    /// Stream: all tags of the point. Batch: the group's tags.
    pub tags: Tags,
    /// Fields of the point that determined the level.
    pub fields: Fields,
    /// False if the node does not send recoveries.
    pub recoverable: bool,
    /// The rows that handlers receive.
    pub series: Series,
    pub annotations: Annotations,
    /// The tags that the latest points of its group shared when the level last rose, other than
    /// those of the group, and the [`crate::ALERT_NAME`] that its points had when the alert began.
    /// Read them with [`Data::alert_tags`].
    pub gained_tags: Tags,
    pub inhibits: Arc<[Inhibit]>,
    /// The values that the conditions have read. Empty if the rule has its own message.
    #[serde(default)]
    pub condition_values: ConditionValues,
}

/// One `.inhibit()` of an alert node: while its alert is firing, it holds back the alerts of
/// `category` that have the same values of `tags`. A missing tag counts as empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Inhibit {
    pub category: Str,
    pub tags: Vec<Str>,
}

/// The node and the data that an event came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventOrigin {
    pub source: Source,
    pub task: Str,
    /// The version of the task that `source` refers to: see [`Event::version`].
    pub version: u64,
    /// Measurement.
    pub name: Str,
    pub group: Str,
    pub tags: Tags,
    /// True if the node does not send recoveries.
    pub no_recoveries: bool,
    pub annotations: Annotations,
    /// See [`Data::gained_tags`].
    pub gained_tags: Tags,
    pub category: Str,
    pub inhibits: Arc<[Inhibit]>,
    /// See [`Event::hops`].
    pub hops: u8,
    /// See [`Data::condition_values`].
    #[serde(default)]
    pub condition_values: ConditionValues,
}

impl Event {
    pub fn new(topic: Str, body: Arc<Body>) -> Self {
        Self {
            topic,
            previous: Level::Ok,
            hops: 0,
            version: 0,
            body,
            forced: None,
            level_since: None,
            group: None,
            is_refresh: false,
            is_unpublished: false,
            same_change_from: None,
        }
    }

    /// Decodes the wire form. Returns `None` if it is damaged.
    pub fn from_wire(bytes: &[u8]) -> Option<Self> {
        model::wire::decode_within(MEMORY_FACTOR, bytes).ok()
    }

    /// The event that a state came from, without the fields of its point.
    pub fn from_state(topic: Str, key: Str, position: Position, state: EventState) -> Self {
        let EventState {
            time,
            level,
            message,
            details,
            duration,
            origin,
            level_since,
            reading,
            why_ended,
            insertions,
        } = state;
        let EventOrigin {
            source,
            task,
            version,
            name,
            group,
            tags,
            no_recoveries,
            annotations,
            gained_tags,
            category,
            inhibits,
            hops,
            condition_values,
        } = origin;

        let data = Data {
            name,
            task,
            category,
            inhibits,
            group,
            tags,
            fields: Fields::default(),
            recoverable: !no_recoveries,
            series: Series::Point,
            annotations,
            gained_tags,
            condition_values,
        };

        let details = Details::from_html(details);
        let body = Body {
            id: key.clone(),
            message,
            details,
            time,
            duration,
            level,
            data,
            quiet: false,
            source,
            position,
            reading,
            why_ended,
            insertions,
            key_with_rule: None,
            default_id: None,
            count_interval: None,
        };
        Self { hops, version, level_since, ..Self::new(topic, Arc::new(body.with_key(key))) }
    }

    /// The same event for another topic, or `None` after [`MAX_HOPS`] hops.
    pub fn published_to(&self, topic: Str) -> Option<Self> {
        let forced = self.forced.as_ref().map(|_| Forced::default());
        let next =
            || Self { topic, previous: Level::Ok, hops: self.hops + 1, forced, ..self.clone() };
        (self.hops < MAX_HOPS).then(next)
    }

    /// The same event at another level.
    #[must_use]
    pub fn at(&self, level: Level) -> Self {
        let mut event = self.clone();
        Arc::make_mut(&mut event.body).level = level;
        event
    }

    /// Sets the result of [`Topics::key_for`](crate::Topics::key_for).
    pub fn set_key(&mut self, key_with_rule: Option<Str>) {
        if self.body.key_with_rule != key_with_rule {
            Arc::make_mut(&mut self.body).key_with_rule = key_with_rule;
        }
    }

    /// True for the end of an alert that a person or a change of its task has caused.
    pub fn is_forced_recovery(&self) -> bool {
        self.forced.is_some() && self.body.why_ended.is_some()
    }

    /// True if it carries its handler, and is no news for its topic.
    pub fn is_only_for_handler(&self) -> bool {
        self.farewell().is_some() || (self.forced.is_some() && !self.is_forced_recovery())
    }

    /// See [`Forced::farewell`].
    pub fn farewell(&self) -> Option<Farewell> {
        let forced = self.forced.as_ref()?;
        if forced.is_outdated { Some(Farewell::Outdated) } else { forced.farewell }
    }

    /// True if the level differs from the previous one: `changed()` in a match.
    pub fn changed(&self) -> bool {
        self.previous != self.body.level
    }

    /// [`Body::state`] with the version of the task.
    pub fn state(&self) -> EventState {
        EventState { origin: self.origin(), level_since: self.level_since, ..self.body.state() }
    }

    pub fn origin(&self) -> EventOrigin {
        EventOrigin { version: self.version, hops: self.hops, ..self.body.origin() }
    }

    /// Approximate size in bytes, for queue limits.
    pub fn weight(&self) -> usize {
        let body = &*self.body;
        let rows = match &body.data.series {
            Series::Point => 0,
            Series::Rows(rows) => rows.iter().map(SeriesRow::weight).sum(),
        };
        let texts = [&body.id, &body.message, &body.data.group, &body.data.name];
        let tags = body.data.tags.iter().chain(&body.data.gained_tags);
        512 + texts.iter().map(|text| text.len()).sum::<usize>()
            + body.details.weight()
            + body
                .data
                .fields
                .iter()
                .map(|(name, value)| pair_weight(name, text_of(value)))
                .sum::<usize>()
            + tags.map(|(key, value)| pair_weight(key, value)).sum::<usize>()
            + body.data.annotations.weight()
            + body.reading.as_deref().map_or(0, Reading::weight)
            + body.why_ended.as_deref().map_or(0, str::len)
            + body.key_with_rule.as_deref().map_or(0, str::len)
            + body.insertions.weight()
            + rows
    }
}

impl Body {
    /// Identifies the alert in its topic. See [`join_key`](crate::join_key).
    pub fn key(&self) -> &Str {
        self.key_with_rule.as_ref().unwrap_or(&self.id)
    }

    /// The rule in its key, or an empty text.
    pub fn rule(&self) -> &str {
        self.key_with_rule.as_deref().map_or("", |key| split_key(key).1)
    }

    /// Identifies the alert's incident at a receiver: `ID` or `ID@RULE`.
    pub fn incident_key(&self) -> Cow<'_, str> {
        match self.rule() {
            "" => Cow::Borrowed(&self.id),
            rule => Cow::Owned(format!("{}@{rule}", self.id)),
        }
    }

    /// Sets the key, and the ID that is part of it.
    #[must_use]
    pub fn with_key(self, key: Str) -> Self {
        match split_key(&key) {
            (_, "") => Self { id: key, key_with_rule: None, ..self },
            (id, _) => Self { id: id.into(), key_with_rule: Some(key.clone()), ..self },
        }
    }

    /// Marks an OK event that no data has caused. Its texts become `ID has ended: WHY`.
    pub fn ended(self, why: &str) -> Self {
        let message = format!("{} has ended: {why}", self.id);
        let details = Details::from_plain_text(&message);
        let insertions = Insertions::default();
        Self { message: message.into(), insertions, details, why_ended: Some(why.into()), ..self }
    }

    /// True if its ID is the default one, `{{ .Name }}:{{ .Group }}`, which any other rule about the
    /// same measurement and group has too.
    pub fn has_default_id(&self) -> bool {
        let Data { name, group, .. } = &self.data;
        let rest = self.id.strip_prefix(&**name).and_then(|rest| rest.strip_prefix(':'));
        rest == Some(if group.is_empty() { "nil" } else { group })
    }

    /// Default details are rendered on each call.
    pub fn details(&self) -> Str {
        if self.source.is_received() && self.why_ended.is_none() {
            return self.received_details();
        }
        self.details.text(self)
    }

    /// True if the message does not come from a user's template, so that nothing in it is meant as
    /// markup. That holds for the default messages of `alert` and `deadman`, for forced recoveries,
    /// and for events that no task raised.
    pub fn has_plain_message(&self) -> bool {
        let rest = self.message.strip_prefix(&*self.id).unwrap_or_default();
        // The errors of templates follow the message.
        let text = rest.split(" (template: ").next().unwrap_or_default();
        let is_default = match text.split(' ').collect::<Vec<_>>()[..] {
            ["", "is", level] => level == self.level.name(),
            ["", "is", "alive:" | "dead:", _, unit] => unit.starts_with("points/"),
            _ => false,
        };
        is_default
            || self.why_ended.is_some()
            || matches!(&self.source, Source::Other(name) if !name.is_empty())
    }

    /// The part of the event that a topic shows and stores. The details are truncated because
    /// rendering can make them many times larger than their data.
    pub fn state(&self) -> EventState {
        EventState {
            message: self.message.clone(),
            details: head(&self.details.text(self), MAX_EVENT_BYTES),
            time: self.time,
            duration: self.duration,
            level: self.level,
            origin: self.origin(),
            level_since: None,
            reading: self.reading.clone(),
            why_ended: self.why_ended.clone(),
            insertions: self.insertions.clone(),
        }
    }

    /// Where the event came from. `version` and `hops` are 0; [`Event::origin`] fills them in.
    pub fn origin(&self) -> EventOrigin {
        let Data { task, name, group, tags, recoverable, annotations, gained_tags, .. } =
            &self.data;
        EventOrigin {
            source: self.source.clone(),
            task: task.clone(),
            version: 0,
            name: name.clone(),
            group: group.clone(),
            tags: tags.clone(),
            no_recoveries: !recoverable,
            annotations: annotations.clone(),
            gained_tags: gained_tags.clone(),
            category: self.data.category.clone(),
            inhibits: Arc::clone(&self.data.inhibits),
            hops: 0,
            condition_values: self.data.condition_values.clone(),
        }
    }

    /// The event's rows. For a stream point, the row is built here.
    pub fn rows(&self) -> Arc<[SeriesRow]> {
        match &self.data.series {
            Series::Rows(rows) => Arc::clone(rows),
            Series::Point => {
                let data = &self.data;
                Arc::new([SeriesRow::from_parts(&data.name, &data.tags, &data.fields, self.time)])
            }
        }
    }
}
