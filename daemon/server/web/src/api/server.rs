//! Small routes about the member itself: ping, live, ready, loglevel, subscriptions, sideload.

use std::sync::Arc;

use app::status::problems::Problems;
use axum::Extension;
use axum::body::Bytes;
use axum::http::StatusCode;
use axum::response::Response;
use member::Readiness;
use platform::access::auth::permissions::{Caller, Needs};
use platform::system::audit;
use serde::Deserialize;
use serde_json::json;

use super::AppState;
use super::request::{parse_json, refuse_dry_run};
use super::response::{ApiError, ApiResult, no_content, text, with_status};

/// `/ping`, and `/live`, which is the same but needs no login.
pub(super) async fn ping() -> StatusCode {
    StatusCode::NO_CONTENT
}

/// `GET /openapi.yaml`
pub(super) async fn openapi() -> Response {
    text("text/yaml", include_str!("openapi.yaml"))
}

#[derive(Deserialize)]
struct LogLevel {
    level: String,
}

/// `POST /loglevel {"level": L}`
pub(super) async fn loglevel(app: AppState, body: Bytes) -> ApiResult {
    refuse_dry_run(&body)?;
    let LogLevel { level } =
        parse_json(&body).map_err(|e| ApiError::bad(format!("invalid json: {e}")))?;
    app.log.set_level(level.parse().map_err(|_| ApiError::bad("invalid log level"))?);
    audit::record("change", format_args!("log level to {}", app.log.level()));
    Ok(no_content())
}

/// `POST /subscriptions`: syncs the InfluxDB subscriptions now.
pub(super) async fn subscriptions(app: AppState) -> ApiResult {
    audit::record("reload", "subscriptions");
    let synced = app.subscriptions.sync_now().await;
    synced.map_err(|e| ApiError::failed(format!("failed to link subscriptions: {e}")))?;
    Ok(no_content())
}

/// `POST /sideload/reload`: reloads the sources of `sideload` nodes now.
pub(super) async fn sideload(app: AppState) -> ApiResult {
    let sideloads = &app.sideloads;
    audit::record("reload", "sideload files");
    tokio::task::block_in_place(|| sideloads.reload()).map_err(ApiError::failed)?;
    Ok(no_content())
}

/// `GET /ready`: 200 if the member is ready, otherwise 503. `warnings` lists the problems of all
/// members, but only for callers with the permission `read`.
pub(super) async fn ready(
    app: AppState,
    problems: Extension<Arc<Problems>>,
    caller: Extension<Caller>,
) -> ApiResult {
    let look = |member: &member::Member| (member.readiness(), member.is_emptied());
    let (readiness, is_emptied) = app.member.look(look).await?;
    let (ready, state) = match readiness {
        _ if app.tasks.is_held() => (false, app::status::problems::UNCONFIRMED),
        Readiness::Ready | Readiness::Unsynced if is_emptied => (
            false,
            "waiting to be added to the cluster that had a member at this address: run \
             `kapacitorctl doctor`",
        ),
        Readiness::Ready | Readiness::Unsynced if app.tasks.is_taking_over() => {
            (false, "copying task state from other members")
        }
        Readiness::Ready => (true, "ready"),
        Readiness::Unsynced => (true, "ready, but not synced with any peer"),
        Readiness::Joining => (
            false,
            "waiting to join a cluster, and not sending alerts: no member in [cluster] seeds has \
             added this one yet; see the log",
        ),
        Readiness::Syncing => (false, "waiting for the first sync with a peer"),
        Readiness::Leaving => (false, "leaving"),
    };
    let mut body = json!({"ready": ready, "state": state});
    if caller.has(Needs::Read) {
        body["warnings"] = problems.all().iter().map(ToString::to_string).collect();
    }
    Ok(with_status(if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, &body))
}
