//! Plans the changes of tasks and templates.

use std::collections::BTreeMap;

use alert::Owner;
use client::vars;
use dataplane::definition::namespace::confine;
use dataplane::definition::script::{self, CheckedScript};
use dataplane::definition::{
    TaskDefinition, TaskError, TaskRequest, TaskResult, TaskStatus, TaskTemplate, check_id,
};
use platform::access::auth::exec_permission::ExecRight;
use platform::system::clock;

use super::{Plan, Source};
use crate::tasks::RunState;
use crate::tasks::commit::Edit;
use crate::tasks::restart::{Restart, StartReason, start_reason};

impl Plan<'_> {
    /// Returns a template as it will be after the commit.
    pub(crate) fn template(&self, id: &str) -> Option<TaskTemplate> {
        self.templates.get(id).cloned().unwrap_or_else(|| self.tasks.template(id))
    }

    /// Plans a whole template. Its tasks stay as they are: see [`Self::follow_template`].
    pub(crate) fn define_template(&mut self, id: &str, script: &str) -> TaskResult {
        let old = self.tasks.template(id);
        let old_owner = old.as_ref().map(|old| &old.owner);
        let owner = self.source.owner(old_owner);
        let is_unchanged = old.as_ref().is_some_and(|old| {
            let has_same_right = self.source.is_apply() || old.privileged == self.right.is_full;
            old.script == script && old.owner == owner && has_same_right
        });
        if is_unchanged {
            return Ok(());
        }
        self.source.check_owner(id, old_owner)?;
        let built = self.build_template(id, script)?;
        let created = old.map_or(built.created, |old| old.created);
        self.put_template(TaskTemplate { created, owner, ..built })
    }

    /// Validates a template, and its author's permission.
    pub(crate) fn build_template(&self, id: &str, script: &str) -> TaskResult<TaskTemplate> {
        check_id("template", id)?;
        let checked = script::check_template(script, &self.tasks.functions())?;
        checked.permit(self.right)?;
        checked.plan.check_templates().map_err(script::invalid)?;
        let vars = vars::to_json(checked.plan.vars(), true);
        // Computed defaults must not take much more of the shared space than the operator has
        // counted.
        if matches!(self.source, Source::Operator(_))
            && serde_json::json!(vars).to_string().len() > 4 * script.len() + 4096
        {
            return Err(TaskError::Invalid("the default values of the vars are too large".into()));
        }
        let now = clock::now();
        Ok(TaskTemplate {
            id: id.to_owned(),
            kind: checked.kind,
            script: script.to_owned(),
            vars,
            created: now,
            modified: now,
            privileged: self.right.is_full,
            owner: Owner::Api,
            later_fields: BTreeMap::new(),
        })
    }

    /// Adds a template that has been validated.
    pub(crate) fn put_template(&mut self, template: TaskTemplate) -> TaskResult {
        self.older.check_template(self.tasks, &template)?;
        self.push(Edit::PutTemplate(template.clone()))?;
        self.templates.insert(template.id.clone(), Some(template));
        Ok(())
    }

    /// Leaves the tasks of the template alone.
    pub(crate) fn delete_template(&mut self, id: &str) -> TaskResult {
        self.source.check_owner(id, self.tasks.template(id).map(|old| old.owner).as_ref())?;
        self.templates.insert(id.to_owned(), None);
        self.push(Edit::DeleteTemplate(id.to_owned()))
    }

    /// Plans a whole task. It is enabled by default, except through the API.
    pub(crate) fn define_task(&mut self, request: TaskRequest) -> TaskResult {
        let current = self.tasks.task(&request.id);
        let old_owner = current.as_ref().map(|(old, _)| &old.owner);
        let may_change = self.source.check_owner(&request.id, old_owner);
        let has_status = request.status.is_some();
        let right = self.right_with(&request.template_id);
        let (mut new, checked) = match self.build_task(request, old_owner, &right) {
            Ok(built) => built,
            Err(error) => return may_change.and(Err(error)),
        };

        if let Some(current @ (old, _)) = &current {
            // A load directory is read at every start, which must not undo `kapacitor disable`.
            if self.source == Source::LoadDirectory && !has_status && new.runs_like(old) {
                new.status = old.status;
            }
            if self.leaves_alone(current, &new) {
                return Ok(());
            }
        }

        may_change?;
        checked.permit(&right)?;
        confine(checked.plan, &new)?;
        self.check_task(&new)?;
        self.put_task(&new.id.clone(), new, Restart::IfChanged)
    }

    /// True if a whole task needs neither to be stored nor to be started.
    fn leaves_alone(&self, current: &(TaskDefinition, RunState), new: &TaskDefinition) -> bool {
        let (old, _) = current;
        let (privileged, restart) = match self.source {
            Source::Api => return false,
            Source::Apply { .. } => (old.privileged, Restart::Never),
            Source::LoadDirectory | Source::Operator(_) => (new.privileged, Restart::IfStopped),
        };
        let new = TaskDefinition { privileged, last_enabled: old.last_enabled, ..new.clone() };
        new.runs_like(old)
            && (&new.template_id, new.status, &new.owner)
                == (&old.template_id, old.status, &old.owner)
            && start_reason(Some(current), &new, restart).is_none()
    }

    fn build_task(
        &self,
        request: TaskRequest,
        old_owner: Option<&Owner>,
        right: &ExecRight,
    ) -> TaskResult<(TaskDefinition, CheckedScript)> {
        check_id("task", &request.id)?;
        let script = self.script_of(&request.template_id, &request.script)?;
        let vars = script::normalize_vars(&script, &request.vars, &self.tasks.functions())?;
        let overrides = request.overrides.unwrap_or_default();
        let overrides = script::normalize_overrides(&script, &overrides, &self.tasks.functions())?;
        let checked = script::check(&script, &vars, &overrides, &self.tasks.functions())?;
        let mut owner = self.source.owner(old_owner);
        if let Owner::Operator(management) = &mut owner
            && checked.plan.influxdbs().next().is_none()
        {
            management.influxdb = None;
        }
        let is_api = self.source == Source::Api;
        let default_status = if is_api { TaskStatus::Disabled } else { TaskStatus::Enabled };
        let now = clock::now();
        let task = TaskDefinition {
            id: request.id,
            template_id: request.template_id,
            kind: checked.kind,
            dbrps: checked.dbrps_or(request.dbrps, "in both implicitly and explicitly")?.into(),
            script,
            vars,
            status: request.status.unwrap_or(default_status),
            created: now,
            modified: now,
            modified_by: right.author.clone(),
            last_enabled: None,
            has_run: false,
            reloads: 0,
            privileged: right.is_full,
            owner,
            later_fields: BTreeMap::new(),
            overrides,
        };
        Ok((task, checked))
    }

    /// Gives a task the script of a template, whoever owns the task.
    pub(crate) fn follow_template(
        &mut self,
        old: &TaskDefinition,
        template: &TaskTemplate,
    ) -> TaskResult {
        let right = self.right.and(old.privileged && template.privileged);
        let dbrps = script::declared_dbrps(&template.script);
        let new = TaskDefinition {
            template_id: template.id.clone(),
            kind: template.kind,
            script: template.script.clone(),
            dbrps: if dbrps.is_empty() { old.dbrps.clone() } else { dbrps.into() },
            modified: clock::now(),
            modified_by: right.author.clone(),
            privileged: right.is_full,
            owner: old.owner.after_edit(false),
            ..old.clone()
        };
        // As in Kapacitor 1.8, the API accepts a disabled task whose vars do not fit. The task then
        // shows the error, and does not start until it is redefined.
        let may_be_invalid = self.source == Source::Api && old.status == TaskStatus::Disabled;
        if let Ok(checked) = self.tasks.check_without_overrides(&new) {
            checked.permit(&right)?;
        }
        if !may_be_invalid {
            self.check_task(&new)?;
        }
        self.put_task(&old.id, new, Restart::IfChanged)
    }

    /// Refuses a definition that cannot start. A task that is disabled and has never run may still
    /// lack something in the configuration, such as its InfluxDB.
    pub(crate) fn check_task(&self, task: &TaskDefinition) -> TaskResult {
        if task.status == TaskStatus::Enabled || task.last_enabled.is_some() {
            self.tasks.runner.check(task)?;
        } else {
            self.tasks.check_script(task)?.plan.check_nodes().map_err(script::invalid)?;
        }

        // A stored script keeps running, even if it would be rejected today.
        let stored = self.tasks.task(&task.id);
        if stored.is_some_and(|(old, _)| old.script == task.script && old.vars == task.vars) {
            return Ok(());
        }
        let program = tick::parse(&task.script).map_err(script::invalid)?;
        let values = vars::from_json(&task.vars).unwrap_or_default();
        program.check_time_operands(&values).map_err(script::invalid)?;
        self.tasks.check_without_overrides(task)?.plan.check_new_handlers().map_err(script::invalid)
    }

    /// Adds a task that has been validated, as the successor of the task `old_id`.
    pub(crate) fn put_task(
        &mut self,
        old_id: &str,
        mut new: TaskDefinition,
        restart: Restart,
    ) -> TaskResult {
        let current = self.tasks.task(old_id);
        self.older.check_task(self.tasks, current.as_ref().map(|(old, _)| old), &new)?;
        if let Some((old, _)) = &current {
            new.succeed(old);
        }
        if restart == Restart::Always {
            new.has_run = true;
            new.reloads = new.reloads.wrapping_add(1);
        }

        // A new `last_enabled` makes the other members restart the task, too. If the task has a
        // file in the load directory, each member restarts it when its own copy changes.
        let is_loaded = self.source == Source::LoadDirectory && new.owner == Owner::LoadDirectory;
        let reason = start_reason(current.as_ref(), &new, restart);
        let is_enabled_now = match reason {
            Some(StartReason::Enabled) => true,
            Some(StartReason::New) => current.is_none(),
            Some(StartReason::Changed) => !is_loaded,
            Some(StartReason::Stopped) | None => false,
        };
        if is_enabled_now {
            new.last_enabled = Some(new.modified);
        }

        let id = new.id.clone();
        self.push(Edit::PutTask(new))?;
        if id != old_id {
            self.delete_task(old_id)?;
        }
        self.starts.extend(reason.map(|_| id));
        Ok(())
    }

    pub(crate) fn delete_task(&mut self, id: &str) -> TaskResult {
        self.source.check_owner(id, self.tasks.task(id).map(|(old, _)| old.owner).as_ref())?;
        self.push(Edit::DeleteTask(id.to_owned()))
    }

    /// The author's right, without the permission `exec` if the template's author lacked it.
    pub(crate) fn right_with(&self, template_id: &str) -> ExecRight {
        self.right.and(self.template(template_id).is_none_or(|template| template.privileged))
    }

    /// The script of a task that names a template, or has a script of its own.
    pub(crate) fn script_of(&self, template_id: &str, script: &str) -> TaskResult<String> {
        // The operator sends the script of the template with each task.
        if template_id.is_empty() || matches!(self.source, Source::Operator(_)) {
            let missing = || TaskError::Invalid("must provide TICKscript".into());
            return if script.is_empty() { Err(missing()) } else { Ok(script.to_owned()) };
        }
        self.template(template_id).map(|template| template.script).ok_or_else(|| {
            let advice = if self.source.is_apply() {
                format!("add templates/{template_id}.tick")
            } else {
                "err: no template exists".to_owned()
            };
            TaskError::Invalid(format!("unknown template {template_id}: {advice}"))
        })
    }
}
