//! Stores a validated change of definitions in one transaction, and then puts it into effect.
//!
//! Callers hold the lock of [`Tasks::begin_change`].

use std::collections::BTreeSet;
use std::sync::Arc;

use alert::Owner;
use dataplane::definition::{TaskDefinition, TaskError, TaskResult, TaskTemplate};
use dataplane::runner::StopReason;
use member::registers::RegisterWrite;
use member::{Command, CommandError, StoreKey, Write};
use notify::Activity;
use platform::store::{Change, StoreError};
use platform::system::audit::Actor;
use rpc::RegisterKey;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::restart::{Restart, start_reason};
use super::start::log_failure;
use super::{REPLACED, TASKS, TEMPLATES, Tasks, edit_history};

/// One part of an atomic change.
pub(crate) enum Edit {
    PutTask(TaskDefinition),
    DeleteTask(String),
    PutTemplate(TaskTemplate),
    DeleteTemplate(String),
}

/// A change that is stored whole or not at all.
pub(crate) struct Transaction {
    pub(crate) edits: Vec<Edit>,
    /// The ids of the tasks to start or restart.
    pub(crate) starts: BTreeSet<String>,
    /// The writes to the replicated map, including those of the shared `edits`.
    pub(crate) registers: Vec<RegisterWrite>,
    /// The keys of the `registers` that delete a handler or end a silence. They take effect last, so
    /// that no alert misses a handler, or slips between a silence and its successor.
    pub(crate) removals: BTreeSet<RegisterKey>,
}

/// A change that failed. The API has separate status codes for a handler that the member refuses.
#[derive(Debug, thiserror::Error)]
pub enum DeployError {
    #[error(transparent)]
    Member(#[from] CommandError),
    #[error(transparent)]
    Definition(#[from] TaskError),
}

impl From<DeployError> for TaskError {
    fn from(error: DeployError) -> Self {
        match error {
            DeployError::Member(error) => error.into(),
            DeployError::Definition(error) => error,
        }
    }
}

/// The tasks of a stored change that did not start, with their errors. These have been logged.
pub(crate) struct Started(pub(crate) Vec<(String, TaskError)>);

impl Started {
    /// Returns the first error, if there is one.
    pub(crate) fn all(self) -> TaskResult {
        self.0.into_iter().next().map_or(Ok(()), |(_, error)| Err(error))
    }
}

impl Tasks {
    /// Stores a change, shares it, and starts or stops its tasks. After an error nothing has
    /// changed, except that after [`CommandError::Unsaved`] everything has.
    ///
    /// This blocks instead of returning a future, which a client that hangs up would cancel between
    /// storing the change and putting it into effect.
    pub(crate) fn commit(&self, transaction: Transaction) -> Result<Started, DeployError> {
        if transaction.edits.is_empty() && transaction.registers.is_empty() {
            return Ok(Started(Vec::new()));
        }
        block_in_place(|| Handle::current().block_on(self.store_and_activate(transaction)))
    }

    async fn store_and_activate(&self, transaction: Transaction) -> Result<Started, DeployError> {
        let Transaction { edits, starts, registers, removals } = transaction;
        let rows = self.rows(&edits).map_err(TaskError::from)?;
        let rows = rows.into_iter().map(member_write).collect();

        let keys = registers.iter().map(|(key, _)| key);
        let before_tasks: BTreeSet<_> =
            keys.filter(|key| !removals.contains(key)).cloned().collect();

        let saved = self.runner.member.command(Command::Stage { registers, rows }).await;
        if !matches!(saved, Err(CommandError::Unsaved(_))) {
            saved.clone()?;
        }

        // The member has recorded the shared edits in the audit trail.
        for edit in edits.iter().filter(|edit| !before_tasks.contains(&edit.key())) {
            let (key, after) = edit.encode();
            let (_, before) = self.local(&key);
            Actor::current().record_change(&key, before.as_deref(), after.as_deref());
        }

        self.activate(before_tasks).await;
        let started = self.apply_and_start(edits, &starts).await;
        self.activate(removals).await;
        saved?;
        Ok(started)
    }

    async fn activate(&self, keys: BTreeSet<RegisterKey>) {
        if !keys.is_empty() {
            // An error is about later writes, or means that the member is stopping. Neither undoes
            // the change.
            let _ = self.runner.member.command(Command::Activate(Vec::from_iter(keys))).await;
        }
    }

    /// Stores and applies edits that are already in the replicated map.
    pub(super) async fn follow_edits(&self, edits: Vec<Edit>) -> Result<(), StoreError> {
        let rows = self.rows(&edits)?;
        block_in_place(|| self.store.write(&rows))?;
        let starts = self.starts_of(&edits);
        self.apply_and_start(edits, &starts).await;
        Ok(())
    }

    /// The tasks to start for edits that were planned elsewhere: on another member, or before a
    /// backup.
    pub(crate) fn starts_of(&self, edits: &[Edit]) -> BTreeSet<String> {
        let starting = edits.iter().filter_map(|edit| {
            let Edit::PutTask(new) = edit else { return None };
            start_reason(self.task(&new.id).as_ref(), new, Restart::IfStopped)?;
            Some(new.id.clone())
        });
        starting.collect()
    }

    /// Applies stored edits, and starts or stops their tasks.
    async fn apply_and_start(&self, edits: Vec<Edit>, starts: &BTreeSet<String>) -> Started {
        let changed = edits.iter().filter_map(|edit| match edit {
            Edit::PutTask(task) => Some(task.id.clone()),
            _ => None,
        });
        let changed: Vec<_> = changed.collect();
        self.apply(edits).await;
        let mut failures = Vec::new();
        for id in changed {
            if starts.contains(&id) {
                let started = self.start(&id).await;
                log_failure(&id, &started);
                failures.extend(started.err().map(|error| (id, error)));
            } else {
                self.stop_if_disabled(&id).await;
            }
        }
        Started(failures)
    }

    /// The changes to this member's tables that store these edits.
    fn rows(&self, edits: &[Edit]) -> Result<Vec<Change>, StoreError> {
        let mut changes = Vec::new();
        for edit in edits {
            match edit {
                Edit::PutTask(task) => {
                    changes.push(Change::put(TASKS, &task.id, task)?);
                    if let Some(old) = self.replaced_by(task) {
                        changes.push(Change::put(REPLACED, &old.id, &old)?);
                    } else if !self.definitions.lock().tasks.contains_key(&task.id) {
                        // A failing disk may have left that of a deleted task with this id.
                        changes.push(Change::delete(REPLACED, &task.id));
                    }
                }
                Edit::DeleteTask(id) => {
                    changes.push(Change::delete(TASKS, id));
                    if let Some(old) = self.last_run(id) {
                        changes.push(Change::put(REPLACED, id, &old)?);
                    }
                }
                Edit::PutTemplate(template) => {
                    changes.push(Change::put(TEMPLATES, &template.id, template)?);
                }
                Edit::DeleteTemplate(id) => changes.push(Change::delete(TEMPLATES, id)),
            }
        }
        Ok(changes)
    }

    /// Replaces the definitions in memory, and stops the tasks that are deleted.
    async fn apply(&self, edits: Vec<Edit>) {
        let mut finished = Vec::new();
        for edit in edits {
            match edit {
                Edit::PutTask(task) => {
                    self.record_edit(&task);
                    if let Some(old) = self.replaced_by(&task) {
                        self.definitions.lock().replaced.insert(old.id.clone(), old);
                    }
                    let tasks = &mut self.definitions.lock().tasks;
                    let state = tasks.remove(&task.id).map_or_default(|(_, state)| state);
                    tasks.insert(task.id.clone(), (task.into(), state));
                }
                Edit::DeleteTask(id) => {
                    let current = self.definitions.lock().tasks.remove(&id);
                    let current = current.map(|(task, _)| Arc::unwrap_or_clone(task));
                    let replaced = self.definitions.lock().replaced.remove(&id);
                    let newest = current.as_ref().or(replaced.as_ref());
                    let was_loaded = newest.is_some_and(|task| task.owner == Owner::LoadDirectory);
                    let last_run = replaced.or(current);
                    self.runner.stop(&id, StopReason::Deleted).await;
                    finished.extend(last_run.is_some().then(|| Change::delete(REPLACED, &id)));
                    self.end_alerts_of_deleted(&id, last_run, was_loaded).await;
                }
                Edit::PutTemplate(template) => {
                    self.definitions.lock().templates.insert(template.id.clone(), template);
                }
                Edit::DeleteTemplate(id) => {
                    self.definitions.lock().templates.remove(&id);
                }
            }
        }
        if !finished.is_empty() {
            // The member stores this after the recoveries. If that fails, the next start repeats
            // the deletions, which then find nothing to do.
            let rows = finished.into_iter().map(member_write).collect();
            let _ =
                self.runner.member.command(Command::Stage { registers: Vec::new(), rows }).await;
        }
    }

    /// Ends the alerts of the tasks whose deletion was stored just before a crash.
    pub(super) async fn finish_deletions(&self) {
        let deleted = {
            let known = self.definitions.lock();
            let ids = known.replaced.keys().filter(|id| !known.tasks.contains_key(*id));
            ids.cloned().map(Edit::DeleteTask).collect()
        };
        self.apply(deleted).await;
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

fn member_write(change: Change) -> Write {
    match change {
        Change::Put { table, key, value } => Write::Put(StoreKey { table, key }, value),
        Change::Delete { table, key } => Write::Delete(StoreKey { table, key }),
    }
}
