//! The CPU time that this process has used, and the cores that it may use.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

pub use super::os::available_cores as allowed_cores;

pub fn process_time() -> Duration {
    read(ClockId::ProcessCPUTime)
}

/// The CPU time of the calling thread. This is a system call, which takes about a microsecond.
pub fn thread_time() -> Duration {
    read(ClockId::ThreadCPUTime)
}

fn read(clock: ClockId) -> Duration {
    clock_gettime(clock).try_into().unwrap_or_default()
}
