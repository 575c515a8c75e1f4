//! The versions of the parts of a snapshot.
//!
//! Any saved type can be a *part*. It has version 1 until it changes, and then gets a line in
//! [`super::migrations`]. A snapshot lists the later versions that occur in it, so a release can
//! read the snapshots of a newer one for all tasks that have none of the changed parts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::SnapshotError;
use super::codec::{Decoded, Decoder};
use super::migrations::CURRENT;

/// Reads an earlier version of a part, and converts it to the current type.
pub(crate) type Reader<T> = fn(&mut Decoder<'_>) -> Decoded<T>;

/// A part whose encoding has changed since it was first released.
pub(crate) trait Versioned: Sized + 'static {
    /// Is stored in snapshots, and so never changes.
    const NAME: &'static str;
    /// The readers of all earlier versions, beginning with version 1.
    const EARLIER: &'static [Reader<Self>];
    const VERSION: usize = Self::EARLIER.len() + 1;
}

/// The version of each part of one snapshot, by name. The parts that aren't listed have version 1.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Versions(BTreeMap<String, usize>);

impl Versions {
    pub(super) fn from_list(list: &[(&str, usize)]) -> Self {
        Self(list.iter().map(|&(name, version)| (name.to_owned(), version)).collect())
    }

    /// Splits the content of a snapshot from the versions that follow it.
    pub(super) fn split_off(bytes: &[u8]) -> Decoded<(&[u8], Self)> {
        let split = || {
            let (rest, length) = bytes.split_last_chunk()?;
            let start = rest.len().checked_sub(u16::from_le_bytes(*length).into())?;
            Some((&rest[..start], postcard::from_bytes(&rest[start..]).ok()?))
        };
        split().ok_or(SnapshotError::Damaged)
    }

    /// The encoding, followed by its length.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = postcard::to_vec(self).expect("a map has a known length");
        let length = u16::try_from(bytes.len()).expect("there are few parts");
        bytes.extend(length.to_le_bytes());
        bytes
    }

    /// Records that the snapshot has the current version of `T`.
    pub(super) fn add<T: Versioned>(&mut self) {
        if !self.0.contains_key(T::NAME) {
            self.0.insert(T::NAME.to_owned(), T::VERSION);
        }
    }

    /// Fails if a part is newer than this release.
    pub(super) fn check(&self) -> Decoded<()> {
        let current = Self::from_list(CURRENT);
        match self.0.iter().find(|(name, version)| **version > current.of(name)) {
            Some((part, &version)) => Err(SnapshotError::NewerPart { part: part.clone(), version }),
            None => Ok(()),
        }
    }

    /// Returns `None` if the snapshot has the current version of `T`.
    pub(super) fn earlier_reader<T: Versioned>(&self) -> Option<Reader<T>> {
        T::EARLIER.get(self.of(T::NAME).saturating_sub(1)).copied()
    }

    fn of(&self, name: &str) -> usize {
        self.0.get(name).copied().unwrap_or(1)
    }
}
