//! Points that tasks write back into the member, on their way to other tasks. A task that writes what it reads
//! makes ever more of them.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use gossip::LogRateLimit;

use crate::clock;

/// Bytes of points that may be on their way; more are lost. A worker must not wait: the room it would wait for
/// may be its own.
const MAX_BYTES: usize = 256 << 20;

/// What is on its way, and what was lost.
#[derive(Debug, Default)]
pub(crate) struct LoopbackQuota {
    bytes: AtomicUsize,
    lost: AtomicU64,
    told: Mutex<LogRateLimit<()>>,
}

impl LoopbackQuota {
    /// Lets points in; false when they are lost.
    pub(crate) fn admit(&self, task: &str, points: usize, bytes: usize) -> bool {
        if self.bytes.fetch_add(bytes, Ordering::Relaxed) < MAX_BYTES {
            return true;
        }
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.lost.fetch_add(points as u64, Ordering::Relaxed);
        if let Some(times) = self.told.lock().note(clock::elapsed(), ()) {
            tracing::error!(
                service = "kapacitor",
                task,
                points,
                times,
                "lost points of kapacitorLoopback: the tasks they are for do not keep up"
            );
        }
        false
    }

    /// They have arrived.
    pub(crate) fn arrived(&self, bytes: usize) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Points that were lost since the start.
    pub(crate) fn lost(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_that_go_round_are_lost_and_counted_beyond_a_limit() {
        let loopback_quota = LoopbackQuota::default();
        assert!(loopback_quota.admit("t", 1, MAX_BYTES - 1) && loopback_quota.admit("t", 1, 1000));
        assert!(!loopback_quota.admit("t", 7, 1));
        assert_eq!(loopback_quota.lost(), 7);
        loopback_quota.arrived(1000);
        assert!(loopback_quota.admit("t", 1, 1));
    }
}
