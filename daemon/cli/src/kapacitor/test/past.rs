//! Reads past data from InfluxDB, and feeds it to backtests in order of time.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use alert::HandlerSpec;
use engine::{Answer, NoSideloads, Query, SeriesList};
use influx::{Parts, ident};
use model::{Fields, Hashes, Point, Str, Tags, Time, Value};
use replay::{Backtest, Tally};
use serde_json::Value as Json;

use super::script::Script;
use crate::terminal;

/// The progress line is updated after this many points.
const PROGRESS: u64 = 10_000;

/// The way to the past data.
pub(super) enum InfluxDb {
    Direct(Box<influx::Client>),
    OfMember(Box<client::Client>),
}

impl InfluxDb {
    /// Runs scripts, each with its topic handlers, on the same data. Returns a tally for each.
    pub(super) async fn backtest(
        &self,
        rules: &[(&Script, &[HandlerSpec])],
        (from, to): (Time, Time),
    ) -> Result<Vec<Tally>, String> {
        let mut backtests = Vec::new();
        for (script, handlers) in rules {
            let (player, receivers) = script.start(handlers, Arc::new(NoSideloads), from)?;
            backtests.push(Backtest::new(player, receivers));
        }
        let scripts: Vec<&Script> = rules.iter().map(|(script, _)| *script).collect();
        let mut past = Past::open(self, &scripts, (from, to)).await?;
        let mut points = 0_u64;
        while let Some(point) = past.next().await? {
            points += 1;
            if points.is_multiple_of(PROGRESS) {
                terminal::progress(&format!("{points} points, up to {}", point.time));
            }
            for backtest in &mut backtests {
                self.advance(backtest, point.time).await?;
                backtest.point(&point)?;
            }
        }
        for backtest in &mut backtests {
            self.advance(backtest, to).await?;
        }
        Ok(backtests.into_iter().map(Backtest::finish).collect())
    }

    /// Advances the time, and answers the task's queries as they become due.
    async fn advance(&self, backtest: &mut Backtest, to: Time) -> Result<(), String> {
        let mut queries = 0;
        while let Some((token, query)) = backtest.advance(to)? {
            queries += 1;
            terminal::progress(&format!("{queries} queries"));
            backtest.answer(token, self.answer(&query).await?)?;
        }
        Ok(())
    }

    async fn answer(&self, query: &Query) -> Result<Answer, String> {
        query.check_read_only()?;
        let mut parts = self.start(&query.influxdb, &query.statement, false).await?;
        let whole = parts.next().await.map_err(|error| error.to_string())?;
        Ok(Answer::Series(whole.map(|(SeriesList(series), _)| series).unwrap_or_default()))
    }

    async fn rows(&self, statement: &str) -> Result<Vec<Vec<Json>>, String> {
        let mut parts = self.start("", statement, false).await?;
        let whole = parts.next::<Vec<influx::Series>>().await.map_err(|error| error.to_string())?;
        Ok(whole.into_iter().flat_map(|(all, _)| all).flat_map(|series| series.values).collect())
    }

    /// The first column of a `SHOW` statement.
    async fn names(&self, statement: &str) -> Result<BTreeSet<String>, String> {
        let rows = self.rows(statement).await?;
        Ok(rows.iter().filter_map(|row| Some(row.first()?.as_str()?.to_owned())).collect())
    }

    /// `cluster` names an `[[influxdb]]` of the member, or is empty for the default one.
    async fn start(&self, cluster: &str, statement: &str, chunked: bool) -> Result<Parts, String> {
        match self {
            Self::Direct(influx) => {
                let response = influx.start_select(statement, chunked).await;
                Ok(response.map_err(|error| error.to_string())?.into())
            }
            Self::OfMember(member) => {
                let chunked = chunked.to_string();
                let query = [("cluster", cluster), ("q", statement), ("chunked", &chunked)];
                let download = member.download(&["influxdb", "query"], &query).await;
                Ok(download.map_err(|error| error.to_string())?.into_response().into())
            }
        }
    }
}

/// Merges the measurements that the scripts read.
struct Past {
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
    async fn open(
        influx: &InfluxDb,
        scripts: &[&Script],
        (from, to): (Time, Time),
    ) -> Result<Self, String> {
        let mut all = BTreeSet::new();
        for (database, policy, measurement) in scripts.iter().flat_map(|s| s.measurements()) {
            let names = if measurement.is_empty() {
                let statement = format!("SHOW MEASUREMENTS ON {}", ident(&database));
                influx.names(&statement).await?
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
                tags: influx.names(&tags).await?,
                integers: integers(influx, &fields).await?,
                parts: influx.start("", &points, true).await?,
                next: VecDeque::new(),
            });
        }
        Ok(Self { sources })
    }

    /// The earliest remaining point of any measurement.
    async fn next(&mut self) -> Result<Option<Arc<Point>>, String> {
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

async fn integers(influx: &InfluxDb, statement: &str) -> Result<BTreeSet<String>, String> {
    let rows = influx.rows(statement).await?.into_iter();
    let name = |row: Vec<Json>| match &row[..] {
        [Json::String(name), kind] if kind == "integer" || kind == "unsigned" => Some(name.clone()),
        _ => None,
    };
    Ok(rows.filter_map(name).collect())
}
