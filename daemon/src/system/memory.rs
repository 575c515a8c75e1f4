//! The memory that this process uses, and the memory that it may use.

use rustix::process::{Resource, getrlimit};

use super::os;
pub(crate) use super::os::resident_memory as resident;

/// With less memory than this, a member needs more than half of it for its threads and buffers.
const SMALL_BYTES: usize = 512 << 20;

/// A part of the memory that the process may use. The rest is for its code, its threads, the
/// alerts, and the slack of the allocator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Share {
    /// The state of all tasks: the default of `[task] memory-limit`.
    State,
    /// The points in the queues of all tasks.
    WaitingPoints,
    /// The parser's caches of names and series.
    Caches,
}

impl Share {
    pub(crate) fn bytes(self) -> usize {
        let allowed = allowed();
        let divisor = match self {
            Self::State if allowed < SMALL_BYTES => 4,
            Self::State => 2,
            Self::WaitingPoints => 8,
            Self::Caches => 6,
        };
        allowed / divisor
    }
}

/// True if the process has used two thirds of the memory that it may.
pub(crate) fn is_running_out() -> bool {
    resident() > allowed() / 3 * 2
}

/// Returns the bytes that the host, the cgroups and the resource limits of this process all allow.
fn allowed() -> usize {
    let of_process = [Resource::Data, Resource::As].map(|it| getrlimit(it).current);
    let of_system = os::available_memory();
    let least = of_process.into_iter().chain([of_system]).flatten().min();
    least.map_or(usize::MAX, |bytes| bytes as usize)
}
