//! `/managed`: the definitions that a controller keeps up to date. [`client::managed`] describes the requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{HandlerSpec, Level};
use axum::Extension;
use axum::body::Bytes;
use axum::http::StatusCode;
use client::managed::{DefinitionKey, DefinitionKind, ManagedChange, ManagedState};
use member::{Command, Member};
use notify::{Handler, HandlerError};
use receiver::KindError;
use rpc::SpecKey;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::AppState;
use super::response::{ApiError, ApiResult, ok, raw};
use crate::access::auth::host::HostRight;
use crate::access::auth::permissions::Caller;
use crate::status::problems::Problems;
use crate::tasks::managed::{conflict, rejection};
use crate::tasks::{TaskError, TaskResult};

#[derive(Serialize)]
struct Inventory {
    managed: Vec<ManagedState>,
}

#[derive(Deserialize)]
struct Changes {
    changes: Vec<ManagedChange>,
}

/// The numbers of alerts that are not OK.
#[derive(Default)]
struct FiringCounts {
    by_task: BTreeMap<String, usize>,
    by_topic: BTreeMap<String, usize>,
}

pub(super) async fn list(app: AppState, problems: Extension<Arc<Problems>>) -> ApiResult {
    let (handlers, firing) = app.member.look(|it| (handlers(it), count_firing(it))).await?;
    let mut managed = app.tasks.managed();
    managed.extend(handlers.iter().filter_map(|json| {
        let HandlerSpec { id, topic, managed, .. } =
            HandlerSpec::from_json(json.as_bytes()).ok()?;
        Some(ManagedState {
            key: DefinitionKey { kind: DefinitionKind::Handler, id, topic },
            revision: managed?.revision,
            is_ready: true,
            error: String::new(),
            firing: 0,
            databases: Vec::new(),
            influxdb: None,
        })
    }));
    // Reversed, so that the worst problem of a subject wins.
    let problems = problems.all().into_iter().rev();
    let problems: BTreeMap<_, _> =
        problems.map(|it| (it.problem.subject, it.problem.text)).collect();
    for state in &mut managed {
        let DefinitionKey { kind, id, topic } = &state.key;
        let (subject, firing) = match kind {
            DefinitionKind::Template => continue,
            DefinitionKind::Task => (format!("task {id}"), firing.by_task.get(id)),
            DefinitionKind::Handler => {
                (format!("handler {id} of topic {topic}"), firing.by_topic.get(topic))
            }
        };
        state.firing = firing.copied().unwrap_or(0);
        if state.error.is_empty() {
            state.error = problems.get(&subject).cloned().unwrap_or_default();
        }
    }
    let body = serde_json::to_vec(&Inventory { managed }).map_err(ApiError::failed)?;
    Ok(raw(StatusCode::OK, body))
}

fn handlers(member: &Member) -> Vec<model::Str> {
    let specs = member.specs().iter().filter(|(key, _)| matches!(key, SpecKey::Handler { .. }));
    specs.filter_map(|(_, state)| state.value.clone()).collect()
}

fn count_firing(member: &Member) -> FiringCounts {
    let mut counts = FiringCounts::default();
    for alert in member.topics().alerts(Level::Info) {
        *counts.by_topic.entry(alert.topic.to_string()).or_default() += 1;
        *counts.by_task.entry(alert.origin.task.to_string()).or_default() += 1;
    }
    counts
}

pub(super) async fn change(app: AppState, caller: Extension<Caller>, body: Bytes) -> ApiResult {
    // The authors are the users of the controller, so its permission `exec` does not count.
    let right = app.host_right.of(&caller, true);
    // The text of the error could quote a secret.
    let invalid = |e: serde_json::Error| {
        ApiError::bad(format!("invalid changes at line {}, column {}", e.line(), e.column()))
    };
    let Changes { changes } = serde_json::from_slice(&body).map_err(invalid)?;
    let (handlers, others): (Vec<_>, Vec<_>) =
        changes.into_iter().partition(|change| change.key().kind == DefinitionKind::Handler);
    // Handlers come first, so that they get the first alerts of new tasks.
    let mut rejections = Vec::new();
    for change in handlers {
        let key = change.key();
        let spec_key = SpecKey::handler(&key.topic, &key.id);
        let old = app.member.look(move |member| member.specs().value(&spec_key).cloned()).await?;
        let old = old.and_then(|json| HandlerSpec::from_json(json.as_bytes()).ok());
        if old.is_some_and(|old| old.managed.is_none()) {
            rejections.push(conflict(key));
            continue;
        }
        let command = match change {
            ManagedChange::Handler(spec) => match check(spec, &right) {
                Ok(spec) => Command::PutHandler { spec, create: false, file: None },
                Err(error) => {
                    rejections.push(rejection(key, &error));
                    continue;
                }
            },
            _ => Command::DeleteHandler { topic: key.topic.into(), id: key.id.into() },
        };
        app.member.command(command).await?;
    }
    rejections.extend(app.tasks.change_managed(others, &right).await?);
    Ok(ok(&json!({"rejections": rejections})))
}

fn check(mut spec: HandlerSpec, right: &HostRight) -> TaskResult<Arc<HandlerSpec>> {
    if SpecKey::handler(&spec.topic, &spec.id).to_string().len() > member::specs::MAX_NAME_BYTES {
        return Err(TaskError::Invalid("the topic and the name are too long".into()));
    }
    spec.privileged = right.is_full;
    spec.modified_by.clone_from(&right.author);
    spec.managed.get_or_insert_default();
    let spec = Arc::new(spec);
    spec.validate().map_err(|error| TaskError::Invalid(error.to_string()))?;
    let handler = Handler::compile(spec.clone()).map_err(|error| match error {
        HandlerError::Kind(KindError::Value(_)) if spec.has_secrets() => TaskError::Invalid(
            "an option has an invalid value; the details are hidden, as they may quote a secret"
                .into(),
        ),
        error => TaskError::Invalid(error.to_string()),
    })?;
    let permitted = right.check(right.needed_by(handler.action()));
    permitted.map_err(|why| TaskError::Forbidden(spec.redact(&why)))?;
    Ok(spec)
}
