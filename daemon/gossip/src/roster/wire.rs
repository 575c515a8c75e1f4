//! The encoding of the roster on disk and of all message bodies: a version byte, then postcard.

use model::MemberId;
use model::wire::{VersionError, begin, open};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Entry, Roster};

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input is empty, or has another protocol version.
    #[error(transparent)]
    Version(#[from] VersionError),
    #[error("malformed")]
    Malformed,
}

pub(crate) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_extend(value, begin()).expect("wire types always serialise")
}

/// The reverse of [`encode`]. Trailing bytes are an error.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    match model::wire::take(open(bytes)?) {
        Ok((value, [])) => Ok(value),
        _ => Err(DecodeError::Malformed),
    }
}

impl Roster {
    pub fn to_bytes(&self) -> Vec<u8> {
        encode(&self.to_records())
    }

    /// Reads the output of [`Roster::to_bytes`]. Skips entries that exceed a limit.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut roster = Self::new();
        roster.merge(decode::<Vec<(MemberId, Entry)>>(bytes)?);
        Ok(roster)
    }
}
