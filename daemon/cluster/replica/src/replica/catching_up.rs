//! The phase in which a task that has no member to copy from reads what it lacks. [`CatchUp`] has
//! the details.

use engine::{Shed, SnapshotOrigin, Task, World};
use member::Now;

use super::{Event, Output, Phase, Replica};
use crate::catch_up::{CatchUp, Progress, Slice};
use crate::state::Missed;
use crate::timing::{GAP_BUDGET, GRACE, MAX_WAIT, STAGE_BUDGET};
use crate::{Instant, WriteLog};

pub(super) struct CatchingUp {
    /// Set until the first stage may begin: see [`Replica::ready_to_read`].
    pub(super) waiting_since: Option<Instant>,
    /// When the stage has spent its budget. Progress in a gap moves it, up to `last_deadline`.
    pub(super) deadline: Instant,
    pub(super) last_deadline: Instant,
    /// `None` before the first step, and between two stages.
    pub(super) stage: Option<CatchUp>,
    /// Writes that were missed before this time need no repair when the phase ends.
    pub(super) repaired_until: Instant,
}

impl Replica {
    /// Lets the task go on with its own state, after reading what that state lacks.
    pub(super) fn go_on(&mut self, now: Now) -> Phase {
        self.go_on_after(now, false)
    }

    /// Like [`Replica::go_on`]. `has_lost_state` is true if the task has restarted without its
    /// state.
    pub(super) fn go_on_after(&mut self, now: Now, has_lost_state: bool) -> Phase {
        // With a stall still to pass, the clock stays, so that `advance_clock` skips that time.
        if !self.frontier.has_stall_ahead() {
            self.move_clock_to_inbox(now);
        }

        let now = Instant::from(now);
        let lacks_past = self.state.missed.is_some() || self.state.task.lookback().0 > 0;
        if self.compiled.catch_up.0 > 0 && (lacks_past || self.state.task.lacks_last_values()) {
            let was_down =
                lacks_past && (has_lost_state || self.state.missed.is_some_and(Missed::was_down));
            if was_down {
                self.request_polls();
            }
            Phase::CatchingUp(Box::new(CatchingUp {
                waiting_since: was_down.then_some(now),
                deadline: now,
                last_deadline: now,
                stage: None,
                repaired_until: now,
            }))
        } else {
            if self.compiled.settings.has_run {
                self.state.task.lack_points_before(self.state.began, self.state.began);
            }
            self.state.task.take_past_points(None);
            self.run_from(now)
        }
    }

    /// Notes that no member has the writes that the task lacks.
    pub(super) fn note_missed(&mut self, now: Now, gap_began: Option<Instant>, log: &WriteLog) {
        let has_missed =
            self.lacking(log).next().is_some() || self.inbox.reached_overflow().is_some();
        if self.compiled.is_batch() || !has_missed {
            return;
        }

        let times = self.lacking(log).map(|write| write.since).chain(gap_began);
        let since = times.fold(self.clock.into(), Instant::min).with_wall(now).wall;
        // A task that was too slow for its queue would be no faster with the same points from
        // InfluxDB.
        let is_too_slow = self.inbox.reached_overflow().is_some()
            && Instant::from(self.clock) + MAX_WAIT < Instant::from(now);
        if is_too_slow {
            self.skip_overflow(now);
            return;
        }

        // The points from an outage of InfluxDB arrived only after it. At their own times, those of
        // the first writer to return would close the windows for all others.
        let outage_end = self.wait_for_writers(now);
        let clock = outage_end.map_or(self.clock.wall, |end| end.max(self.clock.wall));
        let will_read = self.state.miss(&self.compiled, since, clock, SnapshotOrigin::Peer);
        if !will_read {
            self.skip_overflow(now);
        }
    }

    /// Ends a read from InfluxDB, because live points have no more room to wait for it.
    pub fn handle_full(&mut self) {
        let Phase::CatchingUp(phase) = &mut self.phase else { return };
        phase.waiting_since = None;
        if let Some(stage) = &mut phase.stage {
            stage.fail("not enough memory to buffer live points");
        }
    }

    /// The task whose memory grows at present. While the history is read, that is a second one.
    pub fn growing_task(&self) -> &Task {
        let stage = match &self.phase {
            Phase::CatchingUp(phase) => phase.stage.as_ref(),
            _ => None,
        };
        stage.and_then(CatchUp::past).unwrap_or(&self.state.task)
    }

    /// Calls [`Task::shed`] on the [`Replica::growing_task`].
    pub fn shed(&mut self, now: Now, shed: Shed, world: &dyn World) -> bool {
        let past = match &mut self.phase {
            // The task's groups only seem idle, because it has not reached the present.
            Phase::CatchingUp(_) if shed == Shed::Idle => return false,
            Phase::CatchingUp(phase) => phase.stage.as_mut().and_then(CatchUp::past_mut),
            _ => None,
        };
        past.unwrap_or(&mut self.state.task).shed(now.wall, shed, world)
    }

    /// True if the open [`Output::Read`] may leave out all but the [`engine::LAST_POINTS`] of each
    /// series.
    pub fn needs_only_last_points(&self) -> bool {
        let Phase::CatchingUp(phase) = &self.phase else { return false };
        phase.stage.as_ref().is_some_and(CatchUp::needs_only_last_points)
    }

    /// Handles the outcome of an [`Output::Read`].
    pub fn handle_slice(&mut self, slice: Slice) {
        if let Phase::CatchingUp(phase) = &mut self.phase
            && let Some(stage) = &mut phase.stage
        {
            stage.handle_slice(slice, &self.state, self.inbox.live_points());
        }
    }

    fn is_waiting_to_read(&self, now: Instant) -> bool {
        let Phase::CatchingUp(phase) = &self.phase else { return false };
        phase.waiting_since.is_some_and(|since| now < self.ready_to_read(since))
    }

    /// Ends the wait for InfluxDB and the writers, if the task has been waiting.
    fn end_wait(&mut self, now: Now) {
        let Phase::CatchingUp(phase) = &mut self.phase else { return };
        if phase.waiting_since.take().is_none() {
            return;
        }

        // A history leaves out the live points, so it must end before the buffers that writers have
        // delivered meanwhile. Otherwise it would close their windows without them.
        if self.fills_gaps()
            && self.frontier.writers_back().is_some()
            && let Some(oldest) = self.inbox.live_points().map(|point| point.time).min()
        {
            self.state.end_past_points_at(oldest.max(now.wall.minus(self.compiled.catch_up)));
        }

        // If InfluxDB was unreachable when the task started, the two were probably down together.
        if let Some(missed) = self.state.missed {
            self.state.task.extend_outage(missed.since);
        }
    }

    /// Takes one step of catching up. Returns false if the task has to wait.
    pub(super) fn catch_up(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        let instant = Instant::from(now);
        if self.is_waiting_to_read(instant) {
            self.state.task.report_outage(now.wall, world);
            return false;
        }
        self.end_wait(now);
        let Phase::CatchingUp(phase) = &mut self.phase else { return false };

        let mut gaps = Vec::new();
        if phase.stage.is_none() {
            phase.stage = CatchUp::begin(&mut self.state, &self.compiled, now.wall, &mut gaps);
            phase.last_deadline = instant + STAGE_BUDGET;
            phase.deadline = phase.last_deadline;
            // The other members must outwait a read that hangs, or they would all try it, too.
            if phase.stage.as_ref().is_some_and(|stage| stage.past().is_none()) {
                phase.deadline = instant + GAP_BUDGET;
                // The read includes the writes that are overdue or were dropped. `lacking_of` looks
                // back by `GRACE`, and must not find them again.
                phase.repaired_until = instant + GRACE;
                self.inbox.overflow = None;
                // The stage takes the task up to the present, and its clock goes on from there.
                self.clock = now;
            }
        }
        self.outputs.extend(gaps.into_iter().map(Output::Gap));

        let Some(stage) = &mut phase.stage else {
            // `CatchUp::begin` has found nothing left to read.
            self.transition(Event::CaughtUp);
            return true;
        };

        // Live points wait during the read, so the task goes on without the rest once the budget is
        // spent.
        if phase.deadline <= instant {
            stage.fail("InfluxDB or the task was too slow");
        }

        // Responses go through the stage, because they belong to its virtual time, and during a
        // history to its second task.
        if let Some((_, token, answer)) = self.answers.pop_front() {
            stage.handle_answer(&mut self.state, token, answer, self.compiled.is_batch(), world);
            return true;
        }

        let progress = stage.step(&mut self.state, limit, world);
        if progress != Progress::Waiting {
            phase.deadline = (instant + GAP_BUDGET).clamp(phase.deadline, phase.last_deadline);
        }
        match progress {
            Progress::Stepped => return true,
            Progress::Waiting => return false,
            Progress::Needs(read) => self.outputs.push_back(Output::Read(read)),
            Progress::Done => {
                // A gap may follow the history, so the phase goes on, and the next step looks for
                // another stage at once.
                phase.deadline = instant;
                let gap = phase
                    .stage
                    .take()
                    .and_then(|stage| stage.end(&mut self.state, now.wall, world));
                self.outputs.extend(gap.map(Output::Gap));
            }
        }
        true
    }
}
