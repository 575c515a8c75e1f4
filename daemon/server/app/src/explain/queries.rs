//! The data of a batch task: repeats the last queries of each `query` node.

use std::collections::{BTreeMap, VecDeque};
use std::sync::LazyLock;

use client::explain::Cause;
use dataplane::influxdb::query::query;
use engine::{GroupState, PastQueries, PastResult, Series, UserQuery};
use model::{Duration, Time};
use platform::system::clock;
use regex::Regex;
use rules::inspect;
use rules::inspect::findings::suggest;
use rules::inspect::series_state::has_tags;
use tokio::task::block_in_place;
use tokio::time::{Instant, timeout, timeout_at};

use super::ExplainResult;
use super::Inquiry;
use super::sample::{Data, Rows, Run, Sample, Samples, shared_tags};
use super::words::{self, TagValues};

/// Limits for repeating the queries before an earlier time: per node, and in all.
const MAX_RUNS: usize = 400;
const MAX_ROWS: usize = 100_000;

/// The longest interval of a query whose last run is found.
const MAX_INTERVAL: Duration = Duration::from_secs(35 * 24 * 3_600);

/// The first field and the measurement of a simple query.
static NAMES: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"^SELECT (?:[A-Za-z_]+\()*("[^"]+"|[A-Za-z0-9_]+|\*).*? FROM [^ (]+?\.[^ .]*\.("[^"]+"|[A-Za-z0-9_]+) "#;
    Regex::new(pattern).expect("a valid expression")
});

pub(super) async fn latest(inquiry: &Inquiry<'_>) -> ExplainResult<Samples> {
    let Inquiry { app, plan, settings, .. } = inquiry;
    let mut samples = Samples::default();
    let now = clock::now();
    let state = inspect::series_state::read(&app.tasks, inquiry.state_request(&samples)).await?;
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

    let deadline = Instant::now() + inquiry.time_limit();
    let mut empty = None;
    for (number, (mut past, (node, at))) in queries.into_iter().zip(runs).enumerate() {
        let repeated = past.query_at(at);
        let statement = repeated.statement.clone();
        let run = Run { query: number, node, at, range: past.range(at) };
        match timeout_at(deadline, query(&app.influxdbs, repeated)).await {
            Ok(Ok((series, _memory))) => {
                let batches = past.batches(at, series).into_iter();
                let batches = batches.filter(|batch| !batch.points.is_empty());
                let before = samples.rows.len();
                samples.rows.extend(batches.map(|batch| Rows { run: run.clone(), batch }));
                samples.runs.push(run);
                if samples.rows.len() == before {
                    empty = Some(statement);
                }
            }
            Ok(Err(error)) => {
                let answer = words::sentence(&format!("The query failed: {error}"));
                samples.absence = Some(Cause::Error.because(answer));
                return Ok(samples);
            }
            Err(_) => {
                samples.absence =
                    Some(words::no_data("InfluxDB has not responded to the query yet"));
                samples.awaited = Some("InfluxDB");
                return Ok(samples);
            }
        }
    }

    samples.is_stored = true;
    let rows = std::mem::take(&mut samples.rows);
    let wanted = rows.iter().filter(|rows| is_selected(inquiry, rows));
    samples.add(wanted.map(|rows| Sample {
        tags: rows.batch.group.tags().clone(),
        data: Data::Rows(rows.clone()),
    }));
    samples.rows = rows;

    if let Some(statement) = empty {
        let mistake = timeout(inquiry.time_limit(), wrong_name(inquiry, &statement)).await;
        let why = mistake
            .ok()
            .flatten()
            .unwrap_or_else(|| format!("this query returned no results: {statement}"));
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

/// Repeats the queries of `lookback` before `end`, and at least the last one of each node.
pub(super) async fn earlier(
    inquiry: &Inquiry<'_>,
    lookback: Duration,
    end: Time,
) -> Result<Samples, String> {
    let Inquiry { app, plan, settings, selection, .. } = inquiry;
    let mut recent = plan.past_queries(settings, end.minus(lookback), end)?;
    let mut rare = plan.past_queries(settings, end.minus(MAX_INTERVAL), end)?;
    let outline = plan.outline();
    let nodes = (0..outline.len()).filter(|node| outline[*node].kind == "query");
    let mut samples = Samples::default();
    let mut rows = Vec::new();
    let mut count = 0;
    let shared = shared_tags(plan, &selection.tags);
    for (number, node) in nodes.enumerate() {
        let mut runs = block_in_place(|| last_runs(&mut recent[number], MAX_RUNS));
        if runs.is_empty() {
            runs = last_runs(&mut rare[number], 1);
        }
        let past = &mut recent[number];
        for at in runs {
            let result = query(&app.influxdbs, past.query_at(at)).await;
            let (mut series, _memory) =
                result.map_err(|error| format!("the query failed: {error}"))?;
            // The first result stays whole, so that a similar series can be suggested.
            let is_first = rows.is_empty();
            series.retain(|series: &Series| is_first || engine::tags_agree(&series.tags, &shared));
            samples.results.push(PastResult { query: number, at, series: series.clone() });

            let run = Run { query: number, node, at, range: past.range(at) };
            for batch in past.batches(at, series) {
                count += batch.points.len().max(1);
                rows.push(Rows { run: run.clone(), batch });
            }
            samples.runs.retain(|earlier| earlier.node != node);
            samples.runs.push(run);
            if count > MAX_ROWS {
                return Err(format!(
                    "the queries returned more than {MAX_ROWS} rows; specify more tags"
                ));
            }
        }
    }
    rows.sort_by_key(|rows| rows.run.at);
    samples.results.sort_by_key(|result| result.at);
    let mut last = BTreeMap::new();
    for rows in rows.iter().filter(|rows| is_selected(inquiry, rows)) {
        last.insert((rows.batch.group.tags().clone(), rows.run.node), Data::Rows(rows.clone()));
    }
    let why = match &rows[..] {
        [] => "the query returned no results for that time".to_owned(),
        rows => unselected(inquiry, rows),
    };
    samples.absence = last.is_empty().then(|| words::no_data(&why));
    samples.rows = rows;
    samples.add(last.into_iter().map(|((tags, _), data)| Sample { tags, data }));
    Ok(samples)
}

/// The latest time up to `time` from which unaligned queries run when those of the running task do.
pub(super) async fn in_step(inquiry: &Inquiry<'_>, time: Time) -> Time {
    let request = inquiry.state_request(&Samples::default());
    let Ok(Ok(state)) = inspect::series_state::read(&inquiry.app.tasks, request).await else {
        return time;
    };
    let outline = inquiry.plan.outline();
    let unaligned = inquiry.plan.unaligned_windows();
    let earlier = state.groups().find_map(|(node, _, state)| {
        let GroupState::Query { next: Some(next), .. } = state else { return None };
        let (_, every) = unaligned.iter().find(|(name, _)| *name == outline[node].name)?;
        Some(time.minus(Duration(time.since(*next).0.rem_euclid(every.0))))
    });
    earlier.unwrap_or(time)
}

fn is_selected(inquiry: &Inquiry<'_>, rows: &Rows) -> bool {
    let tags = rows.batch.group.tags();
    let selection = &inquiry.selection;
    match inquiry.alert {
        // An alert may have more tags than its query is grouped by.
        Some(_) => engine::tags_agree(tags, &selection.tags),
        None => has_tags(tags, &selection.tags) && selection.fits_patterns(tags),
    }
}

/// The times of the last `limit` queries.
fn last_runs(queries: &mut PastQueries, limit: usize) -> VecDeque<Time> {
    let mut runs = VecDeque::new();
    while let Some((at, _)) = queries.next_query() {
        if runs.len() == limit {
            runs.pop_front();
        }
        runs.push_back(at);
    }
    runs
}

/// Says why none of the series in a result is selected.
fn unselected(Inquiry { selection, .. }: &Inquiry<'_>, rows: &[Rows]) -> String {
    let mut known = TagValues::new();
    for rows in rows {
        words::add_tag_values(&mut known, rows.batch.group.tags());
    }
    if known.is_empty() {
        return "the query has no groupBy, so its result has no tags: try again without tags"
            .to_owned();
    }
    words::unknown_tag("the query result", &selection.tags, &known).unwrap_or_else(|| {
        format!("the query result has no series with {}", selection.describe().unwrap_or_default())
    })
}

/// Looks for the measurement and the field of a query in InfluxDB.
async fn wrong_name(inquiry: &Inquiry<'_>, statement: &str) -> Option<String> {
    let (_, names) = NAMES.captures(statement)?.extract();
    let [field, measurement] = names.map(|name| name.trim_matches('"'));
    let name = UserQuery::parse(statement).ok()?.database;
    let influxdbs = &inquiry.app.influxdbs;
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
