//! Turns the files of a folder into a plan, and describes that plan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{HandlerName, HandlerSpec, Owner};
use client::apply::{Applied, ApplyRequest, Change, Comparison, Rule};
use dataplane::definition::{TaskDefinition, TaskStatus};
use receiver::Action;

use super::{diff, render};
use crate::deploy::folder::{Errors, Folder};
use crate::deploy::plan::Plan;
use crate::inspect::findings::missing_section;
use crate::tasks::commit::Edit;

pub(super) struct FolderPlan<'a> {
    pub(super) plan: Plan<'a>,
    pub(super) request: &'a ApplyRequest,
    /// The handlers of the cluster that the plan neither changes nor deletes.
    pub(super) unchanged_handlers: BTreeMap<HandlerName, HandlerSpec>,
}

impl FolderPlan<'_> {
    pub(super) fn add_tasks(&mut self, files: &Folder, applied: &mut Applied, errors: &mut Errors) {
        let tasks = self.plan.tasks;
        files.plan_tasks(
            &mut self.plan,
            |name, owner| prunes(self.request, name, owner, applied),
            errors,
        );
        for edit in &self.plan.edits {
            let task = |id| tasks.task(id).map(|(old, _)| render::task(&old));
            let template = |id| tasks.template(id).map(|old| render::template(&old));
            let (before, after) = match edit {
                Edit::PutTask(new) => (task(&new.id), Some(render::task(new))),
                Edit::DeleteTask(id) => (task(id), None),
                Edit::PutTemplate(new) => (template(&new.id), Some(render::template(new))),
                Edit::DeleteTemplate(id) => (template(id), None),
            };
            applied.changes.push(Change { name: edit.key().to_string(), before, after });
        }
    }

    pub(super) fn add_handlers(
        &mut self,
        files: &Folder,
        applied: &mut Applied,
        errors: &mut Errors,
    ) {
        let title =
            |name: &HandlerName| format!("handler {} of topic {}", name.handler, name.topic);
        let sections = self.plan.tasks.runner.services().sections();
        for (name, (file, (spec, _))) in &files.handlers.by_id {
            let old = self.unchanged_handlers.get(name);
            let planned = self.plan.define_handler(old, spec.clone(), None);
            let Some(Some(handler)) = errors.check(file, planned) else { continue };
            let new = handler.spec();
            let before = old.map(|old| diff::render(old, None, Some(new)));
            let after = Some(diff::render(new, old, None));
            applied.changes.push(Change { name: title(name), before, after });
            let finding = missing_section(&sections, handler.action());
            let finding = finding.map(|finding| new.redact(&finding.to_string()));
            let notes = finding.into_iter().chain(handler.advice());
            applied.notes.extend(notes.map(|note| format!("{}: {note}", title(name))));
            self.unchanged_handlers.remove(name);
        }
        self.unchanged_handlers.retain(|name, old| {
            let is_pruned = files.handlers.lacks(name)
                && prunes(self.request, &title(name), &old.owner, applied);
            if is_pruned {
                errors
                    .check(&title(name), self.plan.delete_handler(name.clone(), Some(&old.owner)));
                let before = Some(diff::render(old, None, None));
                applied.changes.push(Change { name: title(name), before, after: None });
            }
            !is_pruned
        });
    }

    /// The tasks that are neither changed nor deleted.
    pub(super) fn unchanged_tasks(&self) -> Vec<Arc<TaskDefinition>> {
        let edited: BTreeSet<_> = self.plan.edits.iter().map(Edit::key).collect();
        self.plan.tasks.select(|task, _| !edited.contains(&rpc::RegisterKey::task(&task.id)))
    }

    pub(super) fn changed_handlers(&self) -> impl Iterator<Item = &HandlerSpec> {
        self.plan.handlers.iter().map(|planned| &**planned.handler.spec())
    }

    /// All handlers as they will be.
    pub(super) fn all_handlers(&self) -> impl Iterator<Item = &HandlerSpec> {
        self.changed_handlers().chain(self.unchanged_handlers.values())
    }

    pub(super) fn comparison(&self) -> Comparison {
        let public = |spec: &HandlerSpec| HandlerSpec {
            options: spec.public_options().as_object().cloned().unwrap_or_default(),
            secrets: Vec::new(),
            ..spec.clone()
        };
        let handlers = self.all_handlers().map(public).collect();
        Comparison { tasks: self.affected_rules(), handlers }
    }

    /// The tasks that will run differently or have other handlers, before and after.
    fn affected_rules(&self) -> BTreeMap<String, [Option<Rule>; 2]> {
        let tasks = self.plan.tasks;
        let rule = |task: &TaskDefinition| {
            (task.status == TaskStatus::Enabled).then(|| Rule {
                script: task.script.clone(),
                vars: task.vars.clone(),
                overrides: task.overrides.clone(),
                dbrps: task.dbrps.to_vec(),
            })
        };
        let versions = |edit: &Edit| {
            let (id, after) = match edit {
                Edit::PutTask(task) => (&task.id, rule(task)),
                Edit::DeleteTask(id) => (id, None),
                _ => return None,
            };
            let before = tasks.task(id).and_then(|(task, _)| rule(&task));
            (before != after).then(|| (id.clone(), [before, after]))
        };
        let topics = self.affected_topics();
        let sends_there = |task: &Arc<TaskDefinition>| {
            let has_topic =
                |plan: engine::Plan| plan.topics().any(|topic| topics.contains(&**topic));
            // A `Rule` lacks the prefix that a namespace puts before its topics.
            let is_candidate = !topics.is_empty() && task.prefix().is_empty();
            is_candidate && tasks.runner.plan(task).is_ok_and(has_topic)
        };
        let senders = tasks.enabled().filter(sends_there);
        let mut rules: BTreeMap<_, _> =
            senders.map(|task| (task.id.clone(), [rule(&task), rule(&task)])).collect();
        rules.extend(self.plan.edits.iter().filter_map(versions));
        rules
    }

    /// The topics whose handlers change, and those that pass their events on to one of them.
    fn affected_topics(&self) -> BTreeSet<&str> {
        let mut open: Vec<&str> = self.changed_handlers().map(|spec| &*spec.topic).collect();
        open.extend(self.plan.deleted_handlers.iter().map(|name| &*name.topic));
        let mut affected = BTreeSet::new();
        while let Some(topic) = open.pop() {
            if affected.insert(topic) {
                let unchanged = self.unchanged_handlers.values();
                let feeding = unchanged.filter(|spec| passes_on_to(spec, topic));
                open.extend(feeding.map(|spec| &*spec.topic));
            }
        }
        affected
    }
}

/// True if a definition without a file is to be deleted. Without `-prune`, a definition of this set
/// gets a note instead.
pub(super) fn prunes(
    request: &ApplyRequest,
    name: &str,
    owner: &Owner,
    applied: &mut Applied,
) -> bool {
    let is_own = matches!(owner, Owner::Set(set) if *set == request.set);
    if is_own && !request.prune {
        applied
            .notes
            .push(format!("{name} is no longer in the directory: use -prune to delete it"));
    }
    is_own && request.prune
}

fn passes_on_to(spec: &HandlerSpec, topic: &str) -> bool {
    Action::parse(&spec.kind, &spec.options).is_ok_and(|action| action.targets().contains(&topic))
}
