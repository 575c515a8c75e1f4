//! The queue in front of one task. All queues share one budget of memory.
//!
//! Points are queued at once, so that all tasks get writes in the same order. When a queue gets
//! full, its writers wait, but only for a second, so a slow task never blocks the others. It may
//! then grow until it takes as much as the budget has left, which keeps room for shorter queues
//! (Choudhury and Hahne, "Dynamic queue length thresholds"). Beyond that it drops points until its
//! task has nearly drained it. The task then repairs one gap, and has room for live points.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use host::system::memory::Share;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// A queue with more bytes than this is full, however much memory there is.
pub const QUEUE_BYTES: usize = 8 << 20;

/// A queue that has been full for this long drops points, so that its task returns to the present.
pub const MAX_FULL: Duration = Duration::from_secs(40);

/// It does not while it shrinks at a rate that will empty it within this time.
const MAX_DRAINING: Duration = Duration::from_mins(1);

/// How long a writer waits for full queues.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    Queued,
    /// The points are queued, but their writer should wait for [`TaskQueue::room`].
    Full,
    Dropped,
}

/// The memory of all queues. A point counts once for each task that waits for it.
#[derive(Debug)]
struct Budget {
    limit: usize,
    used: AtomicUsize,
}

impl Budget {
    const fn new(limit: usize) -> Self {
        Self { limit, used: AtomicUsize::new(0) }
    }

    fn left(&self) -> usize {
        self.limit.saturating_sub(self.used.load(Ordering::Relaxed))
    }
}

/// The queue accounting that writers and the worker share.
#[derive(Debug)]
pub struct TaskQueue {
    budget: &'static Budget,
    state: Mutex<State>,
    drained: Notify,
}

#[derive(Debug, Default)]
struct State {
    bytes: usize,
    /// The size of the last write. One write always fits.
    last: usize,
    full_since: Option<Duration>,
    /// The most bytes that it has held since then, and when it did.
    peak: usize,
    peaked_at: Duration,
    is_dropping: bool,
    dropped: u64,
    released_bytes: u64,
}

impl State {
    fn will_drain(&self, now: Duration) -> bool {
        let drained = self.peak.saturating_sub(self.bytes) as u128;
        let taken = now.saturating_sub(self.peaked_at);
        self.bytes as u128 * taken.as_millis() < drained * MAX_DRAINING.as_millis()
    }
}

impl Default for TaskQueue {
    fn default() -> Self {
        static BUDGET: LazyLock<Budget> =
            LazyLock::new(|| Budget::new(Share::WaitingPoints.bytes()));
        Self::within(&BUDGET)
    }
}

impl Drop for TaskQueue {
    fn drop(&mut self) {
        self.release(self.waiting());
    }
}

impl TaskQueue {
    fn within(budget: &'static Budget) -> Self {
        Self { budget, state: Mutex::default(), drained: Notify::new() }
    }

    /// The bytes above which the queue is full.
    fn capacity(&self) -> usize {
        QUEUE_BYTES.min(self.budget.left())
    }

    /// Reserves `bytes` for this many points, unless they must be dropped. `now` is monotonic.
    pub fn admit(&self, bytes: usize, points: usize, now: Duration) -> Admission {
        let mut state = self.state.lock();
        let full_for = now.saturating_sub(state.full_since.unwrap_or(now));
        let patience = if state.bytes > self.budget.left() {
            WRITE_TIMEOUT
        } else if state.will_drain(now) {
            Duration::MAX
        } else {
            MAX_FULL
        };
        if !state.is_dropping && full_for >= patience {
            state.is_dropping = true;
            let text = "the queue of a task is full: dropping its points until it has drained";
            tracing::warn!(service = "tasks", waiting = state.bytes, "{text}");
        }
        if state.is_dropping {
            state.dropped += points as u64;
            return Admission::Dropped;
        }
        state.bytes += bytes;
        state.last = bytes;
        self.budget.used.fetch_add(bytes, Ordering::Relaxed);
        if state.bytes <= state.last.max(self.capacity()) {
            return Admission::Queued;
        }
        state.full_since.get_or_insert(now);
        if state.bytes > state.peak {
            state.peak = state.bytes;
            state.peaked_at = now;
        }
        if full_for < WRITE_TIMEOUT { Admission::Full } else { Admission::Queued }
    }

    /// Waits until the queue is no longer full.
    pub(crate) async fn room(&self) {
        loop {
            let drained = self.drained.notified();
            if self.state.lock().full_since.is_none() {
                return;
            }
            drained.await;
        }
    }

    /// Keeps the time so far from counting towards [`MAX_FULL`], for a task that reads its past.
    pub(crate) fn extend_patience(&self, now: Duration) {
        if let Some(since) = &mut self.state.lock().full_since {
            *since = now.saturating_sub(WRITE_TIMEOUT).max(*since);
        }
    }

    /// True if the queue is about to drop points for lack of memory.
    pub(crate) fn is_running_out(&self) -> bool {
        self.waiting() > self.budget.left() / 4 * 3
    }

    /// Releases a reservation after the task has processed the points.
    pub fn release(&self, bytes: usize) {
        let mut state = self.state.lock();
        state.bytes -= bytes;
        state.released_bytes += bytes as u64;
        self.budget.used.fetch_sub(bytes, Ordering::Relaxed);
        if state.bytes <= self.capacity() / 8 {
            state.is_dropping = false;
        }
        if state.bytes <= state.last.max(self.capacity()) && state.full_since.take().is_some() {
            state.peak = 0;
            self.drained.notify_waiters();
        }
    }

    /// Points that were dropped since the task started.
    pub fn dropped(&self) -> u64 {
        self.state.lock().dropped
    }

    /// Bytes that have left the queue since the task started.
    pub fn released(&self) -> u64 {
        self.state.lock().released_bytes
    }

    /// Bytes currently queued.
    pub fn waiting(&self) -> usize {
        self.state.lock().bytes
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::Admission::{Dropped, Full, Queued};
    use super::*;

    #[test]
    fn a_queue_that_stays_full_lets_its_writers_go_and_later_drops_until_it_has_drained() {
        static BUDGET: Budget = Budget::new(usize::MAX);
        let queue = TaskQueue::within(&BUDGET);
        let at = Duration::from_millis;
        assert_eq!(queue.admit(QUEUE_BYTES - 2, 1, at(0)), Queued);
        assert_eq!([queue.admit(3, 1, at(0)), queue.admit(1, 1, at(999))], [Full, Full]);
        assert_eq!(queue.room().now_or_never(), None);
        assert_eq!(queue.admit(2, 1, at(1000)), Queued);
        assert_eq!(queue.admit(2, 7, MAX_FULL), Dropped);
        queue.release(QUEUE_BYTES / 2);
        assert_eq!(queue.admit(2, 3, MAX_FULL), Dropped);
        queue.release(QUEUE_BYTES / 2);
        assert_eq!((queue.admit(2, 1, MAX_FULL), queue.dropped()), (Queued, 10));
        assert_eq!(queue.released(), QUEUE_BYTES as u64, "dropped points do not count");
    }

    #[test]
    fn a_queue_that_drains_fast_enough_may_finish() {
        static BUDGET: Budget = Budget::new(usize::MAX);
        for (drained, periods, expect) in
            [(3, 1, Dropped), (5, 1, Queued), (5, 2, Dropped), (8, 2, Queued)]
        {
            let queue = TaskQueue::within(&BUDGET);
            for _ in 0..10 {
                queue.admit(QUEUE_BYTES, 1, Duration::ZERO);
            }
            queue.release(drained * QUEUE_BYTES);
            assert_eq!(queue.admit(1, 1, periods * MAX_FULL), expect, "{drained}, {periods}");
        }
    }

    #[test]
    fn stuck_tasks_stay_within_the_budget_and_leave_room_for_one_that_keeps_up() {
        static BUDGET: Budget = Budget::new(10_000);
        for count in [1, 3, 20] {
            let stuck: Vec<_> = (0..count).map(|_| TaskQueue::within(&BUDGET)).collect();
            let quick = TaskQueue::within(&BUDGET);
            for now in (0..100).map(Duration::from_secs) {
                for queue in &stuck {
                    queue.admit(100 / count, 1, now);
                }
                assert_eq!([quick.admit(50, 1, now), quick.admit(50, 1, now)], [Queued; 2]);
                quick.release(100);
            }
            assert!(stuck.iter().all(|queue| queue.dropped() > 0), "{count}");
        }
        assert_eq!(BUDGET.left(), 10_000);
    }

    #[test]
    fn a_task_that_keeps_up_with_its_writer_loses_nothing_however_large_the_writes() {
        for bytes in [QUEUE_BYTES * 3 / 4, QUEUE_BYTES * 2] {
            let queue = TaskQueue::default();
            assert_eq!(queue.admit(bytes, 1, Duration::ZERO), Queued);
            for second in 1..5 {
                assert_eq!(queue.admit(bytes, 1, Duration::from_secs(second)), Full);
                queue.release(bytes);
                assert_eq!(queue.room().now_or_never(), Some(()));
            }
        }
    }
}
