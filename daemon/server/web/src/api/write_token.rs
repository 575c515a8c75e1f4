//! `/write-token`: shows and rotates the token that can only write points.

use axum::body::Bytes;
use model::Duration;
use platform::system::audit;
use serde::Deserialize;
use serde_json::json;

use super::AppState;
use super::request::{read, refuse_dry_run};
use super::response::{ApiError, ApiResult, ok};

/// Leaves a day to update the writers.
const DEFAULT_OVERLAP: &str = "24h";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rotation {
    overlap: Option<String>,
}

/// `POST /write-token`. It's no `GET`, because the first call generates the token.
pub(super) async fn show(app: AppState, body: Bytes) -> ApiResult {
    refuse_dry_run(&body)?;
    let token = app.logins.write_token().await?;
    audit::record("read", "write token");
    Ok(ok(&json!({"token": token.expose()})))
}

/// `POST /write-token/rotation {"overlap": "24h"}`
pub(super) async fn rotate(app: AppState, body: Bytes) -> ApiResult {
    let Rotation { overlap } = read(&body)?;
    let text = overlap.as_deref().unwrap_or(DEFAULT_OVERLAP);
    let overlap = Duration::parse_go(text).or_else(|| Duration::parse_influx(text));
    let overlap = overlap.filter(|overlap| overlap.0 >= 0).ok_or_else(|| {
        ApiError::bad(format!(
            "invalid overlap {text:?}: expected a duration such as 0s, 24h or 7d"
        ))
    })?;
    let token = app.logins.rotate_write_token(overlap).await?;
    Ok(ok(&json!({"token": token.expose()})))
}
