//! The two steps that every change of definitions takes: plan, then commit.
//!
//! Planning validates a definition, compares it with the current one and checks its owner. It
//! changes nothing, so a dry run is a plan that is checked and dropped. A step that fails adds
//! nothing to the plan, and the caller chooses whether to commit the rest.

mod handlers;
mod inhibitions;
mod silences;
mod source;
mod tasks;

use std::collections::{BTreeMap, BTreeSet};

use alert::HandlerName;
use dataplane::definition::{TaskDefinition, TaskError, TaskResult, TaskTemplate};
use member::registers::{MAX_NAME_BYTES, MAX_VALUE_BYTES, RegisterError, RegisterWrite};
use member::{Command, CommandError, Done, Member};
use notify::Silence;
use platform::access::auth::exec_permission::ExecRight;
use rpc::RegisterKey;

pub(super) use self::handlers::{PlannedHandler, current_handlers};
use self::inhibitions::PlannedInhibition;
pub(super) use self::source::Source;
use super::older_members::OlderMembers;
use crate::tasks::Tasks;
use crate::tasks::change_lock::Changing;
use crate::tasks::commit::{DeployError, Edit, Started, Transaction};

/// Maximum size of the tasks and templates in one plan. A small request can expand to far more,
/// because each task has a copy of its template, and templates can compute their defaults.
const MAX_PLAN_BYTES: usize = 32 << 20;

/// Validated changes. No other change happens on this member until they are committed or dropped.
pub(super) struct Plan<'a> {
    pub(super) tasks: &'a Tasks,
    pub(super) source: Source,
    right: &'a ExecRight,
    older: OlderMembers,
    pub(super) edits: Vec<Edit>,
    /// The stored size of `edits`.
    bytes: usize,
    /// The templates that `edits` changes, or deletes (`None`). Tasks are checked against these, so
    /// that a template and its tasks can change together.
    templates: BTreeMap<String, Option<TaskTemplate>>,
    /// The tasks that start or restart.
    starts: BTreeSet<String>,
    pub(super) handlers: Vec<PlannedHandler>,
    pub(super) deleted_handlers: Vec<HandlerName>,
    /// The silences that are new or changed.
    silences: Vec<Silence>,
    ended_silences: Vec<Silence>,
    inhibitions: Vec<PlannedInhibition>,
    deleted_inhibitions: Vec<RegisterKey>,
    _changing: Changing<'a>,
}

impl<'a> Plan<'a> {
    /// Waits for earlier changes, and returns an empty plan. `right` is that of the author.
    pub(super) async fn begin(tasks: &'a Tasks, source: Source, right: &'a ExecRight) -> Self {
        let changing = tasks.begin_change().await;
        let older = OlderMembers::find(tasks).await;
        Self {
            _changing: changing,
            // A load directory is read at the start, before any other member has been heard from.
            older: if source == Source::LoadDirectory { older.certain() } else { older },
            tasks,
            source,
            right,
            edits: Vec::new(),
            bytes: 0,
            templates: BTreeMap::new(),
            starts: BTreeSet::new(),
            handlers: Vec::new(),
            deleted_handlers: Vec::new(),
            silences: Vec::new(),
            ended_silences: Vec::new(),
            inhibitions: Vec::new(),
            deleted_inhibitions: Vec::new(),
        }
    }

    /// Fails if the cluster has no room for the changes, as the commit would.
    pub(super) async fn check_room(&self) -> Result<(), DeployError> {
        match self.refusals().await?.into_iter().next() {
            Some((_, error)) => Err(CommandError::from(error).into()),
            None => Ok(()),
        }
    }

    /// Removes the changes that the cluster has no room for, and returns them.
    pub(super) async fn drop_refused(
        &mut self,
    ) -> Result<BTreeMap<RegisterKey, RegisterError>, CommandError> {
        let refused: BTreeMap<_, _> = self.refusals().await?.into_iter().collect();
        self.edits.retain(|edit| !refused.contains_key(&edit.key()));
        self.handlers.retain(|planned| !refused.contains_key(&planned.key()));
        self.inhibitions.retain(|planned| !refused.contains_key(&planned.key()));
        Ok(refused)
    }

    async fn refusals(&self) -> Result<Vec<(RegisterKey, RegisterError)>, CommandError> {
        let registers = self.registers();
        self.look(move |member| member.registers().refusals(&registers)).await
    }

    /// Stores all changes in one transaction, and starts or stops their tasks. See
    /// [`Tasks::commit`].
    pub(super) async fn commit(self) -> Result<Started, DeployError> {
        for planned in &self.handlers {
            let spec = planned.handler.spec();
            if planned.file.is_some() {
                // Only the member knows if the file still applies. It has a plan to itself.
                let put =
                    Command::PutHandler { spec: spec.clone(), create: false, file: planned.file };
                if self.tasks.runner.member.command(put).await? == Done::FileReplaced {
                    let (topic, handler) = (&spec.topic, &spec.id);
                    tracing::info!(
                        service = "load",
                        topic,
                        handler,
                        "a later edit overrides the file"
                    );
                }
            } else if planned.is_new && self.source == Source::Api {
                let key = planned.key();
                if self.look(move |member| member.registers().value(&key).is_some()).await? {
                    let HandlerName { topic, handler: id } = spec.name();
                    return Err(CommandError::HandlerExists { topic, id }.into());
                }
            }
        }
        for share in self.inhibitions.iter().filter_map(PlannedInhibition::file_command) {
            self.tasks.runner.member.command(share).await?;
        }
        let registers = self.registers();
        let removals = self.removals().map(|(key, _)| key).collect();
        self.tasks.commit(Transaction {
            edits: self.edits,
            starts: self.starts,
            registers,
            removals,
        })
    }

    /// The writes to the replicated map, apart from those that come from a load directory.
    fn registers(&self) -> Vec<RegisterWrite> {
        let handlers = self.handlers.iter().filter(|planned| planned.file.is_none());
        let mut registers: Vec<_> = handlers
            .map(|planned| (planned.key(), Some(planned.handler.spec().to_json().into())))
            .collect();
        if self.source != Source::LoadDirectory {
            registers.extend(self.tasks.shared_entries(&self.edits));
        }
        registers.extend(self.silences.iter().map(silences::register));
        registers.extend(self.inhibitions.iter().filter_map(PlannedInhibition::register));
        registers.extend(self.removals());
        registers
    }

    /// The writes that delete a handler or an inhibition rule, or end a silence.
    fn removals(&self) -> impl Iterator<Item = RegisterWrite> {
        let deleted = self.deleted_handlers.iter();
        let deleted = deleted.map(|name| (RegisterKey::handler(&name.topic, &name.handler), None));
        let rules = self.deleted_inhibitions.iter().map(|key| (key.clone(), None));
        deleted.chain(rules).chain(self.ended_silences.iter().map(silences::register))
    }

    async fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Member) -> T + Send + 'static,
    ) -> Result<T, CommandError> {
        let seen = self.tasks.runner.member.look(look).await;
        seen.map_err(|_| CommandError::Leaving("shutting down"))
    }

    /// The new versions of the tasks that change.
    pub(super) fn changed_tasks(&self) -> impl Iterator<Item = &TaskDefinition> {
        self.edits.iter().filter_map(|edit| match edit {
            Edit::PutTask(task) => Some(task),
            _ => None,
        })
    }

    fn push(&mut self, edit: Edit) -> TaskResult {
        if self.source != Source::LoadDirectory
            && let (key, Some(value)) = edit.encode()
        {
            if self.tasks.shares_definitions() && !self.tasks.is_loaded(&key) {
                check_size(&key, &value)?;
            }
            if self.bytes + value.len() > MAX_PLAN_BYTES {
                return Err(TaskError::Invalid(format!(
                    "the changed tasks and templates exceed {MAX_PLAN_BYTES} bytes in total: \
                     change fewer at a time, or use a smaller template"
                )));
            }
            self.bytes += value.len();
        }
        self.edits.push(edit);
        Ok(())
    }
}

/// Rejects a definition that members cannot share, so that the error names its file.
fn check_size(key: &RegisterKey, value: &str) -> TaskResult {
    let error = match (key.to_string().len(), value.len()) {
        (bytes, _) if bytes > MAX_NAME_BYTES => RegisterError::LongName(bytes),
        (_, bytes) if bytes > MAX_VALUE_BYTES => RegisterError::TooLarge(bytes),
        _ => return Ok(()),
    };
    Err(TaskError::Invalid(error.to_string()))
}
