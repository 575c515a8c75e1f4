//! The limits on the size of the table, and which writes fit.
//!
//! Silences and acknowledgements each have room of their own, so that whoever is on call can add
//! them however many definitions there are. A write that takes no more room than the one it
//! replaces always fits, also in a table that is over its limit after a merge.

use std::collections::BTreeMap;

use model::Str;
use rpc::RegisterKey;

use super::tombstones::Age;
use super::{MAX_BYTES, MAX_KEYS, MAX_NAME_BYTES, MAX_VALUE_BYTES, RegisterError, Registers, size};

/// A key and its new value. `None` deletes.
pub type RegisterWrite = (RegisterKey, Option<Str>);

/// The registers that share one [`MAX_BYTES`] and one [`MAX_KEYS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pool {
    Definitions,
    Silences,
    Acknowledgements,
}

impl Pool {
    pub(super) fn of(key: &RegisterKey) -> Self {
        match key {
            RegisterKey::Silence { .. } => Self::Silences,
            RegisterKey::Acknowledgement { .. } => Self::Acknowledgements,
            _ => Self::Definitions,
        }
    }
}

impl std::fmt::Display for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Definitions => "shared definitions",
            Self::Silences => "silences",
            Self::Acknowledgements => "acknowledgements",
        })
    }
}

/// A number of registers, and the size of their names and values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Usage {
    keys: usize,
    bytes: usize,
}

impl Usage {
    pub(super) fn of(key: &RegisterKey, value: Option<&Str>) -> Self {
        Self { keys: 1, bytes: size(key, value) }
    }
}

/// The usage of each [`Pool`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Pools([Usage; 3]);

impl Pools {
    pub(super) fn add(&mut self, key: &RegisterKey, usage: Usage) {
        let used = &mut self.0[Pool::of(key) as usize];
        used.keys += usage.keys;
        used.bytes += usage.bytes;
    }

    pub(super) fn subtract(&mut self, key: &RegisterKey, usage: Usage) {
        let used = &mut self.0[Pool::of(key) as usize];
        used.keys -= usage.keys;
        used.bytes -= usage.bytes;
    }

    pub(super) fn keys(&self, pool: Pool) -> usize {
        self.0[pool as usize].keys
    }

    fn bytes(&self, pool: Pool) -> usize {
        self.0[pool as usize].bytes
    }

    pub(super) fn total_bytes(&self) -> usize {
        self.0.iter().map(|used| used.bytes).sum()
    }
}

impl Registers {
    /// Returns the writes that don't fit if all the others are made, each with the reason. The room
    /// that one of the writes frees is available to the rest.
    pub fn refusals(&self, writes: &[RegisterWrite]) -> Vec<(RegisterKey, RegisterError)> {
        let mut writes = self.effective(writes);
        writes.sort_by_cached_key(|(key, value)| size(key, value.as_ref()) > self.usage(key).bytes);
        let mut pools = self.totals.pools;
        let refused = writes.into_iter().filter_map(|(key, value)| {
            let error = self.take_room(&mut pools, key, value.as_ref()).err()?;
            Some((key.clone(), error))
        });
        refused.collect()
    }

    /// The last write of each key, in order, unless it deletes a key that has no value.
    pub(super) fn effective<'a>(&self, writes: &'a [RegisterWrite]) -> Vec<&'a RegisterWrite> {
        let last: BTreeMap<_, _> = writes.iter().map(|(key, _)| key).zip(0..).collect();
        let effective = writes.iter().zip(0_usize..).filter(|((key, value), index)| {
            last[key] == *index && (value.is_some() || self.value(key).is_some())
        });
        effective.map(|(write, _)| write).collect()
    }

    /// Counts a write in `pools`, which began as those of the table, or says why it doesn't fit.
    pub(super) fn take_room(
        &self,
        pools: &mut Pools,
        key: &RegisterKey,
        value: Option<&Str>,
    ) -> Result<(), RegisterError> {
        let name_bytes = size(key, None);
        if name_bytes > MAX_NAME_BYTES {
            return Err(RegisterError::LongName(name_bytes));
        }
        if let Some(value) = value.filter(|value| value.len() > MAX_VALUE_BYTES) {
            return Err(RegisterError::TooLarge(value.len()));
        }

        let mut after = *pools;
        after.subtract(key, self.usage(key));
        after.add(key, Usage::of(key, value));
        let pool = Pool::of(key);
        let now = &self.totals.pools;
        if after.keys(pool) > MAX_KEYS.max(now.keys(pool)) {
            return Err(RegisterError::Full(pool));
        }
        if after.bytes(pool) > MAX_BYTES.max(now.bytes(pool)) {
            return Err(RegisterError::TooMuch(pool));
        }
        *pools = after;
        Ok(())
    }

    /// The room that a key takes now.
    fn usage(&self, key: &RegisterKey) -> Usage {
        let counted = self.slots.get(key).filter(|slot| slot.age != Age::Archived);
        counted.map_or_default(|slot| Usage::of(key, slot.state.value.as_ref()))
    }
}
