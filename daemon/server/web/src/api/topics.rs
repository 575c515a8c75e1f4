//! `/alerts/topics`: topics, their events and their handlers. All members share them.

use std::fmt::Display;

use alert::{
    EventState, Glob, HandlerName, HandlerSpec, Insertions, Level, MAX_SPEC_BYTES, Owner,
    TopicStatus,
};
use app::App;
use axum::body::Bytes;
use axum::extract::{Extension, OriginalUri, Path};
use axum::response::Response;
use dataplane::definition::check_keys;
use member::{Command, CommandError, Member};
use model::{Duration, Str, Time};
use notify::Handler;
use platform::access::auth::exec_permission::ExecRight;
use platform::access::auth::permissions::Caller;
use platform::access::auth::permissions::Needs::{Api, Read};
use platform::system::audit;
use rules::deploy::{self, DeployError};
use rules::inspect::findings::missing_section;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::link::Link;
use super::request::{Params, parse_json, read, refuse_dry_run};
use super::response::{ApiError, ApiResult, no_content, ok, with_notes};
use super::routes::{Route, route};
use super::{AppState, handler_tests};

/// Maximum number of operations in a JSON patch.
const MAX_OPERATIONS: usize = 100;

type Right = Extension<ExecRight>;

/// A topic, and the id of one of its events or handlers.
type InTopic = Path<(Str, Str)>;

pub(super) fn routes() -> Vec<Route> {
    let mut routes = vec![
        route("GET /alerts/topics", Read, list_topics),
        route("GET /alerts/topics/{topic}/events/{*id}", Read, get_event),
        route("PUT /alerts/topics/{topic}/events/{*id}", Api, put_event).only(&[]),
        route("GET /alerts/topics/{topic}/handlers/{*id}", Api, get_handler),
        route("PUT /alerts/topics/{topic}/handlers/{*id}", Api, put_handler),
        route("PATCH /alerts/topics/{topic}/handlers/{*id}", Api, patch_handler),
        route("DELETE /alerts/topics/{topic}/handlers/{*id}", Api, delete_handler),
        route("POST /alerts/topics/{topic}/handler-tests/{*id}", Api, handler_tests::post)
            .only(&[]),
    ];
    for end in ["", "/"] {
        let line = |start: &str| format!("{start}{end}");
        routes.extend([
            route(&line("GET /alerts/topics/{topic}"), Read, get_topic),
            route(&line("DELETE /alerts/topics/{topic}"), Api, delete_topic),
            route(&line("GET /alerts/topics/{topic}/events"), Read, list_events),
            route(&line("GET /alerts/topics/{topic}/handlers"), Read, list_handlers),
            route(&line("POST /alerts/topics/{topic}/handlers"), Api, create_handler)
                .with_dry_run(),
        ]);
    }
    routes
}

async fn list_topics(app: AppState, params: Params, uri: OriginalUri) -> ApiResult {
    let pattern = pattern(&params)?;
    let min = min_level(&params)?;
    let look = move |member: &Member| member.topics().list(&pattern, min).collect::<Vec<_>>();
    let topics: Json = app.member.look_durable(look).await?.iter().map(topic_json).collect();
    Ok(ok(&json!({"link": Link::verbatim(uri.to_string()), "topics": topics})))
}

async fn get_topic(app: AppState, Path(id): Path<Str>) -> ApiResult {
    let unknown = ApiError::missing(format!("unknown topic: {id:?}"));
    let topic = app.member.look_durable(move |member| member.topics().topic(&id)).await?;
    Ok(ok(&topic_json(&topic.ok_or(unknown)?)))
}

async fn delete_topic(app: AppState, Path(topic): Path<Str>) -> ApiResult {
    app.member.command(Command::DeleteTopic { topic }).await?;
    Ok(no_content())
}

async fn list_events(app: AppState, Path(id): Path<Str>, uri: OriginalUri) -> ApiResult {
    let topic = id.clone();
    let min = min_level(&Params::from_uri(&uri))?;
    let events = app.member.look_durable(move |member| member.topics().events(&topic, min)).await?;
    let unknown = || ApiError::missing(format!("failed to get topic events: unknown topic {id:?}"));
    let events = events.ok_or_else(unknown)?;
    let events: Json = events.iter().map(|(event, state)| event_json(&id, event, state)).collect();
    Ok(ok(&json!({"link": Link::verbatim(uri.path()), "topic": id, "events": events})))
}

async fn get_event(app: AppState, Path((topic, id)): InTopic) -> ApiResult {
    let state = app.member.look_durable(event_reader(topic.clone(), id.clone())).await?;
    let unknown = || ApiError::missing(format!("unknown event {id:?} in topic {topic:?}"));
    Ok(ok(&event_json(&topic, &id, &state.ok_or_else(unknown)?)))
}

/// Returns a function that reads the state of an event on the member's thread.
fn event_reader(topic: Str, id: Str) -> impl FnOnce(&Member) -> Option<EventState> {
    move |member| member.topics().event(&topic, &id)
}

/// The state of an event, in the form that `GET` returns.
#[derive(Deserialize)]
struct ImportedState {
    #[serde(default)]
    message: Str,
    #[serde(default)]
    details: Str,
    time: String,
    #[serde(default)]
    duration: String,
    level: Level,
}

/// Imports the state of an event from another Kapacitor, unless a newer state is known. No handler
/// is called.
async fn put_event(app: AppState, Path((topic, id)): InTopic, body: Bytes) -> ApiResult {
    let invalid = |why: &dyn Display| ApiError::bad(format!("invalid event state: {why}"));
    refuse_dry_run(&body)?;
    let ImportedState { message, details, time, duration, level } =
        parse_json(&body).map_err(|e| invalid(&e))?;
    let time: Time = time.parse().map_err(|_| invalid(&"time is not in RFC 3339 format"))?;
    let duration =
        if duration.is_empty() { Some(Duration(0)) } else { Duration::parse_go(&duration) };
    let duration = duration.ok_or_else(|| invalid(&"expected a duration such as 5m0s"))?;
    let known = app.member.look(event_reader(topic.clone(), id.clone())).await?;
    if known.is_none_or(|known| known.time < time) {
        let origin = alert::EventOrigin::default();
        let state = EventState {
            message,
            details,
            time,
            duration,
            level,
            origin,
            level_since: None,
            reading: None,
            why_ended: None,
            insertions: Insertions::default(),
        };
        audit::record("import", format_args!("alert {id} of topic {topic}"));
        app.member.tell(member::Input::RestoreState { topic, id, state });
        app.member.command(Command::Barrier).await?;
    }
    Ok(no_content())
}

/// Options may hold the keys of receivers, so they need more than the permission `read`.
async fn list_handlers(
    app: AppState,
    caller: Extension<Caller>,
    Path(topic): Path<Str>,
    uri: OriginalUri,
) -> ApiResult {
    let pattern = pattern(&Params::from_uri(&uri))?;
    let mut specs = specs(&app, topic.clone()).await?;
    specs.retain(|spec| pattern.matches(&spec.id));
    if caller.has(Api) {
        audit::record_read(specs.iter().map(key_of));
    } else {
        for spec in &mut specs {
            spec.options.clear();
        }
    }
    let handlers: Json = specs.iter().map(handler_json).collect();
    Ok(ok(&json!({"link": Link::verbatim(uri.to_string()), "topic": topic, "handlers": handlers})))
}

/// Returns the handlers of a topic, sorted by id. Handlers in scripts are not included.
async fn specs(app: &App, topic: Str) -> ApiResult<Vec<HandlerSpec>> {
    let look = move |member: &Member| {
        let specs = member.registers().iter().filter_map(|(key, state)| match key {
            rpc::RegisterKey::Handler { topic: handler_topic, .. } if *handler_topic == topic => {
                state.value.as_ref()
            }
            _ => None,
        });
        specs.filter_map(|json| HandlerSpec::from_json(json.as_bytes()).ok()).collect()
    };
    Ok(app.member.look(look).await?)
}

async fn find_handler(app: &App, (topic, id): &(Str, Str)) -> ApiResult<HandlerSpec> {
    let found = specs(app, topic.clone()).await?.into_iter().find(|spec| spec.id == **id);
    found.ok_or_else(|| ApiError::missing(format!("unknown handler: {id:?}")))
}

async fn get_handler(app: AppState, path: InTopic) -> ApiResult {
    let spec = find_handler(&app, &path).await?;
    audit::record_read([key_of(&spec)]);
    Ok(ok(&handler_json(&spec)))
}

fn key_of(spec: &HandlerSpec) -> rpc::RegisterKey {
    rpc::RegisterKey::handler(&spec.topic, &spec.id)
}

async fn create_handler(
    app: AppState,
    right: Right,
    topic: Path<Str>,
    params: Params,
    body: Bytes,
) -> ApiResult {
    let spec = read_spec(&body, &topic, "invalid handler json")?;
    match deploy::handler::define(&app.tasks, None, spec, &right, params.is_dry_run()).await {
        Ok(_) if params.is_dry_run() => Ok(no_content()),
        Ok(handler) => Ok(changed_handler(&app, &handler)),
        // The original responds with 500.
        Err(DeployError::Member(CommandError::HandlerExists { id, .. })) => {
            Err(ApiError::failed(format!(
                "failed to create handler: cannot register handler, handler with ID {id:?} already \
                 exists"
            )))
        }
        Err(error) => Err(error.into()),
    }
}

async fn put_handler(app: AppState, right: Right, path: InTopic, body: Bytes) -> ApiResult {
    let old = find_handler(&app, &path).await?;
    replace(&app, &right, &old, read_spec(&body, &old.topic, "failed to unmarshal JSON")?).await
}

/// Applies an RFC 6902 patch to `{id, topic, kind, options, match}`.
async fn patch_handler(app: AppState, right: Right, path: InTopic, body: Bytes) -> ApiResult {
    let old = find_handler(&app, &path).await?;
    if old.has_secrets() {
        // A patch could copy a secret to an option that is shown.
        return Err(ApiError::bad(
            "cannot patch a handler that has secrets: edit its file or resource instead",
        ));
    }
    if let Some(field) = later_field(&app, &old).await? {
        return Err(ApiError::bad(format!(
            "cannot patch the handler: this release does not support its {field:?} field; \
             patch it on an upgraded member, or replace it"
        )));
    }
    // The response shows the options, even if the patch changes nothing.
    audit::record_read([key_of(&old)]);
    let patch = parse_json(&body).map_err(|e| ApiError::bad(format!("invalid patch json: {e}")))?;
    let new = patched(
        json!(HandlerSpec {
            privileged: false,
            modified_by: String::new(),
            owner: Owner::Api,
            ..old.clone()
        }),
        patch,
    )
    .map_err(|e| ApiError::bad(format!("failed to apply patch: {e}")))?;
    let new = HandlerSpec::from_json(new.to_string().as_bytes())
        .map_err(|e| ApiError::bad(format!("failed to unmarshal patched json: {e}")))?;
    if new.topic != old.topic {
        return Err(ApiError::bad("failed to update handler: cannot change topic in update"));
    }
    replace(&app, &right.and(old.privileged), &old, new).await
}

/// Returns a field that a later release has stored in a handler, and that `spec` therefore lacks.
async fn later_field(app: &App, spec: &HandlerSpec) -> ApiResult<Option<String>> {
    let key = key_of(spec);
    let stored = app.member.look(move |member| member.registers().value(&key).cloned()).await?;
    let stored: Map<String, Json> =
        stored.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
    let known = json!(spec);
    Ok(stored.into_iter().map(|(field, _)| field).find(|field| known.get(field).is_none()))
}

/// Applies a JSON patch, and checks the limits after each operation: a `copy` can double the size.
fn patched(mut document: Json, patch: Vec<Map<String, Json>>) -> anyhow::Result<Json> {
    anyhow::ensure!(
        patch.len() <= MAX_OPERATIONS,
        "the patch has more than {MAX_OPERATIONS} operations"
    );
    for operation in patch {
        json_patch::patch(&mut document, &[serde_json::from_value(operation.into())?])?;
        let text = document.to_string();
        if text.len() > MAX_SPEC_BYTES {
            anyhow::bail!("the handler is larger than {MAX_SPEC_BYTES} bytes");
        }
        // Parsing rejects deep nesting before the next `copy` can double the depth.
        document = serde_json::from_str(&text)?;
    }
    Ok(document)
}

/// Succeeds even if the handler does not exist.
async fn delete_handler(app: AppState, right: Right, Path((topic, handler)): InTopic) -> ApiResult {
    deploy::handler::delete(&app.tasks, HandlerName { topic, handler }, &right).await?;
    Ok(no_content())
}

/// Reads a handler. The topic in the path overrides the one in the body.
fn read_spec(body: &[u8], topic: &str, context: &str) -> ApiResult<HandlerSpec> {
    let spec = HandlerSpec::from_json(model::without_byte_order_mark(body));
    let spec = spec.map_err(|e| ApiError::bad(format!("{context}: {e}")))?;
    check_keys(&read(body)?, &HandlerSpec::KEYS)?;
    Ok(HandlerSpec { topic: topic.to_owned(), ..spec })
}

async fn replace(app: &App, right: &ExecRight, old: &HandlerSpec, new: HandlerSpec) -> ApiResult {
    let handler = deploy::handler::define(&app.tasks, Some(old), new, right, false).await?;
    Ok(changed_handler(app, &handler))
}

/// Responds with a handler and its notes.
fn changed_handler(app: &App, handler: &Handler) -> Response {
    let finding = missing_section(&app.services.sections(), handler.action());
    let advice = handler.advice();
    let notes = finding.map(|finding| finding.to_string()).into_iter().chain(advice);
    with_notes(ok(&handler_json(handler.spec())), notes)
}

fn pattern(params: &Params) -> ApiResult<Glob> {
    Glob::parse(params.get("pattern")).map_err(|e| ApiError::bad(format!("invalid pattern: {e}")))
}

fn min_level(params: &Params) -> ApiResult<Level> {
    Level::parse_min(params.get("min-level")).map_err(ApiError::bad)
}

fn topic_json(topic: &TopicStatus) -> Json {
    let path = format!("/alerts/topics/{}", topic.id);
    json!({
        "link": Link::to(&path),
        "id": topic.id,
        "level": topic.level.to_string(),
        "collected": topic.collected,
        "events-link": Link::with_rel("events", format_args!("{path}/events")),
        "handlers-link": Link::with_rel("handlers", format_args!("{path}/handlers")),
    })
}

fn event_json(topic: &str, id: &str, state: &EventState) -> Json {
    json!({
        "link": Link::to(format_args!("/alerts/topics/{topic}/events/{id}")),
        "id": id,
        "state": {
            "message": &*state.message,
            "details": &*state.details,
            "time": state.time.to_string(),
            "duration": state.duration.to_go_string(),
            "level": state.level.to_string(),
        },
    })
}

fn handler_json(spec: &HandlerSpec) -> Json {
    let mut shown = json!({
        "link": Link::to(format_args!("/alerts/topics/{}/handlers/{}", spec.topic, spec.id)),
        "id": spec.id,
        "kind": spec.kind,
        "options": spec.public_options(),
        "match": spec.matching,
        "modified-by": spec.modified_by,
    });
    if let Some(notify) = &spec.notify {
        shown["notify"] = notify.clone().into();
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copies_of_a_patch_nest_a_handler_only_so_deep() {
        let mut patch = vec![json!({"op": "add", "path": "/options/x", "value": [[]]})];
        patch.extend((1..10).map(|n| {
            let innermost = "/0".repeat((1 << n) - 1);
            json!({"op": "copy", "from": "/options/x", "path": format!("/options/x{innermost}/-")})
        }));
        let patch = serde_json::from_value(patch.into()).expect("operations");
        let refused = patched(json!({"options": {}}), patch).expect_err("too deep").to_string();
        assert!(refused.contains("recursion limit"), "{refused}");
    }
}
