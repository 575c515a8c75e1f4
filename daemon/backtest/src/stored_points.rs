//! The stored points of several measurements, merged in order of time.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use engine::Query;
use influx::{Parts, ident};
use model::{Fields, Hashes, Point, Str, Tags, Time, Value};
use serde_json::Value as Json;

use crate::reads::{Reads, condition};
use crate::{Error, InfluxDb};

pub(crate) struct Past {
    sources: Vec<Source>,
}

/// One measurement, with a buffer of its next points.
struct Source {
    database: Str,
    retention_policy: Str,
    tags: BTreeSet<String>,
    /// Names of the integer fields. JSON does not distinguish them from floats.
    integers: BTreeSet<String>,
    parts: Parts,
    next: VecDeque<Arc<Point>>,
}

impl Past {
    /// Starts one query for each measurement.
    pub(crate) async fn open(
        influx: &impl InfluxDb,
        reads: &Reads,
        from: Time,
        to: Time,
    ) -> Result<Self, Error> {
        let query =
            |dbrp: &(Str, Str), statement| Query { influxdb: influx.name_for(dbrp), statement };
        let mut named = Reads::default();
        for ((dbrp, name), filters) in &reads.0 {
            let names = if name.is_empty() {
                let (database, _) = dbrp;
                let statement = format!("SHOW MEASUREMENTS ON {}", ident(database));
                first_column(&rows(influx, query(dbrp, statement)).await?)
            } else {
                BTreeSet::from([name.to_string()])
            };
            for name in names {
                named.0.entry((dbrp.clone(), name.into())).or_default().extend(filters.clone());
            }
        }
        let mut sources = Vec::new();
        for ((dbrp, name), filters) in &named.0 {
            let (database, retention_policy) = dbrp;
            let db = ident(database);
            let rp = ident(retention_policy);
            let name = ident(name);
            let keys = |kind| query(dbrp, format!("SHOW {kind} KEYS ON {db} FROM {name}"));
            let tags = first_column(&rows(influx, keys("TAG")).await?);
            let fields = rows(influx, keys("FIELD")).await?;
            let mut conditions = vec![format!("time >= '{from}' AND time < '{to}'")];
            let wanted = condition(filters, &(&tags - &first_column(&fields)));
            // A member refuses a statement with a value such as 'a;b'. The task filters anyway.
            let is_accepted =
                |text: &String| query(dbrp, format!("SELECT {text}")).check_read_only().is_ok();
            conditions.extend(wanted.filter(is_accepted));
            let points =
                format!("SELECT * FROM {db}.{rp}.{name} WHERE {}", conditions.join(" AND "));
            let is_integer = |row: &&Vec<Json>| {
                row.get(1).is_some_and(|kind| kind == "integer" || kind == "unsigned")
            };
            sources.push(Source {
                database: database.clone(),
                retention_policy: retention_policy.clone(),
                tags,
                integers: first_column(fields.iter().filter(is_integer)),
                parts: influx.start(query(dbrp, points), true).await?,
                next: VecDeque::new(),
            });
        }
        Ok(Self { sources })
    }

    /// The earliest remaining point of any measurement.
    pub(crate) async fn next(&mut self) -> Result<Option<Arc<Point>>, Error> {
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
    async fn time(&mut self) -> Result<Option<Time>, Error> {
        while self.next.is_empty() {
            let part = self.parts.next::<Vec<influx::Series>>().await?;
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
            database: self.database.clone(),
            retention_policy: self.retention_policy.clone(),
            name: name.clone(),
            tags: Tags::from_unsorted(tags),
            fields: Fields::from_unsorted(fields),
            time: time?,
            hashes: Hashes::default(),
        }))
    }
}

async fn rows(influx: &impl InfluxDb, query: Query) -> Result<Vec<Vec<Json>>, Error> {
    let mut parts = influx.start(query, false).await?;
    let whole = parts.next::<Vec<influx::Series>>().await?;
    Ok(whole.into_iter().flat_map(|(all, _)| all).flat_map(|series| series.values).collect())
}

fn first_column<'a>(rows: impl IntoIterator<Item = &'a Vec<Json>>) -> BTreeSet<String> {
    rows.into_iter().filter_map(|row| Some(row.first()?.as_str()?.to_owned())).collect()
}
