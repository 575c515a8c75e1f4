//! `GET /logs`: streams log lines until the client disconnects.

use std::collections::BTreeSet;

use axum::Extension;
use axum::body::Body;
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse as _;
use futures::{StreamExt as _, stream};

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, Streamed, text};
use crate::logging::{Filter, Format};

/// `GET /logs?FIELD=VALUE…`
pub(super) async fn follow(
    app: AppState,
    headers: HeaderMap,
    Params(mut fields): Params,
) -> ApiResult {
    if fields.iter().map(|(name, _)| name).collect::<BTreeSet<_>>().len() < fields.len() {
        return Err(ApiError::bad("query params cannot contain duplicate params"));
    }
    // These belong to the login.
    fields.retain(|(name, _)| name != "u" && name != "p");
    let (format, content_type) = match headers.get(header::ACCEPT).and_then(|v| v.to_str().ok()) {
        Some("application/json") => (Format::Json, "application/json; charset=utf-8"),
        _ => (Format::Logfmt, "application/logfmt; charset=utf-8"),
    };
    let mut lines = app.log.follow(format, Filter::new(fields));
    let lines = stream::poll_fn(move |cx| lines.poll_recv(cx)).map(std::io::Result::Ok);
    Ok((Extension(Streamed), text(content_type, Body::from_stream(lines))).into_response())
}
