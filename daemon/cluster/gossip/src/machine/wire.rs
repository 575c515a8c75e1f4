//! The bodies of notices and push/pulls. Read `docs/formats.md` before you change them.
//!
//! On the wire each body is a pair of the receiver's id and one of these types, so that a message
//! has no effect on any other member.

use foca::Member;
use model::{BootGeneration, MemberId};
use serde::{Deserialize, Serialize};

use crate::identity::Identity;
use crate::roster::Entry;

/// Explains to a sender why its packets are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Notice {
    /// The cluster removed the sender with this epoch.
    Removed { epoch: u32 },
    /// A later boot generation of the sender is known.
    OldBoot { known: BootGeneration },
    /// The sender is not in the roster and should push its entry.
    Unknown,
}

/// The request or the reply of a push/pull.
#[derive(Serialize, Deserialize)]
pub(crate) struct PushPull {
    /// Digest of the sender's whole roster.
    pub(crate) roster_digest: u128,
    /// The whole roster if the two rosters may differ. Otherwise a request has only the sender's
    /// entry, and a reply has none.
    pub(crate) entries: Vec<(MemberId, Entry)>,
    /// The state of the sender's failure detector.
    pub(crate) members: Vec<Member<Identity>>,
    /// The bytes from [`crate::Gossip::set_digests`].
    pub(crate) digests: Vec<u8>,
}
