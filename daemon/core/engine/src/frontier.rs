//! The *frontier* of a task: the time up to which its input is complete.
//!
//! It trails the task's clock by the lateness. It stands still during an outage, and until writers
//! have had the lateness to deliver their buffers. Whatever acts because a point has *not* come
//! waits for it, so that an outage is never taken for silence. During a gap, the task's clock itself
//! stands still.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use model::{Duration, Time};

use crate::{ClockStep, Outage};

/// Tells the tasks of a member whether some other member runs a release that has no frontier. Until
/// none does, they raise no event that such a member wouldn't. Clones share their value.
#[derive(Clone, Debug, Default)]
pub struct Rollout {
    has_older_members: Arc<AtomicBool>,
}

impl Rollout {
    /// Returns true if that is a change. Ask each task for its next timeout then.
    pub fn set_complete(&self, is_complete: bool) -> bool {
        self.has_older_members.swap(!is_complete, Ordering::Relaxed) == is_complete
    }

    pub(crate) fn is_complete(&self) -> bool {
        !self.has_older_members.load(Ordering::Relaxed)
    }
}

#[derive(Default)]
pub(crate) struct Frontier {
    /// See [`crate::Task::outage`].
    pub(crate) outage: Option<Box<Outage>>,
    lateness: Duration,
    /// The start of an earlier outage, if the latest one began before its writers were back.
    stopped: Option<Time>,
    /// After a downtime: the time at which writers have delivered their buffers.
    resumes: Option<Time>,
    rollout: Option<Rollout>,
}

impl Frontier {
    pub(crate) fn new(lateness: Duration, rollout: &Rollout) -> Self {
        Self { lateness, rollout: Some(rollout.clone()), ..Self::default() }
    }

    pub(crate) fn lateness(&self) -> Duration {
        self.lateness
    }

    /// False while older members run the task, too.
    pub(crate) fn is_shared(&self) -> bool {
        self.rollout.as_ref().is_none_or(Rollout::is_complete)
    }

    /// The time at which a timer fires that would fire at `due` without outages. `None` while an
    /// outage holds it back.
    pub(crate) fn releases(&self, due: Time) -> Option<Time> {
        let due = self.resumes.map_or(due, |resumes| resumes.max(due));
        let Some(outage) = &self.outage else { return Some(due) };
        if due < self.stopped.map_or(outage.since, |stopped| stopped.min(outage.since)) {
            return Some(due);
        }
        Some(due.max(outage.resumed.or(outage.end)?.plus(self.lateness)))
    }

    /// Call this before the outage is updated, because the next one replaces it.
    pub(crate) fn note_clock(&mut self, now: Time) {
        let stands = self.releases(now) != Some(now);
        let since = self.outage.as_ref().filter(|_| stands).map(|outage| outage.since);
        self.stopped = since.map(|since| self.stopped.map_or(since, |stopped| stopped.min(since)));
    }

    /// The task has had no input until `now`, because it wasn't running.
    pub(crate) fn resume(&mut self, now: Time) {
        self.resumes = Some(now.plus(self.lateness));
    }

    pub(crate) fn clock_stepped(&mut self, step: ClockStep) {
        self.resumes = self.resumes.map(|resumes| step.moved(resumes, self.lateness));
    }
}
