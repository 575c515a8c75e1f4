//! `/config`: shows and changes the options that the API may override.

use std::sync::Arc;
use std::time::Duration;

use app::App;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use dataplane::cluster::overrides::OverrideError;
use platform::config::InfluxDb;
use platform::config::overrides::Update;
use platform::config::schema::{self, api_name, is_overridable};
use platform::config::values::{is_empty, show_duration};
use platform::system::audit::Actor;
use platform::system::panics;
use receiver::Options;
use receiver::schema::{ConfigKey, ConfigSection, KeyType};
use serde::Deserialize as _;
use serde_json::{Map, Value as Json, json};

use super::link::Link;
use super::request::{parse_json, refuse_dry_run};
use super::response::{ApiError, ApiResult, compact, no_content};

/// How long a change waits for the affected subscriptions to be updated.
const SUBSCRIPTION_TIMEOUT: Duration = Duration::from_secs(3);

impl From<OverrideError> for ApiError {
    fn from(error: OverrideError) -> Self {
        match error {
            OverrideError::Request(text) => Self::bad(text),
            OverrideError::Failed(text) => Self::failed(text),
        }
    }
}

/// `GET /config`
pub(crate) async fn sections(State(app): State<Arc<App>>) -> ApiResult {
    check_enabled(&app)?;
    let sections = overridable().map(|section| (section.name, show_section(&app, section)));
    let sections: Json = sections.collect();
    Ok(compact(&json!({"link": Link::to("/config"), "sections": sections})))
}

/// `GET /config/SECTION` and `GET /config/SECTION/ELEMENT`
pub(crate) async fn section(State(app): State<Arc<App>>, Path(path): Path<String>) -> ApiResult {
    check_enabled(&app)?;
    let find = |name: &str| overridable().find(|section| section.name == name);
    let Some((name, id)) = path.split_once('/') else {
        let unknown = || ApiError::missing(format!("unknown section: {path}"));
        return Ok(compact(&show_section(&app, find(&path).ok_or_else(unknown)?)));
    };
    let elements = find(name).map_or_default(|section| elements(&app, section));
    let unknown = || ApiError::missing(format!("unknown section/element: {path}"));
    let (_, element) = elements.into_iter().find(|(other, _)| other == id).ok_or_else(unknown)?;
    Ok(compact(&element))
}

/// `/config/`
pub(crate) async fn without_section() -> Response {
    ApiError::bad("section not specified, do you have an extra trailing '/'?").into_response()
}

/// `POST /config/SECTION` and `POST /config/SECTION/ELEMENT`
pub(crate) async fn update(
    State(app): State<Arc<App>>,
    Path(path): Path<String>,
    body: Bytes,
) -> ApiResult {
    check_enabled(&app)?;
    let undecoded = |error: serde_json::Error| {
        let why = if error.is_eof() { "unexpected EOF".to_owned() } else { error.to_string() };
        ApiError::bad(format!("failed to decode JSON:{why}"))
    };
    // Parse a map first, because serde would also accept a list for a struct.
    let update: Map<String, Json> = parse_json(&body).map_err(undecoded)?;
    refuse_dry_run(&body)?;
    for options in update.values().filter_map(Json::as_object) {
        alert::refuse_placeholders(&path, options).map_err(ApiError::bad)?;
    }
    let update = Update::deserialize(Json::Object(update)).map_err(undecoded)?;
    // Spawned, so that the change completes even if the client disconnects.
    let change = tokio::spawn(Actor::current().run(async move {
        let syncs = &app.subscription_syncs;
        let prepare = |influxdbs: &[InfluxDb]| {
            let change = syncs.prepare(influxdbs)?;
            Ok(async move { syncs.follow(change).await.done(SUBSCRIPTION_TIMEOUT).await })
        };
        panics::catch_async(app.overrides.change(&app.member, &path, update, prepare)).await
    }));
    change.await.map_err(|e| ApiError::failed(e.to_string()))?.map_err(ApiError::failed)??;
    Ok(no_content())
}

fn check_enabled(app: &App) -> Result<(), ApiError> {
    if app.config.config_override {
        return Ok(());
    }
    Err(ApiError::new(StatusCode::FORBIDDEN, "config override service is not enabled"))
}

fn overridable() -> impl Iterator<Item = &'static ConfigSection> {
    schema::sections().filter(|section| is_overridable(section))
}

fn show_section(app: &App, section: &ConfigSection) -> Json {
    let elements: Json = elements(app, section).into_iter().map(|(_, shown)| shown).collect();
    json!({"link": Link::to(format_args!("/config/{}", section.name)), "elements": elements})
}

/// The elements of a section as the API shows them, sorted by their ids.
fn elements(app: &App, section: &ConfigSection) -> Vec<(String, Json)> {
    let secrets = section.keys.iter().filter(|key| key.is_secret()).map(|key| key.name);
    let redacted = Some(secrets.collect::<Vec<_>>()).filter(|names| !names.is_empty());
    let show = |element: &Options| {
        let id = section.id_key.map_or("", |key| element.text(key));
        let link = Link::to(format_args!("/config/{}/{id}", section.name));
        let options = show_options(section.keys, &element.0);
        (id.to_owned(), json!({"link": link, "options": options, "redacted": redacted}))
    };
    let config = app.overrides.shown();
    let mut all: Vec<_> = config.settings.elements(section.name).iter().map(show).collect();
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all
}

fn show_options(keys: &[ConfigKey], element: &Map<String, Json>) -> Json {
    let show = |key: &ConfigKey| match (key.kind, &element[key.name]) {
        (_, value) if key.is_secret() => json!(!is_empty(key, value)),
        (KeyType::Duration(_), value) => json!(show_duration(value)),
        (KeyType::Table(keys), Json::Object(table)) => show_options(keys, table),
        (_, value) if !value.is_string() && is_empty(key, value) => Json::Null,
        // Headers and the like may contain secrets.
        (KeyType::Map, Json::Object(map)) => {
            map.keys().map(|name| (name, alert::REDACTED)).collect()
        }
        (_, value) => value.clone(),
    };
    let mut options: Json = keys.iter().map(|key| (api_name(key), show(key))).collect();
    options.sort_all_objects();
    options
}
