//! The queue in front of one task, bounded in bytes.
//!
//! Points are queued at once, so that all tasks get writes in the same order. Their writer then waits for full queues,
//! at most one second in total. A queue that has been full for that long drops points until it is half empty. Dropped
//! points are counted and logged. A slow task never blocks the others.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Bytes of points that may wait for one task.
pub(crate) const QUEUE_BYTES: usize = 8 << 20;

/// Bytes of points that may wait while a task is held, for example to copy its state.
const HELD_BYTES: usize = 16 * QUEUE_BYTES;

/// How long a writer waits for full queues.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    Queued,
    /// The points are queued, but their writer should wait for [`Feed::room`].
    Full,
    Dropped,
}

/// The queue accounting that writers and the worker share.
#[derive(Debug, Default)]
pub(crate) struct Feed {
    queue: Mutex<Queue>,
    drained: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    bytes: usize,
    /// The size of the last write. One write always fits.
    last: usize,
    is_widened: bool,
    full_since: Option<Duration>,
    is_dropping: bool,
    dropped: u64,
    released_bytes: u64,
}

impl Queue {
    fn is_full(&self) -> bool {
        self.bytes > self.last.max(if self.is_widened { HELD_BYTES } else { QUEUE_BYTES })
    }
}

impl Feed {
    /// Reserves `bytes` for this many points, unless they must be dropped. `now` is monotonic.
    pub(crate) fn admit(&self, bytes: usize, points: usize, now: Duration) -> Admission {
        let mut queue = self.queue.lock();
        if !queue.is_dropping && queue.full_since.is_some_and(|at| at + WRITE_TIMEOUT <= now) {
            queue.is_dropping = true;
            let text = "queue of the task is full, dropping points until it is half empty";
            tracing::warn!(service = "tasks", waiting = queue.bytes, "{text}");
        }
        if queue.is_dropping {
            queue.dropped += points as u64;
            return Admission::Dropped;
        }
        queue.bytes += bytes;
        queue.last = bytes;
        queue.full_since = queue.full_since.or(Some(now)).filter(|_| queue.is_full());
        if queue.is_full() { Admission::Full } else { Admission::Queued }
    }

    /// Waits until the queue is no longer full.
    pub(crate) async fn room(&self) {
        loop {
            let drained = self.drained.notified();
            if self.queue.lock().full_since.is_none() {
                return;
            }
            drained.await;
        }
    }

    /// Lets more points wait, until the task has caught up with them.
    pub(crate) fn widen(&self) {
        self.update(|queue| queue.is_widened = true);
    }

    /// Releases a reservation after the task has processed the points.
    pub(crate) fn release(&self, bytes: usize) {
        self.update(|queue| {
            queue.bytes -= bytes;
            queue.released_bytes += bytes as u64;
            if queue.bytes <= QUEUE_BYTES / 2 {
                queue.is_dropping = false;
                queue.is_widened = false;
            }
        });
    }

    fn update(&self, change: impl FnOnce(&mut Queue)) {
        let mut queue = self.queue.lock();
        change(&mut queue);
        if !queue.is_full() && queue.full_since.take().is_some() {
            self.drained.notify_waiters();
        }
    }

    /// Points that were dropped since the task started.
    pub(crate) fn dropped(&self) -> u64 {
        self.queue.lock().dropped
    }

    /// Bytes that have left the queue since the task started.
    pub(crate) fn released(&self) -> u64 {
        self.queue.lock().released_bytes
    }

    /// Bytes currently queued.
    pub(crate) fn waiting(&self) -> usize {
        self.queue.lock().bytes
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::Admission::{Dropped, Full, Queued};
    use super::*;

    #[test]
    fn a_queue_that_stays_full_drops_until_it_has_drained_to_half() {
        let feed = Feed::default();
        let at = Duration::from_millis;
        assert_eq!(feed.admit(QUEUE_BYTES - 2, 1, at(0)), Queued);
        assert_eq!([feed.admit(3, 1, at(0)), feed.admit(1, 1, at(999))], [Full, Full]);
        assert_eq!(feed.room().now_or_never(), None);
        assert_eq!(feed.admit(2, 7, at(1000)), Dropped);
        feed.release(QUEUE_BYTES / 4);
        assert_eq!(feed.admit(2, 3, at(1001)), Dropped, "still more than half");
        feed.release(QUEUE_BYTES / 4 + 2);
        assert_eq!((feed.admit(2, 1, at(1002)), feed.dropped()), (Queued, 10));
        assert_eq!(feed.released(), QUEUE_BYTES as u64 / 2 + 2, "dropped points do not count");
    }

    #[test]
    fn a_task_that_keeps_up_with_its_writer_loses_nothing_however_large_the_writes() {
        for bytes in [QUEUE_BYTES * 3 / 4, QUEUE_BYTES * 2] {
            let feed = Feed::default();
            assert_eq!(feed.admit(bytes, 1, Duration::ZERO), Queued);
            for second in 1..5 {
                assert_eq!(feed.admit(bytes, 1, Duration::from_secs(second)), Full);
                feed.release(bytes);
                assert_eq!(feed.room().now_or_never(), Some(()));
            }
        }
    }
}
