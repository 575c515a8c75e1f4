//! A member's data on disk: rows of the definitions store, and journal records.
//!
//! Writes are numbered in order. The daemon may commit many at once, and then reports the highest
//! durable number ([`crate::Input::Committed`]). The member holds back dependent outputs until
//! then.

use std::sync::Arc;

use gossip::{Key, Roster};
use model::{BootGeneration, ClusterId, MemberId, Str, wire};
use rpc::{ClusterState, Digests, RegisterKey, RegisterState, TopicState};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::config::{NewCluster, Stored};

/// The tables of the definitions store that belong to the member.
pub const TABLES: [&str; 3] = [IDENTITY, ROSTER, REGISTERS];
/// One row: an [`IdentityRow`].
pub(crate) const IDENTITY: &str = "identity";
/// One row: the roster, as gossip encodes it.
pub(crate) const ROSTER: &str = "roster";
/// One row per register.
pub(crate) const REGISTERS: &str = "specs";

/// The sequence number of a write, starting at 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteNumber(pub u64);

/// A write to the definitions store or the journal. The bytes are opaque to the daemon.
///
/// Consecutive writes of rows that result from one input must be stored in one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    Put(StoreKey, Vec<u8>),
    Delete(StoreKey),
    Journal(Vec<u8>),
}

impl Write {
    /// A one-word description, used by fault injection.
    pub fn name(&self) -> &'static str {
        let Self::Journal(bytes) = self else { return "row" };
        match Record::decode(bytes) {
            Ok(Record::Event { .. }) => "event",
            Ok(Record::EventState(_)) => "state",
            Ok(Record::Done(..)) => "done",
            Ok(Record::Dropped(_)) => "dropped",
            Ok(Record::Forget) => "forget",
            Ok(Record::Withdrawn(..)) => "withdrawn",
            Ok(Record::Report(_)) => "report",
            Ok(Record::Unreported(_) | Record::Timers(_)) => "unreported",
            Ok(Record::Collected(_)) => "collected",
            Ok(Record::Expired(..)) => "expired",
            Ok(Record::Unknown) => "unknown",
            Err(_) => "damaged",
        }
    }
}

/// The address of a row in the definitions store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StoreKey {
    /// One of [`TABLES`], except in the rows of [`crate::Command::Stage`].
    pub table: &'static str,
    pub key: Vec<u8>,
}

impl StoreKey {
    /// The only row of a one-row table.
    pub(crate) fn single(table: &'static str) -> Self {
        Self { table, key: Vec::new() }
    }

    pub(crate) fn register(key: &RegisterKey) -> Self {
        Self { table: REGISTERS, key: wire::encode(key) }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IdentityRow {
    pub(crate) member: MemberId,
    pub(crate) cluster: ClusterId,
    pub(crate) state: ClusterState,
    /// The highest register version seen.
    pub(crate) highest: u64,
    pub(crate) boot: BootGeneration,
    /// This member's highest epoch in any roster that it was removed from.
    pub(crate) epoch: u32,
    /// True if it created the cluster as the first seed, or was confirmed after a restore.
    pub(crate) has_begun: bool,
    /// The cluster's generated key, used unless keys are configured.
    pub(crate) key: Key,
    /// The cluster of the backup that this member started from, until it is added to a cluster.
    #[serde(default)]
    pub(crate) restored_from: Option<ClusterId>,
}

impl IdentityRow {
    /// A member that has never been in a cluster.
    pub(crate) fn new(member: MemberId, cluster: NewCluster, boot: BootGeneration) -> Self {
        Self {
            member,
            cluster: cluster.id,
            state: ClusterState::Uninitialized,
            highest: 0,
            boot,
            epoch: 0,
            has_begun: false,
            key: cluster.key,
            restored_from: None,
        }
    }

    /// True if it has started from a backup, and has neither been confirmed nor been added.
    pub(crate) fn is_unconfirmed(&self) -> bool {
        self.restored_from.is_some() && !self.has_begun
    }
}

/// A journal record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "a record is only kept until it is written")]
pub(crate) enum Record {
    /// An event that waits for `handlers`. With `is_state`, it is also the state of its event id.
    Event { event: Arc<alert::Event>, handlers: Vec<Str>, is_state: bool },
    /// The latest state of an event id.
    EventState(TopicState),
    /// A queue is done up to this position.
    Done(dedup::QueueId, alert::Position),
    /// The topic was deleted, along with its states.
    Dropped(Str),
    /// The member was removed from its cluster, which invalidates all earlier pending events and
    /// positions.
    Forget,
    /// The events of an id in a topic, from the first position to the second, are neither pending
    /// nor its state.
    Withdrawn(Str, Str, (alert::Position, alert::Position)),
    /// What a handler with `notify` has reported about a group.
    Report(alert::Report),
    /// The timers of an alert that such a handler has not reported yet.
    Unreported(notify::SavedAlert),
    /// An event in the open window of an `aggregate` handler.
    Collected(notify::CollectedEvent),
    /// The events of a queue up to this position were dropped, without being done.
    Expired(dedup::QueueId, alert::Position),
    /// The short form of [`Self::Unreported`]. A release that skips it starts the timers anew.
    Timers(notify::SavedTimers),
    /// A record of a later release, which is ignored. New variants go before this one.
    #[serde(other)]
    Unknown,
}

impl Record {
    pub(crate) fn unreported(saved: notify::SavedAlert) -> Self {
        saved.to_timers().map_or(Self::Unreported(saved), Self::Timers)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Damaged> {
        decode("a journal record", bytes)
    }
}

/// Stored data is damaged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("failed to read {what}: {why}")]
pub struct Damaged {
    pub what: &'static str,
    pub why: String,
}

pub(crate) fn decode<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, Damaged> {
    wire::decode_within(alert::MEMORY_FACTOR, bytes)
        .map_err(|e| Damaged { what, why: e.to_string() })
}

/// Decodes the digests in a peer's gossip push/pull.
///
/// # Errors
/// [`Damaged`] if the bytes are not encoded digests.
pub fn peer_digests(bytes: &[u8]) -> Result<Digests, Damaged> {
    decode("digests", bytes)
}

impl Stored {
    pub(crate) fn rows_of(&self, table: &str) -> impl Iterator<Item = &[u8]> {
        self.rows.iter().filter(move |(row, _)| row.table == table).map(|(_, bytes)| &**bytes)
    }

    pub(crate) fn identity(&self) -> Result<Option<IdentityRow>, Damaged> {
        self.rows_of(IDENTITY).next().map(|bytes| decode("the identity row", bytes)).transpose()
    }
}

/// Returns the rows that make a new member of a backup. The member keeps the definitions, but
/// knows no other member, and is [unconfirmed](crate::Member::is_unconfirmed).
///
/// # Errors
/// [`Damaged`] if the stored identity cannot be decoded.
pub fn adopt_backup(
    backup: &Stored,
    member: MemberId,
    cluster: NewCluster,
) -> Result<[(StoreKey, Vec<u8>); 2], Damaged> {
    let mut identity = IdentityRow::new(member, cluster, BootGeneration(0));
    let old = backup.identity()?.unwrap_or_else(|| identity.clone());
    identity.highest = old.highest;
    // The backup of a drill still has the definitions of the first backup.
    identity.restored_from =
        if old.is_unconfirmed() { old.restored_from } else { Some(old.cluster) };
    Ok([
        (StoreKey::single(IDENTITY), wire::encode(&identity)),
        (StoreKey::single(ROSTER), Roster::new().to_bytes()),
    ])
}

/// # Errors
/// [`Damaged`] if the stored identity cannot be decoded.
pub fn stored_member(stored: &Stored) -> Result<Option<MemberId>, Damaged> {
    Ok(stored.identity()?.map(|row| row.member))
}

/// # Errors
/// [`Damaged`] if the stored identity cannot be decoded.
pub fn stored_cluster(stored: &Stored) -> Result<Option<ClusterId>, Damaged> {
    Ok(stored.identity()?.map(|row| row.cluster))
}

/// # Errors
/// [`Damaged`] if the stored identity cannot be decoded.
pub fn stored_key(stored: &Stored) -> Result<Option<Key>, Damaged> {
    Ok(stored.identity()?.map(|row| row.key))
}

/// The boot generation of the previous start. Pass its `BootGeneration::next` to the member.
///
/// # Errors
/// [`Damaged`] if the stored identity cannot be decoded.
pub fn stored_boot(stored: &Stored) -> Result<Option<BootGeneration>, Damaged> {
    Ok(stored.identity()?.map(|row| row.boot))
}

/// All registers, including tombstones.
///
/// # Errors
/// An item is [`Damaged`] if its row cannot be decoded. The other rows still follow.
pub fn stored_registers(
    stored: &Stored,
) -> impl Iterator<Item = Result<(RegisterKey, RegisterState), Damaged>> {
    stored.rows_of(REGISTERS).map(|bytes| decode("a definition", bytes))
}
