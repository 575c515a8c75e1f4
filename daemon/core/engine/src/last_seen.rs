//! The latest points that a task has had of each series, and how far its clock is off.
//!
//! InfluxDB does not know when a point arrived. So points that are read from it overlap with those
//! that came live, and this tells them apart.

use std::num::NonZeroU64;

use model::{Duration, Point, Time};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::snapshot::codec::{codec, plain_codec};
use crate::task::MAX_AHEAD;
use crate::{ClockStep, RecentTimes, Source};

/// How late a point may reach InfluxDB and still be found there.
pub const READ_OVERLAP: Duration = Duration::from_secs(300);

/// A point that was stored within the lateness may be polled up to this much later.
const POLL_DELAY: Duration = Duration::from_secs(30);

/// The series of points that are later than this come from an import, and are not remembered.
const MAX_LAG: Duration = Duration::from_secs(24 * 3_600);

/// Bounds the product of a read's overlap and its number of series, and so the number of points
/// that are read although the task has had them.
const OVERLAP_BUDGET: Duration = Duration::from_secs(100_000);

/// How long after a read its points may still arrive live. InfluxDB gives up on sending a write
/// after half this time.
const IN_TRANSIT: Duration = Duration::from_secs(60);

/// A point that is older than this on arrival was delayed, or comes from a slow clock.
pub const USUAL_AGE: Duration = Duration::from_secs(30);

/// A skew is steady once all new points of its series have had one for this long.
pub(crate) const STEADY: Duration = Duration::from_secs(40);

/// The memory of a series, with the spare room of its tables.
const SERIES_BYTES: usize = 80;

/// Identifies the database, measurement and tags of a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SeriesKey(NonZeroU64);

plain_codec!(SeriesKey);

impl SeriesKey {
    #[inline]
    pub fn from_point(point: &Point) -> Self {
        Self::from_bits(point.series_hash())
    }

    pub(crate) fn from_bits(bits: u64) -> Self {
        Self(NonZeroU64::new(bits).unwrap_or(NonZeroU64::MIN))
    }
}

/// The series that a task has had points of. This is part of the task's state, but the task's
/// driver keeps it up to date.
#[derive(Clone, Default)]
pub struct Seen {
    /// InfluxDB is not known to have the task's last points, and so cannot fill the task's gaps.
    pub is_fed_directly: bool,
    /// Some points come only by polling. A member that goes on with this state must poll, too,
    /// even if other points are pushed to it.
    pub needs_polling: bool,
    pub(crate) times: FxHashMap<SeriesKey, RecentTimes>,
    /// For series in `times`: the newest point that was too far in the future to be recorded.
    pub(crate) ahead: FxHashMap<SeriesKey, Time>,
    /// `times` may lack points from before this time that the task has had.
    pub(crate) exact_since: Option<Time>,
    /// `[task] lateness`.
    pub(crate) lateness: Duration,
    /// The size of `times` after old series were last dropped.
    pub(crate) kept: usize,
    pub(crate) read: Option<Box<ReadPoints>>,
    /// The series whose last point arrived before its time, or long after it, since the first such
    /// point.
    pub(crate) skews: FxHashMap<SeriesKey, Source>,
    /// Memory is short, so new series are not recorded.
    pub(crate) is_full: bool,
}

codec!(#[versioned] Seen {
    is_fed_directly, needs_polling, times, ahead, exact_since, kept, read, skews; ..Self::default()
});

/// The points that were read from InfluxDB, and may still arrive live.
#[derive(Clone, Default)]
pub(crate) struct ReadPoints {
    pub(crate) spans: FxHashMap<SeriesKey, ReadSpan>,
    /// The newest point that was polled while nothing was pushed. Such points need no spans,
    /// because the task has had no others.
    pub(crate) polled_until: Option<Time>,
    /// When the last read ended.
    pub(crate) ended: Option<Time>,
}

codec!(ReadPoints { spans, polled_until, ended });

/// The times of the points of one series that were read.
#[derive(Clone, Copy)]
pub(crate) struct ReadSpan {
    first: Time,
    last: Time,
}

codec!(ReadSpan { first, last });

impl Seen {
    /// Takes `[task] lateness`, which is how far back the points of a series are told apart.
    pub(crate) fn new(lateness: Duration) -> Self {
        Self { lateness, ..Self::default() }
    }

    /// Continues with the series of a snapshot.
    pub(crate) fn restore(&mut self, saved: Self) {
        *self = Self { lateness: self.lateness, ..saved };
    }

    /// How far back from the newest point of a series its other points are known.
    fn known_span(&self) -> Duration {
        Duration(self.lateness.max(USUAL_AGE).0 + POLL_DELAY.0)
    }

    /// A series is remembered for this long after its last point has arrived.
    fn remembered(&self) -> Duration {
        Duration(2 * self.lateness.max(READ_OVERLAP).0)
    }

    /// The time of the newest point of a series, if that is recent.
    pub fn last(&self, series: SeriesKey) -> Option<Time> {
        self.times.get(&series).map(RecentTimes::newest)
    }

    /// How far the times of a series are ahead of their arrival. Zero for an ordinary series.
    pub fn skew(&self, series: SeriesKey) -> Duration {
        let counts = |source: &&Source| source.offset().0 > 0 || source.has_lasted(STEADY);
        self.skews.get(&series).filter(counts).map_or(Duration(0), Source::offset)
    }

    /// The skew of the series that is furthest ahead, or zero.
    pub fn max_skew(&self) -> Duration {
        self.skews.values().map(Source::offset).fold(Duration(0), Duration::max)
    }

    /// The time from which to read the points that InfluxDB has got since `since`. See also
    /// [`Seen::lagging_from`].
    pub fn read_from(&self, since: Time) -> Time {
        let newest = self.times.values().map(RecentTimes::newest).max().unwrap_or(since).min(since);
        let overlap = Duration(OVERLAP_BUDGET.0 / (self.times.len() as i64 + 1)).max(USUAL_AGE);
        newest.minus(overlap).max(since.minus(READ_OVERLAP)).min(since.minus(self.lateness))
    }

    /// The same for the series whose points keep arriving late, if any had not stopped by `since`.
    pub fn lagging_from(&self, since: Time) -> Option<Time> {
        let is_lagging = |source: &Source| source.has_lasted(STEADY) && source.offset().0 < 0;
        let lagging = self.skews.iter().filter(|(_, source)| is_lagging(source));
        let last_if_recent = |(series, source): (&SeriesKey, &Source)| {
            let is_recent =
                |last: &Time| since.since(last.minus(source.offset())) <= self.remembered();
            self.last(*series).filter(is_recent)
        };
        lagging.filter_map(last_if_recent).min()
    }

    /// True if the task has not had this point. Returns `None` for an unknown series. A point that
    /// is behind its series by much more than the lateness counts as received.
    pub fn lacks(&self, series: SeriesKey, time: Time) -> Option<bool> {
        let times = self.times.get(&series)?;
        let is_exact = self.exact_since <= Some(time) || times.newest() < time;
        Some(is_exact && times.lacks(time, self.known_span()))
    }

    /// Records the points that only seemed to be in the future, because the clock was far behind.
    pub(crate) fn clock_stepped(&mut self, step: ClockStep) {
        let is_due = |_: &SeriesKey, time: &mut Time| *time <= step.now.plus(MAX_AHEAD);
        let due: Vec<_> = self.ahead.extract_if(is_due).collect();
        for (series, time) in due {
            self.advance(series, time, step.now);
            self.exact_since = self.exact_since.max(Some(time.min(step.now)));
        }
    }

    /// True if the task is certain to have had this point.
    pub fn has_had(&self, series: SeriesKey, time: Time) -> bool {
        let is_known = self.last(series).is_some_and(|last| last.since(time) <= self.known_span());
        is_known && self.lacks(series, time) == Some(false)
    }

    /// Records a polled point that the task [lacked](Self::lacks). `has_pushes` is true if the task
    /// has recently had live points, too.
    pub fn add_polled(&mut self, series: SeriesKey, time: Time, now: Time, has_pushes: bool) {
        self.add(series, time, now);
        if has_pushes {
            self.extend_span(series, time);
        } else {
            let read = self.read.get_or_insert_default();
            read.polled_until = read.polled_until.max(Some(time));
        }
    }

    /// Records the time of a live point, and how far that is from its arrival.
    pub fn add(&mut self, series: SeriesKey, time: Time, now: Time) {
        let is_newest = self.advance(series, time, now);
        if !is_newest {
            return;
        }
        if (now.minus(USUAL_AGE)..=now).contains(&time) {
            self.skews.remove(&series);
            return;
        }
        let source = self.skews.entry(series).or_insert_with(|| Source::new(time, now));
        source.add(time, now, self.lateness);
    }

    /// Records the time of a point. Returns true if it is the newest one of its series.
    fn advance(&mut self, series: SeriesKey, time: Time, now: Time) -> bool {
        if time > now.plus(MAX_AHEAD) {
            if self.times.contains_key(&series) {
                let newest = self.ahead.entry(series).or_insert(time);
                *newest = time.max(*newest);
            }
            return false;
        }
        if !self.has_room_for(series) {
            return false;
        }
        if self.times.len() > 2 * self.kept {
            self.forget_old(now);
        }

        let span = self.known_span();
        let times = self.times.entry(series).or_insert_with(|| RecentTimes::new(time));
        times.insert(time, span);
        times.newest() == time
    }

    fn has_room_for(&self, series: SeriesKey) -> bool {
        !self.is_full || self.times.contains_key(&series)
    }

    pub(crate) fn set_full(&mut self, is_full: bool) {
        self.is_full = is_full;
    }

    pub(crate) fn rough_bytes(&self) -> usize {
        (self.times.len() + self.ahead.len() + 2 * self.skews.len()) * SERIES_BYTES
    }

    /// Forgets the series whose last point no read can return any more.
    pub(crate) fn forget_old(&mut self, now: Time) {
        let remembered = self.remembered();
        self.times.retain(|series, times| {
            let skew = self.skews.get(series).map_or(Duration(0), Source::offset);
            let lag = Duration(-skew.0).clamp(Duration(0), MAX_LAG);
            now.since(times.newest().plus(lag)) <= remembered
        });
        self.skews.retain(|series, _| self.times.contains_key(series));
        if let Some(read) = &mut self.read {
            read.spans.retain(|series, _| self.times.contains_key(series));
        }
        self.ahead.retain(|series, _| self.times.contains_key(series));
        self.kept = self.times.len();
        self.times.shrink_to(2 * self.kept + 1);
        self.skews.shrink_to(2 * self.kept + 1);
    }

    /// Records a point that was read from InfluxDB.
    pub fn add_read(&mut self, series: SeriesKey, time: Time, now: Time) {
        self.advance(series, time, now);
        self.extend_span(series, time);
    }

    fn extend_span(&mut self, series: SeriesKey, time: Time) {
        if !self.has_room_for(series) {
            return;
        }
        let new = ReadSpan { first: time, last: time };
        let span = self.read.get_or_insert_default().spans.entry(series).or_insert(new);
        span.first = time.min(span.first);
        span.last = time.max(span.last);
    }

    /// Notes that points were read until now, so that their copies are expected a while longer.
    pub fn end_read(&mut self, now: Time) {
        if let Some(read) = &mut self.read {
            read.ended = Some(now);
        }
    }

    /// True if a point that was read from InfluxDB may still arrive live.
    pub fn expects_copies(&mut self, now: Time) -> bool {
        self.read.take_if(|read| read.ended.is_some_and(|at| now > at.plus(IN_TRANSIT)));
        self.read.is_some()
    }

    /// True if the task has had this live point from InfluxDB.
    pub fn was_read(&self, series: SeriesKey, time: Time) -> bool {
        let Some(read) = &self.read else { return false };
        let is_in_span = |span: &ReadSpan| (span.first..=span.last).contains(&time);
        let may_be_read =
            Some(time) <= read.polled_until || read.spans.get(&series).is_some_and(is_in_span);
        may_be_read && self.lacks(series, time) == Some(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_that_came_while_the_clock_was_far_behind_are_not_lacking_afterwards() {
        let second = |n| Time(0).plus(Duration::from_secs(n));
        let series = SeriesKey::from_bits(1);
        let mut seen = Seen::default();
        seen.add(series, second(2000), second(2000));
        for time in [2010, 2020] {
            seen.add(series, second(time), second(time - 1000));
        }
        seen.clock_stepped(ClockStep { by: Duration::from_secs(1000), now: second(2025) });
        let lacks = [2010, 2020, 2030].map(|time| seen.lacks(series, second(time)));
        assert_eq!(lacks, [Some(false), Some(false), Some(true)]);
    }

    #[test]
    fn a_read_for_many_series_is_short_but_reaches_back_to_those_that_lag() {
        let second = |n| Time(0).plus(Duration::from_secs(n));
        for (series, behind, from, lagging) in [
            (10, 0, 700, None),
            (5000, 0, 970, None),
            (5000, 60, 970, Some(940)),
            (5000, 900, 970, Some(100)),
        ] {
            let mut seen = Seen::default();
            for now in [950, 1000] {
                seen.add(SeriesKey::from_bits(1), second(now - behind), second(now));
                for key in (2..=series).map(SeriesKey::from_bits) {
                    seen.add(key, second(now), second(now));
                }
            }
            assert_eq!(seen.read_from(second(1000)), second(from), "{series}, {behind} s");
            assert_eq!(seen.lagging_from(second(1000)), lagging.map(second), "{behind} s");
            assert_eq!(seen.lagging_from(second(2000)), None, "it has stopped");
        }
    }
}
