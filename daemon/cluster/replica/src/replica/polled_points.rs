//! Gives a task the points of a poll as if they had come one by one.
//!
//! The task's clock stands at the last poll. The next one moves it on through the times of its
//! points, with the timers in between, so that no `deadman` takes the interval of polls for silence.
//! Polls overlap with each other and with pushes, and the task skips the points that it has had.

use std::sync::Arc;

use engine::{Outage, SeriesKey, USUAL_AGE, World};
use member::Now;
use model::{Duration, Point, Time};

use super::{Output, Phase, Replica};
use crate::frontier::{Timer, Wait};
use crate::write_log::PollProgress;
use crate::{Instant, Polled, WriteLog};

/// Points whose times are this close to each other are handled in one step.
const SAME_MOMENT: Duration = Duration(500_000_000);

impl Replica {
    /// Prepares a task to go on with a state that polls have fed, here or on another member.
    pub(super) fn resume_polling(&mut self) {
        if self.request_polls() {
            // The state stood at its last poll, so its timers since then have yet to fire.
            self.rewind_to_timer();
        }
    }

    /// Returns false if the state doesn't depend on polls.
    pub(super) fn request_polls(&mut self) -> bool {
        let needs_polls = self.state.task.seen.needs_polling && self.compiled.catch_up.0 > 0;
        if needs_polls {
            self.outputs.push_back(Output::StartPolling);
        }
        needs_polls
    }

    /// Returns how far the task's databases have been polled, if any is.
    pub(super) fn check_polls(&mut self, now: Instant, log: &WriteLog) -> Option<PollProgress> {
        if self.compiled.is_batch() {
            return None;
        }
        let is_requested = self.outputs.iter().any(|output| matches!(output, Output::StartPolling));
        let polls = if is_requested {
            Some(PollProgress::AWAITED)
        } else {
            log.poll_progress(now, self.dbrps())
        };

        // The clock is about to pass a failed poll. The task lacks all points since the last good
        // one, which may have been that of another member.
        let task = &mut self.state.task;
        if polls.is_some_and(|polls| polls.until > Some(self.clock.into()))
            && task.outage().is_some_and(|outage| outage.end.is_none())
        {
            task.extend_outage(self.clock.wall);
        }

        if matches!(self.phase, Phase::Running) {
            let seen = &mut self.state.task.seen;
            seen.needs_polling = polls.is_some_and(|polls| polls.is_needed);
            if polls.is_some() {
                seen.end_read(self.clock.wall);
            }
        }
        polls
    }

    /// True if the first write, which was pushed, has to wait for a poll.
    pub(super) fn push_awaits_poll(&self, now: Now) -> bool {
        if !self.frontier.is_polled()
            || self.inbox.has_begun()
            || !matches!(self.phase, Phase::Running)
        {
            return false;
        }
        let is_in_the_way = |timer: Timer| {
            Some(timer.at) <= self.inbox.first_time()
                && self.frontier.wait_of(timer, &self.state.task) == Some(Wait::Poll)
        };
        self.frontier.awaits_first_poll() || self.next_timer(now).is_some_and(is_in_the_way)
    }

    /// True for an old point of a poll that makes up for failed ones, if the task was enabled while
    /// they were failing. A new task must not alert on the past.
    fn is_backlog_from_before_start(&self, time: Time) -> bool {
        let enabled = self.state.enabled;
        let is_recovering =
            |outage: &Outage| outage.since < enabled && outage.lasts_beyond(self.clock.wall);
        time < enabled.minus(USUAL_AGE) && self.state.task.outage().is_some_and(is_recovering)
    }

    /// Handles the next points of a polled write, or the timer before them. They were `found` at
    /// that time.
    pub(super) fn take_polled(
        &mut self,
        polled: Polled,
        found: Instant,
        now: Now,
        limit: usize,
        world: &dyn World,
    ) {
        let mut end = Time(i64::MAX);
        // The times of other points don't tell when they came, as their clock may be wrong.
        let mut is_timely = false;
        if polled == Polled::Current
            && let Some(first) = self.inbox.rest().first()
        {
            // A late point arrives with the previous poll, where the clock stands.
            let arrival = first.time.min(now.wall);
            let due = self.next_timer(now).map_or(end, |timer| timer.due);
            self.set_clock(arrival.min(due).max(self.clock.wall), now);
            if due <= arrival {
                self.fire_timer(due, now, world);
                return;
            }
            let timely_from = self.clock.wall.minus(USUAL_AGE);
            is_timely = timely_from <= arrival;
            end = due.min(if is_timely { self.clock.wall.plus(SAME_MOMENT) } else { timely_from });
        }

        let rest = self.inbox.rest();
        // A point is in the future if the member's clock has just been set back.
        let count = rest.partition_point(|point| point.time.min(now.wall) < end).min(limit);
        let is_new = |point: &Arc<Point>| {
            let series = SeriesKey::from_point(point);
            match polled {
                Polled::Discarded => false,
                Polled::Earlier => self.state.lacks(series, point.time) == Some(true),
                Polled::Behind => !self.state.task.seen.has_had(series, point.time),
                Polled::Current | Polled::Ahead => {
                    self.state.task.seen.lacks(series, point.time) != Some(false)
                        && !self.is_backlog_from_before_start(point.time)
                }
            }
        };
        let places: Vec<_> = (0..count).filter(|place| is_new(&rest[*place])).collect();
        let new: Vec<_> = places.iter().map(|place| rest[*place].clone()).collect();

        let clock = self.clock.wall;
        let has_pushes = self.frontier.has_pushes();
        let task = &mut self.state.task;
        let arrival = clock..if is_timely { clock } else { found.with_wall(now).wall };
        let done = if new.is_empty() { 0 } else { task.handle_stored(clock, arrival, &new, world) };
        for point in &new[..done] {
            task.seen.add_polled(SeriesKey::from_point(point), point.time, clock, has_pushes);
        }
        task.seen.is_fed_directly = false;
        self.inbox.advance(places.get(done).copied().unwrap_or(count));
    }
}
