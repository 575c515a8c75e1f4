//! The HTTP API on port 9092: one file per resource, all routes in `api/routes.rs`.

pub(crate) mod acknowledgements;
pub(crate) mod alerts;
mod apply;
mod cluster;
mod config;
mod debug_vars;
mod doctor;
pub(crate) mod explain;
mod frame;
pub(crate) mod handler_tests;
pub(crate) mod history;
mod influxdb_query;
mod json;
mod link;
mod list_filters;
mod login;
mod logs;
mod managed;
mod metrics;
mod problems;
mod prometheus_format;
mod recordings;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod routes;
mod server;
mod service_tests;
pub(crate) mod silences;
mod storage;
mod tasks;
mod topics;
mod users;
mod write;

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, State};
use axum::http::{Extensions, HeaderMap};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::{Extension, Router};
use tower::ServiceBuilder;
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{Predicate as _, SizeAbove};

use self::response::{ApiError, Streamed};
use self::routes::{Route, RouteNeeds};
use crate::access::listener::{BODY_LIMIT, bodies, unread};
use crate::app::App;
use crate::status::problems::Problems;

/// Extracts the running member in a handler.
pub(crate) type AppState = State<Arc<App>>;

/// Renders an error for a path of the status page.
pub(crate) type ErrorPage = fn(ApiError) -> Response;

/// Serves the API, and the routes of the status page behind the same logins.
pub(crate) fn router(
    app: Arc<App>,
    problems: Arc<Problems>,
    page_routes: Vec<Route>,
    error_page: ErrorPage,
) -> Router {
    let is_buffered = |_, _, _: &HeaderMap, marks: &Extensions| marks.get::<Streamed>().is_none();
    let gzip = CompressionLayer::new().gzip(true).quality(CompressionLevel::Fastest);
    let mut all = routes::all();
    all.extend(page_routes);
    let needs = Arc::new(RouteNeeds::of(&all));
    let routes = all
        .into_iter()
        .fold(Router::new(), |router, route| router.route(&route.path, route.handler))
        .fallback(async || ApiError::no_route())
        .method_not_allowed_fallback(frame::other_method)
        .layer(Extension(problems))
        .layer(DefaultBodyLimit::max(BODY_LIMIT))
        .layer(from_fn_with_state(app.bodies.clone(), bodies::measure))
        .layer(from_fn_with_state(app.unread.clone(), unread::limit))
        .layer(from_fn_with_state((app.clone(), needs), login::authorize))
        .layer(from_fn_with_state((app.clone(), error_page), frame::frame))
        .layer(gzip.compress_when(SizeAbove::new(0).and(is_buffered)))
        .with_state(app);
    // This wraps the router because the path must be rewritten before a route is chosen.
    let rewritten = ServiceBuilder::new().map_request(frame::without_preview).service(routes);
    Router::new().fallback_service(rewritten)
}
