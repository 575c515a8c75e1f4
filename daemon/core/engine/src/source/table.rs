//! What a task knows about each series of its input, before any filter. Timers go by this.
//!
//! The silence of a series that isn't [sampled](super::cadence) is information: a log has had no
//! events, or a sensor's value hasn't changed.
//!
//! The series of a group may take turns, like those of a check with its result in a tag. So a group
//! with several series is also described as a whole.

use std::ops::Range;

use model::{Duration, Fields, Group, Point, Str, Time, Value};
use rustc_hash::FxHashMap;

use super::cadence::CONCLUSIVE_STEPS;
use super::{Cadence, MISSED_REPORTS, Source};
use crate::last_seen::SeriesKey;
use crate::snapshot::codec::codec;
use crate::task::MAX_AHEAD;

/// A series with fewer comparisons of steps is judged by the other series of its measurement, too.
const FEW_STEPS: u8 = 3;

/// An overdue series is remembered for this long, beyond the times in the script.
const REMEMBERED: Duration = Duration::from_secs(600);

/// The table looks for series to forget when it has doubled, and has at least this many.
const MIN_SWEPT: usize = 1_024;

/// The most series that a task describes. The timers of further ones wait for points.
const MAX_SERIES: usize = 1_000_000;

/// The memory of a series, with the spare room of its table and a copy for a snapshot.
const SERIES_BYTES: usize = 256;

/// A length of time that is longer than any other.
const UNKNOWN: u32 = u32::MAX;

/// A range counts as whole if it lacks no more than its length divided by this.
pub(crate) const MISSING_DIVISOR: i64 = 50;

/// The entry of one series.
#[derive(Clone, Copy)]
pub(crate) struct Reports {
    /// Its origin is the time since which it has never been overdue.
    pub(crate) source: Source,
    /// The time before the newest one.
    pub(crate) previous: Time,
    /// The oldest time in the last upload. The series has reported until then, even if its clock has
    /// been set back since its newest point.
    pub(crate) reported: Time,
    /// True if one of its groups has another series.
    pub(crate) has_siblings: bool,
    /// True if its first points were [lines of a log](is_text).
    pub(crate) is_text: bool,
    /// The seconds without points before its origin, and those for which it had reported before
    /// that. Each is [`UNKNOWN`] if it began before the first point.
    pub(crate) absence: u32,
    pub(crate) presence: u32,
    /// Caches the key of its group, if that has another series and the task has only one grouping.
    pub(crate) whole: Option<SeriesKey>,
}

codec!(
    #[versioned]
    Reports { source, previous, reported, has_siblings, absence, presence, is_text; ..Self::new(Time(0), Time(0)) }
);

impl Reports {
    fn new(time: Time, now: Time) -> Self {
        Self {
            source: Source::new(time, now),
            previous: time,
            reported: time,
            has_siblings: false,
            is_text: false,
            absence: UNKNOWN,
            presence: UNKNOWN,
            whole: None,
        }
    }

    /// Returns true if the point is the newest of its series.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call costs a fifth as much as its work")]
    fn add(&mut self, time: Time, now: Time, lateness: Duration) -> bool {
        let source = &self.source;
        self.reported = if source.begins_upload(now) { time } else { self.reported.min(time) };
        let is_newest = time > source.newest();
        if is_newest {
            self.previous = source.newest();
            if source.cadence.was_overdue_before(time) {
                self.resume(time, now);
            }
        }
        self.source.add(time, now, lateness);
        is_newest
    }

    #[cold]
    fn resume(&mut self, time: Time, now: Time) {
        // The second point can't be overdue, because it shows what the interval is.
        if self.previous == self.resumed() && !self.has_been_absent() {
            return;
        }
        let seconds =
            |length: Duration| u32::try_from(length.to_std().as_secs()).unwrap_or(UNKNOWN);
        let lasted = self.previous.since(self.resumed());
        self.presence = if self.has_been_absent() { seconds(lasted) } else { UNKNOWN };
        self.absence = seconds(time.since(self.previous));
        self.source.resume(time, now);
    }

    /// From the last point before [`Self::resumed`] until then.
    pub(crate) fn last_absence(&self) -> Range<Time> {
        self.resumed().minus(Duration::from_secs(self.absence.into()))..self.resumed()
    }

    /// False if [`Self::resumed`] is the time of its first point.
    pub(crate) fn has_been_absent(&self) -> bool {
        self.absence != UNKNOWN
    }

    pub(crate) fn cadence(&self) -> &Cadence {
        &self.source.cadence
    }

    /// The time since which the series has never been overdue.
    pub(crate) fn resumed(&self) -> Time {
        self.source.origin
    }

    /// When its last upload began.
    pub(crate) fn arrived(&self) -> Time {
        self.source.arrived
    }

    /// True if the series is known to have had no point after `time` and before `until`.
    pub(crate) fn is_silent_between(&self, time: Time, until: Time) -> bool {
        let newest = self.source.newest();
        newest <= time || (self.previous <= time && until <= newest)
    }
}

/// True for a line of a log, however regular its times are. Collectors of metrics send numbers.
fn is_text(fields: &Fields) -> bool {
    matches!(fields.get("message"), Some(Value::Str(_)))
        || fields.iter().all(|(_, value)| matches!(value, Value::Str(_) | Value::Nil))
}

/// What is known about a series and its group.
#[derive(Clone, Copy)]
pub(crate) struct Description<'a> {
    pub(crate) own: &'a Reports,
    /// All series of the group as one.
    pub(crate) whole: &'a Reports,
    pub(crate) is_sampled: bool,
}

impl Description<'_> {
    /// The wall-clock time by which the points before `time` have arrived, unless they are late.
    pub(crate) fn arrival(self, time: Time) -> Time {
        time.plus(self.own.source.delay.max(self.whole.source.delay))
    }

    /// True if the series would have had a point in a time of this length, as far as is known.
    pub(crate) fn may_report_within(self, range: &Range<Time>) -> bool {
        !self.is_sampled || range.end.since(range.start) >= self.own.cadence().usual_step()
    }

    /// True if a range lacks reports because the group's host was down, and has come back. That
    /// doesn't apply to a host that pauses so often that no such range would ever be whole.
    pub(crate) fn was_down_within(self, start: Time, end: Time) -> bool {
        let absence = self.whole.last_absence();
        let presence = Duration::from_secs(self.whole.presence.into());
        if !self.is_sampled || absence.end <= start || presence < end.since(start) {
            return false;
        }
        let step = self.own.cadence().usual_step();
        let margin = Duration(step.0 / 2);
        let missing =
            end.min(absence.end.minus(margin)).since(start.max(absence.start.plus(margin)));
        absence.end.since(absence.start).0 >= step.0.saturating_mul(MISSED_REPORTS)
            && missing >= margin.max(Duration(end.since(start).0 / MISSING_DIVISOR))
    }
}

/// What a snapshot keeps of [`Sources`].
#[derive(Clone, Default)]
pub(crate) struct KnownSources {
    /// The series, and the groups that have several.
    series: FxHashMap<SeriesKey, Reports>,
    /// The only series of each other group.
    only_series: FxHashMap<SeriesKey, SeriesKey>,
    /// The first steps of all series of each measurement. They tell that short-lived pods are
    /// sampled.
    measurements: FxHashMap<Str, Cadence>,
    /// The length of `series` after some were last forgotten.
    kept: usize,
}

codec!(
    #[versioned]
    KnownSources { series, only_series, measurements, kept }
);

pub(crate) struct Sources {
    pub(crate) known: KnownSources,
    /// The tags by which the nodes that have timers are grouped.
    groupings: Vec<Vec<Str>>,
    lateness: Duration,
    /// The longest time for which a timer of the script waits.
    span: Duration,
    max_series: usize,
}

impl Sources {
    pub(crate) fn new(
        groupings: Vec<Vec<Str>>,
        lateness: Duration,
        span: Duration,
        max_bytes: usize,
    ) -> Self {
        let max_series = MAX_SERIES.min(max_bytes / SERIES_BYTES);
        Self { known: KnownSources::default(), groupings, lateness, span, max_series }
    }

    /// For [`Self::note_stored`].
    pub(crate) fn for_stored_points() -> Self {
        Self::new(Vec::new(), Duration(0), Duration(i64::MAX), usize::MAX)
    }

    pub(crate) fn forget_nothing(&mut self) {
        self.span = Duration(i64::MAX);
    }

    /// Records a point of the task's input.
    #[inline]
    pub(crate) fn note(&mut self, point: &Point, now: Time) {
        // A time in the far future would hide all later steps, and show progress that windows ignore.
        if point.time > now.plus(MAX_AHEAD) {
            return;
        }
        let series = SeriesKey::from_point(point);
        let (has_groups, whole) = self.add(series, &point.name, &point.fields, point.time, now);
        if let Some(whole) = whole.and_then(|key| self.known.series.get_mut(&key)) {
            whole.add(point.time, now, self.lateness);
        } else if has_groups {
            self.add_to_groups(series, point, now);
        }
    }

    /// Records a point that was read from InfluxDB.
    pub(crate) fn note_stored(
        &mut self,
        series: SeriesKey,
        name: &Str,
        fields: &Fields,
        time: Time,
    ) {
        self.add(series, name, fields, time, time);
    }

    /// Returns true if the series is new or has siblings, and [`Reports::whole`].
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "every point passes it")]
    fn add(
        &mut self,
        series: SeriesKey,
        name: &Str,
        fields: &Fields,
        time: Time,
        now: Time,
    ) -> (bool, Option<SeriesKey>) {
        let Some(source) = self.known.series.get_mut(&series) else {
            return (self.add_series(series, fields, time, now), None);
        };
        let is_newest = source.add(time, now, self.lateness);
        let Reports { previous, has_siblings, whole, .. } = *source;
        if is_newest && source.cadence().comparisons < CONCLUSIVE_STEPS {
            // The first line of a point that is sent in parts may have only its texts.
            source.is_text &= is_text(fields);
            self.add_early_step(name, time.since(previous));
        }
        (has_siblings, whole)
    }

    #[inline(never)]
    fn add_to_groups(&mut self, series: SeriesKey, point: &Point, now: Time) {
        let KnownSources { series: all, only_series, .. } = &mut self.known;
        for tags in &self.groupings {
            let values = tags.iter().map(|tag| point.tags.get(tag).map_or("", |value| value));
            let group = SeriesKey::from_bits(Group::hash_of(Some(&point.name), values));
            if !all.contains_key(&group) {
                let first = *only_series.entry(group).or_insert(series);
                let Some(source) = all.get_mut(&first).filter(|_| first != series) else {
                    continue;
                };
                // The group has had the same points as its first series.
                source.has_siblings = true;
                let whole = *source;
                all.insert(group, whole);
                only_series.remove(&group);
            }
            if let Some(source) = all.get_mut(&series) {
                source.has_siblings = true;
                source.whole = (self.groupings.len() == 1).then_some(group);
            }
            if let Some(whole) = all.get_mut(&group) {
                whole.add(point.time, now, self.lateness);
            }
        }
    }

    /// Returns false if there is no room.
    #[cold]
    fn add_series(&mut self, series: SeriesKey, fields: &Fields, time: Time, now: Time) -> bool {
        // Each series that finds no room brings the next sweep closer.
        let KnownSources { series: all, kept, .. } = &mut self.known;
        if all.len() >= self.max_series {
            *kept = kept.saturating_sub(1);
        }
        if all.len() >= MIN_SWEPT.min(self.max_series).max(2 * *kept) {
            self.forget_old(now);
        }
        let has_room = self.known.series.len() < self.max_series;
        if has_room {
            let reports = Reports { is_text: is_text(fields), ..Reports::new(time, now) };
            self.known.series.insert(series, reports);
        }
        has_room
    }

    #[cold]
    fn add_early_step(&mut self, name: &Str, step: Duration) {
        let measurements = &mut self.known.measurements;
        if measurements.len() < MIN_SWEPT || measurements.contains_key(name) {
            measurements.entry(name.clone()).or_default().add_step(step);
        }
    }

    /// Forgets the series for which no timer can be waiting.
    pub(crate) fn forget_old(&mut self, now: Time) {
        let KnownSources { series, only_series, kept, .. } = &mut self.known;
        let oldest = now.minus(self.span).minus(self.lateness).minus(REMEMBERED);
        series.retain(|_, Reports { source, .. }| {
            source.cadence.overdue_at().plus(source.delay) >= oldest
        });
        series.shrink_to(2 * series.len());
        only_series.retain(|_, only| series.contains_key(only));
        only_series.shrink_to(2 * only_series.len());
        *kept = series.len();
    }

    /// Describes a series of the measurement `name`, as a part of this group.
    pub(crate) fn describe(
        &self,
        series: SeriesKey,
        name: &Str,
        group: &Group,
    ) -> Option<Description<'_>> {
        let own = self.known.series.get(&series)?;
        let values = group.tags().iter().map(|(_, value)| &**value);
        let key =
            own.has_siblings.then(|| SeriesKey::from_bits(Group::hash_of(Some(name), values)));
        let whole = key.and_then(|key| self.known.series.get(&key)).unwrap_or(own);
        let is_proven = |cadence: &Cadence| cadence.is_sampled() && !cadence.is_brief();
        let is_young = own.cadence().comparisons < FEW_STEPS && !own.cadence().is_burst();
        let is_sampled = !own.is_text
            && (is_proven(own.cadence())
                || is_proven(whole.cadence())
                || ((is_young || own.cadence().is_sampled())
                    && self.known.measurements.get(name).is_some_and(is_proven)));
        Some(Description { own, whole, is_sampled })
    }

    /// True if a series of the measurement `name` is sampled at a shorter interval than this.
    pub(crate) fn is_sampled_within(&self, series: SeriesKey, name: &Str, limit: Duration) -> bool {
        let own = self.known.series.get(&series).map(Reports::cadence);
        let conclusive = own.filter(|cadence| cadence.comparisons >= FEW_STEPS);
        let cadence = conclusive.or_else(|| self.known.measurements.get(name));
        cadence.is_some_and(|cadence| cadence.is_sampled() && cadence.usual_step() < limit)
    }

    /// Adds the series that only the task's history has had.
    pub(crate) fn add_past(&mut self, past: KnownSources) {
        let own = std::mem::replace(&mut self.known, past);
        self.known.series.extend(own.series);
        self.known.only_series.extend(own.only_series);
        self.known.measurements.extend(own.measurements);
    }

    /// Moves the arrivals with the wall clock.
    pub(crate) fn clock_stepped(&mut self, by: Duration) {
        #[expect(clippy::iter_over_hash_type, reason = "each series changes by itself")]
        for reports in self.known.series.values_mut() {
            reports.source.clock_stepped(by);
        }
    }

    pub(crate) fn rough_bytes(&self) -> usize {
        self.known.series.len() * SERIES_BYTES / 2
    }
}
