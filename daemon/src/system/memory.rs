//! The memory that this process uses, and the memory that it may use.

use rustix::process::{Resource, getrlimit};

use super::os;
pub(crate) use super::os::resident_memory as resident;

/// With less memory than this, a member needs more than half of it for its threads and buffers.
const SMALL_BYTES: usize = 512 << 20;

/// The default of `[task] memory-limit`, in bytes.
pub(crate) fn for_tasks() -> usize {
    let allowed = allowed();
    allowed / if allowed < SMALL_BYTES { 4 } else { 2 }
}

/// The bytes that the parser's caches of names and series may take.
pub(crate) fn for_caches() -> usize {
    allowed() / 6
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
