//! The one description of where points come from: how often they come, and how late.
//!
//! A [`Source`] is a series, a group, a measurement or a run of their points. Ordering, timers,
//! history and polling all keep their estimates in it. Start with [`Cadence`] for the interval, and
//! with [`Sources`] for the series of a task's input.

mod cadence;
mod table;

use model::{Duration, Time};

pub(crate) use self::cadence::{Cadence, MISSED_REPORTS, NEVER};
pub(crate) use self::table::{Description, KnownSources, MISSING_DIVISOR, Reports, Sources};
use crate::snapshot::codec::codec;

/// Points that arrive within this time belong to one upload.
pub(crate) const UPLOAD: Duration = Duration::from_secs(1);

/// The interval, the delay and the clock offset of some points. Arrivals go by the wall clock.
#[derive(Clone, Copy)]
pub struct Source {
    pub(crate) cadence: Cadence,
    /// The time of the first point, and its arrival.
    pub(crate) origin: Time,
    pub(crate) since: Time,
    /// When the last upload began.
    pub(crate) arrived: Time,
    /// How old a point can be when it arrives. This includes the time between two uploads and the
    /// offset of the host's clock, so it can be negative.
    pub(crate) delay: Duration,
    /// See [`Source::offset`].
    pub(crate) offset: Duration,
}

codec!(Source { cadence, origin, since, arrived, delay, offset });

impl Source {
    /// Describes a source whose first point has this time, and has arrived `now`.
    pub fn new(time: Time, now: Time) -> Self {
        let cadence = Cadence::starting_at(time);
        let (delay, offset) = (now.since(time), time.since(now));
        Self { cadence, origin: time, since: now, arrived: now, delay, offset }
    }

    /// Records a point. A source *lags* if its points are older than `lateness` when they arrive.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "its caller has computed the same times")]
    pub fn add(&mut self, time: Time, now: Time, lateness: Duration) {
        let age = now.since(time);
        if self.begins_upload(now) {
            // A source that keeps lagging may lag as much again. A live point ends a backlog.
            let keeps_lagging = age > lateness && self.delay > age;
            self.delay = if keeps_lagging { age.max(Duration(self.delay.0 / 8 * 7)) } else { age };
            self.arrived = now;
        } else {
            self.delay = self.delay.max(age);
        }

        if time > self.newest() {
            self.cadence.advance(time);
            self.offset = time.since(now);
        } else if time == self.newest() {
            self.cadence.note_tie();
        }
    }

    /// Counts from another first point, as after a break. The interval and the delay stay.
    pub(crate) fn resume(&mut self, time: Time, now: Time) {
        self.origin = time;
        self.since = now;
    }

    #[inline]
    pub(crate) fn begins_upload(&self, now: Time) -> bool {
        now != self.arrived && now.since(self.arrived) > UPLOAD
    }

    #[inline]
    pub(crate) fn newest(&self) -> Time {
        self.cadence.newest
    }

    /// True if the points come at regular intervals, so that silence means that they have stopped.
    pub fn is_sampled(&self) -> bool {
        self.cadence.is_sampled()
    }

    /// When the last upload began.
    pub fn arrived(&self) -> Time {
        self.arrived
    }

    /// How far the newest point was ahead of the wall clock when it arrived. It's negative for a
    /// slow clock, and for points that take their time.
    pub fn offset(&self) -> Duration {
        self.offset
    }

    /// How far a point is ahead of the time that follows from the first point and the wall clock.
    pub(crate) fn drift(&self, time: Time, now: Time) -> Duration {
        time.since(self.origin.plus(now.since(self.since)))
    }

    /// True if points have kept arriving for this long, which those of a backlog or an import don't.
    pub fn has_lasted(&self, span: Duration) -> bool {
        self.arrived.since(self.since) >= span
    }

    /// Moves the arrivals with the wall clock.
    pub(crate) fn clock_stepped(&mut self, by: Duration) {
        self.since = self.since.plus(by);
        self.arrived = self.arrived.plus(by);
        self.delay = Duration(self.delay.0.saturating_add(by.0));
        self.offset = Duration(self.offset.0.saturating_sub(by.0));
    }
}
