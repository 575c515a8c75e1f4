//! Gives a task its points, timeouts and responses, as far as no write is missing.
//!
//! The task has its own clock. It gets each write at the time when the first member got it, and
//! each timer at the time when that was due. So a delay changes no result.

use std::sync::Arc;

use engine::{SeriesKey, SnapshotOrigin, Task, World};
use member::Now;
use model::{Point, Time};

use super::{Output, Phase, Replica, Stop};
use crate::contact::Stall;
use crate::frontier::{Advance, Timer, Wait};
use crate::timing::{COMPARE_INTERVAL, GRACE, MAX_WAIT};
use crate::{Gap, Instant};

impl Replica {
    /// Handles the oldest response, timeout or points, but at most `limit` points. Returns false if
    /// none may be handled.
    pub fn step(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        if self.is_catching_up() {
            return self.catch_up(now, limit, world);
        }
        if self.frontier.has_passed(Instant::START) {
            self.advance_clock(now);
        }
        let has_stepped = self.handle_next_input(now, limit, world);

        match self.phase {
            Phase::Cancelled { .. } => {}
            // A restart leaves the queued points for the next start. The other ways to stop handle
            // them first.
            Phase::Stopping(Stop::Restart) => self.state.task.suspend(now.wall, world),
            _ if !self.inbox.is_empty() => {}
            // Points that wait in nodes go on in time slices, because `stop` would pass on all of
            // them at once.
            Phase::Stopping(Stop::Remove) if self.state.task.holds_input() => {
                self.state.task.release_early(now.wall, world);
                return true;
            }
            Phase::Stopping(Stop::Remove) => self.state.task.stop(now.wall, world),
            Phase::Stopping(Stop::Suspend) => self.state.task.suspend(now.wall, world),
            _ => {}
        }
        self.report_warm();
        has_stepped
    }

    /// Handles a response, or else a timeout, or else points. Returns false if none is ready.
    fn handle_next_input(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        self.answer(world)
            || self.time_out(now, world)
            || (self.state.task.wants_points() && self.take_points(now, limit, world))
    }

    /// Moves the clock up to the next input, or as far as it is known that there is none.
    fn advance_clock(&mut self, now: Now) {
        if self.compiled.is_batch() {
            // A query gets the same answer whenever it is made.
            self.clock = now;
            return;
        }

        self.skip_overflow(now);
        // Polled points move the clock themselves, each to its own time.
        if self.inbox.first_polled().is_some() {
            return;
        }

        // A write shows that there was no gap, or ends one. Either way, it doesn't wait for a probe.
        let is_in_the_way = |timer: &Timer| {
            self.inbox.is_empty() || !self.frontier.may_be_in_gap(*timer, &self.state.task)
        };
        let timer = self.next_timer(now).filter(is_in_the_way);
        let inputs = self.inbox.first_time().into_iter().chain(timer.map(|timer| timer.at));
        match self.frontier.advance(self.clock.into(), inputs.min().unwrap_or(Instant::NEVER)) {
            Advance::Stay => {}
            Advance::To(time) => self.move_clock(time, now),
            Advance::ToStall { start, skipped } => {
                self.move_clock(start, now);
                if let Some(stall) = skipped {
                    self.skip_stall(&stall, now);
                }
                self.advance_clock(now);
            }
        }
    }

    /// The clock never goes back, and never passes `now`.
    fn move_clock(&mut self, to: Instant, now: Now) {
        self.clock = to.max(self.clock.into()).with_wall(now);
    }

    /// Sets the clock of a task that goes on with another state, or without some writes.
    pub(super) fn move_clock_to_inbox(&mut self, now: Now) {
        self.move_clock(self.inbox.first_time().unwrap_or(Instant::NEVER), now);
    }

    /// Sets the clock back to a timer that is overdue, so that it fires with its own time.
    pub(super) fn rewind_to_timer(&mut self) {
        if let Some(due) = self.state.task.poll_timeout()
            && due < self.clock.wall
            && self.clock.wall.since(due).to_std() < MAX_WAIT
        {
            self.set_clock(due, self.clock);
        }
    }

    /// Sets the clock by the wall clock, which also reaches back to before the process started.
    pub(super) fn set_clock(&mut self, wall: Time, now: Now) {
        self.clock = Now { wall, ..Instant::from_wall(wall, now).with_wall(now) };
    }

    /// Moves the clock over a time that no `deadman` or `barrier` may take for silence.
    fn skip_to(&mut self, end: Instant, origin: SnapshotOrigin, now: Now) {
        let from = self.clock.wall;
        self.move_clock(end, now);
        self.state.task.skip(origin, from, self.clock.wall);
    }

    /// Moves the clock over a stall. One stall only delays a `deadman`. But the many stalls of an
    /// overloaded member can keep it from ever completing a count, so they are reported as gaps.
    fn skip_stall(&mut self, stall: &Stall, now: Now) {
        let from = self.clock.wall;
        let timer = self.state.task.poll_timeout();
        self.skip_to(stall.times.end, SnapshotOrigin::Stall, now);
        if stall.is_overload && timer != self.state.task.poll_timeout() {
            let why =
                "this member did not have enough CPU to count points as they arrived".to_owned();
            self.outputs.push_back(Output::Gap(Gap { from, until: self.clock.wall, why }));
        }
    }

    /// Goes on without the writes that did not fit into the queue, if their turn has come.
    pub(super) fn skip_overflow(&mut self, now: Now) {
        let Some(overflow) = self.inbox.reached_overflow() else { return };
        self.inbox.overflow = None;
        let from = self.clock.wall;
        self.skip_to(overflow.until, SnapshotOrigin::Loss, now);
        let why = "the task's queue was full".to_owned();
        self.outputs.push_back(Output::Gap(Gap { from, until: self.clock.wall, why }));
    }

    fn answer(&mut self, world: &dyn World) -> bool {
        let next = self.answers.pop_front_if(|(at, ..)| self.frontier.has_passed(*at));
        let Some((_, token, answer)) = next else { return false };
        self.state.task.handle_answer(self.clock.wall, token, answer, world);
        true
    }

    pub(super) fn next_timer(&self, now: Now) -> Option<Timer> {
        // A task that is stopping may have dropped its points.
        if !matches!(self.phase, Phase::Running) {
            return None;
        }
        let due = self.state.task.poll_timeout()?;
        Some(Timer { due, at: Instant::from_wall(due, now) })
    }

    /// True if the writes before a timer are done. Otherwise a `deadman` would not count them.
    fn is_next(&self, timer: Timer) -> bool {
        !self.inbox.has_begun()
            && self.inbox.first_polled().is_none()
            && self.inbox.first_time().is_none_or(|time| timer.at <= time)
    }

    fn time_out(&mut self, now: Now, world: &dyn World) -> bool {
        let is_due = |timer: &Timer| timer.due <= now.wall && self.is_next(*timer);
        let Some(timer) = self.next_timer(now).filter(is_due) else { return false };
        let wait = self.frontier.wait_of(timer, &self.state.task);
        match wait {
            None => self.fire_timer(timer.due, now, world),
            Some(Wait::Probe) if self.frontier.request_probe() => {
                self.outputs.push_back(Output::Probe);
            }
            Some(_) => {}
        }
        wait.is_none()
    }

    pub(super) fn fire_timer(&mut self, due: Time, now: Now, world: &dyn World) {
        self.wait_for_writers(now);
        self.state.task.handle_timeouts_until(due, due.max(self.clock.wall), world);
    }

    /// See [`Task::wait_for_writers`].
    pub(super) fn wait_for_writers(&mut self, now: Now) -> Option<Time> {
        let lateness = self.compiled.plan.lateness(&self.compiled.settings);
        self.state.task.wait_for_writers(now.wall, lateness)
    }

    /// A task that waits for a write, a comparison, a probe or a poll looks again at short
    /// intervals.
    pub(super) fn next_timeout(&self, now: Now) -> Option<Instant> {
        let again = || Instant::from(now).next_multiple(COMPARE_INTERVAL);
        let timer = self.next_timer(now).map(|timer| {
            let waits = timer.due <= now.wall
                && (!self.is_next(timer)
                    || self.frontier.wait_of(timer, &self.state.task).is_some());
            if waits { again() } else { timer.at }
        });
        let is_waiting = !self.frontier.has_passed(now.into()) || self.push_awaits_poll(now);
        timer.into_iter().chain(is_waiting.then(again)).min()
    }

    fn take_points(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        let is_restarting = matches!(self.phase, Phase::Stopping(Stop::Restart));
        let may_run = self.inbox.first_time().is_some_and(|time| self.frontier.has_passed(time));
        let Some(write) = self.inbox.first() else { return false };
        // A task that restarts leaves its points for the next start.
        if !may_run || limit == 0 || is_restarting {
            return false;
        }

        if let Some(polled) = write.polled {
            self.take_polled(polled, write.arrived, now, limit, world);
            return true;
        }
        if self.push_awaits_poll(now) {
            return false;
        }
        if write.is_recovered {
            self.take_recovered(now, limit, world);
            return true;
        }

        let now = self.clock;
        let rest = self.inbox.rest();
        let task = &mut self.state.task;
        let points = &rest[..rest.len().min(limit)];
        if !self.inbox.has_begun() {
            task.begin_write();
        }
        task.seen.is_fed_directly = !write.is_stored;
        self.may_be_stored = !write.is_stored && write.is_shared();

        // Polls and reads from InfluxDB overlap with live writes, so the task has to track which
        // points it has had.
        let is_polled = self.frontier.is_polled();
        let may_be_read = is_polled || (self.compiled.catch_up.0 > 0 && write.is_shared());
        let done = if may_be_read {
            // A writer that sends copies may have newer points in its buffer, which only polls
            // would show. That isn't so for a write that has waited for the read.
            let has_waited = write.arrived + 2 * GRACE <= self.repaired_until;
            let copies = match (is_polled, has_waited) {
                (true, _) => Copies::Skip,
                (false, false) => Copies::Count,
                (false, true) => Copies::SkipWithRepeats,
            };
            handle_unread(task, now.wall, points, copies, world)
        } else {
            task.continue_write(now.wall, points, world)
        };
        self.inbox.advance(done);
        true
    }
}

/// What to do with the live points that a task has already read from InfluxDB.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Copies {
    Skip,
    /// They show a `deadman` that their writer is alive.
    Count,
    /// Also skip the points that the task had before the read. The task's clock is past their
    /// arrival, so a retried write would revive a host that has gone silent.
    SkipWithRepeats,
}

/// Handles the first points of a write, except those that were read from InfluxDB. Returns how
/// many are done.
fn handle_unread(
    task: &mut Task,
    now: Time,
    mut points: &[Arc<Point>],
    policy: Copies,
    world: &dyn World,
) -> usize {
    let mut skipped = 0;
    if task.seen.expects_copies(now) {
        let was_read = |point: &&Arc<Point>| {
            let series = SeriesKey::from_point(point);
            task.seen.was_read(series, point.time)
                || (policy == Copies::SkipWithRepeats && task.seen.has_had(series, point.time))
        };
        skipped = points.iter().take_while(was_read).count();
        let (copies, rest) = points.split_at(skipped);
        points = &rest[..rest.iter().take_while(|point| !was_read(point)).count()];
        if policy == Copies::Count {
            task.handle_copies(now, copies, world);
        }
    }
    let done = task.continue_write(now, points, world);
    for point in &points[..done] {
        task.seen.add(SeriesKey::from_point(point), point.time, now);
    }
    skipped + done
}
