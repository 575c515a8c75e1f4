//! The memory that this process uses, and the memory that it may use.

use std::sync::LazyLock;

use rustix::process::{Resource, getrlimit};

use super::os;
pub use super::os::{anonymous_memory as anonymous, resident_memory as resident};

/// With less memory than this, a member needs more than half of it for its threads and buffers.
const SMALL_BYTES: usize = 512 << 20;

/// A part of the memory that the process may use. The rest is for its code, its threads, the
/// alerts, and the slack of the allocator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    /// The state of all tasks: the default of `[task] memory-limit`.
    State,
    /// The points in the queues of all tasks.
    WaitingPoints,
    /// The parser's caches of names and series.
    Caches,
    /// The recent writes that members compare.
    WriteLog,
    /// The buffers of the connections to the HTTP API.
    Connections,
    /// The bodies of requests, and the points that are being parsed from them.
    Requests,
    /// The responses that clients have not read yet.
    Responses,
    /// The points that wait to be written to InfluxDB.
    Output,
}

impl Share {
    pub fn bytes(self) -> usize {
        self.bytes_within(allowed())
    }

    fn bytes_within(self, allowed: usize) -> usize {
        let divisor = match self {
            Self::State | Self::Requests if allowed < SMALL_BYTES => 4,
            Self::State => 2,
            Self::WaitingPoints | Self::Requests => 8,
            Self::Caches | Self::Connections => 16,
            Self::WriteLog => 32,
            Self::Responses | Self::Output => 64,
        };
        allowed / divisor
    }
}

/// The bytes that the host, the cgroups and the resource limits all allowed at the start.
pub fn allowed() -> usize {
    static ALLOWED: LazyLock<usize> = LazyLock::new(|| {
        let process_limits = [Resource::Data, Resource::As].map(|limit| getrlimit(limit).current);
        let least = process_limits.into_iter().chain([os::available_memory()]).flatten().min();
        least.map_or(usize::MAX, |bytes| bytes as usize)
    });
    *ALLOWED
}

#[cfg(test)]
mod tests {
    use super::Share::*;

    #[test]
    fn the_shares_leave_room_for_the_program() {
        let shares =
            [State, WaitingPoints, Caches, WriteLog, Connections, Requests, Responses, Output];
        for allowed in [128 << 20, 511 << 20, 512 << 20, 8 << 30] {
            let shared: usize = shares.iter().map(|share| share.bytes_within(allowed)).sum();
            assert!(shared + (24 << 20) <= allowed, "{shared} of {allowed}");
        }
    }
}
