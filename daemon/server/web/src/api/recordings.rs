//! `/recordings` and `/replays`: start, list, show, delete.

use app::App;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use dataplane::definition::{TaskKind, id_or_new};
use engine::Query;
use model::Time;
use platform::access::auth::permissions::Needs::Api;
use platform::system::clock;
use rules::recordings::Recording;
use rules::recordings::runs::RunStatus;
use rules::replays::{Replay, ReplayClock, ReplayInfo, ReplaySource};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tokio::task::block_in_place;

use super::AppState;
use super::link::Link;
use super::request::{Params, decode, refuse_dry_run};
use super::response::{ApiError, ApiResult, no_content, ok, with_status};
use super::routes::{Route, route};

pub(super) fn routes() -> Vec<Route> {
    let replay = |app: AppState, body: Bytes| async move { start_replay(&app, None, &body) };
    vec![
        route("GET /recordings", Api, list_recordings),
        route("GET /recordings/{*path}", Api, get_recording),
        route("POST /recordings/{*path}", Api, record),
        route("DELETE /recordings/{*path}", Api, delete_recording),
        route("GET /replays", Api, list_replays),
        route("POST /replays", Api, replay),
        route("GET /replays/{*path}", Api, get_replay),
        route("POST /replays/{*path}", Api, replay_live),
        route("DELETE /replays/{*path}", Api, delete_replay),
    ]
}

/// The body of all requests that start a recording or a replay. Each uses some of the fields.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct RunRequest {
    id: String,
    task: String,
    start: String,
    stop: String,
    r#type: String,
    query: String,
    cluster: String,
    recording: String,
    recording_time: bool,
    clock: String,
}

impl RunRequest {
    fn query(&self) -> ApiResult<Query> {
        if self.query.is_empty() {
            return Err(ApiError::bad("must provide query"));
        }
        Ok(Query { influxdb: self.cluster.as_str().into(), statement: self.query.clone() })
    }

    /// Returns the time range. It ends now by default.
    fn range(&self) -> ApiResult<(Time, Time)> {
        let start = time(&self.start)?.ok_or_else(|| ApiError::bad("must provide start time"))?;
        Ok((start, time(&self.stop)?.unwrap_or_else(clock::now)))
    }
}

/// Parses an optional time. Go's client sends the year 1 for a time that is not set.
fn time(text: &str) -> ApiResult<Option<Time>> {
    let is_set = !text.is_empty() && !text.starts_with("0001-01-01T00:00:00");
    is_set.then(|| text.parse().map_err(ApiError::bad)).transpose()
}

async fn list_recordings(app: AppState, params: Params) -> ApiResult {
    block_in_place(|| {
        let all = params.page(app.recordings.runs.list(), |run| &run.id)?;
        let all = params.select(all.iter().map(|run| recording_json(&app, run)))?;
        Ok(ok(&json!({"recordings": all})))
    })
}

async fn list_replays(app: AppState, params: Params) -> ApiResult {
    block_in_place(|| {
        let all = params.page(app.replays.runs.list(), |run| &run.id)?;
        let all = params.select(all.iter().map(|run| replay_json(&app, run)))?;
        Ok(ok(&json!({"replays": all})))
    })
}

async fn get_recording(app: AppState, id: Path<String>) -> ApiResult {
    block_in_place(|| {
        // The original responds with 500.
        let none = || ApiError::failed("error finding recording: no recording exists");
        let run = app.recordings.runs.get(&id).ok_or_else(none)?;
        Ok(with_status(status_code(run.status), &recording_json(&app, &run)))
    })
}

async fn get_replay(app: AppState, id: Path<String>) -> ApiResult {
    block_in_place(|| {
        let none = || ApiError::missing("could not find replay: no replay exists");
        let run = app.replays.runs.get(&id).ok_or_else(none)?;
        Ok(with_status(status_code(run.status), &replay_with_stats(&app, run)))
    })
}

/// Shows a run as it was at its start, although a short one may be through its data by now.
fn created(mut run: Json) -> Response {
    run["progress"] = json!(0.0);
    with_status(StatusCode::CREATED, &run)
}

fn status_code(status: RunStatus) -> StatusCode {
    if status == RunStatus::Running { StatusCode::ACCEPTED } else { StatusCode::OK }
}

/// `POST /recordings/stream`, `/recordings/batch`, `/recordings/query`
async fn record(app: AppState, Path(source): Path<String>, body: Bytes) -> ApiResult {
    if !["stream", "batch", "query"].contains(&&*source) {
        return Err(ApiError::no_route());
    }
    refuse_dry_run(&body)?;
    let request: RunRequest = decode(&body).map_err(ApiError::bad)?;
    let id = &id_or_new("recording", &request.id)?;
    let task = &request.task;
    let run = block_in_place(|| -> ApiResult<Recording> {
        let kind = match (&*source, &*request.r#type) {
            ("stream", _) => {
                let stop = time(&request.stop)?.unwrap_or(Time(i64::MIN));
                return Ok(app.recordings.record_stream(id, task, stop)?);
            }
            ("batch", _) => return Ok(app.recordings.record_batch(id, task, request.range()?)?),
            (_, "stream") => Ok(TaskKind::Stream),
            (_, "batch") => Ok(TaskKind::Batch),
            (_, "") => Err(ApiError::bad("must provide type, stream or batch")),
            (_, other) => return Err(ApiError::bad(format!("unknown TaskType {other}"))),
        };
        Ok(app.recordings.record_query(id, request.query()?, kind?)?)
    })?;
    Ok(created(recording_json(&app, &run)))
}

/// `POST /replays/batch`, `/replays/query`: replays data from InfluxDB without a recording.
async fn replay_live(app: AppState, Path(source): Path<String>, body: Bytes) -> ApiResult {
    match &*source {
        "batch" | "query" => start_replay(&app, Some(&source), &body),
        _ => Err(ApiError::no_route()),
    }
}

fn start_replay(app: &App, live_source: Option<&str>, body: &[u8]) -> ApiResult {
    refuse_dry_run(body)?;
    let request: RunRequest = decode(body).map_err(ApiError::bad)?;
    let clock = match &*request.clock {
        "" | "fast" => ReplayClock::Fast,
        "real" => ReplayClock::Real,
        other => {
            return Err(ApiError::bad(format!("unknown clock {other}, expected fast or real")));
        }
    };
    let id = id_or_new("replay", &request.id)?;
    let (source, recording) = match live_source {
        None => (ReplaySource::Recording, request.recording),
        Some("query") => (ReplaySource::Query(request.query()?), String::new()),
        Some(_) => (ReplaySource::Past(request.range()?), String::new()),
    };
    let RunRequest { task, recording_time, .. } = request;
    let info = ReplayInfo { task, recording, recording_time, clock, stats: json!({}) };
    let run = block_in_place(|| app.replays.start(&id, info, source))?;
    Ok(created(replay_with_stats(app, run)))
}

async fn delete_recording(app: AppState, id: Path<String>) -> ApiResult {
    block_in_place(|| app.recordings.delete(&id)).map_err(ApiError::failed)?;
    Ok(no_content())
}

async fn delete_replay(app: AppState, id: Path<String>) -> ApiResult {
    block_in_place(|| app.replays.runs.delete(&id)).map_err(ApiError::failed)?;
    Ok(no_content())
}

fn recording_json(app: &App, run: &Recording) -> Json {
    json!({
        "link": Link::to(format_args!("/recordings/{}", run.id)),
        "id": run.id,
        "type": run.info,
        "size": app.recordings.size(run),
        "date": run.date.to_string(),
        "error": run.error,
        "status": run.status,
        "progress": app.recordings.runs.progress(run),
    })
}

fn replay_json(app: &App, run: &Replay) -> Json {
    json!({
        "link": Link::to(format_args!("/replays/{}", run.id)),
        "id": run.id,
        "task": run.info.task,
        "recording": run.info.recording,
        "recording-time": run.info.recording_time,
        "clock": run.info.clock,
        "date": run.date.to_string(),
        "error": run.error,
        "status": run.status,
        "progress": app.replays.runs.progress(run),
    })
}

fn replay_with_stats(app: &App, run: Replay) -> Json {
    let mut replay = replay_json(app, &run);
    replay["stats"] = run.info.stats;
    replay
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_that_was_not_set_is_none() {
        for (text, expect) in [
            ("", Some(None)),
            ("0001-01-01T00:00:00Z", Some(None)),
            ("1970-01-01T01:00:01+01:00", Some(Some(Time(1_000_000_000)))),
            ("soon", None),
        ] {
            assert_eq!(time(text).ok(), expect, "{text}");
        }
    }
}
