//! Builds the statement for each run of a `query` node, and turns its result into batches.
//!
//! With `fill(NUMBER)`, a group that had rows before and has none now gets rows with that number.
//! InfluxDB itself fills a series only if the time range contains one of its points.

use model::{Batch, BatchPoint, Dbrp, Dimensions, Duration, Fields, Group, Str, Time};
use tick::Value;

use super::QueryDefinition;
use super::select::Select;
use super::summary::Summary;
use crate::effect::Query;
use crate::group::Groups;
use crate::node::ensure;
use crate::query_result::Series;
use crate::size::{Allowance, TooLarge};
use crate::snapshot::codec::codec;
use crate::task::Settings;

/// Maximum number of groups that are filled.
pub(super) const MAX_GROUPS: usize = 10_000;

/// Consecutive queries for which a group is filled. After that, it is considered gone.
const MAX_FILLED: usize = 1_000;

#[derive(Debug)]
pub(super) struct Statement {
    definition: QueryDefinition,
    select: Select,
    /// Length and offset of the `time(…)` dimension.
    interval: Option<(Duration, Duration)>,
    /// The other dimensions, in InfluxQL syntax.
    tags: Vec<String>,
    /// The `fill(…)` clause; may be empty.
    fill: String,
    /// With `fill(NUMBER)`: the groups that have had rows.
    pub(super) filled: Groups<Filled>,
    /// The memory that the filled rows of one query may take.
    allowance: Allowance,
    /// See [`Settings::replay_shift`].
    pub(super) shift: Duration,
}

#[derive(Clone, Debug)]
pub(super) struct Filled {
    name: Str,
    /// The fields of a row, all set to the fill number.
    fields: Fields,
    /// Queries since the last one that found rows.
    missed: usize,
}

codec!(Filled { name, fields, missed });

impl Statement {
    pub(super) fn new(definition: &QueryDefinition, settings: &Settings) -> Result<Self, String> {
        let select = Select::parse(&definition.text)?;
        let mut intervals = Vec::new();
        let mut tags = Vec::new();
        for dimension in &definition.by {
            match dimension {
                Value::Time { length, offset } => intervals.push((*length, *offset)),
                Value::Duration(length) => intervals.push((*length, Duration(0))),
                Value::String(name) => {
                    tags.push(format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\"")));
                }
                Value::Star => tags.push("*".to_owned()),
                other => {
                    let got = other.type_name();
                    return Err(format!(
                        "invalid dimension type:{got}, must be string or duration"
                    ));
                }
            }
        }
        ensure(intervals.len() <= 1, "groupBy cannot have more than one time dimension")?;
        let fill = match &definition.fill {
            None => select.fill.clone(),
            Some(Value::Int(n)) => format!("fill({n})"),
            Some(Value::Float(n)) => format!("fill({n})"),
            Some(Value::String(word)) => match &**word {
                "null" | "none" | "previous" | "linear" => format!("fill({word})"),
                _ => return Err(format!("unexpected fill option {word}")),
            },
            Some(other) => return Err(format!("unexpected fill option {}", other.type_name())),
        };
        let definition = definition.clone();
        let interval = intervals.pop();
        let filled = Groups::default();
        let allowance = Allowance::new(settings.max_result_bytes());
        let shift = settings.replay_shift;
        let statement = Self { definition, select, interval, tags, fill, filled, allowance, shift };
        // Tell the author now. The daemon checks each query again when it sends it.
        statement.query(Time(0)).check_read_only()?;
        Ok(statement)
    }

    /// Checks that the statement reads only from these databases and retention policies.
    pub(super) fn check_sources(&self, allowed: &[Dbrp]) -> Result<(), String> {
        let is_allowed = |(database, policy): &&(String, String)| {
            allowed.iter().any(|Dbrp { db, rp }| **db == **database && **rp == **policy)
        };
        let Some((database, policy)) =
            self.select.sources.iter().find(|source| !is_allowed(source))
        else {
            return Ok(());
        };

        let error =
            format!("batch query is not allowed to request data from {database:?}.{policy:?}");
        let is_incomplete = database.is_empty() || policy.is_empty();
        let fits = |Dbrp { db, rp }: &&Dbrp| **db == **database || **rp == **policy;
        match allowed.iter().find(fits).or(allowed.first()) {
            Some(Dbrp { db, rp }) if is_incomplete => Err(format!(
                "{error}: name the database and retention policy in the query, as in \
                 FROM {db:?}.{rp:?}.\"MEASUREMENT\""
            )),
            _ => Err(error),
        }
    }

    /// The half-open time range of the query at `tick`.
    pub(super) fn range(&self, tick: Time) -> (Time, Time) {
        let stop = tick.minus(self.definition.offset);
        (stop.minus(self.definition.period), stop)
    }

    /// Length and offset of the intervals for a range from `start`. With `alignGroup`, they begin
    /// there.
    fn interval(&self, start: Time) -> Option<(Duration, Duration)> {
        let (length, offset) = self.interval?;
        let aligned = Duration(start.0.rem_euclid(length.0.max(1)));
        Some((length, if self.definition.align_group { aligned } else { offset }))
    }

    pub(super) fn query(&self, tick: Time) -> Query {
        let (start, stop) = self.range(tick);
        let range = format!("time >= '{start}' AND time < '{stop}'");
        let time = self.interval(start).map(|(length, offset)| match offset.0 {
            0 => format!("time({length})"),
            _ => format!("time({length}, {offset})"),
        });
        let dimensions = [time.as_slice(), &self.tags].concat().join(", ");
        let statement = self.select.statement(&range, &dimensions, &self.fill);
        Query { influxdb: self.definition.cluster.clone(), statement }
    }

    /// Moves a result from the times in InfluxDB to those of the task.
    pub(super) fn shifted(&self, mut result: Vec<Series>) -> Vec<Series> {
        for point in result.iter_mut().flat_map(|series| &mut series.points) {
            point.time = point.time.plus(self.shift);
        }
        result
    }

    /// Converts the result of the query at `tick`: one batch for each series, then the filled
    /// groups. With an error, no group is filled.
    pub(super) fn batches(
        &mut self,
        tick: Time,
        series: Vec<Series>,
    ) -> (Vec<Batch>, Result<(), TooLarge>) {
        let mut batches = series.into_iter().map(|series| self.batch(series, tick)).collect();
        let Some(number) = self.fill_number() else { return (batches, Ok(())) };
        let filled = self.fill(number, tick, &mut batches);
        (batches, filled)
    }

    fn fill_number(&self) -> Option<f64> {
        self.fill.split_once('(')?.1.trim_end_matches(')').trim().parse().ok()
    }

    /// The time for which the query of a recorded batch was scheduled. With `GROUP BY time()`, the
    /// batch only tells that its last interval had begun by then.
    pub(super) fn scheduled_time(&self, batch: &Batch) -> Time {
        batch.tmax.plus(self.definition.offset)
    }

    fn batch(&self, series: Series, tick: Time) -> Batch {
        let (_, stop) = self.range(tick);
        let tmax = match series.points.last() {
            Some(last) if self.interval.is_some() => last.time,
            _ => stop,
        };
        let tags = series.tags.iter().map(|(key, _)| key.clone()).collect();
        series.into_batch(&Dimensions { by_name: self.definition.by_name, tags }, tmax)
    }

    /// Appends a batch for each known group without rows.
    fn fill(&mut self, number: f64, tick: Time, batches: &mut Vec<Batch>) -> Result<(), TooLarge> {
        self.filled.iter_mut().for_each(|(_, filled)| filled.missed += 1);
        for batch in &*batches {
            let Some(row) = batch.points.last() else { continue };
            if let Some(filled) = self.filled.get_mut(&batch.group) {
                filled.missed = 0;
            } else if self.filled.len() < MAX_GROUPS {
                let numbers = row.fields.iter().filter(|(_, value)| value.as_float().is_some());
                let fields = numbers.map(|(name, _)| (name.clone(), number.into())).collect();
                self.filled.entry(&batch.group, || Filled {
                    name: batch.name.clone(),
                    fields,
                    missed: 0,
                });
            }
        }
        let gone = self.filled.iter().filter(|(_, filled)| filled.missed > MAX_FILLED);
        for group in gone.map(|(group, _)| group.clone()).collect::<Vec<_>>() {
            self.filled.remove(&group);
        }
        let missing = || self.filled.iter().filter(|(_, filled)| filled.missed > 0);
        let (rows, _) = self.row_times(tick).size_hint();
        let mut allowance = self.allowance;
        allowance.spend(rows.saturating_mul(missing().count() * size_of::<BatchPoint>()))?;
        for (group, Filled { name, fields, .. }) in missing() {
            batches.push(self.constant_batch(name, group, fields, tick));
        }
        Ok(())
    }

    /// The result of a group if all its rows have these fields.
    fn constant_batch(&self, name: &Str, group: &Group, fields: &Fields, tick: Time) -> Batch {
        let tags = group.tags();
        let row = |time| BatchPoint { fields: fields.clone(), tags: tags.clone(), time };
        let points = self.row_times(tick).map(row).collect();
        self.batch(Series { name: name.clone(), tags: tags.clone(), points }, tick)
    }

    /// The result of a group without points. It has no rows if later nodes compute the totals.
    pub(super) fn zeros(&self, name: &Str, group: &Group, zeros: &Fields, tick: Time) -> Batch {
        if self.select.summary.is_some_and(Summary::has_zero) {
            return self.constant_batch(name, group, zeros, tick);
        }
        let tags = group.tags().clone();
        self.batch(Series { name: name.clone(), tags, points: Vec::new() }, tick)
    }

    /// What the statement and the `later` nodes compute.
    pub(super) fn summary(&self, later: impl Iterator<Item = &'static str>) -> Option<Summary> {
        let own = self.select.summary;
        own.filter(|own| own.has_zero()).or(later.map(Summary::of_function).fold(own, Ord::max))
    }

    /// True if a host that stops may distort this summary. A `fill` has decided what that means, and
    /// each average by time stands for its own interval.
    pub(super) fn depends_on_hosts(&self, summary: Summary) -> bool {
        (summary.has_zero() || self.interval.is_none()) && self.fill.is_empty()
    }

    /// True if a time without points lowers the rows of a group that has other points.
    pub(super) fn is_lowered_by_gaps(&self, summary: Option<Summary>) -> bool {
        summary > Some(Summary::Average)
            || (self.interval.is_some() && self.fill_number().is_some())
    }

    /// The earliest time that a batch of the query at `tick` can have.
    pub(super) fn earliest_time(&self, tick: Time) -> Time {
        let first_row = self.interval.and_then(|_| self.row_times(tick).next());
        first_row.unwrap_or(self.range(tick).1)
    }

    /// True if the statement reads stored points, rather than the results of another one.
    pub(super) fn reads_points(&self) -> bool {
        !self.select.has_subquery
    }

    /// A query for the last points of each series, whatever the statement's own condition is.
    pub(super) fn last_points(&self, condition: &str, limit: usize) -> Query {
        let measurements = &self.select.measurements;
        let statement = format!(
            "SELECT * FROM {measurements} WHERE {condition} GROUP BY * ORDER BY time DESC LIMIT {limit}"
        );
        Query { influxdb: self.definition.cluster.clone(), statement }
    }

    /// The times that the rows of an aggregating query at `tick` have.
    fn row_times(&self, tick: Time) -> impl Iterator<Item = Time> + use<> {
        let shift = self.shift;
        let (Time(start), Time(stop)) = self.range(tick.minus(shift));
        let (first, length) = match self.interval(Time(start)) {
            Some((length, offset)) => {
                (start - (start - offset.0).rem_euclid(length.0.max(1)), length)
            }
            None => (start, self.definition.period),
        };
        (first..stop).step_by(length.0.max(1) as usize).map(move |time| Time(time).plus(shift))
    }
}
