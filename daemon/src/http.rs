//! The HTTP API on port 9092: one file per resource, all routes in [`router`].

mod check;
mod cluster;
mod config;
mod families;
mod frame;
mod history;
mod json;
mod login;
mod logs;
mod managed;
mod metrics;
mod page;
mod problems;
mod recordings;
mod request;
mod response;
mod server;
mod service_tests;
mod silences;
mod storage;
mod tasks;
mod topics;
mod users;
mod vars;
pub(crate) mod write;

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, State};
use axum::http::{Extensions, HeaderMap};
use axum::middleware::from_fn_with_state;
use axum::routing::{MethodRouter, delete, get, post};
use axum::{Extension, Router};
use tower::ServiceBuilder;
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{Predicate as _, SizeAbove};

use self::response::{ApiError, Streamed};
use crate::app::App;
use crate::listener::{BODY_LIMIT, bodies};
use crate::problems::Problems;

/// Extracts the running member in a handler.
type AppState = State<Arc<App>>;

pub(crate) fn router(app: Arc<App>, problems: Arc<Problems>) -> Router {
    let is_buffered = |_, _, _: &HeaderMap, marks: &Extensions| marks.get::<Streamed>().is_none();
    let gzip = CompressionLayer::new().gzip(true).quality(CompressionLevel::Fastest);
    let routes = Router::new()
        .nest("/kapacitor/v1", v1())
        .route("/write", post(write::write))
        .route("/api/v2/write", post(write::write))
        .route("/subscription/write", post(write::write))
        .route("/cluster/write", post(write::write))
        .route("/cluster/api/v2/write", post(write::write))
        .route("/cluster/query", post(write::query))
        .route("/metrics", get(metrics::metrics))
        .merge(page::routes())
        .fallback(async || ApiError::no_route())
        .method_not_allowed_fallback(frame::other_method)
        .layer(Extension(problems))
        .layer(DefaultBodyLimit::max(BODY_LIMIT))
        .layer(from_fn_with_state(app.bodies.clone(), bodies::measure))
        .layer(from_fn_with_state(app.clone(), login::authorize))
        .layer(from_fn_with_state(app.clone(), frame::frame))
        .layer(gzip.compress_when(SizeAbove::new(0).and(is_buffered)))
        .with_state(app);
    // This wraps the router because the path must be rewritten before a route is chosen.
    let rewritten = ServiceBuilder::new().map_request(frame::without_preview).service(routes);
    Router::new().fallback_service(rewritten)
}

/// The routes below `/kapacitor/v1`.
fn v1() -> Router<Arc<App>> {
    Router::new()
        .route("/ping", get(server::ping))
        .route("/live", get(server::ping))
        .route("/write", post(write::write))
        .route("/loglevel", post(server::loglevel))
        .route("/ready", get(server::ready))
        .route("/problems", get(problems::list))
        .route("/subscriptions", post(server::subscriptions))
        .route("/debug/vars", get(vars::vars))
        .merge(tasks::routes())
        .merge(topics::routes())
        .merge(recordings::routes())
        .route("/managed", get(managed::list).post(managed::change))
        .route("/silences", get(silences::list).post(silences::create))
        .route("/silences/{id}", delete(silences::end))
        .route("/history", get(history::get))
        .route("/cluster", get(cluster::get))
        .route("/cluster/check", get(check::get).layer(Extension(check::LastCheck::default())))
        .route("/cluster/invitation", post(cluster::invite))
        .route("/cluster/members", post(cluster::add))
        .route("/cluster/members/{id}", delete(cluster::remove))
        .route("/config", get(config::sections))
        .route("/config/", get(config::without_section).post(config::without_section))
        .route("/config/{*path}", get(config::section).post(config::update))
        .route("/service-tests", get(service_tests::list))
        .route("/service-tests/{name}", get(service_tests::get).post(service_tests::run))
        .route("/storage/backup", get(storage::backup))
        .route("/storage/stores", get(storage::stores))
        .route("/storage/stores/{name}", post(storage::change))
        .route("/users", get(users::list).post(users::create))
        .route("/users/", missing_id("username"))
        .route("/users/{name}", get(users::get).patch(users::patch).delete(users::delete))
        .route("/logs", get(logs::follow))
        .route("/sideload/reload", post(server::sideload))
}

/// Rejects a path that ends where an id is expected.
fn missing_id(name: &'static str) -> MethodRouter<Arc<App>> {
    let reject = move || async move { ApiError::bad(format!("must specify {name} on path")) };
    get(reject).patch(reject).delete(reject)
}
