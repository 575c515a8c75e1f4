//! The shared table of registers: handlers, shared tasks and templates, silences, receiver settings
//! and topic deletions. The last writer wins, ordered by version and member id, never by wall time.
//!
//! A write gets the highest version its writer has seen plus one, so it beats every write the
//! writer knew. Of two concurrent writes, the higher stamp wins on all members, and the other is
//! shown as a [`Conflict`] until the key is written again. Merging is commutative, associative and
//! idempotent (see the property tests).
//!
//! A deletion leaves a tombstone, which is kept until it has expired (see `tombstones.rs`) and all
//! members have it. Members drop it at different times, so an expired tombstone is left out of the
//! digest. Otherwise syncs would bring it back.

mod room;
mod tombstones;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use model::wire::encode;
use model::{MemberId, Str, Time};
use rpc::{PastWrite, RegisterKey, RegisterState, RowKey, Stamp};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use crate::input::{HandlerFile, SeenFile};
pub use room::{Pool, RegisterWrite};
use room::{Pools, Usage};
use tombstones::{Age, Horizons};

/// The number of writes remembered per key. It limits how far back a concurrent edit is detected.
const MAX_PAST_WRITES: usize = 16;
/// Maximum number of keys in a [`Pool`], including tombstones that are not archived.
pub const MAX_KEYS: usize = 200_000;
pub const MAX_VALUE_BYTES: usize = 1 << 20;
/// Maximum size of all names and values in a [`Pool`]. A new member receives the definitions in one
/// call.
pub const MAX_BYTES: usize = 12 << 20;
/// That call also has the other pools, if all of them together are no larger than this.
const MAX_JOIN_BYTES: usize = 14 << 20;
/// Maximum length of a name, including its topic.
pub const MAX_NAME_BYTES: usize = 1 << 10;
/// Higher versions are refused, as no real cluster writes that often.
const MAX_VERSION: u64 = 1 << 60;
/// The [`PastWrite::value`] of a deletion.
const DELETION: u64 = 0;

/// Two concurrent writes of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    pub key: RegisterKey,
    pub winner: Stamp,
    pub loser: Stamp,
    /// The losing value; `None` if it was a deletion, or if this member never had it.
    pub lost: Option<Str>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RegisterError {
    #[error("too many {0}: the limit is {MAX_KEYS}, including those deleted in the last day")]
    Full(Pool),
    #[error("the {0} are too large: the total size limit is {MAX_BYTES} bytes")]
    TooMuch(Pool),
    #[error("the definition is too large: {0} bytes, the limit is {MAX_VALUE_BYTES}")]
    TooLarge(usize),
    #[error("the name is too long: {0} bytes, the limit is {MAX_NAME_BYTES}")]
    LongName(usize),
    #[error("invalid version {0}: the limit is {MAX_VERSION}")]
    Version(u64),
}

/// The effect of merging one state.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Merged {
    /// True if the state changed and must be saved.
    pub(crate) changed: bool,
    /// True if the peer's write replaced the current one and must be applied.
    pub(crate) replaced: bool,
    /// A conflict that this member did not know about.
    pub(crate) conflict: Option<Conflict>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileVerdict {
    /// The file must be loaded.
    Load,
    /// The current value came from this file.
    Current,
    /// A later write replaced this file, and stays in effect.
    Replaced,
}

#[derive(Clone, Debug)]
struct Slot {
    state: RegisterState,
    /// Hash of key and state.
    hash: u64,
    age: Age,
    /// The value of the losing write, if this member had it.
    lost: Option<Str>,
}

impl Slot {
    /// Its share of the digest. An expired tombstone has the neutral hash 0.
    fn digest(&self) -> u64 {
        if self.age == Age::Expired { 0 } else { self.hash }
    }
}

/// Sums over all slots.
#[derive(Clone, Debug, Default)]
struct Totals {
    /// XOR of the slots' digests.
    digest: u64,
    /// The room that the slots take. Archived tombstones take none.
    pools: Pools,
}

impl Totals {
    fn add(&mut self, key: &RegisterKey, slot: &Slot) {
        self.digest ^= slot.digest();
        if slot.age != Age::Archived {
            self.pools.add(key, Usage::of(key, slot.state.value.as_ref()));
        }
    }

    fn subtract(&mut self, key: &RegisterKey, slot: &Slot) {
        self.digest ^= slot.digest();
        if slot.age != Age::Archived {
            self.pools.subtract(key, Usage::of(key, slot.state.value.as_ref()));
        }
    }
}

/// The table. The caller saves every changed [`Registers::state`], and restores them at startup.
#[derive(Clone, Debug)]
pub struct Registers {
    me: MemberId,
    /// The slots are boxed, because the nodes of a B-tree are up to half empty.
    slots: BTreeMap<RegisterKey, Box<Slot>>,
    /// The same keys in the order of the sync procedure.
    row_keys: BTreeMap<RowKey, RegisterKey>,
    totals: Totals,
    highest: u64,
    horizons: Horizons,
    /// The digests that peers have reported since the last change.
    peer_digests: BTreeMap<MemberId, u64>,
}

impl Registers {
    /// Returns an empty table whose writes get versions above `highest`.
    pub(crate) fn new(me: MemberId, highest: u64) -> Self {
        Self {
            me,
            slots: BTreeMap::new(),
            row_keys: BTreeMap::new(),
            totals: Totals::default(),
            highest: highest.min(MAX_VERSION),
            horizons: Horizons::NONE,
            peer_digests: BTreeMap::new(),
        }
    }

    /// Returns the state of `key`, which may be a tombstone.
    pub fn state(&self, key: &RegisterKey) -> Option<&RegisterState> {
        self.slots.get(key).map(|slot| &slot.state)
    }

    pub fn value(&self, key: &RegisterKey) -> Option<&Str> {
        self.state(key)?.value.as_ref()
    }

    /// True if `key` has a value, or a tombstone that is not archived or expired.
    pub(crate) fn is_current(&self, key: &RegisterKey) -> bool {
        self.slots.get(key).is_some_and(|slot| slot.age == Age::Current)
    }

    /// All keys in order, including tombstones.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&RegisterKey, &RegisterState)> {
        self.slots.iter().map(|(key, slot)| (key, &slot.state))
    }

    /// The registers that a new member receives when it joins. If the silences and acknowledgements
    /// don't fit into that call, its first sync brings them.
    pub(crate) fn for_new_member(&self) -> Vec<(RegisterKey, RegisterState)> {
        let all_fit = self.totals.pools.total_bytes() <= MAX_JOIN_BYTES;
        let sent = self.iter().filter(|(key, _)| all_fit || Pool::of(key) == Pool::Definitions);
        sent.map(|(key, state)| (key.clone(), state.clone())).collect()
    }

    /// The JSON of all handlers, ordered by topic and id.
    pub fn handlers(&self) -> impl Iterator<Item = &Str> {
        let handlers = self.iter().filter(|(key, _)| matches!(key, RegisterKey::Handler { .. }));
        handlers.filter_map(|(_, state)| state.value.as_ref())
    }

    pub(crate) fn handlers_of(&self, topic: &str) -> Vec<RegisterKey> {
        let is_of = |key: &&RegisterKey| matches!(key, RegisterKey::Handler { topic: t, .. } if **t == *topic);
        let keys = self.slots.range(RegisterKey::handler(topic, "")..).map(|(key, _)| key);
        keys.take_while(is_of).filter(|key| self.value(key).is_some()).cloned().collect()
    }

    /// The latest deletion of `topic`.
    pub(crate) fn deletion(&self, topic: &Str) -> Option<Stamp> {
        self.state(&RegisterKey::Deletion { topic: topic.clone() }).map(|state| state.stamp)
    }

    /// The time of the latest deletion of `topic`, by the clock of the member that made it.
    pub(crate) fn deleted_at(&self, topic: &Str) -> Option<Time> {
        let deletion = self.state(&RegisterKey::Deletion { topic: topic.clone() })?;
        Some(Time(deletion.written))
    }

    pub(crate) fn conflicts(&self) -> impl Iterator<Item = Conflict> {
        self.slots.keys().filter_map(|key| self.conflict(key))
    }

    fn conflict(&self, key: &RegisterKey) -> Option<Conflict> {
        let Slot { state, lost, .. } = &**self.slots.get(key)?;
        let winner = state.stamp;
        let loser = state.lost?;
        Some(Conflict { key: key.clone(), winner, loser, lost: lost.clone() })
    }

    /// The highest version seen. It is saved separately, because it may belong to a dropped
    /// tombstone.
    pub(crate) fn highest(&self) -> u64 {
        self.highest
    }

    pub(crate) fn digest(&self) -> u64 {
        self.totals.digest
    }

    /// Row keys and hashes for the sync procedure. Expired tombstones have the neutral hash 0: they
    /// cause no difference, but still reach a peer that has the deleted register.
    pub(crate) fn hashes_from(&self, from: RowKey) -> impl Iterator<Item = (RowKey, u64)> {
        self.row_keys.range(from..).map(|(row, key)| (*row, self.slots[key].digest()))
    }

    pub(crate) fn row(&self, row: RowKey) -> Option<(RegisterKey, RegisterState)> {
        let key = self.row_keys.get(&row)?;
        Some((key.clone(), self.state(key)?.clone()))
    }

    /// Writes `value`, or a tombstone for `None`. `file` is the hash of the file that it came from.
    pub(crate) fn write(
        &mut self,
        wall: Time,
        key: RegisterKey,
        value: Option<Str>,
        file: Option<u64>,
    ) -> Result<Stamp, RegisterError> {
        let mut pools = self.totals.pools;
        self.take_room(&mut pools, &key, value.as_ref())?;
        check_version(self.highest + 1)?;
        Ok(self.write_checked(wall, key, value, file))
    }

    /// Makes all writes or none, and returns the keys that were written.
    pub(crate) fn write_all(
        &mut self,
        wall: Time,
        writes: &[RegisterWrite],
    ) -> Result<Vec<RegisterKey>, RegisterError> {
        if let Some((_, error)) = self.refusals(writes).into_iter().next() {
            return Err(error);
        }
        let writes = self.effective(writes);
        check_version(self.highest + writes.len() as u64)?;
        for (key, value) in &writes {
            self.write_checked(wall, key.clone(), value.clone(), None);
        }
        Ok(writes.into_iter().map(|(key, _)| key.clone()).collect())
    }

    fn write_checked(
        &mut self,
        wall: Time,
        key: RegisterKey,
        value: Option<Str>,
        file: Option<u64>,
    ) -> Stamp {
        let stamp = Stamp { version: self.highest + 1, member: self.me };
        let mut past_writes = self.state(&key).map_or_default(|old| old.past_writes.clone());
        remember(&mut past_writes, PastWrite { stamp, file, value: value_hash(value.as_ref()) });
        let state = RegisterState { stamp, value, written: wall.0, past_writes, lost: None };
        self.put(key, state, None);
        stamp
    }

    /// Merges a peer's state. An equal or already known state changes nothing.
    pub(crate) fn merge(
        &mut self,
        key: &RegisterKey,
        mut theirs: RegisterState,
    ) -> Result<Merged, RegisterError> {
        normalize(&mut theirs);
        self.check_limits(key, &theirs)?;
        let Some(Slot { state: ours, lost, .. }) = self.slots.get(key).map(Box::as_ref) else {
            self.put(key.clone(), theirs, None);
            return Ok(Merged { changed: true, replaced: true, conflict: self.conflict(key) });
        };
        // Equal stamps mean the same write. The other fields make members agree even if a damaged
        // peer breaks that.
        let replaced =
            (theirs.stamp, &theirs.value, theirs.written) > (ours.stamp, &ours.value, ours.written);
        let (winner, loser) = if replaced { (&theirs, ours) } else { (ours, &theirs) };
        let joined = join(winner, loser);
        if joined == *ours {
            return Ok(Merged::default());
        }
        let lost = [(ours.lost, lost), (Some(loser.stamp), &loser.value)]
            .into_iter()
            .filter(|(stamp, _)| *stamp == joined.lost)
            .find_map(|(_, value)| value.clone());
        let is_new = (joined.stamp, joined.lost) != (ours.stamp, ours.lost);
        self.put(key.clone(), joined, lost);
        let conflict = if is_new { self.conflict(key) } else { None };
        Ok(Merged { changed: true, replaced, conflict })
    }

    /// Restores a saved state at startup.
    pub(crate) fn restore(&mut self, key: RegisterKey, state: RegisterState) {
        self.put(key, state, None);
    }

    /// Checks a peer's state. It is accepted beyond [`MAX_BYTES`], so that members agree.
    fn check_limits(&self, key: &RegisterKey, state: &RegisterState) -> Result<(), RegisterError> {
        let bytes = state.value.as_ref().map_or(0, |value| value.len());
        let pool = Pool::of(key);
        if bytes > MAX_VALUE_BYTES {
            Err(RegisterError::TooLarge(bytes))
        } else if self.totals.pools.keys(pool) >= MAX_KEYS && !self.slots.contains_key(key) {
            Err(RegisterError::Full(pool))
        } else {
            check_version(state.stamp.version)
        }
    }

    fn put(&mut self, key: RegisterKey, state: RegisterState, lost: Option<Str>) {
        // The digest returns to an earlier value when a tombstone expires, so earlier reports prove
        // nothing.
        self.peer_digests.clear();
        self.highest = self.highest.max(state.stamp.version.min(MAX_VERSION));
        let age = self.horizons.age(&key, &state);
        let slot = Slot { hash: state_hash(&key, &state), age, state, lost };
        self.remove(&key);
        self.totals.add(&key, &slot);
        self.row_keys.insert(row_key(&key), key.clone());
        self.slots.insert(key, Box::new(slot));
    }

    fn remove(&mut self, key: &RegisterKey) {
        if let Some(slot) = self.slots.remove(key) {
            self.totals.subtract(key, &slot);
            self.row_keys.remove(&row_key(key));
        }
    }

    /// Decides if a file must be loaded. A file that was replaced by a later write stays replaced,
    /// unless this member has seen a newer version of the file: then the user has reverted it.
    pub(crate) fn file_verdict(&self, key: &RegisterKey, file: HandlerFile) -> FileVerdict {
        let Some(state) = self.state(key) else { return FileVerdict::Load };
        let latest_write = |seen: SeenFile| {
            let is_of = |past: &&PastWrite| match seen {
                SeenFile::Content(hash) => past.file == Some(hash),
                SeenFile::Gone => past.value == DELETION,
            };
            state.past_writes.iter().find(is_of).map(|past| past.stamp)
        };
        match latest_write(SeenFile::Content(file.hash)) {
            Some(stamp) if stamp == state.stamp => FileVerdict::Current,
            Some(stamp) if file.before.and_then(latest_write) <= Some(stamp) => {
                FileVerdict::Replaced
            }
            _ => FileVerdict::Load,
        }
    }

    /// Updates the ages of the tombstones.
    pub(crate) fn expire(&mut self, wall: Time) {
        self.horizons = Horizons::new(wall, self.iter());
        for (key, slot) in &mut self.slots {
            let age = self.horizons.age(key, &slot.state);
            if age != slot.age {
                self.totals.subtract(key, slot);
                slot.age = age;
                self.totals.add(key, slot);
            }
        }
    }

    pub(crate) fn note_peer_digest(&mut self, peer: MemberId, digest: u64) {
        self.peer_digests.insert(peer, digest);
    }

    /// Drops expired tombstones if all `peers` have the same registers, which proves that none of
    /// them still has a deleted one. Returns the keys to delete from disk.
    pub(crate) fn collect_tombstones(
        &mut self,
        wall: Time,
        peers: &[MemberId],
    ) -> Vec<RegisterKey> {
        self.expire(wall);
        let all_agree = peers.iter().all(|id| self.peer_digests.get(id) == Some(&self.digest()));
        let expired = self.slots.iter().filter(|(_, slot)| all_agree && slot.age == Age::Expired);
        let expired: Vec<RegisterKey> = expired.map(|(key, _)| key.clone()).collect();
        for key in &expired {
            self.remove(key);
        }
        expired
    }
}

/// True if one of the registers is a task that is not deleted.
pub(crate) fn has_task<'a>(
    mut registers: impl Iterator<Item = (&'a RegisterKey, &'a RegisterState)>,
) -> bool {
    registers.any(|(key, state)| matches!(key, RegisterKey::Task { .. }) && state.value.is_some())
}

pub(crate) fn row_key(key: &RegisterKey) -> RowKey {
    xxh3_128(&encode(key))
}

/// The share of [`MAX_BYTES`] that a register uses.
fn size(key: &RegisterKey, value: Option<&Str>) -> usize {
    key.to_string().len() + value.map_or(0, |value| value.len())
}

fn check_version(version: u64) -> Result<(), RegisterError> {
    if version > MAX_VERSION { Err(RegisterError::Version(version)) } else { Ok(()) }
}

/// Hashes the fields that all releases know. It encodes only tuples, because their bytes never
/// change.
fn state_hash(key: &RegisterKey, state: &RegisterState) -> u64 {
    let pair = |stamp: Stamp| (stamp.version, stamp.member);
    let past_writes: Vec<_> =
        state.past_writes.iter().map(|past| (pair(past.stamp), past.file, past.value)).collect();
    let fields =
        (pair(state.stamp), &state.value, state.written, past_writes, state.lost.map(pair));
    xxh3_64(&encode(&(key, fields)))
}

fn value_hash(value: Option<&Str>) -> u64 {
    value.map_or(DELETION, |text| xxh3_64(text.as_bytes()).max(DELETION + 1))
}

/// Adds a write to `past_writes`. Keeping the newest [`MAX_PAST_WRITES`] writes of a union makes
/// merging associative.
fn remember(past_writes: &mut Vec<PastWrite>, past: PastWrite) {
    if let Err(at) = past_writes.binary_search_by(|other| past.cmp(other)) {
        // Most keys are written once.
        past_writes.reserve_exact(1);
        past_writes.insert(at, past);
        past_writes.truncate(MAX_PAST_WRITES);
    }
}

/// Sorts the history of a received state, and makes sure that it starts with the current write.
fn normalize(state: &mut RegisterState) {
    let RegisterState { stamp, value, past_writes, lost, .. } = state;
    for past in std::mem::take(past_writes).into_iter().filter(|past| past.stamp <= *stamp) {
        remember(past_writes, past);
    }
    if past_writes.first().is_none_or(|past| past.stamp != *stamp) {
        remember(
            past_writes,
            PastWrite { stamp: *stamp, file: None, value: value_hash(value.as_ref()) },
        );
    }
    *lost = lost.filter(|lost| lost < stamp);
}

/// Adds the loser's history to the winner. A write that only the loser knows was concurrent, unless
/// it is older than the winner's whole history. So the latest losing write does not depend on the
/// order of merges.
fn join(winner: &RegisterState, loser: &RegisterState) -> RegisterState {
    let mut joined = winner.clone();
    if winner.stamp == loser.stamp {
        joined.lost = joined.lost.max(loser.lost);
    }
    let known = |past: &PastWrite| winner.past_writes.iter().any(|other| other.stamp == past.stamp);
    let too_old = |past: &PastWrite| {
        winner.past_writes.get(MAX_PAST_WRITES - 1).is_some_and(|last| past < last)
    };
    let value = value_hash(winner.value.as_ref());
    for past in &loser.past_writes {
        if past.value != value && !known(past) && !too_old(past) {
            joined.lost = joined.lost.max(Some(past.stamp));
        }
        remember(&mut joined.past_writes, *past);
    }
    joined
}
