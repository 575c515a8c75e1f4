//! Asks InfluxDB for the last points of some groups, and tells from them whether a host was down.

use model::{Duration, Group, Str, Tags, Time};

use super::statement::Statement;
use crate::effect::Query;
use crate::last_seen::SeriesKey;
use crate::query_result::Series;
use crate::source::{MISSED_REPORTS, MISSING_DIVISOR, Sources};

/// The points of each series that tell whether it is sampled, and whether it has just come back.
const POINTS_PER_SERIES: usize = 64;

/// Those points are from this many periods before the group's last rows, and from at least
/// [`MIN_LOOKBACK`].
const LOOKBACK_PERIODS: i64 = 4;
const MIN_LOOKBACK: Duration = Duration::from_secs(3_600);

/// The query for the last points of some groups, up to the end of the range for `tick`. `found` is
/// the scheduled time of a query that has had rows for them.
pub(super) fn last_points<'a>(
    statement: &Statement,
    groups: impl Iterator<Item = &'a Tags>,
    found: Time,
    tick: Time,
) -> Query {
    let (start, end) = statement.range(found.minus(statement.shift));
    let lookback = Duration(end.since(start).0.saturating_mul(LOOKBACK_PERIODS));
    let start = start.minus(lookback.max(MIN_LOOKBACK));
    let (_, stop) = statement.range(tick.minus(statement.shift));
    let tags: Option<Vec<_>> = groups.map(tag_condition).collect();
    let tags = tags.map_or_default(|all| format!("({}) AND ", all.join(" OR ")));
    let condition = format!("{tags}time >= '{start}' AND time < '{stop}'");
    statement.last_points(&condition, POINTS_PER_SERIES)
}

/// The condition for the series of a group. `None` if it has no tags, or they would need escapes.
fn tag_condition(group: &Tags) -> Option<String> {
    let is_plain = |text: &str| !text.contains(|c: char| c.is_control() || "'\"\\;".contains(c));
    let test = |(key, value): &(Str, Str)| {
        (is_plain(key) && is_plain(value)).then(|| format!("\"{key}\" = '{value}'"))
    };
    let tests = group.iter().map(test).collect::<Option<Vec<_>>>()?;
    (!tests.is_empty()).then(|| tests.join(" AND "))
}

/// Why the range of a query lacks reports of a sampled host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absence {
    /// Its points end at `last`. Until it is overdue, the next ones may just be late.
    Stopped { last: Time, is_overdue: bool },
    /// It has come back, or has first appeared, within the range.
    Returned,
}

/// What the result of [`last_points`] says about the host of a group.
pub(super) fn absence(all: &[Series], group: &Tags, range: (Time, Time)) -> Option<Absence> {
    let (start, end) = range;
    let mut own = describe(all, range);
    own.retain(|last| last.has_tags(group));
    let latest = own.iter().max_by_key(|last| last.time)?;
    if latest.misses_end_of(range, MISSING_DIVISOR) {
        let step = latest.next.since(latest.time);
        let is_overdue = end.since(latest.time).0 > step.0.saturating_mul(MISSED_REPORTS);
        return Some(Absence::Stopped { last: latest.time, is_overdue });
    }
    let mut current = own.iter().filter(|last| last.time >= start);
    (latest.was_down && current.all(|last| last.was_down)).then_some(Absence::Returned)
}

pub(super) struct LastReport<'a> {
    pub(super) series: &'a Series,
    pub(super) time: Time,
    /// When its next point was due, if it is sampled.
    next: Time,
    pub(super) is_sampled: bool,
    /// True if it has come back within the range in doubt.
    pub(super) was_down: bool,
}

impl LastReport<'_> {
    pub(super) fn has_tags(&self, tags: &Tags) -> bool {
        let own = |key: &Str| self.series.tags.get(key).map_or("", |own| own);
        tags.iter().all(|(key, value)| own(key) == &**value)
    }

    /// True if the series is sampled, and has stopped reporting before the end of a range, by more
    /// than its length divided by `divisor`.
    pub(super) fn misses_end_of(&self, (start, end): (Time, Time), divisor: i64) -> bool {
        self.is_sampled && end.since(self.next) > Duration(end.since(start).0 / divisor)
    }
}

pub(super) fn describe(all: &[Series], (start, end): (Time, Time)) -> Vec<LastReport<'_>> {
    let mut sources = Sources::for_stored_points();
    let keys = || (1..).map(SeriesKey::from_bits).zip(all);
    for (key, series) in keys() {
        let mut points: Vec<_> = series.points.iter().collect();
        points.sort_by_key(|point| point.time);
        for point in points {
            sources.note_stored(key, &series.name, &point.fields, point.time);
        }
    }
    let ungrouped = Group::none();
    let reports = keys().filter_map(|(key, series)| {
        let time = series.points.iter().map(|point| point.time).max()?;
        let source = sources.describe(key, &series.name, &ungrouped)?;
        let next = time.plus(source.own.cadence().usual_step());
        // Its oldest point here isn't its first one if the query has left out others.
        let knows_origin = source.own.has_been_absent() || series.points.len() < POINTS_PER_SERIES;
        let was_down = knows_origin && source.was_down_within(start, end);
        Some(LastReport { series, time, next, is_sampled: source.is_sampled, was_down })
    });
    reports.collect()
}
