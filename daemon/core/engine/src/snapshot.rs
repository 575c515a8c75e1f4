//! Snapshots of a task's state, so that it can continue after a restart or on another member.
//!
//! Taking a snapshot only clones the state of each node, which is cheap because
//! [`crate::group::Groups`] copies on write. Any thread can then encode it while the task goes on.
//!
//! ```text
//! snapshot = FORMAT, times, number of nodes, state of the input, (node name, its fields)…,
//!            versions of its parts, checksum of all this
//! ```

pub(crate) mod codec;
mod migrations;
mod values;
mod versions;

use std::collections::BTreeMap;

use model::{Duration, Group, Str, Time};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use self::codec::{Codec, Decoder, Encoder, codec};
use self::versions::Versions;
use crate::Outage;
use crate::last_seen::Seen;
use crate::memory_budget::Sharing;
use crate::source::KnownSources;
use crate::split_points::Parts;

/// The first byte of a snapshot. It stands for the outline above: see [`versions`] for the parts.
const FORMAT: u8 = 21;

/// The reason why a snapshot cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    #[error("the snapshot is corrupt")]
    Damaged,
    #[error("the snapshot has format {0}, which this release can't read")]
    Format(u8),
    #[error("the snapshot is from a newer release: its part {part:?} has version {version}")]
    NewerPart { part: String, version: usize },
    #[error("the snapshot belongs to a task with different nodes")]
    OtherNodes,
}

/// The source of a snapshot, which tells how much it may have missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotOrigin {
    /// Another member has just taken the snapshot.
    Peer,
    /// The snapshot was taken when the task was suspended.
    Stop,
    /// The task went on after the snapshot was taken, and then crashed.
    Crash,
    /// The process has had a pause, or too little CPU. The points of that time are still to come.
    Stall,
    /// The task kept running, but has lost writes that it cannot read again.
    Loss,
}

/// The wall-clock times of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotTimes {
    /// The beginning and end of the last period in which no member kept this state up to date.
    pub gap: (Time, Time),
    /// The state includes the points until this time.
    pub taken: Time,
    /// When the snapshot was made. That is later than `taken` if the task was lagging.
    pub saved: Time,
    /// When the task was enabled. Edits of the running task don't change this.
    pub enabled: Time,
}

codec!(
    #[versioned]
    SnapshotTimes { gap, taken, saved, enabled }
);

/// What a task knows about its input, apart from the state of its nodes.
pub(crate) struct InputState {
    pub(crate) seen: Seen,
    pub(crate) outage: Option<Box<Outage>>,
    pub(crate) parts: Parts,
    pub(crate) input_since: BTreeMap<usize, Time>,
    /// The ids of the nodes that have yet to read their history.
    pub(crate) empty_nodes: Vec<usize>,
    pub(crate) sources: KnownSources,
}

codec!(
    #[versioned]
    InputState { seen, outage, parts, input_since, empty_nodes, sources }
);

/// Copies of the fields that a node saves.
pub(crate) type SavedFields = Vec<Box<dyn Codec>>;

/// The state of a task at one moment.
pub struct Snapshot {
    pub(crate) times: SnapshotTimes,
    pub(crate) input: InputState,
    pub(crate) nodes: Vec<(Str, SavedFields)>,
    pub(crate) _sharing: Sharing,
}

impl Snapshot {
    pub fn encode(self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.encode_in_parts(|part| bytes.extend_from_slice(part));
        bytes
    }

    /// Passes the encoding to `write` in small parts, so that it is never in memory as a whole.
    pub fn encode_in_parts(self, mut write: impl FnMut(&[u8])) {
        let mut checksum = Xxh3Default::new();
        let mut write_part = |part: &[u8]| {
            checksum.update(part);
            write(part);
        };
        let mut to = Encoder::new(&mut write_part);
        to.plain(&FORMAT);
        self.times.encode(&mut to);
        to.plain(&self.nodes.len());
        self.input.encode(&mut to);
        for (name, fields) in self.nodes {
            name.encode(&mut to);
            for field in fields {
                field.encode(&mut to);
            }
        }
        to.finish();
        write(&checksum.digest().to_le_bytes());
    }
}

impl SnapshotTimes {
    /// The times of a snapshot that is only passed from one task to another, at this time.
    pub(crate) fn at(now: Time) -> Self {
        Self { gap: (now, now), taken: now, saved: now, enabled: now }
    }

    /// Reads the times of an encoded snapshot.
    ///
    /// # Errors
    /// [`SnapshotError::Damaged`] if the checksum is wrong. [`SnapshotError::Format`] or
    /// [`SnapshotError::NewerPart`] if this release can't read the snapshot.
    pub fn from_snapshot(bytes: &[u8]) -> Result<Self, SnapshotError> {
        open(bytes).map(|(times, _)| times)
    }
}

/// Checks a snapshot. Returns its times, and a decoder that is positioned at the number of nodes.
pub(crate) fn open(bytes: &[u8]) -> Result<(SnapshotTimes, Decoder<'_>), SnapshotError> {
    let (body, checksum) = bytes.split_last_chunk().ok_or(SnapshotError::Damaged)?;
    if xxh3_64(body) != u64::from_le_bytes(*checksum) {
        return Err(SnapshotError::Damaged);
    }

    let (&format, rest) = body.split_first().ok_or(SnapshotError::Damaged)?;
    let (content, versions) = match format {
        FORMAT => Versions::split_off(rest)?,
        _ => (rest, migrations::implied_versions(format).ok_or(SnapshotError::Format(format))?),
    };
    versions.check()?;

    let mut from = Decoder::new(content, versions);
    Ok((from.read()?, from))
}

/// The circumstances in which nodes continue from a snapshot.
pub(crate) struct Resumption<'a> {
    pub(crate) origin: SnapshotOrigin,
    pub(crate) taken: Time,
    pub(crate) now: Time,
    /// All groups in the snapshot.
    pub(crate) groups: &'a [Group],
}

impl Resumption<'_> {
    /// The time for which the task saw no data.
    pub(crate) fn downtime(&self) -> Duration {
        match self.origin {
            SnapshotOrigin::Peer => Duration(0),
            _ => self.now.since(self.taken).max(Duration(0)),
        }
    }

    /// True if the gap would distort a count over `interval`. A loss always does, however short,
    /// because one write can hold the only point of a group.
    pub(crate) fn distorts(&self, interval: Duration) -> bool {
        self.origin == SnapshotOrigin::Loss || self.downtime().0 > interval.0 / 10
    }
}

/// Implements `save`, `restore` and `measure` of [`crate::node::RunningNode`] for the listed
/// fields. A field after `measures` is a cache, which takes memory but is not saved.
macro_rules! saves {
    ($($($field:ident).+),+ $(; measures $unsaved:ident)?) => {
        fn measure(&self, measurement: &mut $crate::size::Measurement) {
            $($crate::snapshot::codec::Codec::measure(&self.$($field).+, measurement);)+
            $(self.$unsaved.measure(measurement);)?
        }

        fn save(&self) -> $crate::snapshot::SavedFields {
            vec![$(Box::new(self.$($field).+.clone())),+]
        }

        fn restore(
            &mut self,
            from: &mut $crate::snapshot::codec::Decoder<'_>,
        ) -> $crate::snapshot::codec::Decoded<()> {
            $(self.$($field).+ = from.read()?;)+
            Ok(())
        }
    };
}
pub(crate) use saves;
