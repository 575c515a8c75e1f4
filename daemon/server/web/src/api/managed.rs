//! `/managed`: the definitions that a controller keeps up to date. [`client::managed`] describes
//! the requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{AnonymousTopic, HandlerSpec, Level};
use app::status::problems::{Problem, Problems, RECEIVER, SECTION, TASK_FAILS};
use axum::Extension;
use axum::body::Bytes;
use axum::http::StatusCode;
use client::managed::{DefinitionKey, DefinitionKind, Fault, ManagedChange, ManagedState};
use member::Member;
use platform::access::auth::permissions::Caller;
use receiver::{Action, Sections};
use rules::deploy;
use rules::inspect::findings::missing_section;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::AppState;
use super::request::{parse_json, refuse_dry_run};
use super::response::{ApiError, ApiResult, ok, raw};

#[derive(Serialize)]
struct Inventory {
    managed: Vec<ManagedState>,
    /// Always true. It tells this member from one that would drop the overrides of a task.
    #[serde(rename = "takes-overrides")]
    takes_overrides: bool,
    /// Always true, for the same purpose.
    #[serde(rename = "takes-inhibitions")]
    takes_inhibitions: bool,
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
    let look = |member: &Member| (handlers(member), inline_handlers(member), count_firing(member));
    let (handlers, inline, firing) = app.member.look(look).await?;
    let look = |member: &Member| member.inhibition_rules().rules().cloned().collect::<Vec<_>>();
    let rules = app.member.look(look).await?;
    let mut managed = deploy::managed::states(&app.tasks);
    let sections = app.services.sections();
    managed.extend(handlers.iter().filter_map(|json| handler_state(json, &sections)));
    managed.extend(rules.into_iter().filter_map(inhibition_state));
    let mut by_subject = BTreeMap::<String, Vec<Problem>>::new();
    // Problems with sections lag behind changes by up to a minute, so they are left out. The states
    // above were checked against the current sections.
    for problem in problems.own().into_iter().filter(|problem| problem.kind != SECTION) {
        let task = inline.get(&problem.subject).cloned();
        by_subject
            .entry(task.unwrap_or_else(|| problem.subject.clone()))
            .or_default()
            .push(problem);
    }
    for state in &mut managed {
        let DefinitionKey { kind, id, topic } = &state.key;
        let (subject, firing) = match kind {
            DefinitionKind::Template | DefinitionKind::Inhibition => continue,
            DefinitionKind::Task => (format!("task {id}"), firing.by_task.get(id)),
            DefinitionKind::Handler => {
                (format!("handler {id} of topic {topic}"), firing.by_topic.get(topic))
            }
        };
        state.firing = firing.copied().unwrap_or(0);
        if state.fault.is_none()
            && let Some(problems) = by_subject.get(&subject)
        {
            let problem =
                problems.iter().find(|problem| fault_of(problem).is_some()).unwrap_or(&problems[0]);
            state.fault = fault_of(problem);
            state.error.clone_from(&problem.text);
        }
    }
    let body =
        serde_json::to_vec(&Inventory { managed, takes_overrides: true, takes_inhibitions: true })
            .map_err(ApiError::failed)?;
    Ok(raw(StatusCode::OK, body))
}

/// Returns `None` for a handler that is not managed.
fn handler_state(json: &str, sections: &Sections) -> Option<ManagedState> {
    let spec = HandlerSpec::from_json(json.as_bytes()).ok()?;
    let key = DefinitionKey {
        kind: DefinitionKind::Handler,
        id: spec.id.clone(),
        topic: spec.topic.clone(),
    };
    let mut state = ManagedState::new(key, spec.owner.management()?.revision.clone());
    let action = Action::parse(&spec.kind, &spec.options).ok();
    if let Some(finding) = action.and_then(|action| missing_section(sections, &action)) {
        state.fault = Some(Fault::NotConfigured);
        state.error = spec.redact(&finding.to_string());
    }
    Some(state)
}

/// Returns `None` for a rule that is not managed.
fn inhibition_state(rule: notify::InhibitionRule) -> Option<ManagedState> {
    let revision = rule.owner.management()?.revision.clone();
    let key = DefinitionKey { kind: DefinitionKind::Inhibition, id: rule.id, topic: String::new() };
    Some(ManagedState::new(key, revision))
}

/// Returns `None` for problems in spite of which a definition works, such as a gap.
fn fault_of(problem: &Problem) -> Option<Fault> {
    match &*problem.kind {
        RECEIVER => Some(Fault::CannotDeliver),
        TASK_FAILS => Some(Fault::Failing),
        _ => None,
    }
}

fn handlers(member: &Member) -> Vec<model::Str> {
    member.registers().handlers().cloned().collect()
}

/// The handlers that the scripts have now, each with its task, as the subjects of problems.
fn inline_handlers(member: &Member) -> BTreeMap<String, String> {
    let subjects = member.deliveries().filter_map(|(name, _)| {
        let task = AnonymousTopic::task_of(&name.topic)?;
        member.handlers_of(&name.topic).find(|handler| handler.name().handler == name.handler)?;
        Some((format!("handler {} of topic {}", name.handler, name.topic), format!("task {task}")))
    });
    subjects.collect()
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
    // The definitions come from the users of the controller, so the controller's own permission
    // `exec` does not count.
    let right = app.exec_right.for_caller(&caller, true);
    // The text of the error could quote a secret.
    let invalid = |e: serde_json::Error| {
        ApiError::bad(format!("invalid changes at line {}, column {}", e.line(), e.column()))
    };
    refuse_dry_run(&body)?;
    let Changes { changes } = parse_json(&body).map_err(invalid)?;
    let rejections = deploy::managed::apply_changes(&app.tasks, changes, &right).await?;
    Ok(ok(&json!({"rejections": rejections})))
}
