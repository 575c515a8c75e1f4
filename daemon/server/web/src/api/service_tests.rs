//! `/service-tests`: sends a test message to a service with its current configuration.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::Glob;
use app::App;
use axum::body::Bytes;
use axum::extract::{OriginalUri, Path, State};
use dataplane::influxdb::Clients;
use platform::system::{audit, clock};
use receiver::{HandlerKind, KINDS};
use serde_json::{Map, Value, json};

use super::link::Link;
use super::request::{Params, parse_json, refuse_dry_run};
use super::response::{ApiError, ApiResult, compact};

#[derive(Clone, Copy)]
enum Service {
    InfluxDb,
    Receiver(&'static HandlerKind),
}

/// All services by the name of their section.
fn services() -> BTreeMap<&'static str, Service> {
    let receiver =
        |kind: &&'static HandlerKind| Some((kind.section.as_ref()?.name, Service::Receiver(kind)));
    let receivers = KINDS.iter().filter_map(receiver);
    receivers.chain([("influxdb", Service::InfluxDb)]).collect()
}

fn find(name: &str) -> Result<Service, ApiError> {
    let found = services().get(name).copied();
    found.ok_or_else(|| ApiError::missing(format!("service {name:?} not found")))
}

fn shown(name: &str, service: Service) -> Value {
    let link = Link::to(format_args!("/service-tests/{name}"));
    let options = match service {
        Service::InfluxDb => json!({"cluster": ""}).as_object().cloned().unwrap_or_default(),
        Service::Receiver(kind) => kind.samples(),
    };
    json!({"link": link, "name": name, "options": options})
}

/// `GET /service-tests`
pub(crate) async fn list(OriginalUri(uri): OriginalUri) -> ApiResult {
    let query = Params::from_uri(&uri).0;
    let pattern = query.iter().find(|(name, _)| name == "pattern").map_or("", |(_, text)| text);
    let pattern = Glob::parse(pattern).map_err(|e| ApiError::bad(format!("bad pattern: {e}")))?;
    let matching = services().into_iter().filter(|(name, _)| pattern.matches(name));
    let shown: Vec<Value> = matching.map(|(name, service)| shown(name, service)).collect();
    let services = if shown.is_empty() { Value::Null } else { shown.into() };
    Ok(compact(&json!({"link": Link::to("/service-tests"), "services": services})))
}

/// `GET /service-tests/NAME`
pub(crate) async fn get(Path(name): Path<String>) -> ApiResult {
    Ok(compact(&shown(&name, find(&name)?)))
}

/// `POST /service-tests/NAME`. The status is 200 even if the test fails.
pub(crate) async fn run(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    body: Bytes,
) -> ApiResult {
    let service = find(&name)?;
    refuse_dry_run(&body)?;
    let undecoded = |why: String| ApiError::bad(format!("failed to decode JSON body:{why}"));
    let given: Map<String, Value> = match body.trim_ascii() {
        // The original's command line sends `null`.
        [] | b"null" => Map::new(),
        body => parse_json(body).map_err(|e| {
            undecoded(if e.is_eof() { "unexpected EOF".to_owned() } else { e.to_string() })
        })?,
    };
    let message = match service {
        Service::InfluxDb => {
            let option = |name| given.get(name).and_then(Value::as_str).unwrap_or_default();
            ask_influxdb(&app, option("cluster"), option("database"))
                .await
                .err()
                .unwrap_or_default()
        }
        Service::Receiver(kind) => {
            let (event, options) = kind.sample(&given, clock::now()).map_err(undecoded)?;
            audit::record("test", format_args!("service {name}"));
            let outcome = app.services.attempt(kind, &options, &event, false).await;
            outcome.error().unwrap_or_default().to_owned()
        }
    };
    Ok(compact(&json!({"success": message.is_empty(), "message": message})))
}

/// Tries the address and the login of an `[[influxdb]]`. An empty name means the default one.
/// Unless `database` is empty, the login must also be able to read it.
async fn ask_influxdb(app: &App, name: &str, database: &str) -> Result<(), String> {
    let clients = Clients::open(&app.overrides.in_effect().influxdb);
    let clients = clients.map_err(|e| e.to_string())?;
    let unknown = || format!("cluster {name:?} is not enabled or does not exist");
    let (_, client) = clients.get(name).ok_or_else(unknown)?;
    client.ping().await.map_err(|e| e.to_string())?;
    if !database.is_empty() {
        // InfluxDB checks the permission even if there is no such measurement.
        let read = client.query(database, "SELECT * FROM kapacitor_service_test LIMIT 1").await;
        return read.map(drop).map_err(|e| e.to_string());
    }

    // A ping needs no login. A user may lack the right to this statement, and still be valid.
    match client.names("SHOW DATABASES").await {
        Err(error) if error.is_wrong_login() => Err(error.to_string()),
        _ => Ok(()),
    }
}
