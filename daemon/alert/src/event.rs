//! Events: what an alert node raises, what topics remember and handlers get.

mod cut;

use std::fmt;
use std::sync::Arc;

use model::{Duration, Fields, Str, Tags, Time};
use serde::{Deserialize, Serialize};

use crate::{Details, EventState, Level, Position, Series, SeriesRow};
pub use cut::MAX_EVENT_BYTES;
pub(crate) use cut::{head, pair, text_of};

/// How often an event may be published on before it is taken for a loop and dropped.
pub const MAX_HOPS: u8 = 16;

/// Bytes of memory that a byte of an event's wire form may cost: a cell of a row without a value is one
/// byte there and a [`model::Value`] here, in a list that may have grown to twice its length.
pub const MEMORY_FACTOR: usize = 96;

/// An event of one topic. Immutable and cheap to clone: what does not depend on the topic is shared.
///
/// Its serde form (for postcard) is the wire form between members and the journal's record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// The topic it was collected under.
    pub topic: Str,
    /// The level this *topic* had for the event's id before; OK if unknown. Set by
    /// [`Topics::collect`](crate::Topics::collect).
    pub previous: Level,
    /// How often it was published on.
    pub hops: u8,
    /// Version of the task that raised it: a hash of its script and vars; 0 without a task.
    pub version: u64,
    /// What happened.
    pub body: Arc<Body>,
}

/// What happened, whatever the topic.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Body {
    /// The event's id: which thing is good or bad.
    pub id: Str,
    /// Rendered message.
    pub message: Str,
    /// Rendered details, or how to make them; read with [`Body::details`].
    pub details: Details,
    /// Event time.
    pub time: Time,
    /// How long the thing is or was not OK, in event time; late data can make it negative.
    pub duration: Duration,
    /// How bad it is now.
    pub level: Level,
    /// Where it came from and the data behind it.
    pub data: Data,
    /// Only the state of its topic learns of it: no handler does.
    pub quiet: bool,
    /// Who raised it.
    pub source: Source,
    /// Where it stands among the events of its id. Of an aggregate's summary the time is the end of its window, on which
    /// members agree whatever they got into it.
    pub position: Position,
}

/// The data behind an event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Data {
    /// Measurement.
    pub name: Str,
    /// Task id.
    pub task: Str,
    /// Category for inhibition; may be empty.
    pub category: Str,
    /// Group id; empty when ungrouped.
    pub group: Str,
    /// Stream: all tags of the point. Batch: the group's tags.
    pub tags: Tags,
    /// Fields of the point that decided the level.
    pub fields: Fields,
    /// False when the node sends no recoveries.
    pub recoverable: bool,
    /// Rows as the handlers see them.
    pub series: Series,
}

/// Who raised an event: task and alert node, and the replay if it is one. The text is the node's
/// anonymous topic, `main:TASK:NODE` or `main:REPLAY/TASK:NODE`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Source(pub Str);

impl Source {
    /// The source of a node of a task, in a replay or (`None`) live.
    pub fn of_node(replay: Option<&str>, task: &str, node: &str) -> Self {
        let (replay, slash) = replay.map_or(("", ""), |id| (id, "/"));
        Self(format!("main:{replay}{slash}{task}:{node}").into())
    }

    /// Whether it is a task in a replay: no other member runs that.
    pub fn is_replay(&self) -> bool {
        self.0.starts_with("main:") && self.0.contains('/')
    }

    /// The source of an aggregate handler's summaries.
    pub fn of_handler(topic: &str, handler: &str) -> Self {
        Self(format!("aggregate:{topic}:{handler}").into())
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Event {
    /// A new event of `topic`, not collected yet.
    pub fn new(topic: Str, body: Arc<Body>) -> Self {
        Self { topic, previous: Level::Ok, hops: 0, version: 0, body }
    }

    /// Reads the wire form; none if it is damaged.
    pub fn from_wire(bytes: &[u8]) -> Option<Self> {
        let (event, rest) = model::wire::take_for(MEMORY_FACTOR, bytes).ok()?;
        rest.is_empty().then_some(event)
    }

    /// The same event for another topic; `None` when it has made [`MAX_HOPS`] hops.
    pub fn published_to(&self, topic: Str) -> Option<Self> {
        let next = || Self { topic, previous: Level::Ok, hops: self.hops + 1, ..self.clone() };
        (self.hops < MAX_HOPS).then(next)
    }

    /// True when the level differs from the one the topic had: `changed()` in a match.
    pub fn changed(&self) -> bool {
        self.previous != self.body.level
    }

    /// Rough size in bytes, for the limits of queues.
    pub fn weight(&self) -> usize {
        let body = &*self.body;
        let rows = match &body.data.series {
            Series::Point => 0,
            Series::Rows(rows) => rows.iter().map(SeriesRow::weight).sum(),
        };
        let texts = [&body.id, &body.message, &body.data.group, &body.data.name];
        512 + texts.iter().map(|text| text.len()).sum::<usize>()
            + body.details.weight()
            + body.data.fields.iter().map(|(name, value)| pair(name, text_of(value))).sum::<usize>()
            + body.data.tags.iter().map(|(key, value)| pair(key, value)).sum::<usize>()
            + rows
    }
}

impl Body {
    /// The details' text; default details are rendered each time.
    pub fn details(&self) -> Str {
        self.details.text(self)
    }

    /// What a topic shows and stores of the event. Details that are rendered may be many times as long
    /// as their data.
    pub fn state(&self) -> EventState {
        EventState {
            message: self.message.clone(),
            details: head(&self.details(), MAX_EVENT_BYTES),
            time: self.time,
            duration: self.duration,
            level: self.level,
        }
    }

    /// The rows as tables; the row of a point is made up here.
    pub fn rows(&self) -> Arc<[SeriesRow]> {
        match &self.data.series {
            Series::Rows(rows) => Arc::clone(rows),
            Series::Point => {
                let data = &self.data;
                Arc::new([SeriesRow::of_parts(&data.name, &data.tags, &data.fields, self.time)])
            }
        }
    }
}
