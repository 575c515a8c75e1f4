//! `/alerts/topics`: topics, their events, their handlers. Shared by the cluster: any member answers.

use std::fmt::Display;
use std::sync::Arc;

use alert::handler::Action;
use alert::{EventState, Glob, HandlerSpec, Level, MAX_SPEC_BYTES, TopicStatus};
use axum::body::Bytes;
use axum::extract::{Extension, OriginalUri, Path, State};
use axum::http::{StatusCode, Uri};
use member::{Command, CommandError};
use model::{Duration, Time};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::answer::{Refusal, Reply, no_content, ok, with_notes};
use super::cluster::refused;
use super::lists::{is_dry_run, query_of};
use super::tasks::check_keys;
use crate::app::App;
use crate::auth::host::HostRight;
use crate::link::Link;
use crate::tasks::findings::missing_section;
use crate::text_file::without_mark;

/// Most operations in a patch of a handler.
const MAX_OPERATIONS: usize = 100;

/// What a path below `/alerts/topics/` names.
enum Place<'a> {
    Topic(&'a str),
    Events(&'a str),
    Event(&'a str, &'a str),
    Handlers(&'a str),
    Handler(&'a str, &'a str),
}

fn place(path: &str) -> Result<Place<'_>, Refusal> {
    let mut parts = path.splitn(3, '/');
    let topic = parts.next().unwrap_or_default();
    if topic.is_empty() {
        return Err(Refusal::bad("must specify topic id on path"));
    }
    match (parts.next(), parts.next()) {
        (None | Some(""), None) => Ok(Place::Topic(topic)),
        (Some("events"), None | Some("")) => Ok(Place::Events(topic)),
        (Some("events"), Some(event)) => Ok(Place::Event(topic, event)),
        (Some("handlers"), None | Some("")) => Ok(Place::Handlers(topic)),
        (Some("handlers"), Some(handler)) => Ok(Place::Handler(topic, handler)),
        _ => Err(Refusal::missing("Not Found")),
    }
}

/// `GET /alerts/topics`
pub(crate) async fn list(State(app): State<Arc<App>>, OriginalUri(uri): OriginalUri) -> Reply {
    let query = query_of(&uri);
    let pattern = pattern(&query)?;
    let min = min_level(&query)?;
    let look = move |m: &member::Member| m.topics().list(&pattern, min).collect::<Vec<_>>();
    let topics = app.member.look_durable(look).await.map_err(refused)?;
    let topics: Vec<Json> = topics.iter().map(topic_json).collect();
    Ok(ok(&json!({"link": Link::verbatim(uri.to_string()), "topics": topics})))
}

/// `GET` below `/alerts/topics/`
pub(crate) async fn get(
    State(app): State<Arc<App>>,
    Path(path): Path<String>,
    OriginalUri(uri): OriginalUri,
) -> Reply {
    match place(&path)? {
        Place::Topic(id) => {
            let topic: String = id.to_owned();
            let look = move |m: &member::Member| m.topics().topic(&topic);
            let found = app.member.look_durable(look).await.map_err(refused)?;
            let unknown = || Refusal::missing(format!("unknown topic: {id:?}"));
            Ok(ok(&topic_json(&found.ok_or_else(unknown)?)))
        }
        Place::Events(id) => events(&app, id, &uri).await,
        Place::Event(id, event) => {
            let (topic, wanted) = (id.to_owned(), event.to_owned());
            let look = move |m: &member::Member| m.topics().event(&topic, &wanted);
            let found = app.member.look_durable(look).await.map_err(refused)?;
            let unknown = || Refusal::missing(format!("unknown event {event:?} in topic {id:?}"));
            Ok(ok(&event_json(id, event, &found.ok_or_else(unknown)?)))
        }
        Place::Handlers(id) => handlers(&app, id, &uri).await,
        Place::Handler(topic, id) => Ok(ok(&handler_json(&*handler(&app, topic, id).await?))),
    }
}

async fn events(app: &App, id: &str, uri: &Uri) -> Reply {
    let min = min_level(&query_of(uri))?;
    let topic = id.to_owned();
    let look = move |m: &member::Member| m.topics().events(&topic, min);
    let events = app.member.look_durable(look).await.map_err(refused)?;
    let unknown = || Refusal::failed(format!("failed to get topic events: unknown topic {id:?}"));
    let events = events.ok_or_else(unknown)?;
    let events: Vec<Json> =
        events.iter().map(|(event, state)| event_json(id, event, state)).collect();
    let link = Link::verbatim(uri.path().to_owned());
    Ok(ok(&json!({"link": link, "topic": id, "events": events})))
}

async fn handlers(app: &App, id: &str, uri: &Uri) -> Reply {
    let pattern = pattern(&query_of(uri))?;
    let topic = id.to_owned();
    let specs = app.member.look(move |m| specs_of(m, &topic)).await?;
    let shown: Vec<Json> =
        specs.iter().filter(|s| pattern.matches(&s.id)).map(|s| handler_json(s)).collect();
    Ok(ok(&json!({"link": Link::verbatim(uri.to_string()), "topic": id, "handlers": shown})))
}

async fn handler(app: &App, topic: &str, id: &str) -> Result<Arc<HandlerSpec>, Refusal> {
    let wanted = topic.to_owned();
    let specs = app.member.look(move |m| specs_of(m, &wanted)).await?;
    let found = specs.into_iter().find(|s| s.id == id);
    found.ok_or_else(|| Refusal::missing(format!("unknown handler: {id:?}")))
}

/// The handlers of a topic as they were defined, by id; those in scripts are not among them.
fn specs_of(member: &member::Member, topic: &str) -> Vec<Arc<HandlerSpec>> {
    let of_topic =
        |key: &rpc::SpecKey| matches!(key, rpc::SpecKey::Handler { topic: t, .. } if &**t == topic);
    member
        .specs()
        .iter()
        .filter(|(key, _)| of_topic(key))
        .filter_map(|(_, state)| state.value.as_ref())
        .filter_map(|json| HandlerSpec::from_json(json.as_bytes()).ok())
        .map(Arc::new)
        .collect()
}

/// `POST /alerts/topics/T/handlers`
pub(crate) async fn post(
    State(app): State<Arc<App>>,
    Extension(right): Extension<HostRight>,
    Path(path): Path<String>,
    OriginalUri(uri): OriginalUri,
    body: Bytes,
) -> Reply {
    let Place::Handlers(topic) = place(&path)? else {
        return Err(Refusal::missing("Not Found"));
    };
    let spec = spec(&body, topic, "invalid handler json")?;
    let doing = "failed to create handler";
    if is_dry_run(&uri) {
        check(&right, spec, doing)?;
        return Ok(no_content());
    }
    save(&app, &right, spec, true, doing).await
}

/// The state of an event as `GET` shows it.
#[derive(Deserialize)]
struct GivenState {
    #[serde(default)]
    message: String,
    #[serde(default)]
    details: String,
    time: String,
    #[serde(default)]
    duration: String,
    level: Level,
}

/// `PUT /alerts/topics/T/events/E`: what another Kapacitor knew. No handler is told, and what is known
/// of a later time stays.
async fn put_event(app: &App, topic: &str, id: &str, body: &[u8]) -> Reply {
    let wrong = |what: &dyn Display| Refusal::bad(format!("invalid state of an event: {what}"));
    let given: GivenState = serde_json::from_slice(body).map_err(|e| wrong(&e))?;
    let time: Time = given.time.parse().map_err(|_| wrong(&"time is not RFC 3339"))?;
    let duration = match given.duration.as_str() {
        "" => Duration(0),
        text => Duration::parse_go(text).ok_or_else(|| wrong(&"duration is none, such as 5m0s"))?,
    };
    let (message, details) = (given.message.into(), given.details.into());
    let state = EventState { message, details, time, duration, level: given.level };
    let (of, wanted) = (topic.to_owned(), id.to_owned());
    let known = app.member.look(move |m: &member::Member| m.topics().event(&of, &wanted)).await?;
    if known.is_none_or(|known| known.time < time) {
        let (topic, id) = (topic.into(), id.into());
        app.member.tell(member::Input::RestoreState { topic, id, state });
        app.member.command(Command::Barrier).await.map_err(refused)?;
    }
    Ok(no_content())
}

/// `PUT /alerts/topics/T/handlers/H` and `PUT /alerts/topics/T/events/E`
pub(crate) async fn put(
    State(app): State<Arc<App>>,
    Extension(right): Extension<HostRight>,
    Path(path): Path<String>,
    body: Bytes,
) -> Reply {
    let (topic, id) = match place(&path)? {
        Place::Handler(topic, id) => (topic, id),
        Place::Event(topic, id) => return put_event(&app, topic, id, &body).await,
        _ => return Err(Refusal::missing("Not Found")),
    };
    handler(&app, topic, id).await?;
    replace(&app, &right, id, spec(&body, topic, "failed to unmarshal JSON")?).await
}

/// `PATCH /alerts/topics/T/handlers/H`: RFC 6902 on `{id, topic, kind, options, match}`.
pub(crate) async fn patch(
    State(app): State<Arc<App>>,
    Extension(right): Extension<HostRight>,
    Path(path): Path<String>,
    body: Bytes,
) -> Reply {
    let Place::Handler(topic, id) = place(&path)? else {
        return Err(Refusal::missing("Not Found"));
    };
    let old = handler(&app, topic, id).await?;
    let patch: Vec<Map<String, Json>> = serde_json::from_slice(&body)
        .map_err(|e| Refusal::bad(format!("invalid patch json: {e}")))?;
    let shown = HandlerSpec { privileged: false, ..(*old).clone() };
    let new = patched(json!(shown), patch)
        .map_err(|e| Refusal::bad(format!("failed to apply patch: {e}")))?;
    let spec = HandlerSpec::from_json(new.to_string().as_bytes())
        .map_err(|e| Refusal::failed(format!("failed to unmarshal patched json: {e}")))?;
    if spec.topic != topic {
        let text = "failed to update handler: cannot change topic in update";
        return Err(Refusal::failed(text));
    }
    replace(&app, &right.and(old.privileged), id, spec).await
}

/// Applies the operations of a JSON patch. Each copy may double the document.
fn patched(mut document: Json, patch: Vec<Map<String, Json>>) -> Result<Json, String> {
    if patch.len() > MAX_OPERATIONS {
        return Err(format!("it has more than {MAX_OPERATIONS} operations"));
    }
    for operation in patch {
        let operation = serde_json::from_value(operation.into()).map_err(|e| e.to_string())?;
        json_patch::patch(&mut document, &[operation]).map_err(|e| e.to_string())?;
        let text = document.to_string();
        if text.len() > MAX_SPEC_BYTES {
            return Err(format!("the handler has more than {MAX_SPEC_BYTES} bytes"));
        }
        // Reading refuses what is nested too deep, before the next copy can double that.
        document = serde_json::from_str(&text).map_err(|e| e.to_string())?;
    }
    Ok(document)
}

/// `DELETE` of a topic or a handler; what does not exist is deleted already.
pub(crate) async fn delete(State(app): State<Arc<App>>, Path(path): Path<String>) -> Reply {
    let command = match place(&path)? {
        Place::Topic(topic) => Command::DeleteTopic { topic: topic.into() },
        Place::Handler(topic, id) => Command::DeleteHandler { topic: topic.into(), id: id.into() },
        _ => return Err(Refusal::missing("Not Found")),
    };
    app.member.command(command).await.map_err(refused)?;
    Ok(no_content())
}

fn spec(body: &[u8], topic: &str, wrong: &str) -> Result<HandlerSpec, Refusal> {
    let spec = HandlerSpec::from_json(without_mark(body));
    let mut spec = spec.map_err(|e| Refusal::bad(format!("{wrong}: {e}")))?;
    check_keys(body, &HandlerSpec::KEYS)?;
    // The path says which topic it is, whatever the body says.
    topic.clone_into(&mut spec.topic);
    Ok(spec)
}

async fn replace(app: &App, right: &HostRight, old_id: &str, spec: HandlerSpec) -> Reply {
    let (topic, renamed) = (spec.topic.clone(), spec.id != old_id);
    let reply = save(app, right, spec, renamed, "failed to update handler").await?;
    if renamed {
        let command = Command::DeleteHandler { topic: topic.as_str().into(), id: old_id.into() };
        app.member.command(command).await.map_err(refused)?;
    }
    Ok(reply)
}

/// Checked before it is offered to the cluster: the text says what is wrong with it.
fn check(
    right: &HostRight,
    mut spec: HandlerSpec,
    doing: &str,
) -> Result<Arc<HandlerSpec>, Refusal> {
    spec.privileged = right.is_full;
    spec.validate().map_err(|e| Refusal::bad(format!("invalid handler spec: {e}")))?;
    let spec = Arc::new(spec);
    let handler = alert::Handler::compile(spec.clone());
    let handler = handler.map_err(|e| Refusal::failed(format!("{doing}: {e}")))?;
    let permitted = right.check(right.needed_by(handler.action()));
    permitted.map_err(|why| Refusal::new(StatusCode::FORBIDDEN, why))?;
    Ok(spec)
}

async fn save(app: &App, right: &HostRight, spec: HandlerSpec, create: bool, doing: &str) -> Reply {
    let spec = check(right, spec, doing)?;
    let command = Command::PutHandler { spec: spec.clone(), create, file: None };
    match app.member.command(command).await {
        Ok(_) => {
            let action = Action::parse(&spec.kind, &spec.options).ok();
            let finding = action.and_then(|it| missing_section(&app.services.sections(), &it));
            Ok(with_notes(ok(&handler_json(&spec)), finding.map(|it| it.to_string())))
        }
        Err(CommandError::HandlerExists { id, .. }) => Err(Refusal::failed(format!(
            "{doing}: cannot register handler, handler with ID {:?} already exists",
            &*id
        ))),
        Err(error) => Err(refused(error)),
    }
}

fn pattern(query: &[(String, String)]) -> Result<Glob, Refusal> {
    let pattern = query.iter().find(|(k, _)| k == "pattern").map_or("", |(_, v)| v);
    Glob::parse(pattern).map_err(|e| Refusal::bad(format!("invalid pattern: {e}")))
}

fn min_level(query: &[(String, String)]) -> Result<Level, Refusal> {
    let text = query.iter().find(|(k, _)| k == "min-level").map_or("", |(_, v)| v);
    Level::parse_min(text).map_err(|e| Refusal::bad(e.to_string()))
}

fn topic_json(topic: &TopicStatus) -> Json {
    let path = format!("/alerts/topics/{}", topic.id);
    json!({
        "link": Link::to(&path),
        "id": &*topic.id,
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
    json!({
        "link": Link::to(format_args!("/alerts/topics/{}/handlers/{}", spec.topic, spec.id)),
        "id": spec.id,
        "kind": spec.kind,
        "options": spec.options,
        "match": spec.matching,
    })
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
        let refused = patched(json!({"options": {}}), patch).expect_err("too deep");
        assert!(refused.contains("recursion limit"), "{refused}");
    }
}
