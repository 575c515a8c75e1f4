//! `/config`: the options that the original lets the API override.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use serde::Deserialize as _;
use serde_json::{Map, Value as Json, json};

use super::answer::{Refusal, Reply, compact, no_content};
use crate::app::App;
use crate::config::overrides::Update;
use crate::config::schema::{SECTIONS, Section, Shape};
use crate::config::{Element, Value};
use crate::link::Link;
use crate::overrides::Refused;

impl From<Refused> for Refusal {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::Request(text) => Self::bad(text),
            Refused::Failed(text) => Self::failed(text),
        }
    }
}

/// What stands for a value in a table whose values may be secrets.
const REDACTED: &str = "[REDACTED]";

/// `GET /config`
pub(crate) async fn sections(State(app): State<Arc<App>>) -> Reply {
    check_enabled(&app)?;
    let sections: Map<String, Json> = overridable()
        .map(|section| {
            let shown = json!({
                "link": Link::to(format_args!("/config/{}", section.name)),
                "elements": elements(&app, section),
            });
            (section.name.to_owned(), shown)
        })
        .collect();
    Ok(compact(&json!({"link": Link::to("/config"), "sections": sections})))
}

/// `GET /config/SECTION` and `GET /config/SECTION/ELEMENT`
pub(crate) async fn section(State(app): State<Arc<App>>, Path(path): Path<String>) -> Reply {
    check_enabled(&app)?;
    let (name, element) = match path.split_once('/') {
        None => (path.as_str(), None),
        Some((name, element)) => (name, Some(element)),
    };
    let section = overridable().find(|s| s.name == name);
    let Some(element) = element else {
        let section =
            section.ok_or_else(|| Refusal::missing(format!("unknown section: {name}")))?;
        let link = Link::to(format_args!("/config/{name}"));
        return Ok(compact(&json!({"link": link, "elements": elements(&app, section)})));
    };
    let all = section.map(|s| elements_by_key(&app, s)).unwrap_or_default();
    let found = all.into_iter().find(|(key, _)| key == element);
    let unknown = || Refusal::missing(format!("unknown section/element: {name}/{element}"));
    Ok(compact(&found.ok_or_else(unknown)?.1))
}

/// `/config/`
pub(crate) async fn without_section() -> Response {
    Refusal::bad("section not specified, do you have an extra trailing '/'?").into_response()
}

/// `POST /config/SECTION` and `POST /config/SECTION/ELEMENT`
pub(crate) async fn update(
    State(app): State<Arc<App>>,
    Path(path): Path<String>,
    body: Bytes,
) -> Reply {
    check_enabled(&app)?;
    let undecoded = |error: serde_json::Error| {
        let why = if error.is_eof() { "unexpected EOF".to_owned() } else { error.to_string() };
        Refusal::bad(format!("failed to decode JSON:{why}"))
    };
    // A struct could be read from a list, too.
    let update: Map<String, Json> = serde_json::from_slice(&body).map_err(undecoded)?;
    let update = Update::deserialize(Json::Object(update)).map_err(undecoded)?;
    // Goes on when whoever asked does not wait for the answer.
    let change = tokio::spawn(async move {
        app.overrides.change(&app.member, &app.subscription_syncs, &path, update).await
    });
    change.await.map_err(|e| Refusal::failed(e.to_string()))??;
    Ok(no_content())
}

fn check_enabled(app: &App) -> Result<(), Refusal> {
    if app.config.config_override {
        return Ok(());
    }
    Err(Refusal::new(StatusCode::FORBIDDEN, "config override service is not enabled"))
}

fn overridable() -> impl Iterator<Item = &'static Section> {
    SECTIONS.iter().copied().filter(|s| s.overridable)
}

fn elements(app: &App, section: &'static Section) -> Vec<Json> {
    elements_by_key(app, section).into_iter().map(|(_, shown)| shown).collect()
}

/// Elements with their keys, sorted by them.
fn elements_by_key(app: &App, section: &'static Section) -> Vec<(String, Json)> {
    let config = app.overrides.shown();
    let mut all: Vec<(String, Json)> = config
        .settings
        .elements(section.name)
        .iter()
        .map(|element| {
            let key = match section.shape {
                Shape::List { key, .. } => text_of(element.get(key)),
                Shape::Table => String::new(),
            };
            let shown = shown(section, &key, element);
            (key, shown)
        })
        .collect();
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all
}

fn shown(section: &Section, key: &str, element: &Element) -> Json {
    let mut options = Map::new();
    let mut redacted = Vec::new();
    for (name, value) in element {
        let secret = section.keys.iter().any(|k| k.name == *name && k.kind.is_secret());
        let shown = if secret { json!(is_set(value)) } else { json_of(value) };
        options.insert(section.api_name(name).to_owned(), shown);
    }
    redacted.extend(section.keys.iter().filter(|k| k.kind.is_secret()).map(|k| k.name));
    let redacted = if redacted.is_empty() { Json::Null } else { json!(redacted) };
    json!({
        "link": Link::to(format_args!("/config/{}/{key}", section.name)),
        "options": options,
        "redacted": redacted,
    })
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Table(element) => element.iter().any(|(_, value)| is_set(value)),
        value => !text_of(Some(value)).is_empty(),
    }
}

fn text_of(value: Option<&Value>) -> String {
    match value {
        Some(Value::Text(text)) => text.clone(),
        Some(Value::List(items)) => items.join(","),
        _ => String::new(),
    }
}

fn json_of(value: &Value) -> Json {
    match value {
        Value::Text(text) => json!(text),
        Value::Int(n) => json!(n),
        Value::Float(x) => json!(x),
        Value::Bool(b) => json!(b),
        Value::Duration(d) => json!(d.to_go_string()),
        Value::List(items) if items.is_empty() => Json::Null,
        Value::List(items) => json!(items),
        Value::Map(map) if map.is_empty() => Json::Null,
        // Headers and the like: whatever is in there may be a secret.
        Value::Map(map) => {
            map.keys().map(|name| (name.clone(), json!(REDACTED))).collect::<Map<_, _>>().into()
        }
        Value::Lists(lists) if lists.is_empty() => Json::Null,
        Value::Lists(lists) => json!(lists),
        Value::Table(element) => {
            element.iter().map(|(k, v)| ((*k).to_owned(), json_of(v))).collect::<Map<_, _>>().into()
        }
        Value::Tables(_) => Json::Null,
    }
}
