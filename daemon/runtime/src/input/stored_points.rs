//! Reads stored points back in the form in which a subscription would have brought them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use host::system::clock;
use influx::{Client, Error, Series, Version, ident, literal};
use model::{Fields, Hashes, Point, Str, Tags, Time, Value};
use replica::Dbrp;
use serde_json::Value as Json;
use tokio::time::{sleep, timeout};

/// Time limit for a query that reads next to nothing.
pub(crate) const QUICK_LIMIT: Duration = Duration::from_secs(5);
/// After a reboot, InfluxDB may start later than this member. So the first query is retried for
/// this long.
const BOOT_TIME: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// Time limit for each chunk of points.
const CHUNK_LIMIT: Duration = Duration::from_secs(20);

/// One or all measurements of a database and retention policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Measurements {
    pub dbrp: Dbrp,
    pub name: Option<Str>,
}

/// The points of a measurement that are read.
#[derive(Clone, Copy)]
pub struct Extent<'a> {
    pub times: &'a Range<Time>,
    /// Only the series that have these tags.
    pub tags: &'a Tags,
    /// Only the newest point of each series.
    pub only_latest: bool,
}

/// The fields that hold integers, by measurement. JSON does not tell 1 from 1.0.
#[derive(Default)]
pub struct IntegerFields(BTreeMap<String, BTreeSet<String>>);

impl IntegerFields {
    /// False if InfluxDB knows none of the measurements.
    pub fn has_measurements(&self) -> bool {
        !self.0.is_empty()
    }
}

/// The time of the newest point in a range, for each of the measurements that has one.
pub(crate) async fn newest_of_each(
    all: &[Measurements],
    client: &Client,
    times: &Range<Time>,
) -> Result<BTreeMap<String, Time>, String> {
    let statement = select("*", all, times, "ORDER BY time DESC LIMIT 1");
    let found = within(QUICK_LIMIT, client.select::<Vec<Series>>(&statement)).await?;
    let newest =
        |series: Series| Some((series.name, Time(series.values.first()?.first()?.as_i64()?)));
    Ok(found.into_iter().flat_map(|(all, _)| all).filter_map(newest).collect())
}

fn select(fields: &str, from: &[Measurements], times: &Range<Time>, clauses: &str) -> String {
    let name =
        |source: &Measurements| format!("{}.{}", ident(&source.dbrp.0), source.in_database());
    let from = from.iter().map(name).collect::<Vec<_>>().join(", ");
    let Range { start: Time(start), end: Time(end) } = times;
    format!("SELECT {fields} FROM {from} WHERE time >= {start} AND time < {end} {clauses}")
}

impl Measurements {
    /// `"autogen"."cpu"`
    fn in_database(&self) -> String {
        format!("{}.{}", ident(&self.dbrp.1), self.in_policy())
    }

    fn in_policy(&self) -> String {
        self.name.as_ref().map_or("/.*/".into(), |name| ident(name))
    }

    async fn field_keys(&self, client: &Client) -> Result<Vec<Series>, Error> {
        let (database, policy) = &self.dbrp;
        // InfluxDB 3 refuses a retention policy here. It is part of the name of the database.
        let (database, from) = match (client.ping().await?, &**policy) {
            (Version::Three, "autogen") => (database.to_string(), self.in_policy()),
            (Version::Three, _) => (format!("{database}/{policy}"), self.in_policy()),
            (Version::One | Version::Two, _) => (database.to_string(), self.in_database()),
        };
        client.query(&database, &format!("SHOW FIELD KEYS FROM {from}")).await
    }

    fn select(&self, fields: &str, times: &Range<Time>, clauses: &str) -> String {
        select(fields, std::slice::from_ref(self), times, clauses)
    }

    pub async fn integer_fields(&self, client: &Client) -> Result<IntegerFields, String> {
        let of_series = |series: Series| {
            let is_whole = |kind: &Json| kind == "integer" || kind == "unsigned";
            let named = |is_integer: bool| -> BTreeSet<String> {
                let rows = series
                    .values
                    .iter()
                    .filter(|row| row.get(1).is_some_and(is_whole) == is_integer);
                rows.filter_map(|row| Some(row.first()?.as_str()?.to_owned())).collect()
            };
            // A field that has changed its type is listed twice, and is read as a float.
            (series.name.clone(), &named(true) - &named(false))
        };
        let query = async || within(QUICK_LIMIT, self.field_keys(client)).await;
        let mut found = query().await;
        while found.is_err() && clock::elapsed() < BOOT_TIME {
            sleep(RETRY_DELAY).await;
            found = query().await;
        }
        let found = found?;
        Ok(IntegerFields(found.into_iter().flatten().map(of_series).collect()))
    }

    /// The time of the newest point in a range.
    pub(crate) async fn newest(
        &self,
        client: &Client,
        times: &Range<Time>,
    ) -> Result<Option<Time>, String> {
        Ok(newest_of_each(std::slice::from_ref(self), client, times).await?.into_values().max())
    }

    /// The number of points in a range, as far as the most frequent field tells.
    pub(crate) async fn count(&self, client: &Client, times: &Range<Time>) -> Result<u64, String> {
        let statement = self.select("count(*)", times, "");
        let found = within(QUICK_LIMIT, client.select::<Vec<Series>>(&statement)).await?;
        let rows = found.into_iter().flat_map(|(all, _)| all).flat_map(|series| series.values);
        Ok(rows.filter_map(|row| row.iter().skip(1).filter_map(Json::as_u64).max()).sum())
    }

    /// Appends the points of a range, series by series. Stops early once there are more than
    /// `limit`.
    pub async fn read(
        &self,
        client: &Client,
        extent: Extent<'_>,
        integers: &IntegerFields,
        limit: usize,
        points: &mut Vec<Arc<Point>>,
    ) -> Result<(), String> {
        let condition =
            |(name, value): &(Str, Str)| format!("AND {}::tag = {} ", ident(name), literal(value));
        let conditions: String = extent.tags.iter().map(condition).collect();
        let order = if extent.only_latest { " ORDER BY time DESC LIMIT 1" } else { "" };
        let statement = self.select("*", extent.times, &format!("{conditions}GROUP BY *{order}"));
        let Some(mut parts) = within(CHUNK_LIMIT, client.select_in_parts(&statement)).await? else {
            return Ok(());
        };
        let mut names = BTreeSet::new();
        while points.len() <= limit
            && let Some(Some((all, _memory))) =
                within(CHUNK_LIMIT, parts.next::<Vec<Series>>()).await?
        {
            for series in all {
                self.convert(series, integers, &mut names, points);
            }
        }
        Ok(())
    }

    /// Appends the points of a series. `names` interns their strings, so that all points share
    /// them.
    fn convert(
        &self,
        series: Series,
        integers: &IntegerFields,
        names: &mut BTreeSet<Str>,
        points: &mut Vec<Arc<Point>>,
    ) {
        let mut intern = |name: &str| {
            names.get(name).cloned().unwrap_or_else(|| {
                let name = Str::from(name);
                names.insert(name.clone());
                name
            })
        };
        let integers = integers.0.get(&series.name);
        let column =
            |name: &String| (intern(name), integers.is_some_and(|fields| fields.contains(name)));
        let columns: Vec<(Str, bool)> = series.columns.iter().skip(1).map(column).collect();
        // InfluxDB lists the tags of all series of the measurement.
        let tags = series.tags.iter().filter(|(_, value)| !value.is_empty());
        let tags: Tags = tags.map(|(key, value)| (intern(key), intern(value))).collect();
        let name = intern(&series.name);
        let mut fields = Vec::new();
        for row in series.values {
            let Some(time) = row.first().and_then(Json::as_i64) else { continue };
            let field = |((name, is_integer), json): (&(Str, bool), &Json)| {
                Some((name.clone(), value(json, *is_integer)?))
            };
            fields.extend(columns.iter().zip(&row[1..]).filter_map(field));
            points.push(Arc::new(Point {
                database: self.dbrp.0.clone(),
                retention_policy: self.dbrp.1.clone(),
                name: name.clone(),
                tags: tags.clone(),
                fields: Fields::drain_from(&mut fields),
                time: Time(time),
                hashes: Hashes::default(),
            }));
        }
    }
}

/// `None` if the point lacks the field.
fn value(json: &Json, is_integer: bool) -> Option<Value> {
    match json {
        Json::Number(number) if is_integer && number.is_i64() => number.as_i64().map(Value::Int),
        Json::Number(number) => number.as_f64().map(Value::Float),
        Json::String(text) => Some(Value::Str(text.as_str().into())),
        Json::Bool(flag) => Some(Value::Bool(*flag)),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}

/// Returns `None` if the database or retention policy does not exist, so that it has no points.
async fn within<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, Error>>,
) -> Result<Option<T>, String> {
    let late = |_| format!("InfluxDB did not respond within {limit:?}");
    match timeout(limit, request).await.map_err(late)? {
        Err(Error::Refused { status: 200, reason, .. }) if reason.is_not_found() => Ok(None),
        result => result.map(Some).map_err(|error| error.to_string()),
    }
}
