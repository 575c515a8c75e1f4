//! Stores a validated change of tasks and templates, in one transaction.
//!
//! Callers hold the lock of [`Tasks::begin_change`].

use std::sync::Arc;

use dataplane::definition::{TaskDefinition, TaskResult, TaskStatus, TaskTemplate};
use dataplane::runner::StopReason;
use notify::Activity;
use platform::store::{Change, StoreError};
use platform::system::audit::Actor;

use super::shared::MapEntry;
use super::{REPLACED, TASKS, TEMPLATES, Tasks, edit_history};

/// One part of an atomic change.
pub(crate) enum Edit {
    PutTask(TaskDefinition),
    DeleteTask(String),
    PutTemplate(TaskTemplate),
    DeleteTemplate(String),
}

impl Tasks {
    /// Shares a change with the other members, then applies it. If sharing fails, nothing changes.
    pub(crate) async fn commit(&self, edits: Vec<Edit>) -> TaskResult {
        let unshared = self.share(edits.iter().map(Edit::encode).collect()).await?;
        Ok(self.apply(edits, &unshared).await?)
    }

    /// Like [`Self::commit`], but also starts or stops the tasks.
    pub(crate) async fn commit_and_start(&self, edits: Vec<Edit>) -> TaskResult {
        let unshared = self.share(edits.iter().map(Edit::encode).collect()).await?;
        self.apply_and_start(edits, &unshared).await
    }

    /// Stores an edit on this member only.
    pub(crate) async fn apply_unshared(&self, edit: Edit) -> TaskResult {
        let unshared = [edit.encode()];
        Ok(self.apply(vec![edit], &unshared).await?)
    }

    /// Applies a change, and starts or stops its tasks. A new `last_enabled` restarts a task.
    pub(super) async fn apply_and_start(
        &self,
        edits: Vec<Edit>,
        unshared: &[MapEntry],
    ) -> TaskResult {
        let mut statuses = Vec::new();
        for edit in &edits {
            let Edit::PutTask(new) = edit else { continue };
            let old = self.task(&new.id).filter(|(_, state)| state.is_started());
            let goes_on = old.is_some_and(|(old, _)| old.last_enabled == new.last_enabled);
            let before = if goes_on { TaskStatus::Enabled } else { TaskStatus::Disabled };
            statuses.push((new.id.clone(), before));
        }
        self.apply(edits, unshared).await?;
        for (task, before) in statuses {
            if let Err(error) = self.follow_status(&task, before).await {
                tracing::error!(service = "task_store", %task, %error, "failed to start the task");
            }
        }
        Ok(())
    }

    /// Stores a change in one transaction, and stops the tasks that it deletes.
    ///
    /// The `unshared` parts are recorded in the audit trail here. Shared parts were recorded when
    /// they entered the replicated map.
    async fn apply(&self, edits: Vec<Edit>, unshared: &[MapEntry]) -> Result<(), StoreError> {
        let mut changes = Vec::new();
        let mut replaced = Vec::new();
        for edit in &edits {
            match edit {
                Edit::PutTask(task) => {
                    changes.push(Change::put(TASKS, &task.id, task)?);
                    if let Some(old) = self.replaced_by(task) {
                        changes.push(Change::put(REPLACED, &old.id, &old)?);
                        replaced.push((old.id.clone(), old));
                    }
                }
                Edit::DeleteTask(id) => {
                    changes.extend([Change::delete(TASKS, id), Change::delete(REPLACED, id)]);
                }
                Edit::PutTemplate(template) => {
                    changes.push(Change::put(TEMPLATES, &template.id, template)?);
                }
                Edit::DeleteTemplate(id) => changes.push(Change::delete(TEMPLATES, id)),
            }
        }
        tokio::task::block_in_place(|| self.store.write(&changes))?;

        // The audit trail needs the previous versions, so it is written before they are replaced in
        // memory.
        for (key, after) in unshared {
            let (_, before) = self.local(key);
            Actor::current().record_change(key, before.as_deref(), after.as_deref());
        }

        self.definitions.lock().replaced.extend(replaced);
        for edit in edits {
            match edit {
                Edit::PutTask(task) => {
                    self.record_edit(&task);
                    let tasks = &mut self.definitions.lock().tasks;
                    let state = tasks.remove(&task.id).map(|(_, state)| state).unwrap_or_default();
                    tasks.insert(task.id.clone(), (task.into(), state));
                }
                Edit::DeleteTask(id) => {
                    let current = self.definitions.lock().tasks.remove(&id);
                    let current = current.map(|(task, _)| Arc::unwrap_or_clone(task));
                    let last_run = self.definitions.lock().replaced.remove(&id).or(current);
                    self.runner.stop(&id, StopReason::Deleted).await;
                    self.end_alerts_of_deleted(&id, last_run).await;
                }
                Edit::PutTemplate(template) => {
                    self.definitions.lock().templates.insert(template.id.clone(), template);
                }
                Edit::DeleteTemplate(id) => {
                    self.definitions.lock().templates.remove(&id);
                }
            }
        }
        Ok(())
    }

    fn record_edit(&self, new: &TaskDefinition) {
        if let Some(edit) =
            self.task(&new.id).and_then(|(old, _)| edit_history::describe(&old, new))
        {
            self.runner.services().history.record_activity(Activity::Edit(edit));
        }
    }

    /// The definition that a task has run with, if `new` is the first one to replace it.
    fn replaced_by(&self, new: &TaskDefinition) -> Option<TaskDefinition> {
        let known = self.definitions.lock();
        if known.replaced.contains_key(&new.id) {
            return None;
        }
        let (old, _) = known.tasks.get(&new.id)?;
        (old.last_enabled.is_some() && !old.runs_like(new)).then(|| TaskDefinition::clone(old))
    }
}
