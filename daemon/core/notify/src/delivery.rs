//! Delivery: the pending events of each handler, the order of attempts, retries and timeouts.
//!
//! A state machine without I/O. Inputs: [`Delivery::offer`], [`Delivery::cancel`],
//! [`Delivery::handle_outcome`], [`Delivery::handle_timeout`] and changes of handlers. After any
//! input, poll in this order: [`Delivery::poll_finished`] until `None`, [`Delivery::poll_attempt`]
//! until `None` (start each attempt and report its outcome exactly once), then
//! [`Delivery::poll_timeout`]. `now` is monotonic.
//!
//! The first attempts of a handler start in the order of the offers. Events with different ids are
//! sent concurrently, events with the same id one at a time. Failed attempts are retried with
//! exponential backoff in separate slots, so they delay only later events with the same id. An
//! event whose receiver is unavailable ends as [postponed](End::Postponed), and the caller offers it
//! again later. A receiver that asks for a delay gets no attempt until that is over. The caller
//! limits how many events it offers.

mod queue;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, HandlerName};
use rustc_hash::FxHashMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use queue::Queue;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryLimits {
    /// `[alert] delivery-timeout`: an event is postponed or given up when it has waited this long.
    pub timeout: Duration,
    /// While a first attempt runs, the next one starts when an attempt ends, or this long after the
    /// last start. So a hanging attempt barely delays the others, and concurrency grows for a slow
    /// receiver.
    pub stagger: Duration,
    /// Replaces `stagger` while at most [`DeliveryLimits::SHORT_QUEUE`] events wait. A receiver
    /// that responds within this time gets all events in the order of the topic.
    pub ordered_stagger: Duration,
}

impl DeliveryLimits {
    /// Concurrent first attempts per handler. The same number of retries may run in addition.
    pub const PARALLEL: usize = 32;

    /// When more events than this are waiting, throughput matters more than order.
    pub const SHORT_QUEUE: usize = 8;
}

impl Default for DeliveryLimits {
    fn default() -> Self {
        Self {
            timeout: Duration::from_hours(1),
            stagger: Duration::from_millis(2),
            ordered_stagger: Duration::from_millis(50),
        }
    }
}

/// The backoff before the second attempt. It doubles with each further attempt.
const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_mins(1);

/// An event that has failed for this long is postponed. Its backoff has reached the maximum by then.
const MAX_RETRYING: Duration = Duration::from_mins(5);

/// How long an event is retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Persistence {
    /// It's postponed if its first attempt fails.
    OneAttempt,
    /// It's postponed after a few minutes of retries.
    Retried,
    /// It's retried until the timeout, and then given up.
    Expiring,
}

/// Identifies an attempt until its outcome is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

/// A single attempt that the caller must start now.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// Pass this to [`Delivery::handle_outcome`].
    pub token: Token,
    pub handler: HandlerName,
    /// The key that the event was offered with.
    pub key: u128,
    pub event: Arc<Event>,
    /// The time that the event was offered with.
    pub since: Duration,
    /// 1 for the first attempt.
    pub number: u32,
}

/// The result of an attempt. `text` is the reason, for logs and status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Delivered,
    Failed {
        retryable: bool,
        text: String,
    },
    /// The receiver asks for a retry after this time.
    Busy {
        after: Duration,
        text: String,
    },
    /// The receiver refuses the address or the credentials. Someone has to repair that, so quick
    /// retries are of no use.
    Unavailable {
        text: String,
    },
    /// The request got no response, so it may have arrived. It's retried.
    Unanswered {
        text: String,
    },
}

impl Outcome {
    /// The reason for a failure.
    pub fn error(&self) -> Option<&str> {
        match self {
            Self::Delivered => None,
            Self::Failed { text, .. }
            | Self::Busy { text, .. }
            | Self::Unavailable { text }
            | Self::Unanswered { text } => Some(text),
        }
    }

    pub fn error_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Delivered => None,
            Self::Failed { text, .. }
            | Self::Busy { text, .. }
            | Self::Unavailable { text }
            | Self::Unanswered { text } => Some(text),
        }
    }
}

/// The final result of an event for one handler.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    Delivered,
    /// Failed with a permanent error.
    Refused(String),
    /// A [`Persistence::Expiring`] event has failed until the timeout. Holds the last error.
    GivenUp(String),
    /// The receiver is unavailable, and still needs the event. `is_refusal` is true after an
    /// [`Outcome::Unavailable`], and false if the receiver keeps failing.
    Postponed {
        is_refusal: bool,
    },
    /// The receiver must not get it after all, for this reason.
    Skipped(String),
    /// Another member has finished it, or the handler was removed.
    Cancelled,
}

/// An attempt that has failed, and will be repeated.
#[derive(Clone, Debug)]
pub struct Retry {
    pub handler: HandlerName,
    /// The key that the event was offered with.
    pub key: u128,
    pub event: Arc<Event>,
    /// The number of attempts so far.
    pub attempts: u32,
    pub error: String,
}

/// An event that is no longer pending for a handler.
#[derive(Clone, Debug)]
pub struct Finished {
    pub handler: HandlerName,
    /// The key that the event was offered with.
    pub key: u128,
    pub event: Arc<Event>,
    pub end: End,
    pub attempts: u32,
    /// True if an attempt was [unanswered](Outcome::Unanswered).
    pub may_have_arrived: bool,
}

/// Statistics of one handler.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveryCounters {
    pub delivered: u64,
    pub refused: u64,
    pub given_up: u64,
    pub cancelled: u64,
    /// Attempts after the first, and attempts while the receiver is unavailable.
    pub retries: u64,
    /// Events that are pending now, including the running ones.
    pub pending: usize,
    pub running: usize,
    /// `None` if the last attempt succeeded.
    pub last_error: Option<String>,
    /// When the last attempt ended.
    pub last_attempt: Duration,
}

/// The pending deliveries of one member. See the module documentation for the order of calls.
#[derive(Debug, Default)]
pub struct Delivery {
    shared: Shared,
    queues: BTreeMap<HandlerName, Queue>,
    /// Queues that can start an attempt.
    runnable: BTreeSet<HandlerName>,
    timers: BTreeSet<(Duration, HandlerName)>,
    running: FxHashMap<Token, HandlerName>,
}

/// State that all queues use.
#[derive(Debug, Default)]
struct Shared {
    limits: DeliveryLimits,
    seed: u64,
    now: Duration,
    last_token: u64,
    finished: VecDeque<Finished>,
}

impl Delivery {
    /// `seed` determines the jitter of the backoff.
    pub fn new(limits: DeliveryLimits, seed: u64) -> Self {
        Self { shared: Shared { limits, seed, ..Shared::default() }, ..Self::default() }
    }

    /// Sets the number of concurrent first attempts of a handler. The default is
    /// [`DeliveryLimits::PARALLEL`]. See [`Handler::parallel`](crate::Handler::parallel).
    pub fn set_parallel(&mut self, handler: &HandlerName, parallel: usize) {
        self.update(handler, |queue, _| queue.parallel = parallel.max(1));
    }

    /// Forgets the last error of a handler, which says nothing about its new definition.
    pub fn forget_error(&mut self, handler: &HandlerName) {
        self.update(handler, |queue, _| queue.forget_error());
    }

    /// Queues an event for a handler, unless `key` is already pending for it. The timeout counts
    /// from `since`, the earliest time at which any member could have sent the event.
    pub fn offer(
        &mut self,
        now: Duration,
        handler: &HandlerName,
        key: u128,
        event: Arc<Event>,
        since: Duration,
        persistence: Persistence,
    ) {
        self.shared.now = self.shared.now.max(now);
        self.update(handler, |queue, shared| queue.push(key, event, since, persistence, shared));
    }

    /// Counts postponed events that the caller has dropped.
    pub fn count_given_up(&mut self, handler: &HandlerName, count: usize) {
        self.update(handler, |queue, _| queue.count_given_up(count));
    }

    /// Prevents further attempts. A running attempt continues; if it fails with a retryable error,
    /// the event ends as cancelled, or as postponed if it has failed for long enough. Returns false
    /// if the key was not pending.
    pub fn cancel(&mut self, handler: &HandlerName, key: u128) -> bool {
        self.queues.contains_key(handler)
            && self.update(handler, |queue, shared| queue.cancel(key, shared))
    }

    /// Cancels all pending events of a handler. Outcomes of its running attempts will be ignored.
    pub fn remove_handler(&mut self, handler: &HandlerName) {
        let Some(mut queue) = self.queues.remove(handler) else { return };
        queue.cancel_all(&mut self.shared);
        self.runnable.remove(handler);
        if let Some(timer) = queue.timer {
            self.timers.remove(&(timer, handler.clone()));
        }
        self.running.retain(|_, name| name != handler);
    }

    /// Returns `None` unless the event will be attempted again.
    pub fn handle_outcome(
        &mut self,
        now: Duration,
        token: Token,
        outcome: Outcome,
    ) -> Option<Retry> {
        self.shared.now = self.shared.now.max(now);
        let handler = self.running.remove(&token)?;
        self.update(&handler, |queue, shared| queue.end_attempt(token.0, outcome, shared))
    }

    /// Ends an attempt that was not started after all, along with its event.
    pub fn abandon(&mut self, token: Token, end: End) {
        if let Some(handler) = self.running.remove(&token) {
            self.update(&handler, |queue, shared| queue.abandon(token.0, end, shared));
        }
    }

    /// Makes retries due and ends old events.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.shared.now = self.shared.now.max(now);
        while let Some((_, handler)) = self.timers.first().filter(|(due, _)| *due <= now).cloned() {
            self.update(&handler, Queue::handle_timeout);
        }
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.timers.first().map(|(due, _)| *due)
    }

    pub fn poll_attempt(&mut self) -> Option<Attempt> {
        let handler = self.runnable.first()?.clone();
        let attempt = self.update(&handler, |queue, shared| queue.start_next(shared));
        self.running.insert(attempt.token, handler);
        Some(attempt)
    }

    pub fn poll_finished(&mut self) -> Option<Finished> {
        self.shared.finished.pop_front()
    }

    /// True if an attempt to send the event with this key is running.
    pub fn is_running(&self, handler: &HandlerName, key: u128) -> bool {
        self.queues.get(handler).is_some_and(|queue| queue.is_running(key))
    }

    /// The number of running attempts.
    pub fn running(&self) -> usize {
        self.running.len()
    }

    /// All handlers with their counters, sorted by name.
    pub fn counters(&self) -> impl Iterator<Item = (&HandlerName, DeliveryCounters)> {
        self.queues.iter().map(|(name, queue)| (name, queue.counters()))
    }

    /// Changes a queue, creating it if necessary, and keeps `runnable` and `timers` up to date.
    fn update<T>(&mut self, name: &HandlerName, f: impl FnOnce(&mut Queue, &mut Shared) -> T) -> T {
        let queue = self.queues.entry(name.clone()).or_insert_with(|| Queue::new(name.clone()));
        let result = f(queue, &mut self.shared);
        if queue.next_token().is_some() {
            self.runnable.insert(name.clone());
        } else {
            self.runnable.remove(name);
        }
        let timer = queue.next_timer();
        if timer != queue.timer {
            if let Some(old) = std::mem::replace(&mut queue.timer, timer) {
                self.timers.remove(&(old, name.clone()));
            }
            self.timers.extend(timer.map(|new| (new, name.clone())));
        }
        result
    }
}

/// The delay after attempt number `attempt` (1, 2, …), randomly shortened by up to half.
fn backoff(attempt: u32, seed: u64) -> Duration {
    let half = MIN_BACKOFF.saturating_mul(2u32.saturating_pow(attempt - 1)).min(MAX_BACKOFF) / 2;
    let random = xxh3_64_with_seed(&attempt.to_le_bytes(), seed);
    half + Duration::from_nanos(random % half.as_nanos() as u64)
}
