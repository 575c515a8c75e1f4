//! The parts that all responses share: headers, CORS, the shape of errors, and the access log.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use uuid::Uuid;

use super::ErrorPage;
use super::response::{ApiError, ApiResult, raw};
use super::routes::{is_page, needs_of_write};
use crate::access::listener::bodies;
use crate::app::App;
use crate::system::{clock, fault_injection};

const JSON: HeaderValue = HeaderValue::from_static("application/json; charset=utf-8");
/// The content type of axum's rejections.
const PLAIN: &str = "text/plain; charset=utf-8";
/// Maximum length of a rejection that is passed on to the client.
const REJECTION_BYTES: usize = 64 << 10;
const METHODS: HeaderValue = HeaderValue::from_static("DELETE, GET, OPTIONS, POST, PATCH");
const HEADERS: HeaderValue = HeaderValue::from_static(
    "Accept, Accept-Encoding, Authorization, Content-Length, Content-Type, X-CSRF-Token, \
     X-HTTP-Method-Override",
);

/// Checks the origin and the announced size of a request, then completes, counts and logs the
/// response.
pub(super) async fn frame<F: Future<Output = Response>>(
    app: &App,
    error_page: ErrorPage,
    request: Request,
    next: impl FnOnce(Request) -> F,
) -> Response {
    fault_injection::point("request");
    let started = clock::elapsed();
    let method = request.method().clone();
    let uri = request.uri().clone();
    let origin = request.headers().get(header::ORIGIN).cloned();
    let headers = request.headers();
    let text_of = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let host = text_of(header::HOST).or(uri.authority().map(Authority::as_str)).unwrap_or("");
    let length = text_of(header::CONTENT_LENGTH).and_then(|length| length.parse::<u64>().ok());
    let largest = app.bodies.largest();
    let refuse =
        |error| if is_page(uri.path()) { error_page(error) } else { error_for(&uri, error) };
    let mut response = if method == Method::OPTIONS && origin.is_some() {
        StatusCode::OK.into_response()
    } else if origin.as_ref().is_some_and(|origin| !app.origins.may(origin, &method, host, headers))
    {
        let text = "web pages from other addresses may not make changes: to allow this one, add its address to \
                    allowed-origins in [http] of this member's configuration";
        refuse(ApiError::new(StatusCode::FORBIDDEN, text))
    } else if length > Some(largest as u64) && !bodies::goes_to_disk(&uri) {
        let text = format!("the body is larger than {largest} bytes; send less at once");
        refuse(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, text))
    } else {
        without_rejection(next(request).await).await.unwrap_or_else(refuse)
    };
    let headers = response.headers_mut();
    headers.entry(header::CONTENT_TYPE).or_insert(JSON);
    headers.insert("x-kapacitor-version", HeaderValue::from_static(crate::API_VERSION));
    headers.insert("request-id", request_id());
    if let Some(origin) = origin.filter(|origin| app.origins.allows(origin)) {
        headers.append(header::VARY, HeaderValue::from_static("origin"));
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, METHODS);
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, HEADERS);
    }
    app.responses.add(response.status().as_u16());
    if app.config.http.log_enabled {
        log(&method, &uri, response.status(), clock::elapsed().saturating_sub(started));
    }
    response
}

/// Counts up from a random UUID, because new random bytes would take a system call.
fn request_id() -> HeaderValue {
    static FIRST: LazyLock<Uuid> = LazyLock::new(Uuid::new_v4);
    static REQUESTS: AtomicU64 = AtomicU64::new(0);
    let number = REQUESTS.fetch_add(1, Ordering::Relaxed);
    let id = Uuid::from_u128(FIRST.as_u128().wrapping_add(number.into()));
    let mut buffer = Uuid::encode_buffer();
    HeaderValue::from_str(id.hyphenated().encode_lower(&mut buffer)).expect("a UUID is ASCII")
}

/// Writes a line of the access log.
fn log(method: &Method, uri: &Uri, status: StatusCode, duration: Duration) {
    let is_routine = is_routine(method, uri.path(), status);
    let status = status.as_u16();
    let shown = || without_password(uri);
    if is_routine {
        tracing::debug!(service = "http", %method, uri = shown(), status, ?duration, "http request");
    } else {
        tracing::info!(service = "http", %method, uri = shown(), status, ?duration, "http request");
    }
}

/// True for what a healthy member answers all day: writes, and the reads of probes, Prometheus, the
/// operator and the status page.
fn is_routine(method: &Method, path: &str, status: StatusCode) -> bool {
    status < StatusCode::BAD_REQUEST && (method.is_safe() || needs_of_write(method, path).is_some())
}

/// Converts axum's plain-text rejections (an invalid path, an oversized body) to API errors.
async fn without_rejection(response: Response) -> ApiResult {
    let status = response.status();
    let content_type = response.headers().get(header::CONTENT_TYPE);
    if status < StatusCode::BAD_REQUEST || content_type.is_none_or(|value| value != PLAIN) {
        return Ok(response);
    }
    let text = axum::body::to_bytes(response.into_body(), REJECTION_BYTES).await;
    let text = text.unwrap_or_default();
    Err(ApiError::new(status, String::from_utf8_lossy(&text).trim_end()))
}

/// Renders an error in the format of the route. Telegraf retries a write forever unless the error
/// is JSON, but the original's `/write` returns text.
pub(super) fn error_for(uri: &Uri, error: ApiError) -> Response {
    if matches!(uri.path(), "/write" | "/kapacitor/v1/write") {
        return raw(error.status, error.text + "\n");
    }
    error.into_response()
}

/// Returns the URI with the value of `p` redacted.
fn without_password(uri: &Uri) -> String {
    let Some(query) = uri.query() else { return uri.path().to_owned() };
    let parts = query.split('&').map(|part| match part.split_once('=') {
        // An escaped name may be `p`, too.
        Some((name, _)) if name == "p" || name.contains('%') => "p=[REDACTED]",
        _ => part,
    });
    format!("{}?{}", uri.path(), parts.collect::<Vec<_>>().join("&"))
}

/// Serves `/kapacitor/v1preview/X` as `/kapacitor/v1/X`.
pub(super) fn without_preview<B>(mut request: axum::http::Request<B>) -> axum::http::Request<B> {
    let path_and_query = request.uri().path_and_query().map_or("", |p| p.as_str());
    if let Some(rest) = path_and_query.strip_prefix("/kapacitor/v1preview/")
        && let Ok(uri) = format!("/kapacitor/v1/{rest}").parse()
    {
        *request.uri_mut() = uri;
    }
    request
}

/// A known path with an unsupported method gets 404, as in the original.
pub(super) async fn other_method(method: Method) -> ApiResult<StatusCode> {
    if method == Method::OPTIONS { Ok(StatusCode::OK) } else { Err(ApiError::no_route()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_and_failures_are_logged_by_default() {
        for (method, path, status, is_logged) in [
            (Method::POST, "/subscription/write", 204, false),
            (Method::POST, "/api/v2/write", 204, false),
            (Method::HEAD, "/kapacitor/v1/ping", 204, false),
            (Method::GET, "/metrics", 200, false),
            (Method::GET, "/kapacitor/v1/cluster", 200, false),
            (Method::GET, "/ui/page.css", 304, false),
            (Method::POST, "/subscription/write", 400, true),
            (Method::GET, "/metrics", 401, true),
            (Method::GET, "/kapacitor/v1/ready", 503, true),
            (Method::POST, "/kapacitor/v1/tasks", 200, true),
            (Method::DELETE, "/kapacitor/v1/tasks/write", 204, true),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(!is_routine(&method, path, status), is_logged, "{method} {path} {status}");
        }
    }

    #[test]
    fn passwords_do_not_reach_the_log() {
        let uri = "/write?db=d&u=me&p=secret&rp=r".parse().unwrap();
        assert_eq!(without_password(&uri), "/write?db=d&u=me&p=[REDACTED]&rp=r");
        let uri = "/write?%70=secret&db=p%20q".parse().unwrap();
        assert_eq!(without_password(&uri), "/write?p=[REDACTED]&db=p%20q");
    }
}
