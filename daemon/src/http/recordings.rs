//! `/recordings`: record a stream, the queries of a batch task, or a query; list, show, delete.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri};
use model::Time;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json, json};

use super::answer::{Refusal, Reply, no_content, ok, with_status};
use super::frame::not_found;
use super::lists::{ListParameters, query_of};
use crate::app::App;
use crate::clock;
use crate::link::Link;
use crate::recordings::runs::{Run, Status};
use crate::recordings::{Kind, Recorded};
use crate::tasks::definition::id_or_new;

const FIELDS: [&str; 8] = ["link", "id", "type", "size", "date", "error", "status", "progress"];

#[derive(Default, Deserialize)]
#[serde(default)]
struct Request {
    id: String,
    task: String,
    start: String,
    stop: String,
    #[serde(rename = "type")]
    kind: String,
    query: String,
    cluster: String,
}

/// `GET /recordings`
pub(crate) async fn list(State(app): State<Arc<App>>, uri: Uri) -> Reply {
    let parameters = ListParameters::parse(&query_of(&uri))?;
    let all = parameters.select(app.recordings.runs.list(), |run| &run.id);
    if all.is_empty() {
        return Ok(ok(&json!({"recordings": []})));
    }
    let fields = parameters.fields(&FIELDS, &["id", "link"], &FIELDS)?;
    let shown: Vec<_> = all.iter().map(|run| view(&app, run, &fields)).collect();
    Ok(ok(&json!({"recordings": shown})))
}

/// `GET /recordings/ID`
pub(crate) async fn get(State(app): State<Arc<App>>, Path(id): Path<String>) -> Reply {
    let none = || Refusal::failed("error finding recording: no recording exists");
    let run = app.recordings.runs.get(&id).ok_or_else(none)?;
    Ok(with_status(status_of(run.status), &view(&app, &run, &FIELDS)))
}

/// `POST /recordings/stream`, `/recordings/batch`, `/recordings/query`
pub(crate) async fn create(
    State(app): State<Arc<App>>,
    Path(what): Path<String>,
    body: Bytes,
) -> Reply {
    if !["stream", "batch", "query"].contains(&what.as_str()) {
        return Ok(not_found().await);
    }
    let request: Request = decode(&body).map_err(Refusal::bad)?;
    let id = id_or_new("recording", &request.id).map_err(Refusal::bad)?;
    let recordings = &app.recordings;
    let run = match what.as_str() {
        "stream" => {
            let stop = time(&request.stop)?.unwrap_or(Time(i64::MIN));
            tokio::task::block_in_place(|| recordings.record_stream(&id, &request.task, stop))?
        }
        "batch" => {
            let range = range(&request.start, &request.stop)?;
            tokio::task::block_in_place(|| recordings.record_batch(&id, &request.task, range))?
        }
        _ => {
            let kind = match request.kind.as_str() {
                "stream" => Some(Kind::Stream),
                "batch" => Some(Kind::Batch),
                "" => None,
                other => return Err(Refusal::bad(format!("unknown TaskType {other}"))),
            };
            let query = query(&request.query)?;
            let kind = kind.ok_or_else(|| Refusal::bad("must provide type, stream or batch"))?;
            let cluster = &request.cluster;
            tokio::task::block_in_place(|| recordings.record_query(&id, kind, query, cluster))?
        }
    };
    Ok(with_status(StatusCode::CREATED, &view(&app, &run, &FIELDS)))
}

/// `DELETE /recordings/ID`
pub(crate) async fn delete(State(app): State<Arc<App>>, Path(id): Path<String>) -> Reply {
    tokio::task::block_in_place(|| app.recordings.delete(&id))?;
    Ok(no_content())
}

fn view(app: &App, run: &Run<Recorded>, fields: &[&str]) -> Map<String, Json> {
    let value = |field: &str| match field {
        "link" => json!(Link::to(format_args!("/recordings/{}", run.id))),
        "id" => json!(run.id),
        "type" => json!(run.of.kind),
        "size" => json!(app.recordings.size(run)),
        "date" => json!(run.date.to_string()),
        "error" => json!(run.error),
        "status" => json!(run.status),
        "progress" => json!(app.recordings.runs.progress(run)),
        _ => Json::Null,
    };
    fields.iter().map(|field| ((*field).to_owned(), value(field))).collect()
}

/// 202 while it runs.
pub(super) fn status_of(status: Status) -> StatusCode {
    if status == Status::Running { StatusCode::ACCEPTED } else { StatusCode::OK }
}

pub(super) fn query(text: &str) -> Result<String, Refusal> {
    if text.is_empty() { Err(Refusal::bad("must provide query")) } else { Ok(text.to_owned()) }
}

/// A range of time; without an end it ends now.
pub(super) fn range(start: &str, stop: &str) -> Result<(Time, Time), Refusal> {
    let start = time(start)?.ok_or_else(|| Refusal::bad("must provide start time"))?;
    Ok((start, time(stop)?.unwrap_or_else(clock::now)))
}

/// A time; none where Go's client says that none was given.
fn time(text: &str) -> Result<Option<Time>, Refusal> {
    if text.is_empty() || text.starts_with("0001-01-01T00:00:00") {
        return Ok(None);
    }
    let time: Result<Time, _> = text.parse();
    time.map(Some).map_err(|error| Refusal::bad(error.to_string()))
}

/// Reads a body. What is wrong with it is told in the words of Go's decoder, where they are known.
pub(super) fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    serde_json::from_slice(body).map_err(|error| {
        let text = String::from_utf8_lossy(body.trim_ascii());
        match text.chars().next() {
            None => "EOF".to_owned(),
            Some(_) if error.is_eof() => "unexpected EOF".to_owned(),
            Some(c) if error.is_syntax() && c != '{' => {
                format!("invalid character '{c}' looking for beginning of value")
            }
            Some(_) => error.to_string(),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_body_is_told_as_go_does() {
        for (body, expect) in [
            ("", "EOF"),
            ("{", "unexpected EOF"),
            ("[", "unexpected EOF"),
            ("z", "invalid character 'z' looking for beginning of value"),
        ] {
            assert_eq!(decode::<Request>(body.as_bytes()).err().as_deref(), Some(expect), "{body}");
        }
        assert!(decode::<Request>(br#"{"task": "t", "other": 1}"#).is_ok());
    }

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
