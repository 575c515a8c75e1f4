//! `/storage`: online backups, and the list of stores that the original has.

use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse as _;
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;
use tokio_util::io::ReaderStream;

use super::AppState;
use super::request::decode;
use super::response::{ApiError, ApiResult, Streamed, no_content, ok};
use crate::tasks::link::Link;

const CHUNK_BYTES: usize = 64 << 10;

const STORES: [&str; 6] = ["handler-specs", "load", "overrides", "recordings", "replays", "tasks"];

/// `GET /storage/backup`. It contains keys and passwords, so `login.rs` allows it only for admins.
pub(super) async fn backup(app: AppState) -> ApiResult {
    let failed = |error: String| ApiError::failed(format!("failed to create a backup: {error}"));
    let file = block_in_place(|| app.tasks.store().back_up()).map_err(|e| failed(e.to_string()))?;
    let size = file.metadata().map_err(|e| failed(e.to_string()))?.len().to_string();
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CONTENT_DISPOSITION, "attachment; filename=\"kapacitor.redb\""),
        (header::CONTENT_LENGTH, &size),
    ];
    let chunks = ReaderStream::with_capacity(tokio::fs::File::from(file), CHUNK_BYTES);
    Ok((headers, Extension(Streamed), Body::from_stream(chunks)).into_response())
}

/// `GET /storage/stores`
pub(super) async fn stores() -> ApiResult {
    let store = |name| json!({"link": Link::to(format!("/storage/stores/{name}")), "name": name});
    Ok(ok(&json!({"link": Link::to("/storage/stores"), "storage": STORES.map(store)})))
}

#[derive(Deserialize)]
struct StorageAction {
    action: String,
}

/// `POST /storage/stores/NAME {"action": "rebuild"}`: rescans the directory of recordings. The other
/// stores have no index to rebuild.
pub(super) async fn change(app: AppState, Path(name): Path<String>, body: Bytes) -> ApiResult {
    if !STORES.contains(&name.as_str()) {
        return Err(ApiError::missing(format!("unknown storage {name:?}")));
    }
    let invalid = |why| ApiError::bad(format!("failed to unmarshal storage action {why}"));
    let StorageAction { action } = decode(&body).map_err(invalid)?;
    if action != "rebuild" {
        return Err(invalid(format!("unknown StorageAction {action}")));
    }
    if name == "recordings" {
        block_in_place(|| app.recordings.scan()).map_err(ApiError::failed)?;
    }
    Ok(no_content())
}
