//! Messages of the sync procedure, and the rows of the shared tables.
//! See `daemon/cluster/member/SYNC.md`.

use alert::{Event, EventState, Level, Position, Reading, Report};
use dedup::QueueId;
use model::{BootGeneration, Str, Time};
use serde::{Deserialize, Serialize};

use crate::lease::LeaseRow;
use crate::register::{RegisterKey, RegisterState, Stamp};
use crate::task::TaskList;

/// The tables that members share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SharedTable {
    /// The position up to which each queue is done.
    Positions,
    /// Handlers, shared tasks and templates, silences, settings and topic deletions.
    Registers,
    /// One row: the tasks that run on the sender.
    Tasks,
    /// Event states that are not OK.
    States,
    /// Event states that are OK.
    OkStates,
    /// What each handler with `notify` has reported, for each group.
    Reports,
    /// What a member has heard about received alerts. It is only pushed, never pulled.
    Leases,
}

/// Identifies a row within its table: a hash of the row's name.
pub type RowKey = u128;

/// A summary of a member's tables. Gossip carries it, too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digests {
    pub boot: BootGeneration,
    pub registers: u64,
    /// Event states that are not OK.
    pub events: u64,
    /// Event states that are OK; `None` if the sender had too many to keep them all.
    pub ok: Option<u64>,
    /// Counts the changes to the sender's running tasks since it started.
    pub tasks: u64,
    /// True once the sender has synced, or has given up waiting for a sync.
    pub ready: bool,
    pub reports: u64,
}

/// Asks for the rows in all key ranges where the callee's digest differs from the caller's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pull {
    pub table: SharedTable,
    /// The start of the first range. Every other range starts after the previous one.
    pub from: RowKey,
    pub ranges: Vec<RangeDigest>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeDigest {
    /// The end of the range, inclusive.
    pub last: RowKey,
    /// XOR of the hashes of the caller's rows in the range.
    pub digest: u64,
}

/// The response to a [`Pull`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PullPage {
    pub rows: SharedRows,
    /// The start of the next pull; `None` at the end of the table.
    pub next: Option<RowKey>,
}

/// Rows of the shared tables.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SharedRows {
    pub positions: Vec<(QueueId, Position)>,
    pub registers: Vec<(RegisterKey, RegisterState)>,
    pub tasks: Option<TaskList>,
    pub states: Vec<TopicState>,
    pub reports: Vec<Report>,
    #[serde(default)]
    pub leases: Vec<LeaseRow>,
}

/// The latest state of an event id in a topic.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TopicState {
    pub topic: Str,
    pub id: Str,
    /// The latest deletion of the topic that the sender knows. A newer deletion invalidates the
    /// state.
    pub after_deletion: Option<Stamp>,
    pub position: Position,
    pub state: EventState,
}

impl TopicState {
    pub fn new(topic: &Str, id: &Str, position: Position, state: EventState) -> Self {
        Self { topic: topic.clone(), id: id.clone(), after_deletion: None, position, state }
    }

    pub fn version(&self) -> StateVersion {
        StateVersion::new(self.position, self.state.level, self.state.reading.as_deref())
    }
}

/// Orders the states of one event id. The higher version wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StateVersion {
    pub position: Position,
    /// Decides between two states with the same position.
    pub level: Level,
    /// See [`Reading::changed_at`].
    pub changed_at: Option<Time>,
    /// See [`Reading::level`].
    pub true_level: Level,
}

impl StateVersion {
    pub fn new(position: Position, level: Level, reading: Option<&Reading>) -> Self {
        let changed_at = reading.and_then(|reading| reading.changed_at);
        let true_level = reading.map_or(level, |reading| reading.level);
        Self { position, level, changed_at, true_level }
    }

    /// True if both are states of one event, which may have different readings.
    pub fn is_same_event(&self, other: &Self) -> bool {
        (self.position, self.level) == (other.position, other.level)
    }

    /// The version of the state that an event sets.
    pub fn from_event(event: &Event) -> Self {
        Self::new(event.body.position, event.body.level, event.body.reading.as_deref())
    }
}
