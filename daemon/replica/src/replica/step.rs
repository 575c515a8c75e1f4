//! Gives a task its points, timeouts and responses, as far as they are cleared.

use std::sync::Arc;

use engine::{Sending, SeriesKey, Task, World};
use member::Now;
use model::{Point, Time};
use rpc::WriteKind;

use super::{Phase, Replica, Stop};
use crate::Instant;

impl Replica {
    /// Handles the oldest response, timeout or points, but at most `limit` points. Returns false if none may be handled.
    pub fn step(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        if self.is_catching_up() {
            return self.catch_up(now, limit, world);
        }
        if !self.is_held(Instant::from(now)) {
            self.ran_until = now.wall;
        }
        if std::mem::take(&mut self.rechecks_levels) {
            self.state.task.recheck_levels();
        }
        let has_stepped = self.answer(now, world)
            || self.time_out(now, world)
            || (self.state.task.wants_points() && self.take_points(now, limit, world));
        match self.phase {
            Phase::Cancelled { .. } => {}
            Phase::Stopping(Stop::Restart) => self.state.task.suspend(now.wall, world),
            _ if !self.inbox.is_empty() => {}
            Phase::Stopping(Stop::Remove) => self.state.task.stop(now.wall, world),
            Phase::Stopping(Stop::Suspend) => self.state.task.suspend(now.wall, world),
            _ => {}
        }
        self.report_warm();
        has_stepped
    }

    fn answer(&mut self, now: Now, world: &dyn World) -> bool {
        let next = self.answers.pop_front_if(|(at, ..)| *at < self.cleared_until);
        let Some((_, token, answer)) = next else { return false };
        self.state.task.handle_answer(now.wall, token, answer, world);
        true
    }

    /// A timeout waits for the points that arrived before it. Otherwise a `deadman` would not count them.
    fn time_out(&mut self, now: Now, world: &dyn World) -> bool {
        let is_due = self.next_timeout(now).is_some_and(|at| at <= Instant::from(now));
        if is_due {
            let task = &mut self.state.task;
            let due = task.poll_timeout().unwrap_or(now.wall);
            task.handle_timeouts_until(due, now.wall, world);
        }
        is_due
    }

    pub(super) fn next_timeout(&self, now: Now) -> Option<Instant> {
        // A task that is stopping may have dropped its points.
        let is_running = matches!(self.phase, Phase::Running);
        let at = Instant::of_wall(self.state.task.poll_timeout().filter(|_| is_running)?, now);
        let is_first = self.inbox.first().is_none_or(|write| at <= write.arrived);
        (is_first && at.min(Instant::from(now)) < self.cleared_until.min(self.trusted_until))
            .then_some(at)
    }

    pub(super) fn take_points(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        let is_restarting = matches!(self.phase, Phase::Stopping(Stop::Restart));
        let Some(write) = self.inbox.first().filter(|write| write.arrived < self.cleared_until)
        else {
            return false;
        };
        if limit == 0 || is_restarting {
            return false;
        }
        let rest = self.inbox.rest();
        let task = &mut self.state.task;
        let points = &rest[..rest.len().min(limit)];
        let (is_late, alike) = self.backlog.first_run(now, points);
        let points = &points[..alike];
        if !self.inbox.has_begun() {
            task.begin_write();
        }
        task.seen.is_fed_directly = write.kind != WriteKind::Subscription;
        if is_late {
            task.set_sending(Sending::Late, now.wall, world);
        }
        let done = if self.spec.catch_up.0 == 0 || task.seen.is_fed_directly {
            task.continue_write(now.wall, points, world)
        } else {
            handle_subscribed(task, now.wall, points, world)
        };
        if is_late {
            task.set_sending(Sending::All, now.wall, world);
        }
        self.inbox.advance(done);
        true
    }
}

/// Handles the first points of a subscription's write, except those that were read from InfluxDB. Returns how many are done.
fn handle_subscribed(
    task: &mut Task,
    now: Time,
    mut points: &[Arc<Point>],
    world: &dyn World,
) -> usize {
    let mut skipped = 0;
    if task.seen.expects_copies(now) {
        let was_read = |point: &&Arc<Point>| task.seen.was_read(SeriesKey::of(point), point.time);
        skipped = points.iter().take_while(was_read).count();
        points = &points[skipped..];
        points = &points[..points.iter().take_while(|point| !was_read(point)).count()];
    }
    let done = task.continue_write(now, points, world);
    for point in &points[..done] {
        task.seen.add(SeriesKey::of(point), point.time, now);
    }
    skipped + done
}
