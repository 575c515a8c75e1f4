//! The status page: alerts, silences, tasks and members, for people.
//!
//! Each view is one file that reads its data and renders it with `maud`, which escapes every value.
//! Views work without JavaScript; `page.js` only refreshes them and converts times. All of them are
//! directly below `/ui/` and use relative links, so a proxy may serve them under any path.

// Views
mod alert_view;
mod alerts_view;
mod handlers_view;
mod members_view;
mod new_silence_view;
mod silences_view;
mod task_view;
mod tasks_view;

// Their parts
mod deliveries;
mod filter;
mod form;
mod graph;
mod groups;
mod layout;
mod plot;
mod rows;
mod snapshot;
mod strip;
mod text;

use axum::extract::{DefaultBodyLimit, Request};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Redirect, Response};

use self::filter::AlertFilter;
use crate::access::auth::permissions::Needs::{Api, Read, Silence};
use crate::api::request::Params;
use crate::api::response::{self, ApiError};
use crate::api::routes::{Route, route};
use crate::app::App;
use crate::cluster::member_handle::Gone;
use crate::tasks::inspect::{InspectionRequest, TaskInspection};

/// Maximum size of a submitted form, in bytes.
const FORM_LIMIT: usize = 64 << 10;

/// Allows the page's own script and style sheet, and nothing inline or from elsewhere.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
                      img-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

const HEADERS: [(&str, &str); 5] = [
    ("content-security-policy", POLICY),
    ("cache-control", "no-store"),
    ("cross-origin-resource-policy", "same-origin"),
    // With `no-referrer`, browsers would submit forms with `Origin: null`.
    ("referrer-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
];

type PageResult<T = Response> = Result<T, PageError>;

/// An error that is shown as a page.
struct PageError(ApiError);

pub(crate) fn routes() -> Vec<Route> {
    let file = |kind, content: &'static str| async move || with_headers(kind, content);
    let routes = [
        route("GET /", Read, start),
        route("GET /ui/alerts", Read, alerts_view::show),
        route("GET /ui/alert", Read, alert_view::show),
        route("POST /ui/end-alert", Api, alert_view::end),
        route("POST /ui/acknowledge", Silence, alert_view::acknowledge),
        route("GET /ui/handlers", Read, handlers_view::show),
        route("POST /ui/test-handler", Api, handlers_view::test),
        route("GET /ui/silences", Read, silences_view::show),
        route("GET /ui/new-silence", Read, new_silence_view::preview),
        route("POST /ui/new-silence", Silence, new_silence_view::create),
        route("POST /ui/end-silence", Silence, silences_view::end),
        route("GET /ui/tasks", Read, tasks_view::show),
        route("GET /ui/task", Read, task_view::show),
        // The same page. It makes the browser ask for a login.
        route("GET /ui/script", Api, task_view::show),
        route("GET /ui/members", Read, members_view::show),
        route(
            "GET /ui/page.css",
            Read,
            file("text/css; charset=utf-8", include_str!("ui/page.css")),
        ),
        route(
            "GET /ui/page.js",
            Read,
            file("text/javascript; charset=utf-8", include_str!("ui/page.js")),
        ),
        route("GET /ui/icon.svg", Read, file("image/svg+xml", include_str!("ui/icon.svg"))),
    ];
    let protect = |mut route: Route| {
        let layers = (from_fn(refuse_other_sites), DefaultBodyLimit::max(FORM_LIMIT));
        route.handler = route.handler.route_layer(layers);
        route
    };
    routes.map(protect).into()
}

/// Renders an error that a request for the page meets before it reaches a view.
pub(crate) fn error_page(error: ApiError) -> Response {
    PageError(error).into_response()
}

/// `GET /`
async fn start(params: Params) -> Redirect {
    Redirect::to(&format!("ui/{}", AlertFilter::parse(&params).address()))
}

/// The only way in which views read from a running task.
async fn inspect_task(app: &App, request: InspectionRequest) -> TaskInspection {
    app.tasks.inspect(request).await
}

/// Other sites may link to the page, but may not fetch it, embed it or submit its forms.
async fn refuse_other_sites(request: Request, next: Next) -> Response {
    let headers = request.headers();
    let value = |name| headers.get(name).map(HeaderValue::as_bytes);
    let is_foreign = matches!(value("sec-fetch-site"), Some(b"cross-site" | b"same-site"));
    let is_link = request.method() == Method::GET && value("sec-fetch-dest") == Some(b"document");
    if is_foreign && !is_link {
        let text = "other sites may only link to this page";
        return PageError(ApiError::new(StatusCode::FORBIDDEN, text)).into_response();
    }
    next.run(request).await
}

fn with_headers(content_type: &'static str, body: impl Into<axum::body::Body>) -> Response {
    let mut response = response::text(content_type, body);
    for (name, value) in HEADERS {
        let name = header::HeaderName::from_static(name);
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

impl IntoResponse for PageError {
    fn into_response(self) -> Response {
        (self.0.status, layout::error(&self.0)).into_response()
    }
}

impl From<ApiError> for PageError {
    fn from(error: ApiError) -> Self {
        Self(error)
    }
}

impl From<Gone> for PageError {
    fn from(gone: Gone) -> Self {
        Self(gone.into())
    }
}
