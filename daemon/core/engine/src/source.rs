//! What a task knows about each series of its input, before any filter: whether it reports at regular
//! intervals, and how long its points take to arrive.
//!
//! A regular series is *sampled*. Its silence means that its host has stopped reporting, and says
//! nothing about its value. For any other series, silence is information: a log has had no events,
//! or a sensor's value hasn't changed.
//!
//! The series of a group may take turns, like those of a check with its result in a tag. So a group
//! with several series is also described as a whole.

use model::{Duration, Group, Point, Str, Time};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::last_seen::SeriesKey;
use crate::snapshot::codec::{codec, plain_codec};
use crate::task::MAX_AHEAD;

/// The unevenness of a series is an average over about this many steps.
const AVERAGED_STEPS: u8 = 16;

/// The highest unevenness of a sampled series. That of random events is 0.5, and that of samples
/// with as much jitter as their interval is 0.31.
const MAX_UNEVENNESS: f32 = 0.375;

/// Random steps are often even by chance, so the limit is lower until there have been this many.
const CONCLUSIVE_STEPS: u8 = 8;

/// A series with fewer comparisons of steps is judged by the other series of its measurement, too.
const FEW_STEPS: u8 = 3;

/// A few shorter steps are a burst of events, however even they are.
const MIN_INTERVAL: Duration = Duration::from_millis(900);

/// The coarsest precision of a log's timestamps.
const COARSEST_PRECISION: Duration = Duration::from_secs(1);

/// Points that arrive within this time belong to one upload.
const UPLOAD: Duration = Duration::from_secs(1);

/// A sampled series is *overdue* once it has missed this many reports.
pub(crate) const MISSED_REPORTS: i64 = 3;

/// An overdue series is remembered for this long, beyond the times in the script.
const REMEMBERED: Duration = Duration::from_secs(600);

/// The table looks for series to forget when it has doubled, and has at least this many.
const MIN_SWEPT: usize = 1_024;

/// The most series that a task describes. The timers of further ones wait for points.
const MAX_SERIES: usize = 1_000_000;

/// The memory of a series, with the spare room of its table and a copy for a snapshot.
const SERIES_BYTES: usize = 200;

/// How even the steps between some points are.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Rhythm {
    /// The last step. It is zero until there has been one.
    step: Duration,
    /// The average difference of two consecutive steps, as a share of their sum.
    unevenness: f32,
    /// The number of those differences. It saturates.
    comparisons: u8,
}

plain_codec!(Rhythm);

impl Rhythm {
    /// A step `is_rounded` if only the precision of the timestamps has made it even.
    #[inline]
    fn add(&mut self, step: Duration, is_rounded: bool) {
        let previous = std::mem::replace(&mut self.step, step);
        if previous.0 == 0 {
            return;
        }
        let (step, previous) = (step.0 as f32, previous.0 as f32);
        let difference = if is_rounded { 1.0 } else { (step - previous).abs() / (step + previous) };
        self.comparisons = self.comparisons.saturating_add(1);
        let weight = f32::from(self.comparisons.min(AVERAGED_STEPS));
        self.unevenness += (difference - self.unevenness) / weight;
    }

    fn is_even(&self) -> bool {
        let certainty =
            f32::from(self.comparisons.min(CONCLUSIVE_STEPS) + 2) / f32::from(CONCLUSIVE_STEPS + 2);
        self.comparisons > 0 && self.unevenness <= MAX_UNEVENNESS * certainty && !self.is_burst()
    }

    fn is_burst(&self) -> bool {
        (Duration(1)..MIN_INTERVAL).contains(&self.step) && self.comparisons < u8::MAX
    }
}

/// The description of one series.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Source {
    newest: Time,
    rhythm: Rhythm,
    /// The number of further points with the time `newest`, and with the time before. Both wrap.
    ties: [u8; 2],
    /// When the last upload began, by the wall clock.
    pub(crate) arrived: Time,
    /// The oldest time in that upload. The series has reported until then, even if its clock has
    /// been set back since `newest`.
    pub(crate) reported: Time,
    /// The time since which it has never been overdue.
    pub(crate) resumed: Time,
    /// How old a point can be when it arrives. This includes the time between two uploads and the
    /// offset of the host's clock, so it can be negative.
    delay: Duration,
    /// True if one of its groups has another series.
    has_siblings: bool,
    /// Caches the key of its group, if that has another series and the task has only one grouping.
    #[serde(skip)]
    whole: Option<SeriesKey>,
}

plain_codec!(Source);

impl Source {
    fn new(time: Time, now: Time) -> Self {
        Self {
            newest: time,
            rhythm: Rhythm::default(),
            ties: [0; 2],
            arrived: now,
            reported: time,
            resumed: time,
            delay: now.since(time),
            has_siblings: false,
            whole: None,
        }
    }

    /// Returns true if the point is the newest of its series.
    #[inline]
    fn add(&mut self, time: Time, now: Time, lateness: Duration) -> bool {
        let age = now.since(time);
        if now.since(self.arrived) > UPLOAD {
            // A source that keeps lagging may lag as much again. A live point ends a backlog.
            let keeps_lagging = age > lateness && self.delay > age;
            self.delay = if keeps_lagging { age.max(Duration(self.delay.0 / 8 * 7)) } else { age };
            self.arrived = now;
            self.reported = time;
        } else {
            self.delay = self.delay.max(age);
            self.reported = self.reported.min(time);
        }

        let step = time.since(self.newest);
        let [ties, previous_ties] = self.ties;
        if step.0 > 0 {
            if step > self.rhythm.step && time > self.overdue_at() {
                self.resumed = time;
            }
            // Coarse timestamps make the steps of a busy log even, but its points per step vary.
            self.rhythm.add(step, ties != previous_ties && step <= COARSEST_PRECISION);
            self.newest = time;
            self.ties = [0, ties];
        } else if step.0 == 0 {
            self.ties = [ties.wrapping_add(1), previous_ties];
        }
        step.0 > 0
    }

    /// The time at which the series is overdue, if it is sampled and sends no more points.
    pub(crate) fn overdue_at(&self) -> Time {
        self.newest.plus(Duration(self.rhythm.step.0.saturating_mul(MISSED_REPORTS)))
    }

    /// True if the series is known to have had no point after `time` and before `until`.
    pub(crate) fn is_silent_between(&self, time: Time, until: Time) -> bool {
        let previous = self.newest.minus(self.rhythm.step);
        self.newest <= time || (previous <= time && until <= self.newest)
    }

    /// True if a few more points can't change whether the series is sampled.
    pub(crate) fn is_established(&self) -> bool {
        self.rhythm.comparisons >= AVERAGED_STEPS
    }

    /// True if the series by itself reports at regular intervals.
    pub(crate) fn is_regular(&self) -> bool {
        self.rhythm.is_even()
    }
}

/// What is known about a series and its group.
#[derive(Clone, Copy)]
pub(crate) struct Description<'a> {
    pub(crate) own: &'a Source,
    /// All series of the group as one.
    pub(crate) whole: &'a Source,
    pub(crate) is_sampled: bool,
}

impl Description<'_> {
    /// The wall-clock time by which the points before `time` have arrived, unless they are late.
    pub(crate) fn arrival(self, time: Time) -> Time {
        time.plus(self.own.delay.max(self.whole.delay))
    }
}

/// What a snapshot keeps of [`Sources`].
#[derive(Clone, Default)]
pub(crate) struct KnownSources {
    /// The series, and the groups that have several.
    series: FxHashMap<SeriesKey, Source>,
    /// The only series of each other group.
    only_series: FxHashMap<SeriesKey, SeriesKey>,
    /// The first steps of all series of each measurement. They tell that short-lived pods are
    /// sampled.
    measurements: FxHashMap<Str, Rhythm>,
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
        let (has_groups, whole) = self.add(series, &point.name, point.time, now);
        if let Some(whole) = whole.and_then(|key| self.known.series.get_mut(&key)) {
            whole.add(point.time, now, self.lateness);
        } else if has_groups {
            self.add_to_groups(series, point, now);
        }
    }

    /// Records a point that was read from InfluxDB.
    pub(crate) fn note_stored(&mut self, series: SeriesKey, name: &Str, time: Time) {
        self.add(series, name, time, time);
    }

    /// Returns true if the series is new or has siblings, and [`Source::whole`].
    #[inline]
    fn add(
        &mut self,
        series: SeriesKey,
        name: &Str,
        time: Time,
        now: Time,
    ) -> (bool, Option<SeriesKey>) {
        let Some(source) = self.known.series.get_mut(&series) else {
            return (self.add_series(series, time, now), None);
        };
        let is_newest = source.add(time, now, self.lateness);
        let Source { rhythm, has_siblings, whole, .. } = *source;
        if is_newest && rhythm.comparisons < CONCLUSIVE_STEPS {
            self.add_early_step(name, rhythm.step);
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
    fn add_series(&mut self, series: SeriesKey, time: Time, now: Time) -> bool {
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
            self.known.series.insert(series, Source::new(time, now));
        }
        has_room
    }

    #[cold]
    fn add_early_step(&mut self, name: &Str, step: Duration) {
        let measurements = &mut self.known.measurements;
        if measurements.len() < MIN_SWEPT || measurements.contains_key(name) {
            measurements.entry(name.clone()).or_default().add(step, false);
        }
    }

    /// Forgets the series for which no timer can be waiting.
    pub(crate) fn forget_old(&mut self, now: Time) {
        let KnownSources { series, only_series, kept, .. } = &mut self.known;
        let oldest = now.minus(self.span).minus(self.lateness).minus(REMEMBERED);
        series.retain(|_, source| source.overdue_at().plus(source.delay) >= oldest);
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
        let is_young = own.rhythm.comparisons < FEW_STEPS && !own.rhythm.is_burst();
        let is_sampled = own.rhythm.is_even()
            || whole.rhythm.is_even()
            || (is_young && self.known.measurements.get(name).is_some_and(Rhythm::is_even));
        Some(Description { own, whole, is_sampled })
    }

    /// True if a series of the measurement `name` is sampled at a shorter interval than this.
    pub(crate) fn is_sampled_within(&self, series: SeriesKey, name: &Str, limit: Duration) -> bool {
        let own = self.known.series.get(&series).map(|source| &source.rhythm);
        let conclusive = own.filter(|rhythm| rhythm.comparisons >= FEW_STEPS);
        let rhythm = conclusive.or_else(|| self.known.measurements.get(name));
        rhythm.is_some_and(|rhythm| rhythm.is_even() && rhythm.step < limit)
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
        for source in self.known.series.values_mut() {
            source.arrived = source.arrived.plus(by);
            source.delay = Duration(source.delay.0.saturating_add(by.0));
        }
    }

    pub(crate) fn rough_bytes(&self) -> usize {
        self.known.series.len() * SERIES_BYTES / 2
    }
}
