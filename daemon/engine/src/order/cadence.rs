//! The steps between the points of a series or group, which tell whether some are missing.

use model::{Duration, Time};
use serde::{Deserialize, Serialize};

use crate::snapshot::codec::plain_codec;

/// Two steps are about equal if they differ by at most this share.
const TOLERANCE: f32 = 0.25;

/// A point that is more than so many steps ahead has left a hole.
const HOLE_STEPS: f32 = 1.5;

/// The time before the first point.
pub(super) const NEVER: Time = Time(i64::MIN);

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Cadence {
    pub(super) newest: Time,
    /// The last two steps between points, in nanoseconds. Each is zero until there has been such a
    /// step.
    step: f32,
    previous_step: f32,
}

plain_codec!(Cadence);

impl Default for Cadence {
    fn default() -> Self {
        Self { newest: NEVER, step: 0.0, previous_step: 0.0 }
    }
}

impl Cadence {
    /// Records a time after `newest`.
    #[inline]
    pub(super) fn advance(&mut self, time: Time) {
        if self.newest != NEVER {
            self.previous_step = self.step;
            self.step = time.since(self.newest).0 as f32;
        }
        self.newest = time;
    }

    /// True if this time is after `newest` by about the last step.
    #[inline]
    pub(super) fn is_in_step(&self, time: Time) -> bool {
        let step = time.since(self.newest).0 as f32;
        (step - self.step).abs() < TOLERANCE * step
    }

    /// True if points are expected between `newest` and this time.
    pub(super) fn has_hole_before(&self, time: Time) -> bool {
        time.since(self.newest).0 as f32 > HOLE_STEPS * self.step && self.is_regular() == Some(true)
    }

    /// `None` until there have been two steps.
    pub(super) fn is_regular(&self) -> Option<bool> {
        let difference = (self.step - self.previous_step).abs();
        (self.previous_step > 0.0).then_some(difference <= TOLERANCE * self.step)
    }

    /// The shorter of the last two steps, to the millisecond.
    pub(super) fn usual_step(&self) -> Duration {
        let has_two = self.previous_step > 0.0;
        let step = if has_two { self.step.min(self.previous_step) } else { self.step };
        Duration::from_millis((step / 1e6).round() as i64)
    }
}
