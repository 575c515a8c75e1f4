//! The path, size limits and deadline of each call.

use std::time::Duration;

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// Maximum number of calls served at once. Further calls get [`crate::Refusal::Busy`].
pub const MAX_INBOUND_CALLS: usize = 128;

/// The kind of a [`crate::Request`]. The paths never change: the protocol version is the first byte
/// of the body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Call {
    Hello,
    Join,
    TakeKey,
    AddMe,
    Roster,
    Drain,
    Frame,
    Sync,
    Pull,
    Push,
    Write,
    Ask,
    State,
    Compare,
}

struct Properties {
    path: &'static str,
    request_limit: usize,
    answer_limit: usize,
    deadline_secs: u64,
}

impl Call {
    /// All calls, in the order of RPC.md.
    pub const ALL: [Self; 14] = [
        Self::Hello,
        Self::Join,
        Self::TakeKey,
        Self::AddMe,
        Self::Roster,
        Self::Drain,
        Self::Frame,
        Self::Sync,
        Self::Pull,
        Self::Push,
        Self::Write,
        Self::Ask,
        Self::State,
        Self::Compare,
    ];

    const fn properties(self) -> Properties {
        let (path, request_limit, answer_limit, deadline_secs) = match self {
            Self::Hello => ("/rpc/v1/hello", 4 * KIB, 64 * KIB, 3),
            Self::Join => ("/rpc/v1/join", 20 * MIB, 20 * MIB, 10),
            Self::TakeKey => ("/rpc/v1/take-key", 4 * KIB, 64 * KIB, 3),
            Self::AddMe => ("/rpc/v1/add-me", 4 * KIB, 64 * KIB, 40),
            Self::Roster => ("/rpc/v1/roster", 4 * MIB, 64 * KIB, 5),
            Self::Drain => ("/rpc/v1/drain", 4 * KIB, 64 * KIB, 17),
            Self::Frame => ("/rpc/v1/frame", 20 * MIB, 64 * KIB, 5),
            Self::Sync => ("/rpc/v1/sync", 4 * KIB, 64 * KIB, 3),
            Self::Pull => ("/rpc/v1/pull", 64 * KIB, 20 * MIB, 10),
            Self::Push => ("/rpc/v1/push", 20 * MIB, 64 * KIB, 5),
            Self::Write => ("/rpc/v1/write", 33 * MIB, 64 * KIB, 3),
            Self::Ask => ("/rpc/v1/ask", MIB, 20 * MIB, 5),
            Self::State => ("/rpc/v1/state", 64 * KIB, 512 * MIB, 10),
            Self::Compare => ("/rpc/v1/compare", 4 * KIB, 20 * MIB, 1),
        };
        Properties { path, request_limit, answer_limit, deadline_secs }
    }

    pub const fn path(self) -> &'static str {
        self.properties().path
    }

    /// The last segment of the path.
    pub fn name(self) -> &'static str {
        self.path().trim_start_matches("/rpc/v1/")
    }

    pub fn from_path(path: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|call| call.path() == path)
    }

    /// Maximum size of a request in bytes.
    pub const fn request_limit(self) -> usize {
        self.properties().request_limit
    }

    /// Maximum size of a response in bytes.
    pub const fn answer_limit(self) -> usize {
        self.properties().answer_limit
    }

    /// The caller's timeout, including name resolution and connecting.
    pub const fn deadline(self) -> Duration {
        Duration::from_secs(self.properties().deadline_secs)
    }
}
