//! The points that a series has had: finds its repeats and stale points, and a clock that was set
//! back.

use model::{Duration, Time};

use super::cadence::Cadence;
use super::fingerprints::{InOrder, OutOfOrder};
use super::timeline::Verdict;
use super::{DEFAULT_LATENESS, Held, Policy, Stamp, Timing};
use crate::snapshot::codec::codec;

/// A [`Lag`] must last for one step of its series before it counts, but a step counts for at most
/// this long.
const MAX_STEP: Duration = Duration::from_secs(600);

/// The most stale points that a series keeps in case it begins anew with them.
const MAX_KEPT: usize = 128;

#[derive(Clone, Default)]
pub(super) struct Series {
    pub(super) cadence: Cadence,
    recent: InOrder,
    /// `None` while all recent points were in order.
    disorder: Option<Box<Disorder>>,
}

codec!(Series { cadence, recent, disorder });

#[derive(Clone, Default)]
struct Disorder {
    recent: OutOfOrder,
    lag: Option<Lag>,
}

codec!(Disorder { recent, lag });

/// A run of stale points that keep pace with the clock, without any other point in between.
#[derive(Clone)]
pub(crate) struct Lag {
    /// The wall-clock time and the event time of its first point.
    arrived: Time,
    time: Time,
    kept: Vec<Held>,
}

codec!(Lag { arrived, time, kept });

impl Lag {
    /// Adds a stale point to the run, or begins another run. Removes and returns the run once it
    /// has lasted for twice the lateness, and for the `step` after which a live point would have
    /// ended it.
    pub(crate) fn extend(
        run: &mut Option<Self>,
        now: Time,
        time: Time,
        lateness: Duration,
        step: Duration,
    ) -> Option<Self> {
        let lateness = lateness.max(DEFAULT_LATENESS);
        let lasting = Duration(2 * lateness.0).max(step.min(MAX_STEP));
        run.take_if(|lag| {
            let expected = lag.time.plus(now.since(lag.arrived));
            time.since(expected).0.saturating_abs() >= lateness.0
        });
        run.get_or_insert(Self { arrived: now, time, kept: Vec::new() });
        run.take_if(|lag| now.since(lag.arrived) >= lasting)
    }

    /// How far the writer's clock was set back, given the cadence of its points `before` the run.
    pub(super) fn step_back(&self, before: &Cadence) -> Duration {
        before.newest.plus(before.usual_step()).since(self.time)
    }
}

impl Series {
    /// Ends a lag as soon as a newer point arrives, however long that point then waits.
    pub(super) fn note_arrival(&mut self, time: Time) {
        if let Some(disorder) = &mut self.disorder
            && time > self.cadence.newest
        {
            disorder.lag = None;
        }
    }

    /// Admits a point that is newer than all others, unless there is disorder to tidy up.
    #[inline]
    pub(super) fn admit_newer(&mut self, stamp: Stamp, policy: &Policy) -> bool {
        let is_orderly = self.disorder.is_none();
        if is_orderly {
            self.advance(stamp, policy);
        }
        is_orderly
    }

    #[inline]
    fn advance(&mut self, stamp: Stamp, policy: &Policy) {
        if policy.role.is_first {
            self.recent.push(stamp, self.cadence.newest, policy.lateness);
        }
        self.cadence.advance(stamp.time);
    }

    pub(super) fn admit(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> Verdict {
        if stamp.time <= self.cadence.newest {
            return self.admit_older(now, stamp, policy);
        }
        self.advance(stamp, policy);
        if let Some(disorder) = &mut self.disorder {
            disorder.recent.forget_before(stamp.time.minus(policy.lateness));
            self.disorder.take_if(|disorder| disorder.recent.is_empty() && disorder.lag.is_none());
        }
        Verdict::Pass(Timing::InOrder)
    }

    fn admit_older(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> Verdict {
        let newest = self.cadence.newest;
        if newest.since(stamp.time) > policy.lateness {
            return self.admit_stale(now, stamp.time, policy);
        }
        if policy.role.is_first && !self.remember(stamp) {
            return Verdict::Repeat;
        }
        if stamp.time < newest {
            return Verdict::Pass(Timing::LateInSeries);
        }
        self.cadence.note_tie();
        Verdict::Pass(Timing::InOrder)
    }

    /// Returns false if the point is a repeat.
    fn remember(&mut self, stamp: Stamp) -> bool {
        !self.recent.contains(stamp, self.cadence.newest)
            && self.disorder.get_or_insert_default().recent.insert(stamp)
    }

    fn admit_stale(&mut self, now: Time, time: Time, policy: &Policy) -> Verdict {
        let run = &mut self.disorder.get_or_insert_default().lag;
        if let Some(lag) = Lag::extend(run, now, time, policy.lateness, self.cadence.usual_step()) {
            let before = std::mem::take(self).cadence;
            Verdict::Restart { rewind: Some(lag.step_back(&before)), kept: lag.kept }
        } else if policy.role.keeps_stale {
            Verdict::Pass(Timing::Backfill)
        } else if policy.role.is_first {
            Verdict::Stale
        } else {
            Verdict::Pass(Timing::LateInSeries)
        }
    }

    pub(super) fn has_disorder(&self) -> bool {
        self.disorder.is_some()
    }

    /// The stale points that the series has kept.
    pub(super) fn into_kept(self) -> Vec<Held> {
        self.disorder.and_then(|disorder| disorder.lag).map(|lag| lag.kept).unwrap_or_default()
    }

    /// Keeps a point for which [`Series::admit`] has just returned [`Verdict::Stale`].
    pub(super) fn keep_stale(&mut self, held: Held) {
        let lag = self.disorder.as_mut().and_then(|disorder| disorder.lag.as_mut());
        if let Some(lag) = lag.filter(|lag| lag.kept.len() < MAX_KEPT) {
            lag.kept.push(held);
        }
    }
}
