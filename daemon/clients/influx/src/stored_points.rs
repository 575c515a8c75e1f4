//! Reads stored points back in the form in which a subscription would have brought them.
//!
//! This is the only reader. [`Measurements::read`] collects points series by series, within time
//! limits, and finds none in a database that does not exist. [`InTimeOrder`] streams any number of
//! points, and leaves time limits and missing databases to its caller.
//!
//! The reader does not ask for the version of the server, which not all of them tell. It sends what
//! InfluxDB 1 understands, and adapts to refusals.

mod counts;
mod keys;
mod last_points;
mod rows;
mod select;
mod shared_queries;
#[cfg(test)]
mod tests;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use model::{Dbrp, Extent, Point, Str, Tags, Time};
use serde_json::Value as Json;
use tokio::time::timeout;

pub use self::counts::FieldCounts;
pub use self::keys::IntegerFields;
use self::keys::field_keys_of_each;
use self::rows::{Converter, Layout};
use self::select::Select;
use crate::{Client, Error, Parts, Refusal, Series, measurement, tag_equals};

/// Time limit for a query that reads next to nothing.
pub const QUICK_LIMIT: Duration = Duration::from_secs(5);
/// Time limit for each chunk of points.
const CHUNK_LIMIT: Duration = Duration::from_secs(20);
/// A condition has at most this many alternatives in one pair of parentheses.
const MAX_ALTERNATIVES: usize = 100;

/// An InfluxDB, reached directly or through a member.
pub trait Server {
    /// Sends a statement that only reads. Times in the response are nanoseconds since 1970.
    ///
    /// # Errors
    /// If the server cannot be reached, or refuses the statement before its response begins.
    fn start(&self, statement: &str) -> impl Future<Output = Result<Parts, Error>>;
}

impl Server for Client {
    async fn start(&self, statement: &str) -> Result<Parts, Error> {
        self.select_in_parts(statement).await
    }
}

/// One or all measurements of a database and retention policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Measurements {
    pub dbrp: Dbrp,
    pub name: Option<Str>,
}

/// The condition on tags in InfluxQL that selects these [`Extent::series`], or `None` if all series
/// are read. It selects further series if InfluxQL cannot name a tag.
fn condition(series: &[Tags]) -> Option<String> {
    let equals = |(name, value): &(Str, Str)| tag_equals(name, value);
    let has_all = |tags: &Tags| tags.iter().filter_map(equals).collect::<Vec<_>>().join(" AND ");
    let entries: Vec<_> = series.iter().map(has_all).collect();
    if entries.is_empty() || entries.iter().any(String::is_empty) {
        return None;
    }
    // Each OR deepens the expression tree, and servers walk that tree recursively.
    let any_of = |entries: &[String]| format!("({})", entries.join(") OR ("));
    let groups: Vec<_> = entries.chunks(MAX_ALTERNATIVES).map(any_of).collect();
    Some(if let [only] = &groups[..] { only.clone() } else { any_of(&groups) })
}

impl Measurements {
    /// Like [`Self::field_keys`], but within a time limit. A missing database has no fields.
    ///
    /// # Errors
    /// If the query fails or takes too long. The text is only to be shown.
    pub async fn integer_fields(&self, client: &Client) -> Result<IntegerFields, String> {
        within(QUICK_LIMIT, self.field_keys(client)).await
    }

    /// Appends the points of a range, series by series, and oldest first within a series. Stops
    /// early once there are more than `limit`. Without a name, it reads the measurements that are
    /// in `integers`.
    ///
    /// # Errors
    /// If a query fails, or a chunk takes too long. The points of earlier chunks stay in `points`,
    /// and may be out of order.
    pub async fn read(
        &self,
        client: &Client,
        extent: Extent<'_>,
        integers: &IntegerFields,
        limit: usize,
        points: &mut Vec<Arc<Point>>,
    ) -> Result<(), String> {
        read_each(slice::from_ref(self), client, extent, integers, limit, points).await
    }

    /// The number of points in a range, as far as the most frequent field tells.
    ///
    /// # Errors
    /// If the query fails or takes too long. The text is only to be shown.
    pub async fn count(&self, client: &Client, times: &Range<Time>) -> Result<u64, String> {
        let count = |from: &[Measurements]| Select::new("count(*)", from, times);
        let found = within(QUICK_LIMIT, collect_each(slice::from_ref(self), client, count)).await?;
        let rows = found.into_iter().flat_map(|series| series.values);
        Ok(rows.filter_map(|row| row.iter().skip(1).filter_map(Json::as_u64).max()).sum())
    }

    /// `"cpu"`, or a pattern that matches all names.
    fn quoted_name(&self) -> String {
        self.name.as_ref().map_or("/.*/".into(), |name| measurement(name))
    }
}

/// [`Measurements::read`] for several measurements of one database and retention policy. They share
/// a query if `integers` shows that their field types agree.
///
/// # Errors
/// As [`Measurements::read`], for the first query that fails.
pub async fn read_each(
    all: &[Measurements],
    client: &Client,
    extent: Extent<'_>,
    integers: &IntegerFields,
    limit: usize,
    points: &mut Vec<Arc<Point>>,
) -> Result<(), String> {
    let mut queries = VecDeque::from(shared_queries::plan(all, integers));
    while let Some(from) = queries.pop_front() {
        let first = points.len();
        if let Some(split) = read_together(&from, client, extent, integers, limit, points).await? {
            points.truncate(first);
            queries.extend(split);
        }
    }
    Ok(())
}

/// Returns other queries to make instead, if the result shows that these measurements can't share
/// one.
async fn read_together(
    from: &[Measurements],
    client: &Client,
    extent: Extent<'_>,
    integers: &IntegerFields,
    limit: usize,
    points: &mut Vec<Arc<Point>>,
) -> Result<Option<[Vec<Measurements>; 2]>, String> {
    let mut select = Select::new("*", from, extent.times);
    select.condition = condition(extent.series);
    select.is_condition_optional = true;
    select.layout = Layout::BySeries;
    select.only_latest = extent.only_latest;

    let first = points.len();
    let mut converter = Converter::new(from[0].dbrp.clone(), select.layout);
    let mut has_lookalikes = false;
    // The position in `points` of the latest point of each series.
    let mut latest = BTreeMap::new();
    let mut relisted = None;
    while points.len() <= limit
        && let Some((chunk, _memory)) = within(CHUNK_LIMIT, select.next(client)).await?
    {
        if let Some(split) =
            chunk.iter().find_map(|series| shared_queries::split(from, integers, series))
        {
            return Ok(Some(split));
        }
        // A field may have been created since the types were listed.
        if relisted.is_none() && chunk.iter().any(|series| integers.lacks_type_in(series)) {
            relisted = Some(within(QUICK_LIMIT, field_keys_of_each(from, client)).await?);
        }
        let integers = relisted.as_ref().unwrap_or(integers);

        for mut series in chunk {
            has_lookalikes |= may_have_lookalike(&series);
            if !extent.only_latest {
                converter.append(series, integers, points);
                continue;
            }

            // Each slice and each lookalike has a latest row, and InfluxDB 3 has one for each field.
            series.values.truncate(1);
            let key = (series.name.clone(), series.tags.clone());
            let at = points.len();
            converter.append(series, integers, points);
            match latest.entry(key) {
                _ if points.len() == at => {}
                Entry::Vacant(new) => _ = new.insert(at),
                Entry::Occupied(known) if points[*known.get()].time < points[at].time => {
                    points.swap_remove(*known.get());
                }
                Entry::Occupied(_) => points.truncate(at),
            }
        }
    }

    if select.is_sliced() || has_lookalikes {
        points[first..].sort_by(|a, b| {
            let by_tags = || a.tags.iter().cmp(b.tags.iter());
            a.name.cmp(&b.name).then_with(by_tags).then(a.time.cmp(&b.time))
        });
    }
    Ok(None)
}

/// Stored series that differ only in bytes that are not UTF-8 are one series to us.
fn may_have_lookalike(series: &Series) -> bool {
    let mut texts = series.tags.values().chain([&series.name]);
    texts.any(|text| text.contains(char::REPLACEMENT_CHARACTER))
}

/// The time of the newest point in a range, for each of the measurements that has one. They must be
/// of one database and retention policy.
///
/// # Errors
/// If the query fails or takes too long. The text is only to be shown.
pub async fn newest_of_each(
    all: &[Measurements],
    client: &Client,
    times: &Range<Time>,
) -> Result<BTreeMap<String, Time>, String> {
    let latest = |from: &[Measurements]| {
        let mut select = Select::new("*", from, times);
        select.only_latest = true;
        select
    };

    let mut newest = BTreeMap::new();
    for series in within(QUICK_LIMIT, collect_each(all, client, latest)).await? {
        if let Some(time) = series.values.first().and_then(|row| row.first()?.as_i64()) {
            let known = newest.entry(series.name).or_insert(Time(time));
            *known = Time(time).max(*known);
        }
    }
    Ok(newest)
}

/// Reads a small result from each of the measurements, in as few queries as their types allow.
async fn collect_each(
    all: &[Measurements],
    client: &Client,
    select: impl Fn(&[Measurements]) -> Select,
) -> Result<Vec<Series>, Error> {
    if let [Measurements { name: Some(_), .. }] = all {
        return select(all).collect(client).await;
    }

    let known = field_keys_of_each(all, client).await?;
    let mut listed = all.to_vec();
    listed.retain(|source| source.name.as_ref().is_none_or(|name| known.has_measurement(name)));
    let mut found = Vec::new();
    for from in shared_queries::plan(&listed, &known) {
        found.extend(select(&from).collect(client).await?);
    }
    Ok(found)
}

/// The points of one measurement, oldest first. Only one chunk is in memory at a time.
pub struct InTimeOrder {
    select: Select,
    converter: Converter,
    integers: IntegerFields,
}

impl InTimeOrder {
    /// Does not query yet. `condition` is in InfluxQL.
    pub fn new(
        measurement: &Measurements,
        times: &Range<Time>,
        condition: Option<String>,
        integers: IntegerFields,
    ) -> Self {
        let mut select = Select::new("*", slice::from_ref(measurement), times);
        select.condition = condition;
        let converter = Converter::new(measurement.dbrp.clone(), select.layout);
        Self { select, converter, integers }
    }

    /// Returns the points of the next chunk, which may be empty, or `None` at the end.
    ///
    /// # Errors
    /// [`Error::TooDense`] if InfluxDB refuses even the shortest slice of the range, or the error
    /// of the query.
    pub async fn next(&mut self, server: &impl Server) -> Result<Option<Vec<Arc<Point>>>, Error> {
        let Some((chunk, _memory)) = self.select.next(server).await? else { return Ok(None) };
        let mut points = Vec::new();
        for series in chunk {
            self.converter.append(series, &self.integers, &mut points);
        }
        Ok(Some(points))
    }
}

/// The result is empty if the database or retention policy does not exist.
async fn within<T: Default>(
    limit: Duration,
    request: impl Future<Output = Result<T, Error>>,
) -> Result<T, String> {
    let late = |_| format!("InfluxDB did not respond within {limit:?}");
    match timeout(limit, request).await.map_err(late)? {
        // Other things that are not found are errors: a path of a proxy, or a file of InfluxDB 3.
        Err(Error::Refused {
            reason: Refusal::DatabaseNotFound | Refusal::RetentionPolicyNotFound,
            ..
        }) => Ok(T::default()),
        result => result.map_err(|error| error.to_string()),
    }
}
