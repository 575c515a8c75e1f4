//! Answers and errors of the HTTP API. Status codes live in this folder and nowhere else.

use axum::body::{Body, Bytes};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use super::json;

/// What a handler returns.
pub(crate) type Reply = Result<Response, Refusal>;

/// An error answer: status and the text users see under `error` and `message`.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
}

impl Refusal {
    pub(crate) fn new(status: StatusCode, text: impl Into<String>) -> Self {
        Self { status, text: text.into() }
    }

    /// 400: the request is wrong.
    pub(crate) fn bad(text: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    /// 404: there is no such thing.
    pub(crate) fn missing(text: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, text)
    }

    /// 500: the request is right, but doing it failed.
    pub(crate) fn failed(text: impl Into<String>) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, text)
    }
}

/// The body of an error.
#[derive(Serialize)]
struct Shape<'a> {
    error: &'a str,
    message: &'a str,
}

impl Refusal {
    fn shape(&self) -> Shape<'_> {
        Shape { error: &self.text, message: &self.text }
    }

    /// On one line: the form of everything about logins.
    pub(crate) fn compact(self) -> Response {
        (self.status, json::compact(&self.shape()).trim_ascii_end().to_vec()).into_response()
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.status, json::indented(&self.shape())).into_response()
    }
}

/// 200 with an indented JSON body.
pub(crate) fn ok<T: Serialize + ?Sized>(value: &T) -> Response {
    with_status(StatusCode::OK, value)
}

/// Any status with an indented JSON body.
pub(crate) fn with_status<T: Serialize + ?Sized>(status: StatusCode, value: &T) -> Response {
    (status, json::indented(value)).into_response()
}

/// 200 with a compact JSON body and a final newline.
pub(crate) fn compact<T: Serialize + ?Sized>(value: &T) -> Response {
    (StatusCode::OK, json::compact(value)).into_response()
}

/// An answer with hints for the user, a header for each.
pub(crate) fn with_notes(
    mut answer: Response,
    notes: impl IntoIterator<Item = String>,
) -> Response {
    for note in notes.into_iter().filter_map(|note| HeaderValue::try_from(note).ok()) {
        answer.headers_mut().append("x-kapacitor-note", note);
    }
    answer
}

/// 204.
pub(crate) fn no_content() -> Response {
    StatusCode::NO_CONTENT.into_response()
}

/// A plain-text answer, the form of `/write` errors (with a final newline).
pub(crate) fn plain(status: StatusCode, text: &str) -> Response {
    let mut response = Response::new(Body::from(format!("{text}\n")));
    *response.status_mut() = status;
    response
}

/// Text with a content type of its own.
pub(crate) fn text(content_type: &'static str, body: impl Into<Body>) -> Response {
    let mut response = Response::new(body.into());
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Marks an answer that leaves as it is: with its own type, or none, and not packed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AsIs;

/// An answer that is sent while it is made, with its type.
pub(crate) fn stream(
    content_type: &'static str,
    body: impl hyper::body::Body<Data = Bytes, Error = std::io::Error> + Send + 'static,
) -> Response {
    let mut response = text(content_type, Body::new(body));
    response.extensions_mut().insert(AsIs);
    response
}
