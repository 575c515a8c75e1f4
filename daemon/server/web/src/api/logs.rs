//! `GET /logs`: streams log lines until the client disconnects.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::Poll;

use app::App;
use axum::Extension;
use axum::body::Body;
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse as _;
use dataplane::cluster::remote_log::{LogPoll, POLL_INTERVAL};
use futures::{StreamExt as _, stream};
use platform::system::logging::{Filter, Format};

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, Streamed, text};

/// `GET /logs?FIELD=VALUE…`. The lines of a `task` that runs elsewhere come from there.
pub(super) async fn follow(
    app: AppState,
    headers: HeaderMap,
    Params(mut fields): Params,
) -> ApiResult {
    if fields.iter().map(|(name, _)| name).collect::<BTreeSet<_>>().len() < fields.len() {
        return Err(ApiError::bad("query params cannot contain duplicate params"));
    }
    // The parameters `u` and `p` are a login, not a filter.
    fields.retain(|(name, _)| name != "u" && name != "p");
    let (format, content_type) = match headers.get(header::ACCEPT).and_then(|v| v.to_str().ok()) {
        Some("application/json") => (Format::Json, "application/json; charset=utf-8"),
        _ => (Format::Logfmt, "application/logfmt; charset=utf-8"),
    };
    let mut lines = app.log.follow(format, Filter::new(fields.clone()));
    let task = fields.iter().find(|(name, _)| name == "task").map(|(_, task)| task.clone());
    let poll = LogPoll { follower: uuid::Uuid::new_v4(), is_json: format == Format::Json, fields };
    let app = app.0;
    let poll = Arc::new(poll);
    let mut remote = stream::iter(task)
        .flat_map(stream::repeat)
        .then(move |task| poll_other(app.clone(), task, poll.clone()))
        .flat_map(stream::iter)
        .boxed();
    // The local lines end when this member stops, and so does the response.
    let lines = stream::poll_fn(move |cx| match remote.poll_next_unpin(cx) {
        Poll::Ready(Some(line)) => Poll::Ready(Some(line)),
        _ => lines.poll_recv(cx),
    });
    let lines = lines.map(std::io::Result::Ok);
    Ok((Extension(Streamed), text(content_type, Body::from_stream(lines))).into_response())
}

/// Fetches the next lines about a task from a member that runs it, unless this one does.
async fn poll_other(app: Arc<App>, task: String, poll: Arc<LogPoll>) -> Vec<String> {
    let mut lines = Vec::new();
    if app.tasks.is_elsewhere(&task)
        && let Some(other) = app.tasks.others_running(&task).await.first()
    {
        lines = poll.send(&app.dialer.caller, other).await;
    }
    if lines.is_empty() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    lines
}
