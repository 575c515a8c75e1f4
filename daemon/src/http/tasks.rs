//! `/tasks`: define, list, show, change, delete; and what `httpOut` nodes serve.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Extension, Path, State};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use serde_json::{Map, Value, json};

use super::answer::{Refusal, Reply, no_content, ok, with_notes};
use super::lists::{ListParameters, is_dry_run, query_of};
use crate::app::App;
use crate::auth::host::HostRight;
use crate::tasks::Refused;
use crate::tasks::definition::{TaskRequest, unknown_key};
use crate::tasks::view::{Look, TASK_FIELDS, stats};
use crate::text_file::without_mark;

impl From<Refused> for Refusal {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::Request(text) => Self::bad(text),
            Refused::Missing(text) => Self::missing(text),
            Refused::Forbidden(text) => Self::new(StatusCode::FORBIDDEN, text),
            Refused::Failed(text) => Self::failed(text),
        }
    }
}

/// `GET /tasks`
pub(crate) async fn list(State(app): State<Arc<App>>, uri: Uri) -> Reply {
    let query = query_of(&uri);
    let parameters = ListParameters::parse(&query)?;
    let look = look(&query)?;
    let ids = parameters.select(app.tasks.ids(), |id| id);
    if ids.is_empty() {
        return Ok(ok(&json!({"tasks": []})));
    }
    let fields = parameters.fields(&TASK_FIELDS, &["id", "link"], &TASK_FIELDS)?;
    let list = app.tasks.list(&ids, look, &fields).await;
    Ok(tokio::task::block_in_place(|| ok(&BTreeMap::from([("tasks", list)]))))
}

/// `POST /tasks`
pub(crate) async fn create(
    State(app): State<Arc<App>>,
    Extension(right): Extension<HostRight>,
    uri: Uri,
    body: Bytes,
) -> Reply {
    let request: TaskRequest = read(&body)?;
    check_keys(&body, &TaskRequest::KEYS)?;
    if is_dry_run(&uri) {
        app.tasks.check(request, &right)?;
        return Ok(no_content());
    }
    let id = app.tasks.create(request, &right).await?;
    shown(&app, &id, true).await
}

/// `GET /tasks/ID` and `GET /tasks/ID/ENDPOINT`
pub(crate) async fn get(State(app): State<Arc<App>>, Path(path): Path<String>, uri: Uri) -> Reply {
    let none = || Refusal::missing("no task exists");
    let Some((id, endpoint)) = path.split_once('/') else {
        let query = query_of(&uri);
        let look = look(&query)?;
        let mut task = app.tasks.show(&path, look).await.ok_or_else(none)?;
        if let Some((_, replay)) =
            query.iter().rfind(|(name, id)| name == "replay-id" && !id.is_empty())
        {
            let id = path.clone();
            let look = move |task: &engine::Task, now| {
                (task.dot_running(&id, look.labels, now), stats(&task.stats(now)))
            };
            let (dot, stats) = app.replays.look(replay, &path, look).await?;
            task.extend([
                ("dot".to_owned(), dot.into()),
                ("executing".to_owned(), true.into()),
                ("stats".to_owned(), stats),
            ]);
        }
        return Ok(ok(&task));
    };
    let series = app.tasks.runner.http_out(id, endpoint).await.ok_or_else(none)?;
    Ok((StatusCode::OK, series).into_response())
}

/// `PATCH /tasks/ID`
pub(crate) async fn patch(
    State(app): State<Arc<App>>,
    Extension(right): Extension<HostRight>,
    Path(id): Path<String>,
    body: Bytes,
) -> Reply {
    let request: TaskRequest = read(&body)?;
    check_keys(&body, &TaskRequest::KEYS)?;
    let defines = request.defines();
    let id = app.tasks.patch(&id, request, &right).await?;
    shown(&app, &id, defines).await
}

/// `DELETE /tasks/ID`
pub(crate) async fn delete(State(app): State<Arc<App>>, Path(id): Path<String>) -> Reply {
    app.tasks.delete(&id).await?;
    Ok(no_content())
}

/// A path that ends where an id is due.
pub(crate) async fn without_id() -> Response {
    Refusal::bad("must specify task id on path").into_response()
}

/// A task after a change, and what there is to say of it. InfluxDB is asked only if the definition is new.
async fn shown(app: &App, id: &str, is_new: bool) -> Reply {
    let none = || Refusal::missing("no task exists");
    let task = app.tasks.show(id, Look::default()).await.ok_or_else(none)?;
    Ok(with_notes(ok(&task), app.tasks.notes(id, is_new).await))
}

/// Decodes a body.
pub(crate) fn read<T: serde::de::DeserializeOwned>(body: &[u8]) -> Result<T, Refusal> {
    let body = without_mark(body);
    // A struct could be read from a list, too.
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(Refusal::bad("invalid JSON"));
    }
    serde_json::from_slice(body).map_err(|error| {
        let what = if error.is_data() { "request" } else { "JSON" };
        Refusal::bad(format!("invalid {what}: {error}"))
    })
}

/// Refuses a definition with other keys than these: a slip in one would leave out what it says.
pub(crate) fn check_keys(body: &[u8], known: &[&str]) -> Result<(), Refusal> {
    let keys: Map<String, Value> = read(body)?;
    unknown_key(keys.keys(), known).map_or(Ok(()), |wrong| Err(Refusal::bad(wrong)))
}

/// `script-format` and `dot-view`.
pub(crate) fn look(query: &[(String, String)]) -> Result<Look, Refusal> {
    let last =
        |name: &str| query.iter().rev().find(|(k, _)| k == name).map_or("", |(_, v)| v.as_str());
    let raw = match last("script-format") {
        "" | "formatted" => false,
        "raw" => true,
        other => return Err(Refusal::bad(format!("invalid script-format parameter {other:?}"))),
    };
    let labels = match last("dot-view") {
        "" | "attributes" => false,
        "labels" => true,
        other => return Err(Refusal::bad(format!("invalid dot-view parameter {other:?}"))),
    };
    Ok(Look { raw, labels })
}
