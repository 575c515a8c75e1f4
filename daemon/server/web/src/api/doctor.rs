//! `GET /cluster/check`: the health check of this member, or with `?member=ID` that of another one.
//! This member asks it over the RPC port, so the caller needs no login there.

use std::sync::Arc;

use app::status::doctor::Checks;
use axum::Extension;
use axum::http::StatusCode;
use member::Member;

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, ok};

pub(super) async fn get(
    app: AppState,
    checks: Extension<Arc<Checks>>,
    params: Params,
) -> ApiResult {
    let id = params.get("member");
    if id.is_empty() || id == app.member_id.to_string() {
        return Ok(ok(&checks.own(&app).await?));
    }
    let others = app.member.look(Member::others).await?;
    let other = others.iter().find(|other| other.member.to_string() == id);
    let other = other.ok_or_else(|| ApiError::missing(format!("unknown member: {id:?}")))?;
    let check = checks.ask_member(&app, other).await;
    Ok(ok(&check.map_err(|why| ApiError::new(StatusCode::BAD_GATEWAY, why))?))
}
