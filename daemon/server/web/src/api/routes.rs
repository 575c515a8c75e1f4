//! All routes of the HTTP API, each with the permission that it needs. There is no default.

use std::collections::BTreeMap;
use std::sync::Arc;

use app::App;
use app::status::doctor::Checks;
use axum::Extension;
use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter, on};
use platform::access::auth::permissions::Needs::{
    self, Admin, Any, Api, ConfigApi, Metrics, Nothing, Ping, Read, Silence, Subscription,
    WritePoints,
};

use super::request::Accepted;
use super::response::ApiError;
use super::{
    acknowledgements, alerts, apply, cluster, config, debug_vars, doctor, explain, history,
    incident, influxdb_query, logs, managed, metrics, problems, recordings, server, service_tests,
    silences, storage, tasks, topics, users, write, write_token,
};

pub struct Route {
    method: Method,
    pub(super) path: String,
    needs: Needs,
    accepted: Accepted,
    pub(crate) handler: MethodRouter<Arc<App>>,
}

impl Route {
    /// Refuses all query parameters but these. For routes that the original does not have.
    pub(super) fn only(mut self, names: &'static [&'static str]) -> Self {
        self.accepted.names = Some(names);
        self
    }

    /// Other routes refuse a request for a dry run.
    pub(super) fn with_dry_run(mut self) -> Self {
        self.accepted.has_dry_run = true;
        self
    }
}

/// `line` is a method and a path, such as `GET /tasks`.
pub(crate) fn route<T: 'static>(
    line: &str,
    needs: Needs,
    handler: impl Handler<T, Arc<App>>,
) -> Route {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let method: Method = method.parse().expect("a method");
    let handler = on(MethodFilter::try_from(method.clone()).expect("a standard method"), handler);
    Route { method, path: path.to_owned(), needs, accepted: Accepted::default(), handler }
}

/// The paths to which line protocol can be posted.
const WRITES: [(&str, Needs); 8] = [
    ("/subscription/write", Subscription),
    ("/write", WritePoints),
    ("/kapacitor/v1/write", WritePoints),
    ("/api/v2/write", WritePoints),
    ("/api/v3/write_lp", WritePoints),
    ("/cluster/write", WritePoints),
    ("/cluster/api/v2/write", WritePoints),
    ("/cluster/api/v3/write_lp", WritePoints),
];

/// Returns `None` if the request is not a write.
pub(super) fn needs_of_write(method: &Method, path: &str) -> Option<Needs> {
    let (_, needs) = WRITES.iter().find(|(known, _)| *known == path)?;
    (method == Method::POST).then_some(*needs)
}

pub(super) fn all() -> Vec<Route> {
    let mut all = vec![
        route("POST /cluster/query", WritePoints, write::query),
        route("GET /metrics", Metrics, metrics::metrics),
    ];
    all.extend(super::received_alerts::routes());
    all.extend(super::alertmanager::routes());
    all.extend(WRITES.map(|(path, needs)| route(&format!("POST {path}"), needs, write::write)));
    all.extend(v1().map(|route| Route { path: format!("/kapacitor/v1{}", route.path), ..route }));
    all
}

/// True for the paths of the status page.
pub(super) fn is_page(path: &str) -> bool {
    matches!(path, "/" | "/ui") || path.starts_with("/ui/")
}

/// The routes below `/kapacitor/v1`.
fn v1() -> impl Iterator<Item = Route> {
    let check = doctor::get.layer(Extension(Arc::<Checks>::default()));
    let restore = storage::restore.layer(Extension(storage::RestoreLock::default()));

    let own = vec![
        route("GET /ping", Ping, server::ping),
        route("GET /openapi.yaml", Any, server::openapi),
        route("GET /live", Nothing, server::ping),
        route("GET /ready", Nothing, server::ready),
        route("POST /loglevel", Api, server::loglevel),
        route("GET /problems", Read, problems::list).only(&[]),
        route("POST /subscriptions", Api, server::subscriptions),
        route("GET /debug/vars", Read, debug_vars::vars),
        route("POST /apply", Api, apply::post).only(&["dry-run"]).with_dry_run(),
        route("GET /influxdb/query", Api, influxdb_query::get).only(&["q", "cluster"]),
        route("GET /managed", Api, managed::list).only(&[]),
        route("POST /managed", Admin, managed::change).only(&[]),
        route("GET /silences", Read, silences::list).only(&[]),
        route("POST /silences", Silence, silences::create).only(&[]),
        route("PATCH /silences/{id}", Silence, silences::change).only(&[]),
        route("DELETE /silences/{id}", Silence, silences::end).only(&[]),
        route("GET /acknowledgements", Read, acknowledgements::list).only(&[]),
        route("POST /acknowledgements", Silence, acknowledgements::create).only(&[]),
        route("DELETE /acknowledgements", Silence, acknowledgements::delete),
        route("GET /history", Read, history::get),
        route("GET /incident", Read, incident::get).only(&incident::PARAMETERS),
        route("GET /explain", Read, explain::get)
            .only(&["task", "alert", "match", "tag", "wait", "at"]),
        route("GET /cluster", Read, cluster::get).only(&[]),
        route("GET /cluster/check", Read, check).only(&["member"]),
        route("POST /cluster/confirmation", Admin, cluster::confirm).only(&[]),
        route("POST /cluster/invitation", Admin, cluster::invite).only(&[]),
        route("POST /cluster/members", Admin, cluster::add).only(&[]),
        route("DELETE /cluster/members/{id}", Admin, cluster::remove).only(&[]),
        route("GET /config", ConfigApi, config::sections),
        route("GET /config/", ConfigApi, config::without_section),
        route("POST /config/", ConfigApi, config::without_section),
        route("GET /config/{*path}", ConfigApi, config::section),
        route("POST /config/{*path}", ConfigApi, config::update),
        route("GET /service-tests", Api, service_tests::list),
        route("GET /service-tests/{name}", Api, service_tests::get),
        route("POST /service-tests/{name}", Api, service_tests::run),
        route("GET /storage/backup", Admin, storage::backup),
        route("POST /storage/restore", Admin, restore).only(&[]),
        route("GET /storage/stores", Api, storage::stores),
        route("POST /storage/stores/{name}", Api, storage::change),
        route("GET /users", Api, users::list),
        route("POST /users", Admin, users::create),
        route("GET /users/{name}", Api, users::get),
        route("PATCH /users/{name}", Admin, users::patch),
        route("DELETE /users/{name}", Admin, users::delete),
        route("POST /write-token", Admin, write_token::show).only(&[]),
        route("POST /write-token/rotation", Admin, write_token::rotate).only(&[]),
        route("GET /logs", Api, logs::follow),
        route("POST /sideload/reload", Api, server::sideload),
    ];

    let parts = [
        missing_id("/users/", "username"),
        tasks::routes(),
        topics::routes(),
        alerts::routes(),
        super::inhibitions::routes(),
        recordings::routes(),
    ];
    own.into_iter().chain(parts.into_iter().flatten())
}

/// Rejects a path that ends where an id is expected.
pub(super) fn missing_id(path: &str, name: &'static str) -> Vec<Route> {
    let reject = move || async move { ApiError::bad(format!("must specify {name} on path")) };
    ["GET", "PATCH", "DELETE"].map(|method| route(&format!("{method} {path}"), Api, reject)).into()
}

/// What each route needs and accepts, by its path as the router has it.
pub(super) struct RouteRules(BTreeMap<String, Vec<(Method, Needs, Accepted)>>);

impl RouteRules {
    pub(super) fn from_routes(routes: &[Route]) -> Self {
        let mut by_path: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for Route { method, path, needs, accepted, .. } in routes {
            by_path.entry(path.clone()).or_default().push((method.clone(), *needs, *accepted));
        }
        Self(by_path)
    }

    /// `path` is `None` if no route has matched.
    pub(super) fn find(&self, method: &Method, path: Option<&str>) -> (Needs, Option<Accepted>) {
        // Browsers send CORS preflight requests without credentials.
        if method == Method::OPTIONS {
            return (Nothing, None);
        }
        let method = if method == Method::HEAD { &Method::GET } else { method };
        let mut routes = path.and_then(|path| self.0.get(path)).into_iter().flatten();
        let found = routes.find(|(known, ..)| known == method);
        // An unknown path tells strangers nothing.
        found.map_or((Read, None), |(_, needs, accepted)| (*needs, Some(*accepted)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A change of this file is a change of who may do what. `UPDATE_EXPECT=1` rewrites it.
    #[test]
    fn each_route_has_its_permission() {
        let mut all = all();
        all.extend(crate::ui::routes());
        all.sort_by_key(|route| (route.needs as u8, route.path.clone()));
        let line = |Route { method, path, needs, .. }: &Route| {
            format!("{:<11} {:<7}{path}\n", format!("{needs:?}"), method.as_str())
        };
        expect_test::expect_file!["routes.txt"]
            .assert_eq(&all.iter().map(line).collect::<String>());
    }
}
