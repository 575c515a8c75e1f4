//! The points that a series has had: finds its repeats and stale points, and a clock that was set
//! back.
//!
//! Within the lateness, a series knows each point by its fingerprint. Beyond that, it remembers
//! evenly spaced points only as [`Run`]s of times, so a steady series takes no memory on the heap.

use std::collections::VecDeque;

use model::{Duration, Time};

use super::fingerprints::{InOrder, MAX_POINTS, OutOfOrder, Times};
use super::run::Run;
use super::timeline::Verdict;
use super::{DEFAULT_LATENESS, Held, MAX_LATENESS, Policy, Stamp, Timing};
use crate::snapshot::codec::codec;
use crate::source::{Cadence, NEVER, Source};

/// How far back a series remembers its points.
const MEMORY: Duration = MAX_LATENESS;

/// A list with more than [`FEW`] entries goes back only this far, or by the lateness. Otherwise a
/// fleet with jitter would take several times the memory.
const SHORT_MEMORY: Duration = Duration::from_secs(600);
const FEW: usize = 64;

/// A series forgets old points whenever its time changes in a higher bit than this, which is every
/// 34 s. All members thus do it at the same points.
const FORGET_BIT: u32 = 35;

/// A [`Lag`] must last for one step of its series before it counts, but a step counts for at most
/// this long.
const MAX_STEP: Duration = Duration::from_secs(600);

/// The most old points that a series keeps in case it begins anew with them.
const MAX_KEPT: usize = 128;

#[derive(Clone, Default)]
pub(super) struct Series {
    pub(super) cadence: Cadence,
    in_order: InOrder,
    /// The run that ends at the newest point.
    run: Run,
    /// `None` while all remembered points came in order and in one run.
    disorder: Option<Box<Disorder>>,
}

codec!(Series { cadence, in_order, run, disorder });

#[derive(Clone, Default)]
struct Disorder {
    out_of_order: OutOfOrder,
    /// The earlier runs with their last times, oldest first.
    runs: VecDeque<(Time, Run)>,
    /// Points before this time were forgotten early, because there were too many.
    horizon: Option<Time>,
    lag: Option<Lag>,
}

codec!(Disorder { out_of_order, runs, horizon, lag });

/// Points that are older than the newest by more than the lateness, and keep pace with the clock,
/// without any other point in between.
#[derive(Clone)]
pub(crate) struct Lag {
    /// Boxed, because few of the series that have room for a lag have one.
    pub(crate) source: Box<Source>,
    /// The sum of the steps by which its newest time has advanced, not counting holes.
    pub(crate) covered: Duration,
    pub(crate) kept: Vec<Held>,
}

codec!(
    #[versioned]
    Lag { source, covered, kept }
);

impl Lag {
    /// Adds an old point to the lag, or begins another lag. Removes and returns the lag once it has
    /// lasted for twice the lateness, and for the `step` after which a live point would have ended
    /// it.
    pub(crate) fn extend(
        lag: &mut Option<Self>,
        now: Time,
        time: Time,
        lateness: Duration,
        step: Duration,
    ) -> Option<Self> {
        let lateness = lateness.max(DEFAULT_LATENESS);
        let lasting = Duration(2 * lateness.0).max(step.min(MAX_STEP));
        lag.take_if(|lag| lag.source.drift(time, now).0.saturating_abs() >= lateness.0);

        let current = lag.get_or_insert_with(|| Self {
            source: Source::new(time, now).into(),
            covered: Duration(0),
            kept: Vec::new(),
        });
        let advance = time.since(current.source.newest());
        if (1..step.0.saturating_mul(2)).contains(&advance.0) {
            current.covered = Duration(current.covered.0.saturating_add(advance.0));
        }
        current.source.add(time, now, lateness);
        lag.take_if(|lag| now.since(lag.source.since) >= lasting)
    }

    /// Like [`Lag::extend`], but returns the lag only if the writer's clock was set back.
    ///
    /// Slow requests lag, too, while no quick ones succeed. A clock differs from them in that the
    /// even steps from `before` go on. No request is older than [`SHORT_MEMORY`].
    pub(super) fn find_clock_step(
        lag: &mut Option<Self>,
        now: Time,
        time: Time,
        lateness: Duration,
        before: &Cadence,
    ) -> Option<Self> {
        let lag = Self::extend(lag, now, time, lateness, before.usual_step())?;
        let Source { origin, since, .. } = *lag.source;
        let keeps_steps = !before.is_erratic() && lag.covered.0 >= now.since(since).0 / 2;
        (keeps_steps || before.newest.since(origin) > SHORT_MEMORY).then_some(lag)
    }

    /// How far the writer's clock was set back, given the cadence of its points `before` the lag.
    pub(super) fn step_back(&self, before: &Cadence) -> Duration {
        before.newest.plus(before.usual_step()).since(self.source.origin)
    }
}

impl Series {
    /// Ends a lag as soon as a newer point arrives, however long that point then waits.
    #[inline]
    pub(super) fn note_arrival(&mut self, time: Time) {
        if time > self.cadence.newest {
            self.end_lag();
        }
    }

    #[inline]
    pub(super) fn end_lag(&mut self) {
        if let Some(disorder) = &mut self.disorder {
            disorder.lag = None;
        }
    }

    /// Admits a point that is newer than all others, and has not waited.
    #[inline]
    pub(super) fn admit_newer(&mut self, stamp: Stamp, policy: &Policy) {
        self.note_arrival(stamp.time);
        self.advance(stamp, policy);
    }

    #[inline]
    fn advance(&mut self, stamp: Stamp, policy: &Policy) {
        let previous = self.cadence.newest;
        self.cadence.advance(stamp.time);
        if !policy.role.is_first {
            return;
        }

        // A log with coarse timestamps has even steps, too, but its times do not identify its lines.
        let step = stamp.time.since(previous);
        if !(self.cadence.is_undoubted() && self.run.extend(step)) {
            self.end_run(previous, policy.lateness);
            self.run = Run::begin(step);
        }
        if step > MEMORY {
            self.in_order = InOrder::default();
        } else if self.in_order.is_full() {
            self.make_room(policy.lateness);
        }
        self.in_order.push(stamp);

        let has_lists = !self.in_order.is_inline() || self.disorder.is_some();
        if has_lists && (previous.0 ^ stamp.time.0) >> FORGET_BIT != 0 {
            self.forget_old(policy.lateness);
        }
    }

    pub(super) fn admit(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> Verdict {
        let newest = self.cadence.newest;
        if stamp.time > newest {
            self.advance(stamp, policy);
            return Verdict::Pass(Timing::InOrder);
        }

        let is_old = self.is_old(stamp.time, policy);
        if is_old {
            let lag = &mut self.disorder.get_or_insert_default().lag;
            if let Some(lag) =
                Lag::find_clock_step(lag, now, stamp.time, policy.lateness, &self.cadence)
            {
                let before = std::mem::take(self).cadence;
                return Verdict::Restart { rewind: Some(lag.step_back(&before)), kept: lag.kept };
            }
            if policy.role.keeps_stale {
                return Verdict::Pass(Timing::Backfill);
            }
        }

        if policy.role.is_first {
            // The series has forgotten its points of that time, so it cannot tell if this is a
            // repeat.
            if is_old && stamp.time < self.horizon() {
                return Verdict::Stale;
            }
            // Beyond the lateness, evenly spaced points are known only by their times.
            if (is_old && self.has_in_run(stamp.time)) || !self.remember(stamp) {
                return Verdict::Repeat;
            }
        }

        if stamp.time < newest {
            return Verdict::Pass(Timing::LateInSeries);
        }
        self.cadence.note_tie();
        Verdict::Pass(Timing::InOrder)
    }

    fn is_old(&self, time: Time, policy: &Policy) -> bool {
        self.cadence.newest.since(time) > policy.lateness
    }

    /// The time from which the series knows all of its points.
    fn horizon(&self) -> Time {
        let early = self.disorder.as_ref().and_then(|disorder| disorder.horizon);
        self.cadence.newest.minus(MEMORY).max(early.unwrap_or(NEVER))
    }

    fn has_in_run(&self, time: Time) -> bool {
        let earlier = self.disorder.as_ref().and_then(|disorder| {
            disorder.runs.get(disorder.runs.partition_point(|(last, _)| *last < time))
        });
        self.run.contains(self.cadence.newest, time)
            || earlier.is_some_and(|(last, run)| run.contains(*last, time))
    }

    /// Records a point that is not the newest. Returns false if its fingerprint is known.
    fn remember(&mut self, stamp: Stamp) -> bool {
        !self.in_order.contains(stamp, self.cadence.newest)
            && self.disorder.get_or_insert_default().out_of_order.insert(stamp)
    }

    #[inline(never)]
    fn end_run(&mut self, last: Time, lateness: Duration) {
        if self.run.first(last).is_some() {
            self.drop_fingerprints_of_run(last, lateness);
            self.disorder.get_or_insert_default().runs.push_back((last, self.run));
        }
    }

    #[inline(never)]
    fn make_room(&mut self, lateness: Duration) {
        self.drop_fingerprints_of_run(self.cadence.newest, lateness);
        self.in_order.make_room();
    }

    /// Drops the fingerprints that the run, which ends at `last`, makes unnecessary.
    fn drop_fingerprints_of_run(&mut self, last: Time, lateness: Duration) {
        let Some(first) = self.run.first(last) else { return };
        let times = first..last.minus(lateness);
        self.in_order.remove(times.clone(), last);
        if let Some(disorder) = &mut self.disorder {
            disorder.out_of_order.remove(times, |time| self.run.contains(last, time));
        }
    }

    #[cold]
    fn forget_old(&mut self, lateness: Duration) {
        let newest = self.cadence.newest;
        self.drop_fingerprints_of_run(newest, lateness);

        let recent = newest.minus(SHORT_MEMORY.max(lateness));
        let mut horizon = self.horizon().max(first_to_keep(self.in_order.times(newest), recent));
        if let Some(disorder) = &self.disorder {
            let runs = disorder.runs.iter().map(|(last, _)| *last);
            horizon = horizon.max(first_to_keep(runs, recent));
            horizon = horizon.max(first_to_keep(disorder.out_of_order.times(), recent));
        }

        self.in_order.forget_before(horizon, newest);
        let early = (horizon > newest.minus(MEMORY)).then_some(horizon);
        if early.is_some() || self.disorder.is_some() {
            let disorder = self.disorder.get_or_insert_default();
            disorder.horizon = early;
            disorder.out_of_order.forget_before(horizon);
            disorder.runs.drain(..disorder.runs.partition_point(|(last, _)| *last < horizon));
            self.disorder.take_if(|disorder| disorder.is_empty());
        }
    }

    pub(super) fn has_disorder(&self) -> bool {
        self.disorder.is_some()
    }

    /// The points that the series has kept.
    pub(super) fn into_kept(self) -> Vec<Held> {
        self.disorder.and_then(|disorder| disorder.lag).map_or_default(|lag| lag.kept)
    }

    /// The place for a point that was just admitted, if the series may begin anew with it.
    pub(super) fn room_to_keep(&mut self, time: Time, policy: &Policy) -> Option<&mut Vec<Held>> {
        let is_wanted =
            policy.role.is_first && !policy.role.keeps_stale && self.is_old(time, policy);
        let kept = &mut self.disorder.as_mut()?.lag.as_mut()?.kept;
        (is_wanted && kept.len() < MAX_KEPT).then_some(kept)
    }
}

impl Disorder {
    fn is_empty(&self) -> bool {
        let Self { out_of_order, runs, horizon, lag } = self;
        out_of_order.is_empty() && runs.is_empty() && horizon.is_none() && lag.is_none()
    }
}

/// The time before which a list must lose its entries, or [`NEVER`] if it can keep all. It keeps
/// those that are `recent` unless they are very many, and a few in any case.
fn first_to_keep(mut times: impl Times, recent: Time) -> Time {
    let oldest_of = |count: usize| {
        let beyond = times.len() > count;
        beyond.then(|| times.clone().nth_back(count - 1)).flatten().unwrap_or(NEVER)
    };
    let first = oldest_of(FEW).min(recent).max(oldest_of(MAX_POINTS / 2));
    if times.next().is_some_and(|oldest| oldest < first) { first } else { NEVER }
}
