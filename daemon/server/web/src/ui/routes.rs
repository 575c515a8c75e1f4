//! The addresses of the status page, and the permission that each of them needs.

use axum::extract::{DefaultBodyLimit, Request};
use axum::http::{HeaderValue, Method, StatusCode, Uri};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Redirect, Response};
use platform::access::auth::permissions::Needs::{Api, Nothing, Read, Silence};

use super::{
    PageError, alert_view, alerts_view, bulk_actions, handlers_view, incidents_view, login_view,
    members_view, new_silence_view, preview_view, selected_rows, silences_view, task_view,
    tasks_view, with_headers,
};
use crate::api::response::ApiError;
use crate::api::routes::{Route, route};

/// Maximum size of a submitted form, in bytes.
const FORM_LIMIT: usize = 64 << 10;

pub fn routes() -> Vec<Route> {
    let file = |kind, content: &'static str| async move || with_headers(kind, content);
    let routes = [
        // The page that asks for a login has to be below `/ui/`, where its relative links work.
        route("GET /", Nothing, start),
        route("GET /ui", Nothing, start),
        route("GET /ui/", Nothing, async |uri: Uri| redirect("alerts", &uri)),
        route("GET /ui/{*unknown}", Nothing, unknown),
        route("GET /ui/login", Nothing, login_view::show),
        route("GET /ui/alerts", Read, alerts_view::show),
        route("POST /ui/acknowledge-alerts", Silence, bulk_actions::acknowledge),
        route("POST /ui/selected-rows", Silence, selected_rows::submit),
        route("POST /ui/end-alerts", Api, bulk_actions::end),
        route("GET /ui/alert", Read, alert_view::show),
        route("POST /ui/end-alert", Api, alert_view::end),
        route("POST /ui/acknowledge", Silence, alert_view::acknowledge),
        route("GET /ui/incidents", Read, incidents_view::show),
        route("GET /ui/message", Read, incidents_view::show_message),
        route("POST /ui/acknowledge-message", Silence, incidents_view::acknowledge_message),
        route("GET /ui/handlers", Read, handlers_view::show),
        route("POST /ui/test-handler", Api, handlers_view::test),
        route("GET /ui/silences", Read, silences_view::show),
        route("GET /ui/new-silence", Read, new_silence_view::preview),
        route("POST /ui/new-silence", Silence, new_silence_view::save),
        route("POST /ui/end-silence", Silence, silences_view::end),
        route("GET /ui/tasks", Read, tasks_view::show),
        route("GET /ui/task", Read, task_view::show),
        // The same page as `/ui/task`. Its permission makes the browser ask for a login.
        route("GET /ui/script", Api, task_view::show),
        route("GET /ui/explain", Read, task_view::explain),
        route("GET /ui/preview", Api, preview_view::show),
        route("POST /ui/preview", Api, preview_view::run),
        route("GET /ui/members", Read, members_view::show),
        // The page that asks for a login needs these three files, which are the same on every member.
        route(
            "GET /ui/page.css",
            Nothing,
            file("text/css; charset=utf-8", include_str!("page.css")),
        ),
        route(
            "GET /ui/page.js",
            Nothing,
            file("text/javascript; charset=utf-8", include_str!("page.js")),
        ),
        route("GET /ui/icon.svg", Nothing, file("image/svg+xml", include_str!("icon.svg"))),
        route(
            "GET /ui/preview.js",
            Read,
            file("text/javascript; charset=utf-8", include_str!("preview.js")),
        ),
    ];
    let protect = |mut route: Route| {
        let layers = (from_fn(refuse_other_sites), DefaultBodyLimit::max(FORM_LIMIT));
        route.handler = route.handler.route_layer(layers);
        route
    };
    routes.map(protect).into()
}

async fn start(uri: Uri) -> Redirect {
    redirect("ui/alerts", &uri)
}

/// A deeper path, such as `/ui/alerts/`, leads to its first part. The relative links of a page
/// wouldn't work there.
async fn unknown(uri: Uri) -> Result<Redirect, PageError> {
    let path = uri.path().strip_prefix("/ui/").unwrap_or_default();
    let (view, _) = path.split_once('/').ok_or_else(ApiError::no_page)?;
    Ok(redirect(&format!("{}{view}", "../".repeat(path.matches('/').count())), &uri))
}

/// Keeps the query of the request.
fn redirect(path: &str, from: &Uri) -> Redirect {
    let query = from.query().map_or_default(|query| format!("?{query}"));
    Redirect::to(&format!("{path}{query}"))
}

/// Other sites may link to the page, but may not fetch it, embed it or submit its forms.
async fn refuse_other_sites(request: Request, next: Next) -> Response {
    let headers = request.headers();
    let value = |name| headers.get(name).map(HeaderValue::as_bytes);
    let is_foreign = matches!(value("sec-fetch-site"), Some(b"cross-site" | b"same-site"));
    let is_link = request.method() == Method::GET && value("sec-fetch-dest") == Some(b"document");
    if is_foreign && !is_link {
        let text = "cross-site requests are not allowed; other sites can only link to this page";
        return PageError(ApiError::new(StatusCode::FORBIDDEN, text)).into_response();
    }
    next.run(request).await
}
