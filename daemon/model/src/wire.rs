//! The encoding of everything that members send or store: a version byte, then postcard. The memory
//! for decoding a message is proportional to its size.
//!
//! postcard writes the length of a list before its elements, and an element of one byte can occupy a
//! hundred in memory. So each decoder has a budget of [`FACTOR`] bytes per input byte, plus
//! [`ALLOWANCE`], and every list and string is charged before it is allocated. Valid messages stay far
//! below the budget; one that exceeds it is rejected as corrupt.
//!
//! A list is charged for its peak memory: the old and the new buffer while it grows, or the list and
//! the `Arc` while it is copied into one.

mod metered;
#[cfg(test)]
mod tests;

use serde::Deserialize;

/// The first byte of every packet, call, response, row and record. postcard is not self-describing,
/// so any change to a type that members send or store needs a new version.
pub const VERSION: u8 = 1;

/// Bytes of memory that decoding may use per byte of a message.
pub const FACTOR: usize = 16;

/// Additional bytes of memory per message, for boxes and short lists of short names.
pub const ALLOWANCE: usize = 4 * 1024;

/// A message does not start with [`VERSION`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    #[error("it is empty")]
    Empty,
    #[error(
        "it comes from a newer release: its version is {0}, but this release supports {VERSION}"
    )]
    Unsupported(u8),
}

/// Starts a message with the version. The caller appends the postcard encoding.
pub fn begin() -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256);
    bytes.push(VERSION);
    bytes
}

/// Checks the version, and returns the bytes after it.
pub fn open(bytes: &[u8]) -> Result<&[u8], VersionError> {
    match bytes.split_first() {
        Some((&VERSION, rest)) => Ok(rest),
        Some((&version, _)) => Err(VersionError::Unsupported(version)),
        None => Err(VersionError::Empty),
    }
}

/// Decodes a value from the start of `bytes` within the memory budget. Also returns the remaining bytes.
pub fn take<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<(T, &'de [u8]), postcard::Error> {
    take_for(FACTOR, bytes)
}

/// Like [`take`], with a different factor, for types whose valid values need more memory.
pub fn take_for<'de, T: Deserialize<'de>>(
    factor: usize,
    bytes: &'de [u8],
) -> Result<(T, &'de [u8]), postcard::Error> {
    let budget = metered::Budget {
        left: factor.saturating_mul(bytes.len()).saturating_add(ALLOWANCE).into(),
        // Random bytes cost only preallocated memory, so that never gets a larger factor.
        preallocation: FACTOR.min(factor).saturating_mul(bytes.len()),
    };
    let mut reader = postcard::Deserializer::from_bytes(bytes);
    let value = T::deserialize(budget.meter(&mut reader))?;
    Ok((value, reader.finalize()?))
}
