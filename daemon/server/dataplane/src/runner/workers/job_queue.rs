//! The jobs that wait for a worker, and the decision when to wake it.
//!
//! A thread that has slept finds little in the caches, so waking it costs more than the points of
//! a small write. A worker that has taken points therefore *rests*, and takes the next small writes
//! together. Any other job ends the rest, such as reading from a task. See decision 027.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use engine::TaskKey;
use parking_lot::{Condvar, Mutex};
use platform::system::clock;
use replica::Points;

use super::Job;
use crate::input::ingest::Inbox;

/// The length of a rest, and so the most that it delays an alert.
pub(super) const REST: Duration = Duration::from_millis(50);

/// Points of this size end a rest, so that it limits no throughput and fills no queue.
pub(super) const WORTH_WAKING_BYTES: usize = 64 << 10;

pub(super) struct JobQueue {
    rest: Duration,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    jobs: VecDeque<Job>,
    /// The sum of [`Job::urgency`] over the jobs.
    urgency: usize,
    rest_ends: Duration,
    phase: Phase,
}

#[derive(Default, PartialEq, Eq)]
enum Phase {
    /// Any job wakes the worker, if it sleeps.
    #[default]
    Ready,
    Resting,
    /// The worker has ended, and jobs are dropped.
    Closed,
}

impl JobQueue {
    pub(super) fn new(rest: Duration) -> Self {
        Self { rest, state: Mutex::default(), changed: Condvar::new() }
    }

    pub(super) fn push(&self, job: Job) {
        let mut state = self.state.lock();
        if state.phase == Phase::Closed {
            return;
        }
        state.urgency += job.urgency();
        state.jobs.push_back(job);
        let wakes = state.phase == Phase::Ready || state.is_urgent();
        drop(state);
        if wakes {
            self.changed.notify_one();
        }
    }

    /// Takes the oldest job, without waiting.
    pub(super) fn pop(&self) -> Option<Job> {
        let mut state = self.state.lock();
        let job = state.jobs.pop_front()?;
        state.urgency -= job.urgency();
        if matches!(job, Job::Points(_)) {
            state.rest_ends = clock::elapsed() + self.rest;
        }
        Some(job)
    }

    /// Waits until the rest is over and there is a job, but not beyond `deadline`, which is a
    /// reading of [`clock::elapsed`].
    pub(super) fn wait_until(&self, deadline: Duration) {
        let mut state = self.state.lock();
        let rest = state.rest_ends.min(deadline).saturating_sub(clock::elapsed());
        state.phase = Phase::Resting;
        self.changed.wait_while_for(&mut state, |state| !state.is_urgent(), rest);
        state.phase = Phase::Ready;
        let timeout = deadline.saturating_sub(clock::elapsed());
        self.changed.wait_while_for(&mut state, |state| state.jobs.is_empty(), timeout);
    }

    /// Drops the waiting jobs and all later ones, so that no one waits for their answers.
    pub(super) fn close(&self) {
        self.state.lock().phase = Phase::Closed;
        while let Some(job) = self.pop() {
            drop(job);
        }
    }
}

impl State {
    fn is_urgent(&self) -> bool {
        self.urgency >= WORTH_WAKING_BYTES
    }
}

impl Job {
    /// How much the job counts towards [`WORTH_WAKING_BYTES`].
    fn urgency(&self) -> usize {
        match self {
            Self::Points(shares) => shares.iter().map(|(_, points)| points.bytes).sum(),
            _ => WORTH_WAKING_BYTES,
        }
    }
}

impl Inbox for JobQueue {
    fn take(&self, key: TaskKey, points: Points) {
        self.take_all(vec![(key, points)]);
    }

    fn take_all(&self, shares: Vec<(TaskKey, Points)>) {
        self.push(Job::Points(shares));
    }

    fn note_dropped(&self, key: TaskKey) {
        self.push(Job::Dropped { key });
    }
}

/// An inbox whose points end a rest.
pub(super) struct UrgentInbox(pub(super) Arc<JobQueue>);

impl Inbox for UrgentInbox {
    fn take(&self, key: TaskKey, points: Points) {
        self.0.take(key, points);
        self.0.push(Job::Wake);
    }

    fn note_dropped(&self, key: TaskKey) {
        self.0.note_dropped(key);
    }
}
