//! Polls a future again at once if it has woken itself.
//!
//! hyper passes a body from a connection to its handler through a channel, although both are in
//! one task. Tokio takes the wake-up of a running task for a sign of much work, and wakes another
//! thread, which finds nothing to do. That would happen for each write.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use parking_lot::Mutex;

/// A future that wakes itself more often than this in a row is yielding to other tasks.
const MAX_POLLS: usize = 2;

enum State {
    Polling,
    Waiting(Waker),
    Woken,
}

/// The waker that the future gets. It wakes the task only while that waits.
struct Relay(Mutex<State>);

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        let before = std::mem::replace(&mut *self.0.lock(), State::Woken);
        if let State::Waiting(task) = before {
            task.wake();
        }
    }
}

/// Runs a future to its end.
pub(super) fn absorb<F: Future>(mut future: Pin<&mut F>) -> impl Future<Output = F::Output> {
    let relay = Arc::new(Relay(Mutex::new(State::Woken)));
    let waker = Waker::from(relay.clone());
    poll_fn(move |task| {
        for _ in 0..MAX_POLLS {
            *relay.0.lock() = State::Polling;
            let poll = future.as_mut().poll(&mut Context::from_waker(&waker));
            if poll.is_ready() {
                return poll;
            }
            let mut state = relay.0.lock();
            if matches!(*state, State::Polling) {
                *state = State::Waiting(task.waker().clone());
                return Poll::Pending;
            }
        }
        task.waker().wake_by_ref();
        Poll::Pending
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::pin;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn a_task_is_woken_from_outside_or_when_its_future_yields() {
        for (self_wakes, expected_polls, expected_wakes) in [(0, 1, 0), (1, 2, 0), (100, 2, 1)] {
            let polls = Cell::new(0);
            let outside = Cell::new(None);
            let future = pin!(poll_fn(|context| {
                if polls.get() < self_wakes {
                    context.waker().wake_by_ref();
                }
                polls.set(polls.get() + 1);
                outside.set(Some(context.waker().clone()));
                Poll::<()>::Pending
            }));
            let wakes = Arc::<Wakes>::default();
            let task = Waker::from(wakes.clone());
            let absorbing = pin!(absorb(future));
            assert!(absorbing.poll(&mut Context::from_waker(&task)).is_pending());
            assert_eq!(polls.get(), expected_polls, "{self_wakes}");
            assert_eq!(wakes.0.load(Ordering::Relaxed), expected_wakes, "{self_wakes}");
            outside.take().expect("it was polled").wake();
            assert_eq!(wakes.0.load(Ordering::Relaxed), 1, "{self_wakes}");
        }
    }
}
