//! The times that a group has had. They decide how long a point waits, and what becomes of it.
//!
//! The series of a group either *take turns*, like those of a check with its result in a tag, or
//! are *concurrent*, like those of several hosts. Series that take turns are ordered as one.

use model::{Duration, Time};
use rustc_hash::FxHashMap;

use super::holding::{Lane, Last};
use super::repeated_or_stale::{Lag, Series};
use super::{Arrival, Held, Laggards, Policy, Stamp, Timing};
use crate::last_seen::SeriesKey;
use crate::message::MessageRef;
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder, codec};
use crate::source::{Cadence, NEVER};

/// A point waits for the hole before it to be filled for so many times the length of the hole.
const HOLE_WAIT_FACTOR: i64 = 5;

/// The longest wait for a hole. A series with a step of a second or more always gets it.
const MAX_HOLE_WAIT: Duration = Duration::from_secs(10);

/// How long the very first points wait for other series, if all series are combined.
const FIRST_WAIT: Duration = Duration::from_secs(1);

/// A group looks for idle series after as many new ones as it has, and at least this many.
const MIN_NEW_SERIES: usize = 1_024;

/// The memory of a series, with the spare room of its table and a copy for a snapshot.
const SERIES_BYTES: usize = 320;

/// A series is idle once its group has gone on without it for this long, beyond the lateness.
const IDLE: Duration = Duration::from_secs(300);

/// What becomes of a point whose wait is over.
pub(super) enum Verdict {
    Pass(Timing),
    Repeat,
    Stale,
    /// See [`Timeline::refuses`].
    Refused,
    /// The writer's clock was set back. Admit the points that were `kept`, and then this one again.
    Restart {
        /// The step of the clock, if it is that of the whole group.
        rewind: Option<Duration>,
        kept: Vec<Held>,
    },
}

#[derive(Clone)]
pub(super) enum Timeline {
    One(SeriesKey, Series),
    Several(Box<Several>),
}

#[derive(Clone)]
pub(super) struct Several {
    series: FxHashMap<SeriesKey, Series>,
    /// The number of new series after which the idle ones are forgotten.
    until_sweep: usize,
    /// The cadence of all series together.
    cadence: Cadence,
    /// The series that first had the newest time.
    leader: SeriesKey,
    /// The newest time that was not in the future. A fast clock must not make the others late.
    present: Time,
    is_concurrent: bool,
    /// False until the first point that is older than the lateness, so that no lag has to be looked for.
    had_old: bool,
    /// Set while all points of the group are far older than its newest.
    lag: Option<Lag>,
    /// Empty unless a node combines the series.
    laggards: Laggards,
}

codec!(Several {
    series,
    until_sweep,
    cadence,
    leader,
    present,
    is_concurrent,
    had_old,
    lag,
    laggards
});

impl Timeline {
    pub(super) fn new(key: SeriesKey) -> Self {
        Self::One(key, Series::default())
    }

    /// Admits a point if it is one step after the last, and no other rule applies to it.
    #[inline]
    pub(super) fn admit_next(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> bool {
        match self {
            Self::One(key, series) => {
                let is_next = *key == stamp.series && series.cadence.is_in_step(stamp.time);
                if is_next {
                    series.admit_newer(stamp, policy);
                }
                is_next
            }
            Self::Several(several) => several.admit_next(now, stamp, policy),
        }
    }

    /// Notes that the group has this series. Call it before the following methods.
    pub(super) fn include(&mut self, key: SeriesKey, now: Time) {
        if let Self::One(first, series) = self
            && *first != key
        {
            *self = Self::Several(Box::new(Several::new(*first, std::mem::take(series), now)));
        }
    }

    /// True for a new series while memory is short, because nodes keep state for series, too. There
    /// are two exceptions: ungrouped data, and a series that begins after all others of its group
    /// have stopped.
    pub(super) fn refuses(&self, data: &Arrival<'_>, policy: &Policy) -> bool {
        if policy.restriction.is_none() || !policy.role.is_first || data.group.tags().is_empty() {
            return false;
        }
        let is_known = match self {
            Self::One(key, _) => *key == data.stamp.series,
            Self::Several(several) => several.series.contains_key(&data.stamp.series),
        };
        // The points of the last lateness may still be held.
        !is_known && data.stamp.time.minus(Duration(2 * policy.lateness.0)) <= self.newest()
    }

    /// The memory that admitting a point of this series would add.
    pub(super) fn bytes_to_add(&self, key: SeriesKey, policy: &Policy) -> usize {
        let Self::Several(several) = self else { return 0 };
        if !several.series.contains_key(&key) && several.has_room(policy) {
            SERIES_BYTES
        } else {
            0
        }
    }

    pub(super) fn forget_idle_series(&mut self, policy: &Policy) {
        if let Self::Several(several) = self {
            several.forget_idle(policy);
        }
    }

    /// See [`Series::note_arrival`].
    pub(super) fn note_arrival(&mut self, stamp: Stamp, policy: &Policy) {
        match self {
            Self::One(_, series) => series.note_arrival(stamp.time),
            Self::Several(several) if several.had_old => several.note_arrival(stamp, policy),
            Self::Several(_) => {}
        }
    }

    /// Notes how old a point is on its arrival. Returns the wait for the group's [`Laggards`].
    pub(super) fn note_age(
        &mut self,
        stamp: Stamp,
        arrived: Option<Time>,
        policy: &Policy,
    ) -> Duration {
        let Self::Several(several) = self else { return Duration(0) };
        several.laggards.note(stamp, arrived, several.present, policy.lateness);
        several.laggards.wait(policy.lateness)
    }

    /// The wall-clock time by which all series have sent their points up to `time`.
    pub(super) fn complete_at(&self, now: Time, time: Time, policy: &Policy) -> Time {
        let wait = match self {
            Self::One(..) => Duration(0),
            Self::Several(several) => several.laggards.wait(policy.lateness),
        };
        now.max(time.plus(wait)).plus(policy.lateness)
    }

    /// The newest time that the group has admitted.
    pub(super) fn newest(&self) -> Time {
        self.cadence().newest
    }

    fn cadence(&self) -> &Cadence {
        match self {
            Self::One(_, series) => &series.cadence,
            Self::Several(several) => &several.cadence,
        }
    }

    /// `None` for the lane of an unknown series.
    fn cadence_of(&self, lane: Lane) -> Option<&Cadence> {
        match (self, lane) {
            (Self::Several(several), Lane::Series(key)) => Some(&several.series.get(&key)?.cadence),
            _ => Some(self.cadence()),
        }
    }

    fn is_concurrent(&self) -> bool {
        matches!(self, Self::Several(several) if several.is_concurrent)
    }

    /// True if each point waits for the whole lateness, because any series may have older ones.
    pub(super) fn waits_for_series(&self, policy: &Policy) -> bool {
        policy.role.combines && self.is_concurrent()
    }

    pub(super) fn lane(&self, key: SeriesKey, policy: &Policy) -> Lane {
        if self.is_concurrent() && !policy.role.combines { Lane::Series(key) } else { Lane::Group }
    }

    /// True if no older point is expected before one with this time.
    pub(super) fn is_next(&self, lane: Lane, time: Time, policy: &Policy) -> bool {
        match self {
            Self::Several(several) if policy.role.combines => several.is_next(time),
            // The first stage has already waited for holes.
            _ if !policy.role.is_first => true,
            _ => self.cadence_of(lane).is_none_or(|cadence| !cadence.has_hole_before(time)),
        }
    }

    /// The wall-clock time until which a message of this time waits because the script has a
    /// lateness, or `None` if that has passed.
    pub(super) fn requested_deadline(
        &self,
        now: Time,
        time: Time,
        policy: &Policy,
    ) -> Option<Time> {
        let due = time.min(now).plus(policy.lateness);
        (policy.always_waits && time > self.newest() && due > now).then_some(due)
    }

    /// The wall-clock time until which a point waits at most, or `None` if it need not wait.
    /// `last` is about the points that its lane already holds.
    pub(super) fn deadline(
        &self,
        now: Time,
        data: &Arrival<'_>,
        last: Option<Last>,
        policy: &Policy,
    ) -> Option<Time> {
        let Stamp { series, time, .. } = data.stamp;
        let lane = self.lane(series, policy);
        if self.is_next(lane, time, policy) {
            // The group cannot know yet that it has other series. Without a wait, the first series
            // would make their points late.
            let is_first_of_many =
                policy.role.combines && self.newest() == NEVER && is_one_of_all(data);
            is_first_of_many.then(|| now.plus(FIRST_WAIT.min(policy.lateness)))
        } else if policy.role.combines && matches!(self, Self::Several(_)) {
            // Any series may still have older points, so the wait is the whole lateness.
            Some(self.complete_at(now, time, policy))
        } else if let Some(last) = last.filter(|last| last.time <= time) {
            // Held points are no part of a hole. An earlier deadline would cut their wait short.
            Some(last.due.max(now.plus(hole_wait(time.since(last.time), policy))))
        } else {
            Some(now.plus(hole_wait(time.since(self.cadence_of(lane)?.newest), policy)))
        }
    }

    pub(super) fn admit(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> Verdict {
        match self {
            Self::One(_, series) => series.admit(now, stamp, policy),
            Self::Several(several) => several.admit(now, stamp, policy),
        }
    }

    /// See [`Series::room_to_keep`].
    pub(super) fn room_to_keep(&mut self, stamp: Stamp, policy: &Policy) -> Option<&mut Vec<Held>> {
        let series = match self {
            Self::One(_, series) => series,
            Self::Several(several) => several.series.get_mut(&stamp.series)?,
        };
        series.room_to_keep(stamp.time, policy)
    }
}

/// How long a point waits that comes so long after the one before it.
fn hole_wait(hole: Duration, policy: &Policy) -> Duration {
    Duration(hole.0.saturating_mul(HOLE_WAIT_FACTOR)).min(MAX_HOLE_WAIT).min(policy.lateness)
}

/// True for data that has tags, but is grouped by none.
fn is_one_of_all(data: &Arrival<'_>) -> bool {
    let has_tags = match data.message {
        MessageRef::Point(grouped) => !grouped.point.tags.is_empty(),
        MessageRef::Batch(batch) => !batch.group.tags().is_empty(),
        MessageRef::Barrier(..) | MessageRef::DeleteGroup(_) => false,
    };
    has_tags && data.group.tags().is_empty()
}

impl Several {
    #[cold]
    fn new(key: SeriesKey, first: Series, now: Time) -> Self {
        let cadence = first.cadence;
        let had_old = first.has_disorder();
        Self {
            series: [(key, first)].into_iter().collect(),
            until_sweep: MIN_NEW_SERIES,
            cadence,
            leader: key,
            present: cadence.newest.min(now),
            is_concurrent: false,
            had_old,
            lag: None,
            laggards: Laggards::default(),
        }
    }

    #[inline]
    fn admit_next(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> bool {
        let is_next = !self.is_concurrent
            && self.lag.is_none()
            && stamp.time <= now
            && self.cadence.is_in_step(stamp.time);
        if !is_next {
            return false;
        }
        let Some(series) = self.series.get_mut(&stamp.series) else { return false };
        series.admit_newer(stamp, policy);
        self.cadence.advance(stamp.time);
        self.leader = stamp.series;
        self.present = stamp.time;
        true
    }

    fn is_old(&self, time: Time, policy: &Policy) -> bool {
        self.cadence.newest.since(time) > policy.lateness
    }

    fn note_arrival(&mut self, stamp: Stamp, policy: &Policy) {
        let has_ended_lag = !self.is_old(stamp.time, policy) && self.lag.take().is_some();
        if has_ended_lag && !self.is_concurrent {
            // Series that take turns share a clock, so a live point shows that it is right for all.
            self.series.values_mut().for_each(Series::end_lag);
        }
        if let Some(series) = self.series.get_mut(&stamp.series) {
            series.note_arrival(stamp.time);
        }
    }

    /// [`Timeline::is_next`] for a node that combines the series.
    fn is_next(&self, time: Time) -> bool {
        let takes_turns = !self.is_concurrent && self.cadence.newest != NEVER;
        time <= self.cadence.newest || (takes_turns && !self.cadence.has_hole_before(time))
    }

    fn admit(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> Verdict {
        let is_old = self.is_old(stamp.time, policy);
        self.had_old |= is_old;
        if is_old
            && let Some(lag) =
                Lag::find_clock_step(&mut self.lag, now, stamp.time, policy.lateness, &self.cadence)
        {
            return self.restart(&lag);
        }

        let verdict = match self.series.get_mut(&stamp.series) {
            Some(series) => series.admit(now, stamp, policy),
            None => self.admit_new(now, stamp, policy),
        };
        let timing = match verdict {
            Verdict::Pass(timing) => timing,
            // Only this series has had its clock set back, so the group keeps its time.
            Verdict::Restart { mut kept, .. } => {
                // Without a rewind, nodes still have the points that have passed.
                kept.retain(|held| !held.marks.has_passed_before);
                return Verdict::Restart { rewind: None, kept };
            }
            dropped => return dropped,
        };

        if stamp.time > self.cadence.newest {
            self.cadence.advance(stamp.time);
            self.leader = stamp.series;
            // Without a cadence, nothing tells which series is next.
            self.is_concurrent |= policy.role.combines && self.cadence.is_regular() == Some(false);
        } else if stamp.series != self.leader {
            // An import says little about the live points, but it is safer to wait.
            self.is_concurrent |= policy.role.combines || !is_old;
        } else if stamp.time == self.cadence.newest {
            self.cadence.note_tie();
        }

        let latest = if self.is_concurrent { now } else { now.plus(policy.lateness) };
        if stamp.time <= latest {
            self.present = self.present.max(stamp.time);
        }

        Verdict::Pass(match timing {
            _ if is_old && policy.role.keeps_stale => Timing::Backfill,
            Timing::InOrder if stamp.time < self.present => Timing::LateInGroup,
            _ => timing,
        })
    }

    /// Lets all series begin anew together, because they share the clock that was set back.
    #[cold]
    fn restart(&mut self, lag: &Lag) -> Verdict {
        let before = std::mem::take(&mut self.cadence);
        self.present = NEVER;
        let kept = self.series.drain().flat_map(|(_, series)| series.into_kept()).collect();
        Verdict::Restart { rewind: Some(lag.step_back(&before)), kept }
    }

    fn has_room(&self, policy: &Policy) -> bool {
        (policy.role.is_first || policy.restriction.is_none())
            && self.series.len() < policy.max_bytes / SERIES_BYTES
    }

    fn forget_idle(&mut self, policy: &Policy) {
        let oldest = self.present.minus(policy.lateness).minus(IDLE);
        self.series.retain(|_, series| series.cadence.newest >= oldest);
        self.series.shrink_to(2 * self.series.len());
        self.until_sweep = MIN_NEW_SERIES.max(self.series.len());
    }

    /// Admits the first point of a series. If there is no room for the series, the point passes
    /// without being remembered.
    #[cold]
    fn admit_new(&mut self, now: Time, stamp: Stamp, policy: &Policy) -> Verdict {
        if self.until_sweep == 0 {
            self.forget_idle(policy);
        }
        self.until_sweep -= 1;
        let mut series = Series::default();
        let verdict = series.admit(now, stamp, policy);
        if self.has_room(policy) {
            self.series.insert(stamp.series, series);
        }
        verdict
    }
}

impl Codec for Timeline {
    fn encode(&self, to: &mut Encoder<'_>) {
        matches!(self, Self::One(..)).encode(to);
        match self {
            Self::One(key, series) => {
                key.encode(to);
                series.encode(to);
            }
            Self::Several(several) => several.encode(to),
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        let is_one = from.read()?;
        Ok(if is_one { Self::One(from.read()?, from.read()?) } else { Self::Several(from.read()?) })
    }

    fn heap_bytes(&self) -> usize {
        match self {
            Self::One(_, series) => series.heap_bytes(),
            Self::Several(several) => several.heap_bytes(),
        }
    }
}
