//! The pending events of one handler.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use alert::Event;
use model::Str;
use rustc_hash::FxHashMap;

use super::{
    Attempt, DeliveryCounters, DeliveryLimits, End, Finished, HandlerName, MAX_RETRYING,
    MIN_BACKOFF, Outcome, Persistence, Retry, Shared, Token, backoff,
};

/// Only the oldest event of each id, its *head*, is attempted. The others wait for it.
#[derive(Debug)]
pub(super) struct Queue {
    name: HandlerName,
    pub(super) parallel: usize,
    /// The timer that is registered for this queue.
    pub(super) timer: Option<Duration>,
    /// By token, which is the order of the offers.
    entries: BTreeMap<u64, Entry>,
    by_key: FxHashMap<u128, u64>,
    by_id: FxHashMap<Str, VecDeque<u64>>,
    /// Heads that were never attempted.
    fresh: BTreeSet<u64>,
    /// Heads whose backoff is over.
    due: BTreeSet<u64>,
    /// Heads in backoff, sorted by its end.
    backing_off: BTreeSet<(Duration, u64)>,
    pacing: Pacing,
    retries_running: usize,
    /// The end of the delay that the receiver has asked for with [`Outcome::Busy`].
    busy_until: Option<Duration>,
    /// True from an [`Outcome::Busy`] until nothing is pending. Meanwhile there is one attempt at a
    /// time.
    is_throttled: bool,
    counters: DeliveryCounters,
}

/// Decides when a first attempt may start while others are running.
#[derive(Debug, Default)]
struct Pacing {
    running: usize,
    /// Attempts that may start immediately: one for each that ended while others were running.
    credits: usize,
    /// End of the current stagger.
    staggered_until: Option<Duration>,
    /// End of the current ordered stagger.
    ordered_until: Option<Duration>,
    /// True if the last attempt took longer than the stagger.
    is_slow: bool,
}

#[derive(Debug)]
struct Entry {
    key: u128,
    event: Arc<Event>,
    /// Since when the event has been due, on any member.
    since: Duration,
    /// At this time the event ends, even if it was never attempted.
    deadline: Duration,
    persistence: Persistence,
    may_have_arrived: bool,
    attempts: u32,
    /// Start of the running attempt.
    started: Option<Duration>,
    cancelled: bool,
    last_backoff: Option<Backoff>,
}

impl Entry {
    /// The end of an event that isn't retried any more.
    fn unsent(&self, error: String, is_refusal: bool) -> End {
        match self.persistence {
            Persistence::Expiring => End::GivenUp(error),
            Persistence::OneAttempt | Persistence::Retried => End::Postponed { is_refusal },
        }
    }

    /// True if a failure at this time is the last one. A receiver that `is_throttled` works, and
    /// only needs time.
    fn is_out_of_retries(&self, is_throttled: bool, shared: &Shared) -> bool {
        let timeout = shared.limits.timeout;
        let limit = match self.persistence {
            Persistence::OneAttempt => Duration::ZERO,
            Persistence::Retried if !is_throttled => timeout.min(MAX_RETRYING),
            Persistence::Retried | Persistence::Expiring => timeout,
        };
        self.since + limit <= shared.now
    }
}

/// The wait after a failed attempt.
#[derive(Debug)]
struct Backoff {
    until: Duration,
    error: String,
}

impl Queue {
    pub(super) fn new(name: HandlerName) -> Self {
        Self {
            name,
            parallel: DeliveryLimits::PARALLEL,
            timer: None,
            entries: BTreeMap::new(),
            by_key: FxHashMap::default(),
            by_id: FxHashMap::default(),
            fresh: BTreeSet::new(),
            due: BTreeSet::new(),
            backing_off: BTreeSet::new(),
            pacing: Pacing::default(),
            retries_running: 0,
            busy_until: None,
            is_throttled: false,
            counters: DeliveryCounters::default(),
        }
    }

    pub(super) fn push(
        &mut self,
        key: u128,
        event: Arc<Event>,
        since: Duration,
        persistence: Persistence,
        shared: &mut Shared,
    ) {
        if self.by_key.contains_key(&key) {
            return;
        }
        shared.last_token += 1;
        let token = shared.last_token;
        let same_id = self.by_id.entry(event.body.id.clone()).or_default();
        if same_id.is_empty() {
            self.fresh.insert(token);
        }
        same_id.push_back(token);
        self.by_key.insert(key, token);
        let entry = Entry {
            key,
            event,
            since,
            deadline: shared.now + shared.limits.timeout,
            persistence,
            may_have_arrived: false,
            attempts: 0,
            started: None,
            cancelled: false,
            last_backoff: None,
        };
        self.entries.insert(token, entry);
    }

    /// The oldest head that may start now.
    pub(super) fn next_token(&self) -> Option<u64> {
        let Pacing { running, credits, .. } = self.pacing;
        if self.busy_until.is_some() || (self.is_throttled && running + self.retries_running > 0) {
            return None;
        }
        let is_free = credits > 0 || running == 0 || self.stagger_end().is_none();
        let fresh = if is_free && running < self.parallel { self.fresh.first() } else { None };
        let retry = if self.retries_running < self.parallel { self.due.first() } else { None };
        fresh.into_iter().chain(retry).min().copied()
    }

    /// When one more first attempt may start in addition to the running ones.
    fn stagger_end(&self) -> Option<Duration> {
        let is_short = self.fresh.len() <= DeliveryLimits::SHORT_QUEUE;
        let ordered_until = if is_short { self.pacing.ordered_until } else { None };
        ordered_until.max(self.pacing.staggered_until)
    }

    pub(super) fn start_next(&mut self, shared: &Shared) -> Attempt {
        let token = self.next_token().expect("the queue is runnable");
        let entry = self.entries.get_mut(&token).expect("heads are pending");
        entry.started = Some(shared.now);
        entry.attempts += 1;
        if self.fresh.remove(&token) {
            let end_of = |stagger: Duration| (!stagger.is_zero()).then(|| shared.now + stagger);
            let pacing = &mut self.pacing;
            pacing.running += 1;
            // With a slow receiver, a start that replaces a finished attempt leaves the stagger
            // running. Otherwise concurrency could never grow.
            if pacing.credits == 0 || !pacing.is_slow {
                pacing.staggered_until = end_of(shared.limits.stagger);
            }
            pacing.ordered_until = end_of(shared.limits.ordered_stagger);
            pacing.credits = pacing.credits.saturating_sub(1);
            self.counters.retries += u64::from(entry.persistence == Persistence::OneAttempt);
        } else {
            self.due.remove(&token);
            self.retries_running += 1;
            self.counters.retries += 1;
        }
        Attempt {
            token: Token(token),
            handler: self.name.clone(),
            key: entry.key,
            event: Arc::clone(&entry.event),
            since: entry.since,
            number: entry.attempts,
        }
    }

    /// Frees the slot of a running attempt. Returns false if there is none.
    fn stop_attempt(&mut self, token: u64, shared: &Shared) -> bool {
        let Some(entry) = self.entries.get_mut(&token) else { return false };
        let Some(started) = entry.started.take() else { return false };
        if entry.attempts == 1 {
            let pacing = &mut self.pacing;
            pacing.running -= 1;
            pacing.is_slow = shared.now > started + shared.limits.stagger;
            pacing.credits = if pacing.running == 0 { 0 } else { pacing.credits + 1 };
        } else {
            self.retries_running -= 1;
        }
        true
    }

    pub(super) fn is_running(&self, key: u128) -> bool {
        self.by_key.get(&key).is_some_and(|token| self.entries[token].started.is_some())
    }

    pub(super) fn abandon(&mut self, token: u64, end: End, shared: &mut Shared) {
        let was_running = self.stop_attempt(token, shared);
        if was_running {
            self.end(token, end, shared);
        }
    }

    /// Returns `None` unless the event will be attempted again.
    pub(super) fn end_attempt(
        &mut self,
        token: u64,
        outcome: Outcome,
        shared: &mut Shared,
    ) -> Option<Retry> {
        let was_running = self.stop_attempt(token, shared);
        if !was_running {
            return None;
        }
        self.counters.last_attempt = shared.now;
        self.counters.last_error = outcome.error().map(str::to_owned);
        let entry = self.entries.get_mut(&token).expect("its attempt has just ended");
        entry.may_have_arrived |= matches!(outcome, Outcome::Unanswered { .. });
        let (delay, error) = match outcome {
            Outcome::Delivered => {
                self.end(token, End::Delivered, shared);
                return None;
            }
            // A rejection counts even for a cancelled event, so that the next member does not
            // repeat the request.
            Outcome::Failed { retryable: false, text } => {
                self.end(token, End::Refused(text), shared);
                return None;
            }
            Outcome::Unavailable { text } => (None, text),
            Outcome::Failed { text, .. } | Outcome::Unanswered { text } => {
                (Some(backoff(entry.attempts, shared.seed ^ token)), text)
            }
            Outcome::Busy { after, text } => {
                let delay = after.max(MIN_BACKOFF);
                self.busy_until = self.busy_until.max(Some(shared.now + delay));
                self.is_throttled = true;
                (Some(delay), text)
            }
        };

        let retry = Retry {
            handler: self.name.clone(),
            key: entry.key,
            event: Arc::clone(&entry.event),
            attempts: entry.attempts,
            error: error.clone(),
        };
        let is_last = entry.is_out_of_retries(self.is_throttled, shared);
        let end = match delay {
            None => entry.unsent(error, true),
            Some(_) if is_last => entry.unsent(error, false),
            Some(_) if entry.cancelled => End::Cancelled,
            Some(delay) => {
                entry.last_backoff = Some(Backoff { until: shared.now + delay, error });
                self.backing_off.insert((shared.now + delay, token));
                return Some(retry);
            }
        };
        let is_postponed = matches!(end, End::Postponed { .. });
        self.end(token, end, shared);
        is_postponed.then_some(retry)
    }

    /// Ends staggers, backoffs and old events.
    pub(super) fn handle_timeout(&mut self, shared: &mut Shared) {
        let now = shared.now;
        self.busy_until.take_if(|until| *until <= now);
        self.pacing.staggered_until.take_if(|until| *until <= now);
        self.pacing.ordered_until.take_if(|until| *until <= now);
        while let Some((&token, entry)) =
            self.oldest_idle().filter(|(_, entry)| entry.deadline <= now)
        {
            let never_tried = "not attempted within the delivery timeout";
            let last_backoff = entry.last_backoff.as_ref();
            let text = last_backoff.map_or(never_tried, |backoff| &backoff.error).to_owned();
            let end = entry.unsent(text, false);
            self.end(token, end, shared);
        }
        while let Some(&(_, token)) = self.backing_off.first().filter(|(until, _)| *until <= now) {
            self.backing_off.pop_first();
            self.due.insert(token);
        }
    }

    /// The entry with the earliest deadline. Running attempts are checked when they end.
    fn oldest_idle(&self) -> Option<(&u64, &Entry)> {
        self.entries.iter().find(|(_, entry)| entry.started.is_none())
    }

    /// When [`Queue::handle_timeout`] has work to do.
    pub(super) fn next_timer(&self) -> Option<Duration> {
        let next_retry = self.backing_off.first().map(|(until, _)| *until);
        let deadline = self.oldest_idle().map(|(_, entry)| entry.deadline);
        let is_waiting = !self.fresh.is_empty() && self.pacing.running < self.parallel;
        let stagger_end = if is_waiting { self.stagger_end() } else { None };
        [next_retry, deadline, self.busy_until, stagger_end].into_iter().flatten().min()
    }

    pub(super) fn cancel(&mut self, key: u128, shared: &mut Shared) -> bool {
        let Some(&token) = self.by_key.get(&key) else { return false };
        let entry = self.entries.get_mut(&token).expect("keys belong to entries");
        entry.cancelled = true;
        if entry.started.is_none() {
            // Behind attempts that hang, most events never get one of their own.
            let is_postponed = self.counters.last_error.is_some()
                && entry.persistence != Persistence::Expiring
                && entry.is_out_of_retries(self.is_throttled, shared);
            let end =
                if is_postponed { End::Postponed { is_refusal: false } } else { End::Cancelled };
            self.end(token, end, shared);
        }
        true
    }

    pub(super) fn count_given_up(&mut self, count: usize) {
        self.counters.given_up += count as u64;
    }

    pub(super) fn cancel_all(&mut self, shared: &mut Shared) {
        while let Some(&token) = self.entries.keys().next() {
            self.end(token, End::Cancelled, shared);
        }
    }

    pub(super) fn counters(&self) -> DeliveryCounters {
        let pending = self.entries.len();
        let running = self.pacing.running + self.retries_running;
        DeliveryCounters { pending, running, ..self.counters.clone() }
    }

    pub(super) fn forget_error(&mut self) {
        self.counters.last_error = None;
    }

    /// Removes an entry and reports its end. If it was a head, the next event of its id follows.
    fn end(&mut self, token: u64, end: End, shared: &mut Shared) {
        let Entry { key, event, attempts, last_backoff, may_have_arrived, .. } =
            self.entries.remove(&token).expect("an entry ends once");
        self.by_key.remove(&key);
        if self.entries.is_empty() {
            self.is_throttled = false;
        }
        self.fresh.remove(&token);
        self.due.remove(&token);
        if let Some(Backoff { until, .. }) = last_backoff {
            self.backing_off.remove(&(until, token));
        }
        let same_id = self.by_id.get_mut(&event.body.id).expect("entries are listed by id");
        match same_id.pop_front_if(|head| *head == token) {
            Some(_) => self.fresh.extend(same_id.front()),
            None => same_id.retain(|other| *other != token),
        }
        if same_id.is_empty() {
            self.by_id.remove(&event.body.id);
        }
        match &end {
            End::Delivered => self.counters.delivered += 1,
            End::Refused(_) => self.counters.refused += 1,
            End::GivenUp(_) => self.counters.given_up += 1,
            End::Skipped(_) | End::Cancelled => self.counters.cancelled += 1,
            End::Postponed { .. } => {}
        }
        shared.finished.push_back(Finished {
            handler: self.name.clone(),
            key,
            event,
            end,
            attempts,
            may_have_arrived,
        });
    }
}
