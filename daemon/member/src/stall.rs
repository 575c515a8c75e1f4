//! The definition of a stall, for the member and for its tasks.
//!
//! Each applies it on its own thread, because it must know before it acts on what has waited.

use std::time::Duration;

/// True if a thread that runs this much later than it was due has stalled, as when its process was
/// paused or got no CPU.
pub fn is_stall(lateness: Duration) -> bool {
    lateness > Duration::from_secs(1)
}
