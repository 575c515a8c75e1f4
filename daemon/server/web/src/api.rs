//! The HTTP API on port 9092: one file per resource, all routes in `api/routes.rs`.

mod access_log;
pub(crate) mod acknowledgements;
mod alertmanager;
pub(crate) mod alerts;
mod apply;
mod cluster;
mod config;
mod debug_vars;
mod doctor;
pub(crate) mod explain;
mod external_path;
mod frame;
pub(crate) mod handler_tests;
pub(crate) mod history;
pub(crate) mod incident;
mod influxdb_query;
pub(crate) mod inhibitions;
mod json;
mod link;
mod list_filters;
pub(crate) mod login;
mod logs;
mod managed;
mod metrics;
mod pipeline;
mod problems;
mod prometheus_format;
mod received_alerts;
mod recordings;
mod refused_write;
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
mod write_token;

use std::sync::Arc;

use app::App;
use axum::extract::State;
use axum::response::Response;

pub use self::pipeline::Api;
use self::response::ApiError;

/// Extracts the running member in a handler.
pub(crate) type AppState = State<Arc<App>>;

/// Renders an error for a path of the status page.
pub(crate) type ErrorPage = fn(ApiError) -> Response;
