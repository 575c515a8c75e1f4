//! The HTTP API on port 9092: one file per resource, all routes in [`router`].

pub(crate) mod answer;
mod check;
mod cluster;
mod config;
mod families;
mod frame;
mod history;
pub(crate) mod json;
mod limits;
mod lists;
mod login;
mod logs;
mod metrics;
mod page;
mod problems;
mod recordings;
mod replays;
mod service_tests;
mod silences;
mod small;
mod storage;
mod tasks;
mod templates;
mod topics;
mod users;
mod vars;
pub(crate) mod write;

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use axum::http::{Extensions, HeaderMap, StatusCode, Version};
use axum::routing::{delete, get, post};
use axum::{Extension, Router};
use tower::ServiceBuilder;
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{Predicate as _, SizeAbove};

use crate::app::App;
use crate::listener::{BODY_LIMIT, bodies};
use crate::problems::Problems;

fn may_be_packed(_: StatusCode, _: Version, _: &HeaderMap, extensions: &Extensions) -> bool {
    extensions.get::<answer::AsIs>().is_none()
}

/// All routes.
pub(crate) fn router(app: Arc<App>, problems: Arc<Problems>) -> Router {
    let v1 = Router::new()
        .route("/ping", get(small::ping).head(small::ping))
        .route("/live", get(small::ping).head(small::ping))
        .route("/write", post(write::write))
        .route("/loglevel", post(small::loglevel))
        .route("/ready", get(small::ready))
        .route("/problems", get(problems::list))
        .route("/subscriptions", post(small::subscriptions))
        .route("/debug/vars", get(vars::vars))
        .route("/tasks", get(tasks::list).post(tasks::create))
        .route("/tasks/", get(tasks::without_id).patch(tasks::without_id).delete(tasks::without_id))
        .route("/tasks/{*path}", get(tasks::get).patch(tasks::patch).delete(tasks::delete))
        .route("/templates", get(templates::list).post(templates::create))
        .route(
            "/templates/",
            get(templates::without_id).patch(templates::without_id).delete(templates::without_id),
        )
        .route(
            "/templates/{*path}",
            get(templates::get).patch(templates::patch).delete(templates::delete),
        )
        .route("/alerts/topics", get(topics::list))
        .route(
            "/alerts/topics/{*path}",
            get(topics::get)
                .post(topics::post)
                .put(topics::put)
                .patch(topics::patch)
                .delete(topics::delete),
        )
        .route("/silences", get(silences::list).post(silences::create))
        .route("/silences/{id}", delete(silences::end))
        .route("/history", get(history::get))
        .route("/cluster", get(cluster::get))
        .route("/cluster/check", get(check::get).layer(Extension(Arc::<check::Checks>::default())))
        .route("/cluster/invitation", post(cluster::invite))
        .route("/cluster/members", post(cluster::add))
        .route("/cluster/members/{id}", delete(cluster::remove))
        .route("/config", get(config::sections))
        .route("/config/", get(config::without_section).post(config::without_section))
        .route("/config/{*path}", get(config::section).post(config::update))
        .route("/recordings", get(recordings::list))
        .route(
            "/recordings/{*path}",
            get(recordings::get).post(recordings::create).delete(recordings::delete),
        )
        .route("/replays", get(replays::list).post(replays::create))
        .route(
            "/replays/{*path}",
            get(replays::get).post(replays::create_live).delete(replays::delete),
        )
        .route("/service-tests", get(service_tests::list))
        .route("/service-tests/{name}", get(service_tests::get).post(service_tests::run))
        .route("/storage/backup", get(storage::backup))
        .route("/storage/stores", get(storage::stores))
        .route("/storage/stores/{name}", post(storage::change))
        .route("/users", get(users::list).post(users::create))
        .route(
            "/users/",
            get(users::without_name).patch(users::without_name).delete(users::without_name),
        )
        .route("/users/{name}", get(users::get).patch(users::patch).delete(users::delete))
        .route("/logs", get(logs::follow))
        .route("/sideload/reload", post(small::sideload));
    let routes = Router::new()
        .nest("/kapacitor/v1", v1)
        .route("/write", post(write::write))
        .route("/api/v2/write", post(write::write))
        .route("/cluster/write", post(write::write))
        .route("/cluster/api/v2/write", post(write::write))
        .route("/cluster/query", post(write::query))
        .route("/metrics", get(metrics::metrics))
        .route("/", get(page::overview))
        .route("/ui/tasks/{id}", get(page::task))
        .route("/ui/page.css", get(page::style))
        .route("/ui/page.js", get(page::script))
        .fallback(frame::not_found)
        .method_not_allowed_fallback(frame::other_method)
        .layer(Extension(problems))
        .layer(DefaultBodyLimit::max(BODY_LIMIT))
        .layer(axum::middleware::from_fn_with_state(app.bodies.clone(), bodies::measure))
        .layer(axum::middleware::from_fn_with_state(app.clone(), login::ask))
        .layer(axum::middleware::from_fn_with_state(app.clone(), frame::frame))
        .layer(
            CompressionLayer::new()
                .gzip(true)
                .quality(CompressionLevel::Fastest)
                .compress_when(SizeAbove::new(0).and(may_be_packed)),
        )
        .with_state(app);
    // Outside of the router: the path must be rewritten before a route is chosen.
    let rewritten = ServiceBuilder::new().map_request(frame::without_preview).service(routes);
    Router::new().fallback_service(rewritten)
}
