//! The points of a database that this member has passed to its tasks, by series and timestamp.
//!
//! InfluxDB counts values and not points, and each further field costs it as much as the first. So
//! a measurement has a few *counted fields*, chosen so that each of its points has one of them. A
//! series has a *track* of timestamps for each.
//!
//! Invariant: from [`Ledger::since`] on, it has every point that was pushed, polled or recovered.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use engine::SeriesKey;
use model::{Duration, Point, Str, Time};
use rustc_hash::FxHashMap;

use crate::FieldCounts;
use crate::times::Times;

/// The points that have none of this many counted fields share one more track.
const MAX_FIELDS: usize = 16;
const MAX_MEASUREMENTS: usize = 5_000;
/// The memory of a series without its timestamps, in [runs](Times::runs).
const SERIES_SIZE: usize = 6;
/// A measurement that doesn't fit with this many seconds of points can't be checked.
const MIN_SPAN: Duration = Duration::from_secs(120);
/// A series counts as pushed if its pushed points are at most this far behind the stored ones.
const MAX_PUSH_LAG: Duration = Duration::from_secs(60);
/// A writer that sets no timestamps reaches InfluxDB at most this long after a member.
const MAX_COPY_DELAY: Duration = Duration::from_secs(12);

/// How points have reached this member.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// By a writer or a subscription.
    Pushed,
    /// By a writer that sets no timestamps, so InfluxDB's copies have other ones.
    PushedWithoutTimes,
    /// By a poll or a check.
    Read,
    /// The points were read, but are no news.
    Reread,
}

#[derive(Default)]
pub(crate) struct Ledger {
    /// Since when tasks have been reading each measurement. `None` stands for all.
    wanted: BTreeMap<Option<Str>, Time>,
    /// When tasks last began to read further series of each of those.
    widened: BTreeMap<Option<Str>, Time>,
    /// Older points may have reached tasks in other ways, or were forgotten.
    complete_from: Time,
    /// Older points are not recorded.
    oldest: Time,
    measurements: FxHashMap<Str, Measurement>,
    /// The sum of all [`Measurement::size`].
    size: usize,
}

#[derive(Default)]
struct Measurement {
    /// Older points were forgotten, or are not recorded.
    oldest: Time,
    fields: Vec<Str>,
    series: FxHashMap<SeriesKey, Series>,
    /// The memory, in [runs](Times::runs).
    size: usize,
    /// True if all series were forgotten since the last check, for lack of memory.
    has_overflowed: bool,
}

#[derive(Default)]
struct Series {
    /// When its first point was recorded.
    added: Time,
    /// Each with the index of its field.
    tracks: Vec<(usize, Times)>,
    /// The time of the newest point that was pushed.
    pushed: Option<Time>,
    /// The stored points up to this time may be copies: see [`Origin::PushedWithoutTimes`].
    other_times_until: Option<Time>,
    reads: Option<Box<Reads>>,
}

/// The last two reads that have found new points of a series.
struct Reads {
    /// When the last one was made, and how long after the previous one. Zero if there was none.
    at: Time,
    pause: Duration,
    newest: Time,
    previous_newest: Time,
}

impl Ledger {
    pub(crate) fn set_wanted(&mut self, now: Time, names: &BTreeSet<Option<Str>>) {
        self.wanted.retain(|name, _| names.contains(name));
        self.widened.retain(|name, _| names.contains(name));
        for name in names {
            self.wanted.entry(name.clone()).or_insert(now);
        }
    }

    /// Notes that tasks may read further series of a measurement from now on.
    pub(crate) fn widen(&mut self, now: Time, name: Option<Str>) {
        self.widened.insert(name, now);
    }

    /// When tasks last began to read further series of a measurement.
    pub(crate) fn widened(&self, name: &Str) -> Time {
        let widened = self.widened.get(&Some(name.clone())).max(self.widened.get(&None));
        widened.copied().unwrap_or_default()
    }

    /// When tasks last began to read another measurement, or further series.
    pub(crate) fn last_wanted(&self) -> Time {
        self.wanted.values().chain(self.widened.values()).copied().max().unwrap_or_default()
    }

    /// The time from which the points of a measurement are known. `None` if no task reads it.
    pub(crate) fn since(&self, name: &Str) -> Option<Time> {
        let wanted = self.wanted.get(&Some(name.clone())).into_iter().chain(self.wanted.get(&None));
        let oldest = self.measurements.get(name).map_or(self.oldest, |known| known.oldest);
        Some(oldest.max(self.complete_from).max(*wanted.min()?))
    }

    /// The time from which the points of all measurements are known.
    pub(crate) fn all_since(&self) -> Time {
        let oldest = self.measurements.values().map(|measurement| measurement.oldest);
        oldest.fold(self.complete_from.max(self.last_wanted()), Time::max)
    }

    /// Notes that tasks may have got the points before this time in another way.
    pub(crate) fn skip_until(&mut self, time: Time) {
        self.complete_from = self.complete_from.max(time);
    }

    pub(crate) fn add(&mut self, now: Time, origin: Origin, points: &[Arc<Point>]) {
        for run in points.chunk_by(|a, b| Arc::ptr_eq(&a.name, &b.name)) {
            let name = &run[0].name;
            let has_room = self.measurements.len() < MAX_MEASUREMENTS;
            let measurement = match self.measurements.get_mut(name) {
                Some(measurement) => measurement,
                None if has_room => {
                    let new = Measurement { oldest: self.oldest, ..Measurement::default() };
                    self.measurements.entry(name.clone()).or_insert(new)
                }
                None => {
                    self.skip_until(now);
                    continue;
                }
            };
            self.size -= measurement.size;
            for point in run {
                measurement.add(now, origin, point);
            }
            self.size += measurement.size;
        }
    }

    /// Shortens the memory of the largest measurements, until at most `max_size` runs are left.
    pub(crate) fn make_room(&mut self, now: Time, max_size: usize) {
        while self.size > max_size
            && let Some(largest) = self.measurements.values_mut().max_by_key(|known| known.size)
        {
            self.size -= largest.size;
            let middle = Time(largest.oldest.0.midpoint(now.0));
            if now.since(middle) < MIN_SPAN {
                *largest = Measurement { oldest: now, has_overflowed: true, ..Default::default() };
            } else {
                largest.forget_before(middle);
            }
            self.size += largest.size;
        }
    }

    pub(crate) fn forget_before(&mut self, time: Time) {
        self.oldest = self.oldest.max(time);
        self.measurements.retain(|_, measurement| {
            measurement.forget_before(time);
            !measurement.series.is_empty() || measurement.oldest > self.oldest
        });
        self.size = self.measurements.values().map(|measurement| measurement.size).sum();
    }

    /// Returns and resets [`Measurement::has_overflowed`].
    pub(crate) fn take_overflow(&mut self, name: &Str) -> bool {
        let measurement = self.measurements.get_mut(name);
        measurement.is_some_and(|measurement| std::mem::take(&mut measurement.has_overflowed))
    }

    fn series(&self, point: &Point) -> Option<&Series> {
        self.measurements.get(&point.name)?.series.get(&SeriesKey::from_point(point))
    }

    pub(crate) fn has(&self, point: &Point) -> bool {
        self.series(point).is_some_and(|series| series.has(point.time))
    }

    /// True if a point is from a time in which no task seems to have read its series.
    pub(crate) fn was_unread(&self, point: &Point) -> bool {
        let widened = self.widened(&point.name);
        point.time < widened && self.series(point).is_none_or(|series| widened <= series.added)
    }

    /// True if a stored point may have been pushed with another timestamp.
    pub(crate) fn has_other_time(&self, point: &Point) -> bool {
        self.series(point).is_some_and(|series| Some(point.time) <= series.other_times_until)
    }

    /// True if a stored point is certain not to have arrived.
    pub(crate) fn lacks(&self, point: &Point) -> bool {
        self.since(&point.name).is_some_and(|since| since <= point.time)
            && !self.has(point)
            && !self.has_other_time(point)
    }

    /// The time of the newest pushed point in this point's series.
    pub(crate) fn pushed(&self, point: &Point) -> Option<Time> {
        self.series(point)?.pushed
    }

    /// A lower bound for the number of points in this point's series.
    pub(crate) fn count(&self, point: &Point, times: &Range<Time>) -> u64 {
        let tracks = self.series(point).into_iter().flat_map(|series| &series.tracks);
        tracks.map(|(_, track)| track.count(times)).max().unwrap_or(0)
    }

    /// The counted fields of a measurement. Empty if they don't cover all of its points.
    pub(crate) fn fields(&self, name: &Str) -> Vec<Str> {
        let fields = self.measurements.get(name).map(|measurement| &measurement.fields);
        fields.filter(|fields| fields.len() < MAX_FIELDS).cloned().unwrap_or_default()
    }

    /// True if the counts of a whole measurement are not the expected ones. Lower counts matter,
    /// too: the points that InfluxDB lacks may hide others.
    pub(crate) fn differs(&self, name: &Str, times: &Range<Time>, stored: &FieldCounts) -> bool {
        let Some(measurement) = self.measurements.get(name) else { return true };
        measurement.fields.iter().enumerate().any(|(index, field)| {
            let all = measurement.series.values().map(|series| series.count(Some(index), times));
            stored.get(field).copied().unwrap_or(0) != all.sum::<u64>()
        })
    }

    /// True if the counts of this point's series show points that haven't arrived.
    pub(crate) fn lacks_any(
        &self,
        point: &Point,
        times: &Range<Time>,
        stored: &FieldCounts,
    ) -> bool {
        let Some(series) = self.series(point) else {
            return stored.values().any(|count| *count > 0);
        };
        let fields = &self.measurements[&point.name].fields;
        let is_higher = |(field, count): (&Str, &u64)| {
            *count > series.count(fields.iter().position(|counted| counted == field), times)
        };
        series.other_times_until < Some(times.start) && stored.iter().any(is_higher)
    }

    /// True if a series that no writer pushes is expected to have more points.
    pub(crate) fn needs_polls(&self, now: Time) -> bool {
        let mut all = self.measurements.values().flat_map(|known| known.series.values());
        all.any(|series| series.needs_polls(now))
    }

    /// True if every series has been pushed at least once.
    pub(crate) fn are_all_pushed(&self) -> bool {
        let mut all = self.measurements.values().flat_map(|known| known.series.values());
        all.all(|series| series.pushed.is_some())
    }
}

impl Measurement {
    fn add(&mut self, now: Time, origin: Origin, point: &Point) {
        if point.time < self.oldest {
            return;
        }
        let series = self.series.entry(SeriesKey::from_point(point)).or_insert_with(|| {
            self.size += SERIES_SIZE;
            Series { added: now, ..Series::default() }
        });
        series.note_origin(now, origin, point.time);

        self.size -= series.runs();
        let mut is_counted = false;
        for (index, field) in self.fields.iter().enumerate() {
            if point.fields.get(field).is_some() {
                series.track(index).insert(point.time);
                is_counted = true;
            }
        }
        if !is_counted {
            series.track(self.fields.len()).insert(point.time);
            if self.fields.len() < MAX_FIELDS {
                self.fields.extend(point.fields.iter().next().map(|(name, _)| name.clone()));
            }
        }
        self.size += series.runs();
    }

    fn forget_before(&mut self, time: Time) {
        self.oldest = self.oldest.max(time);
        self.size = 0;
        self.series.retain(|_, series| {
            series.tracks.retain_mut(|(_, track)| {
                track.forget_before(time);
                track.runs() > 0
            });
            if !series.tracks.is_empty() {
                self.size += SERIES_SIZE + series.runs();
            }
            !series.tracks.is_empty()
        });
        self.series.shrink_to(2 * self.series.len());
    }
}

impl Series {
    fn runs(&self) -> usize {
        self.tracks.iter().map(|(_, track)| track.runs()).sum()
    }

    fn has(&self, time: Time) -> bool {
        self.tracks.iter().any(|(_, track)| track.contains(time))
    }

    /// The number of values of a counted field. For any other field, an upper bound.
    fn count(&self, field: Option<usize>, times: &Range<Time>) -> u64 {
        let tracks = self.tracks.iter().filter(|(own, _)| field.is_none_or(|field| field == *own));
        tracks.map(|(_, track)| track.count(times)).sum()
    }

    fn track(&mut self, field: usize) -> &mut Times {
        let at = self.tracks.iter().position(|(own, _)| *own == field).unwrap_or_else(|| {
            self.tracks.reserve_exact(1);
            self.tracks.push((field, Times::default()));
            self.tracks.len() - 1
        });
        let (_, track) = &mut self.tracks[at];
        track
    }

    /// Call it before the point is added to a track.
    fn note_origin(&mut self, now: Time, origin: Origin, time: Time) {
        match origin {
            Origin::Pushed | Origin::PushedWithoutTimes => {
                self.pushed = self.pushed.max(Some(time));
                if origin == Origin::PushedWithoutTimes {
                    self.other_times_until = Some(now.plus(MAX_COPY_DELAY));
                }
            }
            Origin::Read if !self.has(time) => {
                let first =
                    || Reads { at: now, pause: Duration(0), newest: time, previous_newest: time };
                let reads = self.reads.get_or_insert_with(|| first().into());
                if reads.at != now {
                    reads.pause = now.since(reads.at);
                    reads.at = now;
                    reads.previous_newest = reads.newest;
                }
                reads.newest = reads.newest.max(time);
            }
            Origin::Read | Origin::Reread => {}
        }
    }

    /// The points of the last read don't count, because a writer may still have them in its buffer.
    fn needs_polls(&self, now: Time) -> bool {
        self.reads.as_ref().is_some_and(|reads| {
            let is_pushed = |pushed: Time| reads.previous_newest <= pushed.plus(MAX_PUSH_LAG);
            let is_alive = now < reads.at.plus(reads.pause).plus(reads.pause);
            reads.pause.0 > 0 && is_alive && !self.pushed.is_some_and(is_pushed)
        })
    }
}
