//! Limits the memory of `kapacitorLoopback` points in transit. A task that reads its own output
//! would otherwise produce points without bound.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use gossip::LogRateLimit;
use parking_lot::Mutex;
use platform::system::clock;
use platform::system::memory::Share;

/// Limit for points in transit, in bytes. Further points are dropped: a worker cannot wait, because
/// it might be waiting for itself.
fn max_bytes() -> usize {
    Share::WaitingPoints.bytes().min(256 << 20)
}

#[derive(Debug, Default)]
pub struct LoopbackQuota {
    bytes: AtomicUsize,
    lost: AtomicU64,
    log_limit: Mutex<LogRateLimit<()>>,
}

impl LoopbackQuota {
    /// Reserves space for points. Returns false if they must be dropped.
    pub(crate) fn admit(&self, task: &str, points: usize, bytes: usize) -> bool {
        if self.bytes.fetch_add(bytes, Ordering::Relaxed) < max_bytes() {
            return true;
        }
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.lost.fetch_add(points as u64, Ordering::Relaxed);
        if let Some(times) = self.log_limit.lock().note(clock::elapsed(), ()) {
            tracing::error!(
                service = "kapacitor",
                task,
                points,
                times,
                "dropping kapacitorLoopback points: the receiving tasks cannot keep up"
            );
        }
        false
    }

    /// Releases the space of delivered points.
    pub(crate) fn arrived(&self, bytes: usize) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Points dropped since start-up.
    pub fn lost(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_beyond_the_quota_are_dropped_and_counted() {
        let loopback_quota = LoopbackQuota::default();
        assert!(
            loopback_quota.admit("t", 1, max_bytes() - 1) && loopback_quota.admit("t", 1, 1000)
        );
        assert!(!loopback_quota.admit("t", 7, 1));
        assert_eq!(loopback_quota.lost(), 7);
        loopback_quota.arrived(1000);
        assert!(loopback_quota.admit("t", 1, 1));
    }
}
