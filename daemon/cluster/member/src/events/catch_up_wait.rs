//! After a restart, the stored state of an alert may be out of date until its task has caught up.
//! Reminders and escalations wait for that, for at most [`MAX_WAIT`].

use std::collections::BTreeSet;
use std::time::Duration;

use model::{Str, Time};

use crate::input::Now;

/// The limit of the wait, from the start of the member. InfluxDB may be down, or the task may not
/// run here at all.
const MAX_WAIT: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(super) struct CatchUpWait {
    /// The end of the wait for all tasks, in monotonic time.
    end: Duration,
    /// The tasks that have caught up before `end`.
    caught_up: BTreeSet<Str>,
}

impl CatchUpWait {
    pub(super) fn new(start: Now) -> Self {
        Self { end: start.elapsed + MAX_WAIT, caught_up: BTreeSet::new() }
    }

    pub(super) fn note_caught_up(&mut self, now: Now, task: Str) {
        if now.elapsed < self.end {
            self.caught_up.insert(task);
        }
    }

    /// The latest end of the wait for a task, or `None` if its alerts don't wait. Alerts without a
    /// task never do.
    pub(super) fn deadline(&self, now: Now, task: &str) -> Option<Time> {
        let is_waiting =
            now.elapsed < self.end && !task.is_empty() && !self.caught_up.contains(task);
        let left = self.end.saturating_sub(now.elapsed);
        is_waiting.then(|| now.wall.plus(model::Duration(left.as_nanos() as i64)))
    }
}
