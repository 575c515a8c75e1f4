//! The data of a batch task: repeats the last query of each `query` node.

use std::sync::LazyLock;

use client::explain::Cause;
use engine::{GroupState, UserQuery};
use regex::Regex;
use tokio::time::{Instant, timeout, timeout_at};

use super::Inquiry;
use super::sample::{Data, Rows, Sample, Samples};
use super::words::{self, TagValues};
use crate::api::response::ApiResult;
use crate::influxdb::query::query;
use crate::system::clock;
use crate::tasks::findings::suggest;
use crate::tasks::series_state::has_tags;

/// The first field and the measurement of a simple query.
static NAMES: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"^SELECT (?:[A-Za-z_]+\()*("[^"]+"|[A-Za-z0-9_]+|\*).*? FROM [^ (]+?\.[^ .]*\.("[^"]+"|[A-Za-z0-9_]+) "#;
    Regex::new(pattern).expect("a valid expression")
});

pub(super) async fn latest(inquiry: &Inquiry<'_>) -> ApiResult<Samples> {
    let Inquiry { app, plan, settings, selected, .. } = inquiry;
    let mut samples = Samples::default();
    let now = clock::now();
    let state = app.tasks.series_state(inquiry.state_request(&samples)).await?;
    // The caller reports why the task is not running.
    let (Ok(state), Ok(queries)) = (state, plan.past_queries(settings, now, now)) else {
        return Ok(samples);
    };
    let runs: Vec<_> = state
        .groups()
        .filter_map(|(node, _, state)| match state {
            GroupState::Query { last, .. } => Some((node, last.unwrap_or(words::time(now)))),
            _ => None,
        })
        .collect();
    let deadline = Instant::now() + inquiry.patience();
    let mut empty = None;
    for (number, (mut past, (node, at))) in queries.into_iter().zip(runs).enumerate() {
        let repeated = past.query_at(at);
        let statement = repeated.statement.clone();
        match timeout_at(deadline, query(&app.tasks.runner.context.influxdbs, repeated)).await {
            Ok(Ok((series, _memory))) => {
                let batches = past.batches(at, series).into_iter();
                let batches = batches.filter(|batch| !batch.points.is_empty());
                let before = samples.rows.len();
                samples.rows.extend(batches.map(|batch| Rows { query: number, node, batch }));
                if samples.rows.len() == before {
                    empty = Some(statement);
                }
            }
            Ok(Err(error)) => {
                let answer = words::sentence(&format!("The query fails: {error}"));
                samples.absence = Some(Cause::Error.because(answer));
                return Ok(samples);
            }
            Err(_) => {
                samples.absence = Some(words::no_data("InfluxDB has not answered the query yet"));
                samples.awaited = Some("InfluxDB");
                return Ok(samples);
            }
        }
    }
    let rows = std::mem::take(&mut samples.rows);
    let wanted = rows.iter().filter(|rows| has_tags(rows.batch.group.tags(), selected));
    samples.add(wanted.map(|rows| Sample {
        tags: rows.batch.group.tags().clone(),
        data: Data::Rows(rows.clone()),
    }));
    samples.rows = rows;
    if let Some(statement) = empty {
        let mistake = timeout(inquiry.patience(), wrong_name(inquiry, &statement)).await;
        let why = mistake
            .ok()
            .flatten()
            .unwrap_or_else(|| format!("this query returns nothing: {statement}"));
        let absence = words::no_data(&why);
        if samples.all.is_empty() {
            samples.absence = Some(absence);
        } else {
            samples.notes.push(absence.answer);
        }
    } else if samples.all.is_empty() {
        samples.absence = Some(words::no_data(&unselected(inquiry, &samples.rows)));
    }
    Ok(samples)
}

/// Says why none of the series in a result is selected.
fn unselected(Inquiry { selected, .. }: &Inquiry<'_>, rows: &[Rows]) -> String {
    let mut known = TagValues::new();
    for rows in rows {
        words::add_tag_values(&mut known, rows.batch.group.tags());
    }
    if known.is_empty() {
        return "the query has no groupBy, so its result has no tags: ask without any".to_owned();
    }
    words::unknown_tag("the query's result", selected, &known).unwrap_or_else(|| {
        format!("the query's result has no series with {}", words::tags(selected))
    })
}

/// Looks for the measurement and the field of a query in InfluxDB.
async fn wrong_name(inquiry: &Inquiry<'_>, statement: &str) -> Option<String> {
    let (_, names) = NAMES.captures(statement)?.extract();
    let [field, measurement] = names.map(|name| name.trim_matches('"'));
    let name = UserQuery::parse(statement).ok()?.database;
    let influxdbs = &inquiry.app.tasks.runner.context.influxdbs;
    let mut inventory = influxdbs.inventory(&[&*name].into()).await?;
    influxdbs.add_keys(&mut inventory, &[(&*name, measurement.into())].into()).await;
    let database = inventory.get(&*name)?;
    if database.lacks(measurement) {
        let advice = suggest(measurement, &database.measurements);
        return Some(format!(
            "InfluxDB has no measurement {measurement:?} in database {name:?}: {advice}"
        ));
    }
    let keys = database.keys.get(measurement)?;
    (field != "*" && !keys.fields.contains(field) && !keys.tags.contains(field)).then(|| {
        let advice = suggest(field, &keys.fields);
        format!("InfluxDB has no field {field:?} in measurement {measurement:?}: {advice}")
    })
}
