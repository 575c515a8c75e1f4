//! Plans and makes the changes of templates and tasks for a folder (`kapacitor apply`).
//!
//! Tasks are checked against the templates as they will be, so both can change together. No other
//! change happens on this member between the plan and its commit.

use std::collections::{BTreeMap, BTreeSet};

use client::apply::Rule;
use dataplane::definition::{
    TaskDefinition, TaskError, TaskRequest, TaskResult, TaskStatus, TaskTemplate, check_id,
};
use engine::Plan;
use platform::access::auth::exec_permission::HostRight;
use rpc::SpecKey;

use super::render;
use super::report::{Files, Report};
use super::scope::{Origin, Scope, check_size};
use crate::deploy::{task, template};
use crate::tasks::change_lock::Changing;
use crate::tasks::commit::Edit;
use crate::tasks::{Tasks, loaded};

pub(crate) struct TaskPlan<'a> {
    tasks: &'a Tasks,
    scope: Scope<'a>,
    loaded: BTreeSet<SpecKey>,
    /// All templates as they will be.
    templates: BTreeMap<String, TaskTemplate>,
    /// The templates that get a new script, with their files.
    rewritten: BTreeMap<String, String>,
    /// The templates whose files have errors. Their tasks would only repeat those.
    invalid: BTreeSet<String>,
    edits: Vec<Edit>,
    _changing: Changing<'a>,
}

/// Returns an empty plan, which holds up other changes until it is committed or dropped.
pub(crate) async fn begin_apply<'a>(
    tasks: &'a Tasks,
    scope: Scope<'a>,
) -> TaskResult<TaskPlan<'a>> {
    let changing = tasks.begin_change().await;
    Ok(TaskPlan {
        tasks,
        scope,
        loaded: loaded::keys(tasks.store())?,
        templates: tasks
            .templates()
            .into_iter()
            .map(|template| (template.id.clone(), template))
            .collect(),
        rewritten: BTreeMap::new(),
        invalid: BTreeSet::new(),
        edits: Vec::new(),
        _changing: changing,
    })
}

impl TaskPlan<'_> {
    pub(crate) fn plan(
        &mut self,
        templates: &Files<String, String>,
        tasks: &Files<String, TaskRequest>,
        report: &mut Report,
    ) {
        for (id, (file, script)) in templates {
            if let Err(error) = self.plan_template(id, file, script, report) {
                report.fail(file, error);
                self.invalid.insert(id.clone());
            }
        }
        for old in
            self.tasks.templates().iter().filter(|template| !templates.contains_key(&template.id))
        {
            self.plan_template_without_file(old, report);
        }
        for (file, request) in tasks.values() {
            if !self.invalid.contains(&request.template_id)
                && let Err(error) = self.plan_task(request, report)
            {
                report.fail(file, error);
            }
        }
        for (old, _) in self.tasks.tasks().iter().filter(|(task, _)| !tasks.contains_key(&task.id))
        {
            self.plan_task_without_file(old, report);
        }
    }

    pub(crate) fn changed_tasks(&self) -> Vec<TaskDefinition> {
        let task =
            |edit: &Edit| if let Edit::PutTask(task) = edit { Some(task.clone()) } else { None };
        self.edits.iter().filter_map(task).collect()
    }

    /// The tasks that will run differently, or send to one of these `topics`, before and after.
    pub(crate) fn affected_rules(
        &self,
        topics: &BTreeSet<&str>,
    ) -> BTreeMap<String, [Option<Rule>; 2]> {
        let rule = |task: &TaskDefinition| {
            (task.status == TaskStatus::Enabled).then(|| Rule {
                script: task.script.clone(),
                vars: task.vars.clone(),
                dbrps: task.dbrps.to_vec(),
            })
        };
        let versions = |edit: &Edit| {
            let (id, after) = match edit {
                Edit::PutTask(task) => (&task.id, rule(task)),
                Edit::DeleteTask(id) => (id, None),
                _ => return None,
            };
            let before = self.tasks.task(id).and_then(|(task, _)| rule(&task));
            (before != after).then(|| (id.clone(), [before, after]))
        };
        let sends_there = |task: &TaskDefinition| {
            // A `Rule` lacks the prefix that a namespace puts before its topics.
            let is_candidate = !topics.is_empty()
                && task.status == TaskStatus::Enabled
                && task.prefix().is_empty();
            let has_topic = |plan: Plan| plan.topics().any(|topic| topics.contains(&**topic));
            is_candidate && self.tasks.runner.plan(task).is_ok_and(has_topic)
        };
        let senders = self.tasks.tasks().into_iter().filter(|(task, _)| sends_there(task));
        let mut rules: BTreeMap<_, _> =
            senders.map(|(task, _)| (task.id.clone(), [rule(&task), rule(&task)])).collect();
        rules.extend(self.edits.iter().filter_map(versions));
        rules
    }

    /// The tasks that are neither changed nor deleted.
    pub(crate) fn unchanged_tasks(&self) -> Vec<TaskDefinition> {
        let edited = self.edits.iter().filter_map(|edit| match edit {
            Edit::PutTask(TaskDefinition { id, .. }) | Edit::DeleteTask(id) => Some(id),
            _ => None,
        });
        let edited: BTreeSet<_> = edited.collect();
        let all = self.tasks.tasks().into_iter().map(|(task, _)| task);
        all.filter(|task| !edited.contains(&task.id)).map(|task| (*task).clone()).collect()
    }

    /// Stores all changes in one transaction, and restarts the tasks that have changed.
    pub(crate) async fn commit(self) -> TaskResult {
        if self.edits.is_empty() {
            return Ok(());
        }
        self.tasks.commit_and_start(self.edits).await
    }

    fn plan_template(
        &mut self,
        id: &str,
        file: &str,
        script: &str,
        report: &mut Report,
    ) -> TaskResult {
        let old = self.tasks.template(id);
        let set = self.scope.set_for(old.as_ref().map(|old| &*old.set));
        if let Some(old) = &old {
            if old.script == script && old.set == set {
                return Ok(());
            }
            self.scope.check_origin(self.template_origin(old))?;
        }
        let built = template::build(self.tasks, id, script, self.scope.right)?;
        let created = old.as_ref().map_or(built.created, |old| old.created);
        let new = TaskTemplate { created, set, ..built };
        self.push(Edit::PutTemplate(new.clone()))?;
        let before = old.as_ref().map(render::template);
        report.change(format!("template {id}"), before, Some(render::template(&new)));
        if old.is_none_or(|old| old.script != script) {
            self.rewritten.insert(id.to_owned(), file.to_owned());
        }
        self.templates.insert(id.to_owned(), new);
        Ok(())
    }

    fn plan_template_without_file(&mut self, old: &TaskTemplate, report: &mut Report) {
        let name = format!("template {}", old.id);
        if self.scope.prunes(&name, self.template_origin(old), report) {
            report.change(name, Some(render::template(old)), None);
            self.templates.remove(&old.id);
            self.edits.push(Edit::DeleteTemplate(old.id.clone()));
        }
    }

    fn plan_task(&mut self, request: &TaskRequest, report: &mut Report) -> TaskResult {
        check_id("task", &request.id)?;
        let old = self.tasks.task(&request.id).map(|(old, _)| old);
        let set = self.scope.set_for(old.as_ref().map(|old| &*old.set));
        if let Some(old) = &old {
            // A task that stays as it is needs no permission.
            let new = self.build_task(request, &self.scope.right.full())?;
            if has_same_content(old, &new) && old.template_id == new.template_id && old.set == set {
                return Ok(());
            }
            self.scope.check_origin(self.task_origin(old))?;
        }
        let is_privileged =
            self.templates.get(&request.template_id).is_none_or(|template| template.privileged);
        let new = self.build_task(request, &self.scope.right.and(is_privileged))?;
        self.put_task(old.as_ref(), TaskDefinition { set, ..new }, report)
    }

    /// Deletes a task of the set. Any other task follows its template.
    fn plan_task_without_file(&mut self, old: &TaskDefinition, report: &mut Report) {
        let name = format!("task {}", old.id);
        if self.scope.prunes(&name, self.task_origin(old), report) {
            report.change(name, Some(render::task(old)), None);
            self.edits.push(Edit::DeleteTask(old.id.clone()));
        } else if let Some(file) = self.rewritten.get(&old.template_id).cloned() {
            let template = &self.templates[&old.template_id];
            let new = template::with_template(self.tasks, old, template, self.scope.right);
            if let Err(error) = new.and_then(|new| self.put_task(Some(old), new, report)) {
                report.fail(&file, format!("{name} uses this template, and would fail: {error}"));
            }
        }
    }

    /// Builds the task of a file. It is enabled by default.
    fn build_task(&self, request: &TaskRequest, right: &HostRight) -> TaskResult<TaskDefinition> {
        let mut request = request.clone();
        request.status.get_or_insert(TaskStatus::Enabled);
        let template_id = std::mem::take(&mut request.template_id);
        if !template_id.is_empty() {
            let unknown =
                || format!("unknown template {template_id}: add templates/{template_id}.tick");
            let template = self.templates.get(&template_id).ok_or_else(unknown);
            request.script.clone_from(&template.map_err(TaskError::Invalid)?.script);
        }
        Ok(TaskDefinition { template_id, ..task::build(self.tasks, request, right)? })
    }

    fn put_task(
        &mut self,
        old: Option<&TaskDefinition>,
        mut new: TaskDefinition,
        report: &mut Report,
    ) -> TaskResult {
        let is_enabled = new.status == TaskStatus::Enabled;
        task::check_before_storing(self.tasks, &new)?;
        if let Some(old) = old {
            // A new `last_enabled` restarts the task on all members.
            let restarts = is_enabled && !(old.runs_like(&new) && old.status == new.status);
            new.last_enabled = if restarts { Some(new.modified) } else { old.last_enabled };
            new.succeed(old);
        }
        report.change(format!("task {}", new.id), old.map(render::task), Some(render::task(&new)));
        self.push(Edit::PutTask(new))
    }

    fn push(&mut self, edit: Edit) -> TaskResult {
        let (key, value) = edit.encode();
        if self.tasks.shares_definitions() {
            check_size(&key, value.as_deref().unwrap_or_default())?;
        }
        self.edits.push(edit);
        Ok(())
    }

    fn template_origin<'t>(&self, template: &'t TaskTemplate) -> Origin<'t> {
        let is_loaded = self.loaded.contains(&SpecKey::template(&template.id));
        Origin::new(is_loaded, template.managed.is_some(), &template.set)
    }

    fn task_origin<'t>(&self, task: &'t TaskDefinition) -> Origin<'t> {
        let is_loaded = self.loaded.contains(&SpecKey::task(&task.id));
        Origin::new(is_loaded, task.managed.is_some(), &task.set)
    }
}

fn has_same_content(one: &TaskDefinition, other: &TaskDefinition) -> bool {
    one.script == other.script
        && one.vars == other.vars
        && one.dbrps == other.dbrps
        && one.status == other.status
}
