//! The status page: alerts, silences, tasks and members, for people.
//!
//! Each view is one file that reads its data and renders it with `maud`, which escapes every value.
//! Views work without JavaScript; `page.js` only refreshes them and converts times. All of them are
//! directly below `/ui/` and use relative links, so a proxy may serve them under any path.

// Views
mod alert_view;
mod alerts_view;
mod handlers_view;
mod incidents_view;
mod login_view;
mod members_view;
mod new_silence_view;
mod preview_view;
mod silences_view;
mod task_view;
mod tasks_view;

// Their parts
mod acknowledging;
mod bulk_actions;
mod explanation;
mod filter;
mod form;
mod groups;
mod layout;
mod level_strip;
mod linked_alerts;
mod narrowing;
mod plot;
mod routes;
mod rows;
mod selected_rows;
mod sentences;
mod task_graph;
mod text;
mod time_field;
mod viewer;

use app::App;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use dataplane::cluster::member_handle::Gone;
use rules::inspect;
use rules::inspect::overview::{InspectionRequest, TaskInspection};

pub use self::routes::routes;
use crate::api::response::{self, ApiError};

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

/// Renders an error that a request for the page meets before it reaches a view.
pub fn error_page(error: ApiError) -> Response {
    PageError(error).into_response()
}

/// The only way in which views read from a running task.
async fn inspect_task(app: &App, request: InspectionRequest) -> TaskInspection {
    inspect::overview::read(&app.tasks, request).await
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
