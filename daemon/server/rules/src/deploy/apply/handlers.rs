//! Plans and makes the changes of topic handlers for a folder.

mod diff;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::HandlerSpec;
use client::folder::{describe_error, hide_options};
use dataplane::definition::{TaskError, TaskResult};
use dataplane::runner::Runner;
use member::{Command, Member};
use notify::Handler;
use receiver::Action;
use rpc::{SpecKey, SpecState};

use super::report::{Files, Report};
use super::scope::{Origin, Scope, check_size};
use crate::inspect::findings::missing_section;

/// A topic, and the id of a handler in it.
type HandlerId = (String, String);

/// A handler that the cluster has.
struct Existing {
    spec: HandlerSpec,
    is_loaded: bool,
}

impl Existing {
    fn from_state(state: &SpecState) -> Option<Self> {
        let spec = HandlerSpec::from_json(state.value.as_ref()?.as_bytes()).ok()?;
        Some(Self {
            spec,
            is_loaded: state.history.first().is_some_and(|write| write.file.is_some()),
        })
    }

    fn origin(&self) -> Origin<'_> {
        Origin::new(self.is_loaded, self.spec.managed.is_some(), &self.spec.set)
    }
}

#[derive(Default)]
pub(super) struct HandlerPlan {
    pub(super) puts: Vec<Arc<HandlerSpec>>,
    pub(super) unchanged: Vec<Arc<HandlerSpec>>,
    deletions: Vec<HandlerId>,
}

impl HandlerPlan {
    pub(super) async fn new(
        runner: &Runner,
        files: &Files<HandlerId, (HandlerSpec, u64)>,
        scope: Scope<'_>,
        report: &mut Report,
    ) -> TaskResult<Self> {
        let mut existing = existing(runner).await?;
        let mut plan = Self::default();
        let sections = runner.services().sections();
        for (id, (file, (spec, _))) in files {
            let old = existing.get(id);
            let Some(Some(handler)) = report.check(file, build(spec, old, scope)) else { continue };
            let new = handler.spec();
            let old = old.map(|old| &old.spec);
            let before = old.map(|old| diff::render(old, None, Some(new)));
            report.change(name(id), before, Some(diff::render(new, old, None)));
            if let Some(finding) = missing_section(&sections, handler.action()) {
                report.note(format!("{}: {}", name(id), new.redact(&finding.to_string())));
            }
            if let Some(advice) = handler.advice() {
                report.note(format!("{}: {advice}", name(id)));
            }
            plan.puts.push(new.clone());
            existing.remove(id);
        }
        for (id, old) in existing.iter().filter(|(id, _)| !files.contains_key(id)) {
            if scope.prunes(&name(id), old.origin(), report) {
                report.change(name(id), Some(diff::render(&old.spec, None, None)), None);
                plan.deletions.push(id.clone());
            }
        }
        existing.retain(|id, _| !plan.deletions.contains(id));
        plan.unchanged = existing.into_values().map(|old| Arc::new(old.spec)).collect();
        Ok(plan)
    }

    /// The topics whose handlers change, and those that pass their events on to one of them.
    pub(super) fn affected_topics(&self) -> BTreeSet<&str> {
        let mut open: Vec<&str> = self.puts.iter().map(|spec| &*spec.topic).collect();
        open.extend(self.deletions.iter().map(|(topic, _)| &**topic));
        let mut affected = BTreeSet::new();
        while let Some(topic) = open.pop() {
            if affected.insert(topic) {
                let feeding = self.unchanged.iter().filter(|spec| passes_on_to(spec, topic));
                open.extend(feeding.map(|spec| &*spec.topic));
            }
        }
        affected
    }

    /// All handlers as they will be, with their secrets hidden.
    pub(super) fn public_handlers(&self) -> Vec<HandlerSpec> {
        let public = |spec: &Arc<HandlerSpec>| HandlerSpec {
            options: spec.public_options().as_object().cloned().unwrap_or_default(),
            secrets: Vec::new(),
            ..HandlerSpec::clone(spec)
        };
        self.puts.iter().chain(&self.unchanged).map(public).collect()
    }

    pub(super) async fn put(&self, runner: &Runner) -> TaskResult {
        for spec in self.puts.iter().cloned() {
            let put = Command::PutHandler { spec, create: false, file: None };
            runner.member.command(put).await?;
        }
        Ok(())
    }

    pub(super) async fn delete(self, runner: &Runner) -> TaskResult {
        for (topic, id) in self.deletions {
            let delete = Command::DeleteHandler { topic: topic.into(), id: id.into() };
            runner.member.command(delete).await?;
        }
        Ok(())
    }
}

fn passes_on_to(spec: &HandlerSpec, topic: &str) -> bool {
    let action = || Action::parse(&spec.kind, &spec.options);
    match &*spec.kind {
        "publish" => action().is_ok_and(|action| action.options.texts("topics").contains(&topic)),
        "aggregate" => action().is_ok_and(|action| action.options.text("topic") == topic),
        _ => false,
    }
}

async fn existing(runner: &Runner) -> TaskResult<BTreeMap<HandlerId, Existing>> {
    let look = |member: &Member| {
        let all = member.specs().iter().filter(|(key, _)| matches!(key, SpecKey::Handler { .. }));
        all.map(|(_, state)| state.clone()).collect::<Vec<_>>()
    };
    let states = runner
        .member
        .look(look)
        .await
        .map_err(|_| TaskError::Failed("this member is shutting down".into()))?;
    let handlers = states.iter().filter_map(Existing::from_state);
    Ok(handlers
        .map(|handler| ((handler.spec.topic.clone(), handler.spec.id.clone()), handler))
        .collect())
}

/// Checks the handler of a file. Returns `None` if it is unchanged.
fn build(
    spec: &HandlerSpec,
    old: Option<&Existing>,
    scope: Scope<'_>,
) -> anyhow::Result<Option<Handler>> {
    let new = Arc::new(HandlerSpec {
        privileged: scope.right.is_full,
        modified_by: scope.right.author.clone(),
        set: scope.set_for(old.map(|old| &*old.spec.set)),
        ..spec.clone()
    });
    if let Some(existing @ Existing { spec: old, .. }) = old {
        if old.kind == new.kind
            && old.matching == new.matching
            && old.options == new.options
            && old.notify == new.notify
            && old.set == new.set
            && old.secrets == new.secrets
        {
            return Ok(None);
        }
        scope.check_origin(existing.origin())?;
    }
    new.validate()?;
    check_size(&SpecKey::handler(&new.topic, &new.id), &new.to_json())?;
    let hidden = |error: String| anyhow::Error::msg(hide_options(&new, error));
    let handler = Handler::compile(new.clone())
        .map_err(|error| anyhow::Error::msg(describe_error(&new, &error)))?;
    scope
        .right
        .check(scope.right.needed_by(handler.action()))
        .map_err(|denied| hidden(denied.to_string()))?;
    Ok(Some(handler))
}

fn name((topic, id): &HandlerId) -> String {
    format!("handler {id} of topic {topic}")
}
