//! The steps between the points of a series or group, which tell whether some are missing.
//!
//! Two equal steps make a series regular, so that a new host is sorted from its fourth point on. A
//! log has such pairs by chance. It is recognised by its many *erratic* steps.

use model::{Duration, Time};
use serde::{Deserialize, Serialize};

use crate::snapshot::codec::plain_codec;

/// Two steps are about equal if they differ by at most this share.
const TOLERANCE: f32 = 0.25;

/// A point that is more than so many steps ahead has left a hole.
const HOLE_STEPS: f32 = 1.5;

/// A step is erratic if it is over so many times as long or as short as the usual one. Almost half
/// of all random steps are, but jitter or two missed samples make none.
const ERRATIC_RATIO: f32 = 3.5;

/// The coarsest precision of a log's timestamps, in nanoseconds.
const COARSEST_PRECISION: f32 = 1e9;

/// An erratic step adds this much doubt, and any other step takes at least one away.
const ERRATIC_DOUBT: u8 = 16;

/// An even step of over a second takes this much doubt away if it follows another one, so that a
/// host that has lost some points is soon sorted again. A log has such steps only within a burst,
/// where they are shorter.
const EVEN_RELIEF: u8 = 8;

/// A regular series may have this much doubt. A long pause can make two erratic steps.
const TOLERATED_DOUBT: u8 = 2 * ERRATIC_DOUBT;

/// Bounds the steps that it takes to become regular again.
const MAX_DOUBT: u8 = TOLERATED_DOUBT + 64;

/// The time before the first point.
pub(super) const NEVER: Time = Time(i64::MIN);

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Cadence {
    pub(super) newest: Time,
    /// The usual step, in nanoseconds: the last one, unless that was a hole after two equal ones.
    /// It is zero until there has been a step.
    step: f32,
    /// Whether the last step was about the usual one. `None` until there have been two steps.
    is_even: Option<bool>,
    /// Measures how many of the recent steps were erratic.
    doubt: u8,
    /// The number of further points with the time `newest`, and with the time before. Both wrap.
    ties: u8,
    previous_ties: u8,
}

plain_codec!(Cadence);

impl Default for Cadence {
    fn default() -> Self {
        Self { newest: NEVER, step: 0.0, is_even: None, doubt: 0, ties: 0, previous_ties: 0 }
    }
}

impl Cadence {
    /// Records a time after `newest`.
    #[inline]
    pub(super) fn advance(&mut self, time: Time) {
        let step = time.since(self.newest).0 as f32;
        if self.step > 0.0 {
            self.compare(step);
        } else if self.newest != NEVER {
            self.step = step;
        }
        self.newest = time;
        self.previous_ties = self.ties;
        self.ties = 0;
    }

    /// Records a further point with the time `newest`.
    pub(super) fn note_tie(&mut self) {
        self.ties = self.ties.wrapping_add(1);
    }

    /// Records a step after the first.
    #[inline]
    fn compare(&mut self, step: f32) {
        let is_even = self.is_usual(step);
        let is_far_off =
            !is_even && (step > ERRATIC_RATIO * self.step || ERRATIC_RATIO * step < self.step);
        // Coarse timestamps make the steps of a busy log even, but its points per step vary.
        let is_rounded = self.ties != self.previous_ties && step <= COARSEST_PRECISION;
        self.doubt = if is_far_off || is_rounded {
            MAX_DOUBT.min(self.doubt.saturating_add(ERRATIC_DOUBT))
        } else if is_even && self.is_even == Some(true) && step > COARSEST_PRECISION {
            self.doubt.saturating_sub(EVEN_RELIEF)
        } else {
            self.doubt.saturating_sub(1)
        };

        if is_even || !self.is_hole(step) {
            self.step = step;
        }
        self.is_even = Some(is_even);
    }

    #[inline]
    fn is_usual(&self, step: f32) -> bool {
        (step - self.step).abs() <= TOLERANCE * step
    }

    fn is_hole(&self, step: f32) -> bool {
        step > HOLE_STEPS * self.step && self.is_even == Some(true)
    }

    /// True if this time is after `newest` by about the usual step.
    #[inline]
    pub(super) fn is_in_step(&self, time: Time) -> bool {
        time > self.newest && self.is_usual(time.since(self.newest).0 as f32)
    }

    /// True if points are expected between `newest` and this time.
    pub(super) fn has_hole_before(&self, time: Time) -> bool {
        self.is_hole(time.since(self.newest).0 as f32) && self.is_regular() == Some(true)
    }

    /// `None` until there have been two steps.
    pub(super) fn is_regular(&self) -> Option<bool> {
        self.is_even.map(|is_even| is_even && !self.is_erratic())
    }

    /// True if many of the recent steps were erratic, as those of a log are.
    pub(super) fn is_erratic(&self) -> bool {
        self.doubt > TOLERATED_DOUBT
    }

    /// True if none of the recent steps was erratic.
    #[inline]
    pub(super) fn is_undoubted(&self) -> bool {
        self.doubt == 0
    }

    /// The usual step, to the millisecond.
    pub(super) fn usual_step(&self) -> Duration {
        Duration::from_millis((self.step / 1e6).round() as i64)
    }
}
