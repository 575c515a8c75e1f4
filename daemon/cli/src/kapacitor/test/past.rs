//! Streams past points from InfluxDB in order of time.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use engine::{Answer, Query, SeriesList};
use influx::{Client, Parts, ident};
use model::{Fields, Hashes, Point, Str, Tags, Time, Value};
use serde_json::Value as Json;

use super::script::Script;

/// Merges the measurements that the scripts read.
pub(super) struct Past {
    sources: Vec<Source>,
}

/// One measurement, with a buffer of its next points.
struct Source {
    place: (Str, Str),
    tags: BTreeSet<String>,
    /// Names of the integer fields. JSON does not distinguish them from floats.
    integers: BTreeSet<String>,
    parts: Parts,
    next: VecDeque<Arc<Point>>,
}

impl Past {
    /// Starts the queries for all measurements that the scripts read in a time range.
    pub(super) async fn open(
        influx: &Client,
        scripts: &[&Script],
        (from, to): (Time, Time),
    ) -> Result<Self, String> {
        let mut all = BTreeSet::new();
        for (database, policy, measurement) in scripts.iter().flat_map(|s| s.measurements()) {
            let names = if measurement.is_empty() {
                let statement = format!("SHOW MEASUREMENTS ON {}", ident(&database));
                influx.names(&statement).await.map_err(|e| e.to_string())?
            } else {
                BTreeSet::from([measurement.to_string()])
            };
            all.extend(names.into_iter().map(|name| (database.clone(), policy.clone(), name)));
        }
        let mut sources = Vec::new();
        for (database, policy, name) in all {
            let db = ident(&database);
            let rp = ident(&policy);
            let measurement = ident(&name);
            let tags = format!("SHOW TAG KEYS ON {db} FROM {measurement}");
            let fields = format!("SHOW FIELD KEYS ON {db} FROM {measurement}");
            let points = format!(
                "SELECT * FROM {db}.{rp}.{measurement} WHERE time >= '{from}' AND time < '{to}'"
            );
            sources.push(Source {
                place: (database, policy),
                tags: influx.names(&tags).await.map_err(|e| e.to_string())?,
                integers: integers(influx, &fields).await?,
                parts: influx.select_in_parts(&points).await.map_err(|e| e.to_string())?,
                next: VecDeque::new(),
            });
        }
        Ok(Self { sources })
    }

    /// The earliest remaining point of any measurement.
    pub(super) async fn next(&mut self) -> Result<Option<Arc<Point>>, String> {
        let mut first: Option<(Time, usize)> = None;
        for (at, source) in self.sources.iter_mut().enumerate() {
            if let Some(time) = source.time().await?
                && first.is_none_or(|(earliest, _)| time < earliest)
            {
                first = Some((time, at));
            }
        }
        Ok(first.and_then(|(_, at)| self.sources[at].next.pop_front()))
    }
}

impl Source {
    /// The time of its next point.
    async fn time(&mut self) -> Result<Option<Time>, String> {
        while self.next.is_empty() {
            let part = self.parts.next::<Vec<influx::Series>>().await.map_err(|e| e.to_string())?;
            let Some((tables, _room)) = part else { return Ok(None) };
            for table in tables {
                let name = Str::from(table.name);
                let columns: Vec<Str> = table.columns.into_iter().map(Str::from).collect();
                let points = table.values.into_iter();
                let points: Vec<_> =
                    points.filter_map(|row| self.point(&name, &columns, row)).collect();
                self.next.extend(points);
            }
        }
        Ok(self.next.front().map(|point| point.time))
    }

    /// Converts a row, whose columns are both tags and fields.
    fn point(&self, name: &Str, columns: &[Str], row: Vec<Json>) -> Option<Arc<Point>> {
        let mut time = None;
        let mut tags = Vec::new();
        let mut fields = Vec::new();
        for (column, cell) in columns.iter().zip(row) {
            let value = match cell {
                Json::Number(nanos) if **column == *"time" => {
                    time = nanos.as_i64().map(Time);
                    continue;
                }
                Json::String(text) if self.tags.contains(&**column) => {
                    tags.push((column.clone(), text.into()));
                    continue;
                }
                Json::String(text) => Value::Str(text.into()),
                Json::Bool(value) => Value::Bool(value),
                Json::Number(number) => match number.as_i64() {
                    Some(whole) if self.integers.contains(&**column) => Value::Int(whole),
                    _ => Value::Float(number.as_f64()?),
                },
                Json::Null | Json::Array(_) | Json::Object(_) => continue,
            };
            fields.push((column.clone(), value));
        }
        if fields.is_empty() {
            return None;
        }
        Some(Arc::new(Point {
            database: self.place.0.clone(),
            retention_policy: self.place.1.clone(),
            name: name.clone(),
            tags: Tags::from_unsorted(tags),
            fields: Fields::from_unsorted(fields),
            time: time?,
            hashes: Hashes::default(),
        }))
    }
}

/// Runs the query of a batch task.
pub(super) async fn answer(influx: &Client, query: &Query) -> Result<Answer, String> {
    let selected = influx.select(&query.statement).await.map_err(|e| e.to_string())?;
    let (SeriesList(series), _) = selected;
    Ok(Answer::Series(series))
}

async fn integers(influx: &Client, statement: &str) -> Result<BTreeSet<String>, String> {
    let series = influx.query("", statement).await.map_err(|e| e.to_string())?;
    let rows = series.into_iter().flat_map(|series| series.values);
    let name = |row: Vec<Json>| match &row[..] {
        [Json::String(name), kind] if kind == "integer" || kind == "unsigned" => Some(name.clone()),
        _ => None,
    };
    Ok(rows.filter_map(name).collect())
}
