//! How far the input of a task is known to be complete. Every reason to hold a running task back is
//! a bound in this one type, and the task's clock never passes it.
//!
//! The engine takes it from there: whatever acts because a point has *not* come trails that clock by
//! the lateness, and stands still during an outage.

use engine::Task;
use model::Time;

use crate::Instant;
use crate::contact::Stall;
use crate::write_log::{PollProgress, Trust};

/// The next timer of a task, by the wall clock and by the monotonic one.
#[derive(Clone, Copy)]
pub(crate) struct Timer {
    pub(crate) due: Time,
    pub(crate) at: Instant,
}

/// What a timer has to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    /// The next poll may bring points that belong before it.
    Poll,
    /// Another member may have a write that belongs before it.
    Comparison,
    /// The silence before it may be a gap. A write or a probe will tell.
    Probe,
}

/// How the clock of a task goes on.
pub(crate) enum Advance {
    /// It stays at the last poll.
    Stay,
    To(Instant),
    /// It goes to the start of a stall, and over it if there is one. Ask again afterwards.
    ToStall {
        start: Instant,
        skipped: Option<Stall>,
    },
}

pub(crate) struct Frontier {
    /// All writes from before this time are in the inbox. Later points, timers and responses wait.
    writes: Instant,
    /// How far timers may run before a write or a probe has to show that there is no gap.
    trust: Trust,
    /// The [`Trust::deadman`] for which the task has last asked for a probe.
    probe_requested: Instant,
    /// Set while a database of the task is polled.
    polls: Option<PollProgress>,
    /// A stall that the clock has yet to pass, and during which no other member ran. So nobody knows
    /// when its writes came.
    stall: Option<Stall>,
    /// When InfluxDB will have been answering for long enough that all writers have delivered their
    /// buffers. `None` while the task can't read from it.
    writers_back: Option<Instant>,
}

impl Frontier {
    /// Nothing passes it before the first [`Frontier::reset`].
    pub(crate) const CLOSED: Self = Self {
        writes: Instant::START,
        trust: Trust::FULL,
        probe_requested: Instant::START,
        polls: None,
        stall: None,
        writers_back: Some(Instant::START),
    };

    /// Takes what the member knows now. Follow it with [`Frontier::stop_at`] for any missing write.
    pub(crate) fn reset(
        &mut self,
        trust: Trust,
        polls: Option<PollProgress>,
        stall: Option<Stall>,
    ) {
        self.writes = Instant::NEVER;
        self.trust = trust;
        self.polls = polls;
        self.stall = stall;
    }

    /// A write from this time may still come.
    pub(crate) fn stop_at(&mut self, time: Instant) {
        self.writes = self.writes.min(time);
    }

    /// Holds all input back.
    pub(crate) fn close(&mut self) {
        self.stop_at(Instant::START);
    }

    /// The points of a poll that has ended are still on their way to the inbox.
    pub(crate) fn expect_poll(&mut self) {
        if let Some(polls) = &mut self.polls {
            polls.until = None;
        }
    }

    pub(crate) fn set_writers_back(&mut self, time: Option<Instant>) {
        self.writers_back = time;
    }

    /// `None` while the task can't read from InfluxDB.
    pub(crate) fn writers_back(&self) -> Option<Instant> {
        self.writers_back
    }

    /// True if no write from before this time can still come.
    pub(crate) fn has_passed(&self, time: Instant) -> bool {
        time < self.writes
    }

    pub(crate) fn is_polled(&self) -> bool {
        self.polls.is_some()
    }

    /// True if all points have to wait for the next poll.
    pub(crate) fn awaits_first_poll(&self) -> bool {
        self.polls.is_some_and(|polls| polls.until.is_none())
    }

    /// False if the task gets its points only by polling.
    pub(crate) fn has_pushes(&self) -> bool {
        self.polls.is_none_or(|polls| polls.has_pushes)
    }

    pub(crate) fn has_stall_ahead(&self) -> bool {
        self.stall.is_some()
    }

    /// Returns `None` if the timer may fire once the writes before it are done.
    pub(crate) fn wait_of(&self, timer: Timer, task: &Task) -> Option<Wait> {
        // While points are pushed as well, only the timers that could report a silence hold them up.
        let awaits_poll = self.polls.is_some_and(|polls| {
            polls.clock_limit() <= timer.at
                || (polls.until <= Some(timer.at) && task.judges_arrivals(timer.due))
        });
        if awaits_poll {
            Some(Wait::Poll)
        } else if !self.has_passed(timer.at) {
            Some(Wait::Comparison)
        } else {
            self.may_be_in_gap(timer, task).then_some(Wait::Probe)
        }
    }

    /// True if InfluxDB has yet to confirm that it has no writes from before the timer.
    pub(crate) fn may_be_in_gap(&self, Timer { due, at }: Timer, task: &Task) -> bool {
        at > self.trust.deadman && (at > self.trust.timers || task.suspects_silence(due))
    }

    /// Returns true once for each silence in which a timer has to [wait for a probe](Wait::Probe).
    pub(crate) fn request_probe(&mut self) -> bool {
        std::mem::replace(&mut self.probe_requested, self.trust.deadman) != self.trust.deadman
    }

    /// Decides how far a clock may go towards its `next` input.
    pub(crate) fn advance(&mut self, clock: Instant, next: Instant) -> Advance {
        let polled_until = self.polls.map_or(Instant::NEVER, PollProgress::clock_limit);
        let next = next.min(polled_until).min(self.writes);
        if self.is_polled() && next <= clock {
            return Advance::Stay;
        }
        let Some(stall) = self.stall.take_if(|stall| stall.times.start < next) else {
            return Advance::To(next);
        };

        // The stall must not count as silence, so the clock waits at its start until it can skip it.
        let start = stall.times.start;
        let skipped = Some(stall).filter(|stall| self.has_passed(stall.times.end));
        if skipped.is_none() {
            self.stop_at(start);
        }
        Advance::ToStall { start, skipped }
    }
}
