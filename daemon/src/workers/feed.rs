//! The queue in front of one task, bounded in bytes.
//!
//! A writer waits at most one second in total for full queues. A task whose queue is still full then drops
//! points until the queue is half empty. Dropped points are counted and logged. A slow task never blocks the
//! others.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

/// Bytes of points that may wait for one task.
pub(crate) const QUEUE_BYTES: usize = 8 << 20;

/// Bytes of points that may wait while a task copies its state.
const HELD_BYTES: usize = 16 * QUEUE_BYTES;

/// How long a writer waits for full queues.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The queue accounting that writers and the worker share.
#[derive(Debug, Default)]
pub(crate) struct Feed {
    waiting: AtomicUsize,
    is_widened: AtomicBool,
    dropping: AtomicBool,
    dropped: AtomicU64,
    drained: Notify,
}

impl Feed {
    /// Reserves `bytes` if they fit.
    pub(crate) fn admit_now(&self, bytes: usize) -> bool {
        let admits = !self.dropping.load(Ordering::Relaxed) && self.fits(bytes);
        if admits {
            self.waiting.fetch_add(bytes, Ordering::Relaxed);
        }
        admits
    }

    fn fits(&self, bytes: usize) -> bool {
        let waiting = self.waiting.load(Ordering::Relaxed);
        let limit = if self.is_widened.load(Ordering::Relaxed) { HELD_BYTES } else { QUEUE_BYTES };
        waiting == 0 || waiting + bytes <= limit
    }

    /// Lets more points wait, until the task has caught up with them.
    pub(crate) fn widen(&self) {
        self.is_widened.store(true, Ordering::Relaxed);
    }

    /// Reserves `bytes`, waiting until `until` at the latest. Returns false if the points must be dropped.
    pub(crate) async fn admit(&self, bytes: usize, points: usize, until: Instant) -> bool {
        if self.dropping.load(Ordering::Relaxed) || !self.wait_for_room(bytes, until).await {
            let began = !self.dropping.swap(true, Ordering::Relaxed);
            self.dropped.fetch_add(points as u64, Ordering::Relaxed);
            if began {
                tracing::warn!(
                    service = "tasks",
                    waiting = self.waiting.load(Ordering::Relaxed),
                    "queue of the task is full, dropping points until it is half empty"
                );
            }
            return false;
        }
        self.waiting.fetch_add(bytes, Ordering::Relaxed);
        true
    }

    async fn wait_for_room(&self, bytes: usize, until: Instant) -> bool {
        let room = async {
            loop {
                let drained = self.drained.notified();
                if self.fits(bytes) {
                    return;
                }
                drained.await;
            }
        };
        tokio::time::timeout_at(until, room).await.is_ok()
    }

    /// Releases a reservation after the task has processed the points.
    pub(crate) fn release(&self, bytes: usize) {
        let before = self.waiting.fetch_sub(bytes, Ordering::Relaxed);
        if before - bytes <= QUEUE_BYTES / 2 {
            self.dropping.store(false, Ordering::Relaxed);
            self.is_widened.store(false, Ordering::Relaxed);
        }
        self.drained.notify_waiters();
    }

    /// Points that were dropped since the task started.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Bytes currently queued.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn soon() -> Instant {
        Instant::now() + Duration::from_millis(200)
    }

    #[tokio::test]
    async fn a_full_queue_drops_until_it_has_drained_to_half() {
        let feed = Feed::default();
        assert!(feed.admit(QUEUE_BYTES - 1, 1, soon()).await);
        assert!(!feed.admit(2, 7, soon()).await, "waits its time, then drops");
        feed.release(QUEUE_BYTES / 4);
        assert!(!feed.admit(2, 3, soon()).await, "still more than half");
        feed.release(QUEUE_BYTES / 4 + 1);
        assert!(feed.admit(2, 1, soon()).await);
        assert_eq!(feed.dropped(), 10);
    }

    #[tokio::test]
    async fn however_many_queues_are_full_a_writer_waits_once() {
        let feeds: Vec<Feed> = std::iter::repeat_with(Feed::default).take(50).collect();
        let (began, until) = (Instant::now(), soon());
        for feed in &feeds {
            assert!(feed.admit(QUEUE_BYTES, 1, until).await);
            assert!(!feed.admit(1, 1, until).await);
        }
        assert!(began.elapsed() < Duration::from_secs(2), "{:?}", began.elapsed());
    }

    #[tokio::test]
    async fn one_write_larger_than_the_queue_passes_an_empty_queue() {
        let feed = Feed::default();
        assert!(feed.admit(QUEUE_BYTES * 2, 1, soon()).await);
    }
}
