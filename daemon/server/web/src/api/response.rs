//! Responses and errors of the HTTP API. Status codes appear only in this folder.

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use dataplane::cluster::member_handle::Gone;
use dataplane::definition::TaskError;
use rules::deploy::DeployError;
use serde::Serialize;
use serde_json::json;

use super::json;

pub(crate) type ApiResult<T = Response> = Result<T, ApiError>;

/// An error response. The text appears under both `error` and `message`.
#[derive(Debug)]
pub struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, text: impl ToString) -> Self {
        Self { status, text: text.to_string() }
    }

    pub(crate) fn bad(text: impl ToString) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(crate) fn missing(text: impl ToString) -> Self {
        Self::new(StatusCode::NOT_FOUND, text)
    }

    pub(super) fn failed(text: impl ToString) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, text)
    }

    pub(super) fn unavailable(text: impl ToString) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, text)
    }

    pub(super) fn no_route() -> Self {
        Self::missing("Not Found")
    }

    pub(crate) fn no_page() -> Self {
        Self::missing("there is no page at this address")
    }

    /// Renders the error on one line, as the original does for login errors.
    pub(super) fn compact(self) -> Response {
        let body = json::compact(&json!({"error": self.text, "message": self.text}));
        raw(self.status, body.trim_ascii_end().to_vec())
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        with_status(self.status, &json!({"error": self.text, "message": self.text}))
    }
}

impl From<Gone> for ApiError {
    fn from(gone: Gone) -> Self {
        Self::unavailable(gone)
    }
}

impl From<client::definition::InvalidDefinition> for ApiError {
    fn from(error: client::definition::InvalidDefinition) -> Self {
        Self::bad(error.message)
    }
}

impl From<TaskError> for ApiError {
    fn from(error: TaskError) -> Self {
        match error {
            TaskError::Invalid(text) | TaskError::Conflict(text) => Self::bad(text),
            TaskError::NotFound(text) => Self::missing(text),
            TaskError::Forbidden(text) => Self::new(StatusCode::FORBIDDEN, text),
            TaskError::Failed(text) => Self::failed(text),
        }
    }
}

impl From<DeployError> for ApiError {
    fn from(error: DeployError) -> Self {
        match error {
            DeployError::Member(error) => error.into(),
            DeployError::Definition(error) => error.into(),
        }
    }
}

/// A response without a content type. `frame.rs` labels it as JSON, as the original does.
pub(super) fn raw(status: StatusCode, body: impl Into<Body>) -> Response {
    (status, body.into()).into_response()
}

/// 200 with indented JSON.
pub(super) fn ok(value: &impl Serialize) -> Response {
    with_status(StatusCode::OK, value)
}

pub(super) fn with_status(status: StatusCode, value: &impl Serialize) -> Response {
    raw(status, json::indented(value))
}

/// 200 with JSON on one line and a final newline.
pub(super) fn compact(value: &impl Serialize) -> Response {
    raw(StatusCode::OK, json::compact(value))
}

pub(super) fn no_content() -> Response {
    StatusCode::NO_CONTENT.into_response()
}

/// 200 with the given content type.
pub(crate) fn text(content_type: &'static str, body: impl Into<Body>) -> Response {
    ([(header::CONTENT_TYPE, content_type)], body.into()).into_response()
}

/// Adds hints for the user, one header each.
pub(super) fn with_notes(mut to: Response, notes: impl IntoIterator<Item = String>) -> Response {
    for note in notes.into_iter().filter_map(|note| HeaderValue::from_bytes(note.as_bytes()).ok()) {
        to.headers_mut().append("x-kapacitor-note", note);
    }
    to
}

/// Marks a response that is sent as it is produced. It is not compressed, which would delay it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Streamed;
