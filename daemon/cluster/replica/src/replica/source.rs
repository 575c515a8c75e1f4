//! What a task needs to know about InfluxDB, and how long it waits for it after a restart.
//!
//! A task that was down doesn't read its gap before InfluxDB answers. If it could mistake a writer
//! that is still reconnecting for a silent or missing host, it also waits for the writers.

use std::time::Duration;

use engine::{Isolation, Outage, TaskInput};
use member::Now;

use super::{Output, Replica};
use crate::timing::{HEAD_START, LAST_WRITES, MAX_WAIT, MAX_WAIT_FOR_WRITERS};
use crate::{Gap, Instant, WriteLog};

/// What a member knows about the InfluxDBs behind the input of a task.
#[derive(Clone, Debug, Default)]
pub struct SourceStatus {
    /// The latest outage that the member has observed.
    pub outage: Option<Outage>,
    /// `None` while InfluxDB doesn't answer this member, or while polls fail. Otherwise, for how
    /// long it has been answering this member or another one.
    pub readable_for: Option<Duration>,
}

impl Replica {
    /// Where the task gets its data.
    pub fn input(&self) -> &TaskInput {
        &self.input
    }

    /// When the task last copied a polled state that had all points. This member's earlier polls no
    /// longer matter to the task, even if they failed.
    pub fn copied_at(&self) -> Option<Instant> {
        self.copied_at
    }

    /// Takes the current status of [`Replica::input`]. Call it before each [`Replica::check`].
    pub fn handle_status(&mut self, now: Now, status: &SourceStatus) {
        let delay = self.compiled.writer_delay().to_std();
        let writers_back = status.readable_for.map(|time| Instant::from(now) + delay - time);
        self.frontier.set_writers_back(writers_back);
        let task = &mut self.state.task;
        let was_ongoing = task.outage().is_some_and(|outage| outage.end.is_none());
        task.handle_outage(now.wall, status.outage.as_ref(), status.readable_for.is_some());

        // Polls go back no further than a read does.
        let earliest = now.wall.minus(self.compiled.catch_up);
        if let Some(&Outage { since, end: Some(_), .. }) = task.outage()
            && was_ongoing
            && since < earliest
            && self.frontier.is_polled()
            && self.is_live()
        {
            self.outputs.push_back(Output::Gap(Gap::too_old(since, earliest)));
        }
    }

    /// Returns `None` if InfluxDB can tell whether the writers are silent.
    pub(super) fn find_isolation(&self, now: Instant, log: &WriteLog) -> Option<Isolation> {
        if self.fills_gaps() || self.compiled.is_batch() || !self.is_compared(log) {
            return None;
        }
        let last_write = self.dbrps().iter().filter_map(|dbrp| log.last_write(dbrp)).max()?;
        let since = log.contact.first_lost_after(last_write - LAST_WRITES)?;
        let delay = model::Duration(now.since(self.clock.into()).as_nanos() as i64);
        let now = Now { elapsed: now.since(Instant::START), wall: self.clock.wall.plus(delay) };
        let wall = |time: Instant| time.with_wall(now).wall;
        Some(Isolation { last_write: wall(last_write), since: wall(since) })
    }

    /// True if polls have been failing, so that the task lacks points from before its clock.
    pub(super) fn lacks_polled_points(&self) -> bool {
        let clock = self.clock.wall;
        self.state.task.seen.needs_polling && self.state.watermark(&self.compiled, clock) < clock
    }

    /// The time from which a task that went on without a copy at `started` may read what it lacks.
    /// [`Instant::NEVER`] if that isn't known yet.
    pub(super) fn ready_to_read(&self, started: Instant) -> Instant {
        // A task that is fed directly will find nothing in InfluxDB.
        if self.inbox.is_fed_locally() || self.state.task.seen.is_fed_directly {
            return started;
        }
        let after_first_write =
            |time| self.inbox.first_time().map_or(Instant::NEVER, |at| at + time);

        // Points that arrive without InfluxDB must not wait for it for long.
        let gives_up = after_first_write(MAX_WAIT);
        let Some(writers_back) = self.frontier.writers_back() else { return gives_up };

        let ready = if self.compiled.reads_results {
            // The task that writes those results may wait for the writers, and then catches up.
            writers_back.max(started) + HEAD_START
        } else if self.compiled.plan.needs_all_writers() {
            writers_back
        } else {
            started
        };
        let ready = ready.min(after_first_write(MAX_WAIT_FOR_WRITERS));

        // The first poll comes before the read, so that no point is stored between the two.
        if self.frontier.awaits_first_poll() { ready.max(gives_up) } else { ready }
    }
}
