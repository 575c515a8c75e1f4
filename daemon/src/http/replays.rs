//! `/replays`: give recorded data, or what InfluxDB has, to a task; list, show, delete.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::answer::{Refusal, Reply, no_content, ok, with_status};
use super::frame::not_found;
use super::lists::{ListParameters, query_of};
use super::recordings::{decode, query, range, status_of};
use crate::app::App;
use crate::link::Link;
use crate::recordings::runs::Run;
use crate::replays::{Clock, Data, Replayed};
use crate::tasks::definition::id_or_new;

/// Fields of one replay. Lists have all but the last.
const FIELDS: [&str; 11] = [
    "link",
    "id",
    "task",
    "recording",
    "recording-time",
    "clock",
    "date",
    "error",
    "status",
    "progress",
    "stats",
];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Request {
    id: String,
    task: String,
    recording: String,
    recording_time: bool,
    clock: String,
    start: String,
    stop: String,
    query: String,
    cluster: String,
}

/// `GET /replays`
pub(crate) async fn list(State(app): State<Arc<App>>, uri: Uri) -> Reply {
    let parameters = ListParameters::parse(&query_of(&uri))?;
    let all = parameters.select(app.replays.runs.list(), |run| &run.id);
    if all.is_empty() {
        return Ok(ok(&json!({"replays": []})));
    }
    let listed = &FIELDS[..FIELDS.len() - 1];
    let fields = parameters.fields(listed, &["id", "link"], listed)?;
    let shown: Vec<_> = all.iter().map(|run| view(&app, run, &fields)).collect();
    Ok(ok(&json!({"replays": shown})))
}

/// `GET /replays/ID`
pub(crate) async fn get(State(app): State<Arc<App>>, Path(id): Path<String>) -> Reply {
    let none = || Refusal::missing("could not find replay: no replay exists");
    let run = app.replays.runs.get(&id).ok_or_else(none)?;
    Ok(with_status(status_of(run.status), &view(&app, &run, &FIELDS)))
}

/// `POST /replays`: of a recording.
pub(crate) async fn create(State(app): State<Arc<App>>, body: Bytes) -> Reply {
    let request: Request = decode(&body).map_err(Refusal::bad)?;
    let recording = request.recording.clone();
    start(&app, &request, || Ok(Data::Recording(recording)))
}

/// `POST /replays/batch`, `/replays/query`: of what InfluxDB has.
pub(crate) async fn create_live(
    State(app): State<Arc<App>>,
    Path(what): Path<String>,
    body: Bytes,
) -> Reply {
    if !["batch", "query"].contains(&what.as_str()) {
        return Ok(not_found().await);
    }
    let request: Request = decode(&body).map_err(Refusal::bad)?;
    start(&app, &request, || {
        if what == "query" {
            return Ok(Data::Query(query(&request.query)?, request.cluster.clone()));
        }
        let (start, stop) = range(&request.start, &request.stop)?;
        Ok(Data::Past(start, stop))
    })
}

fn start(app: &App, request: &Request, data: impl FnOnce() -> Result<Data, Refusal>) -> Reply {
    let clock = match request.clock.as_str() {
        "" | "fast" => Clock::Fast,
        "real" => Clock::Real,
        other => return Err(Refusal::bad(format!("unknown clock {other}, expected fast or real"))),
    };
    let id = id_or_new("replay", &request.id).map_err(Refusal::bad)?;
    let (data, keeps_times) = (data()?, request.recording_time);
    let run = tokio::task::block_in_place(|| {
        app.replays.start(&id, &request.task, data, clock, keeps_times)
    })?;
    Ok(with_status(StatusCode::CREATED, &view(app, &run, &FIELDS)))
}

/// `DELETE /replays/ID`: one that runs ends.
pub(crate) async fn delete(State(app): State<Arc<App>>, Path(id): Path<String>) -> Reply {
    tokio::task::block_in_place(|| app.replays.runs.delete(&id))
        .map_err(crate::tasks::Refused::from)?;
    Ok(no_content())
}

fn view(app: &App, run: &Run<Replayed>, fields: &[&str]) -> Map<String, Json> {
    let value = |field: &str| match field {
        "link" => json!(Link::to(format_args!("/replays/{}", run.id))),
        "id" => json!(run.id),
        "task" => json!(run.of.task),
        "recording" => json!(run.of.recording),
        "recording-time" => json!(run.of.recording_time),
        "clock" => json!(run.of.clock),
        "date" => json!(run.date.to_string()),
        "error" => json!(run.error),
        "status" => json!(run.status),
        "progress" => json!(app.replays.runs.progress(run)),
        "stats" => run.of.stats.clone(),
        _ => Json::Null,
    };
    fields.iter().map(|field| ((*field).to_owned(), value(field))).collect()
}
