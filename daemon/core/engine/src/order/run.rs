//! Evenly spaced times. They take the same memory however many they are.

use model::{Duration, Time};

use crate::snapshot::codec::codec;

/// Fewer equal steps can be chance.
const MIN_STEPS: u32 = 3;

const NANOS_PER_MILLI: i64 = 1_000_000;

/// Equal steps that lead up to a last time, which the run's owner knows.
#[derive(Clone, Copy, Default)]
pub(super) struct Run {
    step_millis: u32,
    steps: u32,
}

codec!(Run { step_millis, steps });

impl Run {
    /// A run of one step. It is empty unless that is a whole number of milliseconds.
    pub(super) fn begin(step: Duration) -> Self {
        match u32::try_from(step.0 / NANOS_PER_MILLI) {
            Ok(step_millis) if step.0 % NANOS_PER_MILLI == 0 => Self { step_millis, steps: 1 },
            _ => Self::default(),
        }
    }

    /// Adds a step. Returns false if it differs from the others.
    #[inline]
    pub(super) fn extend(&mut self, step: Duration) -> bool {
        let is_equal = step == self.step();
        if is_equal {
            self.steps = self.steps.saturating_add(1);
        }
        is_equal
    }

    /// The first time of the run, or `None` while it is too short to count.
    #[inline]
    pub(super) fn first(self, last: Time) -> Option<Time> {
        let length = Duration(self.step().0.saturating_mul(self.steps.into()));
        (self.steps >= MIN_STEPS).then(|| last.minus(length))
    }

    pub(super) fn contains(self, last: Time, time: Time) -> bool {
        self.first(last).is_some_and(|first| (first..=last).contains(&time))
            && last.since(time).0 % self.step().0 == 0
    }

    #[inline]
    fn step(self) -> Duration {
        Duration(i64::from(self.step_millis) * NANOS_PER_MILLI)
    }
}
