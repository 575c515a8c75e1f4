//! Reads stored points back in the form in which a subscription would have brought them.
//!
//! This is the only reader. [`Measurements::read`] collects points series by series, within time
//! limits, and finds none in a database that does not exist. [`InTimeOrder`] streams any number of
//! points, and leaves time limits and missing databases to its caller.
//!
//! The reader does not ask for the version of the server, which not all of them tell. It sends what
//! InfluxDB 1 understands, and adapts to refusals.

mod keys;
mod rows;
mod select;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use model::{Extent, Point, Str, Tags, Time};
use serde_json::Value as Json;
use tokio::time::timeout;

pub use self::keys::IntegerFields;
use self::rows::{Converter, Layout};
use self::select::Select;
use crate::{Client, Error, Parts, Refusal, ident, literal};

/// Time limit for a query that reads next to nothing.
pub const QUICK_LIMIT: Duration = Duration::from_secs(5);
/// Time limit for each chunk of points.
const CHUNK_LIMIT: Duration = Duration::from_secs(20);

/// An InfluxDB, reached directly or through a member.
pub trait Server {
    /// Sends a statement that only reads. Times in the response are nanoseconds since 1970.
    ///
    /// # Errors
    /// If the server cannot be reached, or refuses the statement before its response begins.
    fn start(&self, statement: &str, chunked: bool) -> impl Future<Output = Result<Parts, Error>>;
}

impl Server for Client {
    async fn start(&self, statement: &str, chunked: bool) -> Result<Parts, Error> {
        if chunked {
            self.select_in_parts(statement).await
        } else {
            Ok(self.start_select(statement, false).await?.into())
        }
    }
}

/// One or all measurements of a database and retention policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Measurements {
    pub dbrp: (Str, Str),
    pub name: Option<Str>,
}

/// The condition on tags in InfluxQL that selects these [`Extent::series`], or `None` if all series
/// are read.
fn condition(series: &[Tags]) -> Option<String> {
    let equals = |(name, value): &(Str, Str)| format!("{}::tag = {}", ident(name), literal(value));
    let has_all = |tags: &Tags| tags.iter().map(equals).collect::<Vec<_>>().join(" AND ");
    let entries: Vec<_> = series.iter().map(has_all).collect();
    if entries.is_empty() || entries.iter().any(String::is_empty) {
        return None;
    }
    Some(format!("({})", entries.join(") OR (")))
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
    /// early once there are more than `limit`.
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
        let mut select = Select::new("*", slice::from_ref(self), extent.times);
        select.condition = condition(extent.series);
        select.layout = Layout::BySeries;
        select.only_latest = extent.only_latest;

        let first = points.len();
        let mut converter = Converter::new(self.dbrp.clone(), select.layout);
        let mut seen = BTreeSet::new();
        while points.len() <= limit
            && let Some((chunk, _memory)) = within(CHUNK_LIMIT, select.next(client)).await?
        {
            for mut series in chunk {
                if extent.only_latest {
                    // Each slice has a latest row, and InfluxDB 3 has one for each field.
                    let is_new = seen.insert((series.name.clone(), series.tags.clone()));
                    series.values.truncate(usize::from(is_new));
                }
                converter.append(series, integers, points);
            }
        }

        if select.is_sliced() {
            points[first..]
                .sort_by(|a, b| a.name.cmp(&b.name).then_with(|| a.tags.iter().cmp(b.tags.iter())));
        }
        Ok(())
    }

    /// The number of points in a range, as far as the most frequent field tells.
    ///
    /// # Errors
    /// If the query fails or takes too long. The text is only to be shown.
    pub async fn count(&self, client: &Client, times: &Range<Time>) -> Result<u64, String> {
        let select = Select::new("count(*)", slice::from_ref(self), times);
        let found = within(QUICK_LIMIT, select.collect(client)).await?;
        let rows = found.into_iter().flat_map(|series| series.values);
        Ok(rows.filter_map(|row| row.iter().skip(1).filter_map(Json::as_u64).max()).sum())
    }

    /// `"cpu"`, or a pattern that matches all names.
    fn quoted_name(&self) -> String {
        self.name.as_ref().map_or("/.*/".into(), |name| ident(name))
    }
}

/// The time of the newest point in a range, for each of the measurements that has one. InfluxDB 3
/// needs them to be of one database and retention policy.
///
/// # Errors
/// If the query fails or takes too long. The text is only to be shown.
pub async fn newest_of_each(
    all: &[Measurements],
    client: &Client,
    times: &Range<Time>,
) -> Result<BTreeMap<String, Time>, String> {
    let mut select = Select::new("*", all, times);
    select.only_latest = true;

    let mut newest = BTreeMap::new();
    for series in within(QUICK_LIMIT, select.collect(client)).await? {
        if let Some(time) = series.values.first().and_then(|row| row.first()?.as_i64()) {
            newest.entry(series.name).or_insert(Time(time));
        }
    }
    Ok(newest)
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
