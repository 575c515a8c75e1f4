//! The newest text and values of a firing alert, which change without an event.

use std::sync::Arc;

use model::{Duration, Fields, Str, Time};
use serde::{Deserialize, Serialize};

use crate::event::{pair_weight, text_of};
use crate::{Annotations, Body, ConditionValues, Details, Event, Insertions, Level, Series, head};

/// Maximum size of a reading's message, of its details, and of its fields, in bytes.
const MAX_PART: usize = 64 << 10;

/// What an alert node would raise for its latest data, if it had no `keepFor` and raised an event
/// for all data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    /// The time of that data.
    pub time: Time,
    /// The level that the conditions give. If it is below the alert's, the alert is *recovering*.
    pub level: Level,
    /// When `level` last changed; `None` if it has not since the alert's last event. Set by the
    /// topic. It grows with each change, so members agree on which reading is the later one.
    pub changed_at: Option<Time>,
    pub message: Str,
    pub details: Details,
    pub fields: Fields,
    pub annotations: Annotations,
    pub condition_values: ConditionValues,
    /// See [`Body::insertions`].
    #[serde(default)]
    pub insertions: Insertions,
    /// For a received alert whose last copy has expired: when that copy arrived.
    #[serde(default)]
    pub stale_since: Option<Time>,
    /// For a received alert: the longest time for which any of its copies was valid.
    #[serde(default)]
    pub valid_minutes: u32,
    /// For a received alert: the highest level below its own that is firing, too.
    #[serde(default)]
    pub lower_level: Level,
}

impl Reading {
    /// An alert node sends a new reading when its data is this much newer than the last one.
    pub const INTERVAL: Duration = Duration::from_secs(60);

    /// Takes the texts and values of an event that was rendered for the purpose.
    pub fn from_body(body: &Body) -> Self {
        let mut details = body.details.clone();
        details.cut(MAX_PART);
        let mut fields = body.data.fields.clone();
        if fields_weight(&fields) > MAX_PART {
            fields = Fields::empty();
        }
        Self {
            time: body.time,
            level: body.level,
            changed_at: None,
            message: head(&body.message, MAX_PART),
            details,
            fields,
            annotations: body.data.annotations.clone(),
            condition_values: body.data.condition_values.clone(),
            // The default message is recognized by its level, which may differ from the event's.
            insertions: if body.has_plain_message() {
                Insertions::whole()
            } else {
                body.insertions.clone()
            },
            stale_since: None,
            valid_minutes: 0,
            lower_level: Level::Ok,
        }
    }

    /// Approximate size in bytes.
    pub(crate) fn weight(&self) -> usize {
        let texts = self.message.len() + self.details.weight() + self.annotations.weight();
        size_of::<Self>() + texts + self.insertions.weight() + fields_weight(&self.fields)
    }
}

fn fields_weight(fields: &Fields) -> usize {
    fields.iter().map(|(name, value)| pair_weight(name, text_of(value))).sum()
}

impl Body {
    /// The level that the conditions give for the latest data.
    pub fn true_level(&self) -> Level {
        self.reading.as_ref().map_or(self.level, |reading| reading.level)
    }

    /// True if only `keepFor` holds the alert at its level.
    pub fn is_recovering(&self) -> bool {
        self.true_level() < self.level
    }

    /// The time of the data behind the newest text.
    pub fn read_at(&self) -> Time {
        self.reading.as_ref().map_or(self.time, |reading| reading.time)
    }
}

impl Event {
    /// A refresh for the alert in a topic. `body` has the new [`Reading`].
    pub fn refresh(topic: Str, body: Arc<Body>) -> Self {
        Self { is_refresh: true, ..Self::new(topic, body) }
    }

    /// The same event with another reading.
    pub fn with_reading(&self, reading: Arc<Reading>) -> Self {
        let body = Body { reading: Some(reading), ..Body::clone(&self.body) };
        Self { body: Arc::new(body), ..self.clone() }
    }

    /// The event with the texts and values of its reading in place of its own. Its level, time and
    /// position stay, because they identify it.
    pub fn with_current_text(self: &Arc<Self>) -> Arc<Self> {
        let Some(reading) = &self.body.reading else { return Arc::clone(self) };
        let mut body = Body::clone(&self.body);
        body.message = reading.message.clone();
        body.insertions = reading.insertions.clone();
        body.details = reading.details.clone();
        body.data.fields = reading.fields.clone();
        body.data.annotations = reading.annotations.clone();
        body.data.condition_values = reading.condition_values.clone();
        body.data.series = Series::Point;
        Arc::new(Self { body: Arc::new(body), ..Self::clone(self) })
    }
}
