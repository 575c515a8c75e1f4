//! The steps between the points of a series or group. They answer two questions, which call for
//! different certainty.
//!
//! Is a point *missing*? Then the next one waits. Two equal steps make a series *regular*, so that a
//! new host is sorted from its fourth point on. A log has such pairs by chance. It is recognised by
//! its many *erratic* steps.
//!
//! Is the series *sampled*? Then its silence means that its host has stopped reporting, and says
//! nothing about its value. That holds even with much jitter, so it goes by the average step.

use model::{Duration, Time};

use crate::snapshot::codec::codec;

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

/// The unevenness of a series is an average over about this many steps.
const AVERAGED_STEPS: u8 = 64;

/// After this many steps, a few more hardly change whether a series is sampled.
const ESTABLISHED_STEPS: u8 = 16;

/// The highest unevenness of a sampled series. That of random events is 0.5, and that of samples
/// with as much jitter as their interval is 0.31. Random steps are often even by chance, so the limit
/// is lower until there have been [`AVERAGED_STEPS`].
const MAX_UNEVENNESS: f32 = 0.375;

/// The first steps of a series, up to this many, also describe its measurement.
pub(super) const CONCLUSIVE_STEPS: u8 = 8;

/// A few shorter steps than this, in nanoseconds, are a burst of events, however even they are.
const MIN_INTERVAL: f32 = 0.9e9;

/// Steps that are shorter than this, in nanoseconds, may be those of a retry loop until they add up
/// to [`MIN_DURATION`].
const RETRY_INTERVAL: f32 = 4.5e9;
const MIN_DURATION: f32 = 30e9;

/// A sampled series is *overdue* once it has missed this many reports.
pub(crate) const MISSED_REPORTS: i64 = 3;

/// The time before the first point.
pub(crate) const NEVER: Time = Time(i64::MIN);

#[derive(Clone, Copy)]
pub(crate) struct Cadence {
    pub(crate) newest: Time,
    /// The usual step, in nanoseconds: the last one, unless that was a hole after two equal ones.
    /// It is zero until there has been a step.
    pub(crate) step: f32,
    /// Whether the last step was about the usual one. `None` until there have been two steps.
    pub(crate) is_even: Option<bool>,
    /// Measures how many of the recent steps were erratic.
    pub(crate) doubt: u8,
    /// The number of further points with the time `newest`, and with the time before. Both wrap.
    pub(crate) ties: u8,
    pub(crate) previous_ties: u8,
    /// The average difference between a step and the usual one, as a share of their sum.
    pub(crate) unevenness: f32,
    /// The number of those differences. It saturates.
    pub(crate) comparisons: u8,
}

codec!(
    #[versioned]
    Cadence { newest, step, is_even, doubt, ties, previous_ties, unevenness, comparisons }
);

impl Default for Cadence {
    fn default() -> Self {
        Self::starting_at(NEVER)
    }
}

impl Cadence {
    pub(crate) fn starting_at(newest: Time) -> Self {
        Self {
            newest,
            step: 0.0,
            is_even: None,
            doubt: 0,
            ties: 0,
            previous_ties: 0,
            unevenness: 0.0,
            comparisons: 0,
        }
    }

    /// Records a time after `newest`.
    #[inline]
    pub(crate) fn advance(&mut self, time: Time) {
        if self.newest != NEVER {
            self.add_step(time.since(self.newest));
        }
        self.newest = time;
        self.previous_ties = self.ties;
        self.ties = 0;
    }

    #[inline]
    #[expect(clippy::float_cmp, reason = "both come from whole nanoseconds")]
    pub(super) fn add_step(&mut self, step: Duration) {
        let step = step.0 as f32;
        // A shortcut for nearly all samples, because their timestamps are rounded.
        if step == self.step && self.doubt == 0 && self.ties == self.previous_ties {
            self.add_difference(0.0);
            self.is_even = Some(true);
        } else if self.step > 0.0 {
            self.compare(step);
        } else {
            self.step = step;
        }
    }

    /// Records a further point with the time `newest`.
    pub(crate) fn note_tie(&mut self) {
        self.ties = self.ties.wrapping_add(1);
    }

    /// Records a step after the first.
    #[inline(never)]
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

        // Such timestamps also hide how much shorter than a second a step was.
        let is_cut = !is_even && step.min(self.step) == COARSEST_PRECISION;
        let difference =
            if is_rounded || is_cut { 1.0 } else { (step - self.step).abs() / (step + self.step) };
        self.add_difference(difference);

        if is_even || !self.is_hole(step) {
            self.step = step;
        }
        self.is_even = Some(is_even);
    }

    #[inline]
    fn add_difference(&mut self, difference: f32) {
        self.comparisons = self.comparisons.saturating_add(1);
        // An average that kept falling would become subnormal, and very slow to compute with.
        if difference + self.unevenness > f32::EPSILON {
            let weight = f32::from(self.comparisons.min(AVERAGED_STEPS));
            self.unevenness += (difference - self.unevenness) / weight;
        }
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
    pub(crate) fn is_in_step(&self, time: Time) -> bool {
        time > self.newest && self.is_usual(time.since(self.newest).0 as f32)
    }

    /// True if points are expected between `newest` and this time.
    pub(crate) fn has_hole_before(&self, time: Time) -> bool {
        self.is_hole(time.since(self.newest).0 as f32) && self.is_regular() == Some(true)
    }

    /// `None` until there have been two steps.
    pub(crate) fn is_regular(&self) -> Option<bool> {
        self.is_even.map(|is_even| is_even && !self.is_erratic())
    }

    /// True if many of the recent steps were erratic, as those of a log are.
    pub(crate) fn is_erratic(&self) -> bool {
        self.doubt > TOLERATED_DOUBT
    }

    /// True if none of the recent steps was erratic.
    #[inline]
    pub(crate) fn is_undoubted(&self) -> bool {
        self.doubt == 0
    }

    /// The usual step, to the millisecond.
    pub(crate) fn usual_step(&self) -> Duration {
        Duration::from_millis((self.step / 1e6).round() as i64)
    }

    /// True if there have been at least three different times.
    pub(crate) fn has_two_steps(&self) -> bool {
        self.is_even.is_some()
    }

    /// True if the points come at regular intervals, on average.
    pub(crate) fn is_sampled(&self) -> bool {
        let steps = f32::from(self.comparisons.min(AVERAGED_STEPS) + CONCLUSIVE_STEPS);
        let certainty = (steps / f32::from(AVERAGED_STEPS + CONCLUSIVE_STEPS)).sqrt();
        self.comparisons > 0 && self.unevenness <= MAX_UNEVENNESS * certainty && !self.is_burst()
    }

    /// True if the points clearly come at any time. A young series may be neither this nor sampled.
    pub(crate) fn is_random(&self) -> bool {
        self.is_erratic() || (self.comparisons > 1 && self.unevenness > MAX_UNEVENNESS)
    }

    pub(super) fn is_burst(&self) -> bool {
        self.step > 0.0 && self.step < MIN_INTERVAL && self.comparisons < u8::MAX
    }

    /// True for a few quick steps, which say little even if they're regular.
    pub(super) fn is_brief(&self) -> bool {
        self.step < RETRY_INTERVAL
            && self.step * f32::from(self.comparisons) < MIN_DURATION
            && self.comparisons < u8::MAX
    }

    /// True if a few more points can't change whether the series is sampled.
    pub(crate) fn is_established(&self) -> bool {
        self.comparisons >= ESTABLISHED_STEPS
    }

    /// The time at which the series is overdue, if it is sampled and sends no more points.
    #[inline(never)]
    pub(crate) fn overdue_at(&self) -> Time {
        self.newest.plus(Duration(self.usual_step().0.saturating_mul(MISSED_REPORTS)))
    }

    /// True if a point with this time comes after the series was overdue.
    #[inline]
    pub(crate) fn was_overdue_before(&self, time: Time) -> bool {
        // Steps of whole seconds aren't exact as floats, so the first test is only a quick one.
        time.since(self.newest).0 as f32 > HOLE_STEPS * self.step && time > self.overdue_at()
    }
}
