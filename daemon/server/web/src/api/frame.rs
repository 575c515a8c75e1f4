//! The parts that all responses share: headers, CORS, and the shape of errors.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use app::App;
use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use platform::access::listener::bodies;
use platform::system::{clock, fault_injection};
use uuid::Uuid;

use super::response::{ApiError, ApiResult, raw};
use super::routes::is_page;
use super::{ErrorPage, access_log};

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
    // A browser's preflight request has no login, and needs only the headers below.
    let mut response = if method == Method::OPTIONS && origin.is_some() {
        StatusCode::OK.into_response()
    } else if origin.as_ref().is_some_and(|origin| !app.origins.may(origin, &method, host, headers))
    {
        let text = "cross-origin requests cannot make changes: to allow this origin, add it to \
                    [http] allowed-origins in this member's configuration";
        refuse(ApiError::new(StatusCode::FORBIDDEN, text))
    } else if length > Some(largest as u64) && !bodies::goes_to_disk(&uri) {
        let text =
            format!("the request body is larger than {largest} bytes; send smaller requests");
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
        access_log::write(
            &method,
            &uri,
            response.status(),
            clock::elapsed().saturating_sub(started),
        );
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
pub(super) async fn other_method(method: Method, uri: Uri) -> Response {
    if method == Method::OPTIONS {
        return StatusCode::OK.into_response();
    }
    super::alertmanager::no_route(&method, &uri)
}
