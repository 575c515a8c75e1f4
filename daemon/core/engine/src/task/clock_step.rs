//! Keeps the timers of a task going when the wall clock is set.

use model::{Duration, Time};

use super::Task;

/// A jump of the wall clock, as opposed to time that has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockStep {
    /// Negative if the clock was set back.
    pub by: Duration,
    /// The time after the step.
    pub now: Time,
}

impl ClockStep {
    /// Smaller steps are ignored.
    const MIN: Duration = Duration::from_secs(1);

    /// The step of a clock that shows `now` instead of `expected`, if there was one.
    pub fn between(expected: Time, now: Time) -> Option<Self> {
        let by = now.since(expected);
        (by.0.saturating_abs() >= Self::MIN.0).then_some(Self { by, now })
    }

    /// Moves a timer that is never set for longer than `longest`.
    pub(crate) fn moved(self, timer: Time, longest: Duration) -> Time {
        timer.plus(self.by).min(self.now.plus(longest))
    }

    pub(crate) fn is_back(self) -> bool {
        self.by.0 < 0
    }
}

impl Task {
    /// Moves the timers with the clock. Call it before any other input after the step.
    pub fn handle_clock_step(&mut self, step: ClockStep) {
        self.seen.clock_stepped(step);
        if let Some(activity) = &mut self.graph.context.activity {
            activity.last.iter_mut().for_each(|(_, last)| *last = last.plus(step.by));
        }
        for slot in &mut self.graph.slots {
            slot.node.clock_stepped(step);
            slot.stages_mut().for_each(|stage| stage.postpone(step.by));
        }
        self.graph.context.frontier.clock_stepped(step);
        self.graph.context.sources.iter_mut().for_each(|sources| sources.clock_stepped(step.by));
        self.graph.reset_timers(step.now);
    }
}
