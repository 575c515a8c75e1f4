//! Protocol versions, for the changes to packets and calls that the encoding cannot absorb.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The version in which this release writes. It is the first byte of every packet, call and
/// response.
pub const PROTOCOL: u8 = 1;

/// The versions that this release reads. Members announce them in `hello` and in their roster
/// entry.
pub const PROTOCOLS: Protocols = Protocols { oldest: 1, newest: 1 };

/// A range of protocol versions, including both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Protocols {
    pub oldest: u8,
    pub newest: u8,
}

impl Protocols {
    pub fn contains(self, version: u8) -> bool {
        (self.oldest..=self.newest).contains(&version)
    }

    /// True if the two ranges have a version in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.oldest.max(other.oldest) <= self.newest.min(other.newest)
    }
}

impl fmt::Display for Protocols {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.oldest == self.newest {
            write!(f, "protocol version {}", self.oldest)
        } else {
            write!(f, "protocol versions {} to {}", self.oldest, self.newest)
        }
    }
}
