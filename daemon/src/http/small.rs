//! The small routes: ping, live, loglevel, subscriptions, sideload, ready.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use member::Readiness;
use serde::Deserialize;
use serde_json::json;

use super::answer::{Refusal, Reply, no_content, with_status};
use crate::app::App;
use crate::auth::access::Caller;
use crate::problems::Problems;
use axum::Extension;

/// `GET` and `HEAD /ping`, and `/live`, which is the same for those who have no login.
pub(crate) async fn ping() -> Response {
    no_content()
}

#[derive(Deserialize)]
struct LogLevel {
    level: String,
}

/// `POST /loglevel {"level": L}`
pub(crate) async fn loglevel(State(app): State<Arc<App>>, body: Bytes) -> Reply {
    let wanted: LogLevel =
        serde_json::from_slice(&body).map_err(|e| Refusal::bad(format!("invalid json: {e}")))?;
    let level = wanted.level.parse().map_err(|_| Refusal::bad("invalid log level"))?;
    app.log.set_level(level);
    Ok(no_content())
}

/// `POST /subscriptions`: link again now.
pub(crate) async fn subscriptions(State(app): State<Arc<App>>) -> Reply {
    app.subscriptions
        .sync_now()
        .await
        .map_err(|e| Refusal::failed(format!("failed to link subscriptions: {e}")))?;
    Ok(no_content())
}

/// `POST /sideload/reload`: reads the sources of `sideload` nodes again now.
pub(crate) async fn sideload(State(app): State<Arc<App>>) -> Reply {
    tokio::task::block_in_place(|| app.tasks.runner.common.sideloads.reload())
        .map_err(Refusal::failed)?;
    Ok(no_content())
}

/// `GET /ready`: 200 when the member takes its full part, else 503; the problems of all members in
/// `warnings`, which are not for strangers.
pub(crate) async fn ready(
    Extension(problems): Extension<Arc<Problems>>,
    State(app): State<Arc<App>>,
    Extension(caller): Extension<Caller>,
) -> Reply {
    let (ready, state) = readiness(app.member.look(member::Member::readiness).await?);
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let mut body = json!({"ready": ready, "state": state});
    if !matches!(caller, Caller::Stranger | Caller::Subscriber(_)) {
        let problems = problems.all().into_iter();
        body["warnings"] = problems.map(|problem| problem.to_string()).collect();
    }
    Ok(with_status(status, &body))
}

/// Whether the member takes its full part, and the words for it.
fn readiness(of: Readiness) -> (bool, &'static str) {
    match of {
        Readiness::Ready => (true, "ready"),
        Readiness::Unsynced => (true, "ready, but not synced with any peer"),
        Readiness::Joining => (
            false,
            "waiting to join a cluster, and sends no alert before: no member of [cluster] seeds has added it yet; \
             the log says why",
        ),
        Readiness::Syncing => (false, "waiting for the first sync with a peer"),
        Readiness::Leaving => (false, "leaving"),
    }
}
