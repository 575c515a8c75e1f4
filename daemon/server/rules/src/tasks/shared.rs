//! Tasks and templates that all members of a cluster have (`[cluster] share-definitions`).
//!
//! Changes from the API are written to the map that members replicate, and changes in the map are
//! applied here. Definitions from the load directory belong to the member that has the directory:
//! they are not in the map, and the map never replaces them.

use std::collections::BTreeSet;
use std::mem;
use std::sync::Arc;

use dataplane::definition::{TaskDefinition, TaskResult, TaskTemplate, script};
use member::{Command, Input, Member};
use model::{Str, Time};
use parking_lot::Mutex;
use rpc::RegisterKey;
use serde::Serialize;
use serde_json::json;
use tokio::sync::Notify;

use super::Tasks;
use super::change_lock::Changing;
use super::commit::Edit;

/// The keys of shared definitions that have changed in the map, and are not applied here yet.
#[derive(Default)]
pub struct SharedChanges {
    keys: Mutex<BTreeSet<RegisterKey>>,
    added: Notify,
    /// Signalled when tasks may have to move.
    pub placement: Notify,
}

impl SharedChanges {
    pub fn add(&self, key: RegisterKey) {
        self.keys.lock().insert(key);
        self.added.notify_one();
    }

    fn take(&self) -> BTreeSet<RegisterKey> {
        mem::take(&mut self.keys.lock())
    }
}

/// An entry of the replicated map. `None` is a deletion.
pub(crate) type MapEntry = (RegisterKey, Option<Str>);

impl Edit {
    pub(crate) fn key(&self) -> RegisterKey {
        match self {
            Self::PutTask(TaskDefinition { id, .. }) | Self::DeleteTask(id) => {
                RegisterKey::task(id)
            }
            Self::PutTemplate(TaskTemplate { id, .. }) | Self::DeleteTemplate(id) => {
                RegisterKey::template(id)
            }
        }
    }

    pub(crate) fn encode(&self) -> MapEntry {
        let text = match self {
            Self::PutTask(task) => Some(to_text(task)),
            Self::PutTemplate(template) => Some(to_text(template)),
            Self::DeleteTask(_) | Self::DeleteTemplate(_) => None,
        };
        (self.key(), text)
    }

    /// Logs and skips an entry that is invalid, or stored under the key of another definition.
    fn decode((key, text): MapEntry) -> Option<Self> {
        let edit = match (&key, text) {
            (RegisterKey::Task { id }, None) => Ok(Self::DeleteTask(id.to_string())),
            (RegisterKey::Task { .. }, Some(text)) => {
                serde_json::from_str(&text).map(Self::PutTask)
            }
            (RegisterKey::Template { id }, None) => Ok(Self::DeleteTemplate(id.to_string())),
            (RegisterKey::Template { .. }, Some(text)) => {
                serde_json::from_str(&text).map(Self::PutTemplate)
            }
            _ => return None,
        };
        if let Err(error) = &edit {
            tracing::error!(service = "task_store", %error, "failed to read the shared {key}");
        }
        edit.ok().filter(|edit| edit.key() == key)
    }
}

fn to_text(definition: &impl Serialize) -> Str {
    serde_json::to_string(definition).expect("a definition has only string keys").into()
}

/// Converts a shared task to a body for `POST /tasks`.
pub fn as_task(text: &str) -> Option<String> {
    let task: TaskDefinition = serde_json::from_str(text).ok()?;
    let mut request =
        json!({"id": task.id, "script": task.script, "vars": task.vars, "status": task.status});
    if script::declared_dbrps(&task.script).is_empty() {
        request["dbrps"] = json!(task.dbrps);
    }
    if !task.overrides.is_empty() {
        request["overrides"] = json!(task.overrides);
    }
    Some(request.to_string())
}

/// Converts a shared template to a body for `POST /templates`.
pub fn as_template(text: &str) -> Option<String> {
    let template: TaskTemplate = serde_json::from_str(text).ok()?;
    Some(json!({"id": template.id, "script": template.script}).to_string())
}

/// The time at which each definition in the map was written, sorted by key.
pub struct WriteTimes(Vec<(RegisterKey, Time)>);

impl WriteTimes {
    pub fn from_member(member: &Member) -> Self {
        let mut times = Vec::with_capacity(member.registers().iter().len());
        let registers = member.registers().iter().filter(|(key, _)| key.is_definition());
        times.extend(registers.map(|(key, state)| (key.clone(), Time(state.written))));
        Self(times)
    }

    fn get(&self, key: &RegisterKey) -> Option<Time> {
        let at = self.0.binary_search_by(|(known, _)| known.cmp(key)).ok()?;
        let (_, written) = self.0[at];
        Some(written)
    }

    fn into_keys(self) -> impl Iterator<Item = RegisterKey> {
        self.0.into_iter().map(|(key, _)| key)
    }
}

impl Tasks {
    /// Locks the definitions for a change, after applying the changes of other members.
    pub(crate) async fn begin_change(&self) -> Changing<'_> {
        let changing = self.changing.lock().await;
        if let Some(changes) = &self.shared {
            self.pull(changes.take()).await;
        }
        changing
    }

    /// Applies the changes of other members as they arrive.
    pub async fn follow_shared(&self) {
        while let Some(changes) = &self.shared {
            changes.added.notified().await;
            drop(self.begin_change().await);
        }
    }

    /// Stops the tasks of a cluster that this member has left, and then tells the member machine.
    pub async fn stop_shared(self: Arc<Self>) {
        let _changing = self.begin_change().await;
        self.runner.member.tell(Input::SharedTasksStopped);
    }

    /// The entries of the map that these edits write. The load directory's definitions have none.
    pub(crate) fn shared_entries(&self, edits: &[Edit]) -> Vec<MapEntry> {
        let is_shared = |edit: &&Edit| self.shares_definitions() && !self.is_loaded(&edit.key());
        edits.iter().filter(is_shared).map(Edit::encode).collect()
    }

    /// Reconciles this member with the map after a start or a load: the later change wins. The map
    /// lacks definitions from before `share-definitions` was set. `written` is the map's state at
    /// the start of the member.
    pub async fn compare_with_shared(&self, written: Option<WriteTimes>) {
        let Some(changes) = &self.shared else { return };
        let Ok(now) = self.runner.member.look(WriteTimes::from_member).await else { return };
        let _changing = self.changing.lock().await;
        let newer = self.modified_after(written.as_ref().unwrap_or(&now));
        let newer = self.read_map(newer).await.into_iter();
        let newer = newer.filter(|entry| !self.differs_only_in_time(entry));
        let newer = newer.filter(|(key, _)| !self.is_loaded(key)).map(|(key, _)| self.local(&key));
        if let Err(error) = self.runner.member.command(Command::Share(newer.collect())).await {
            tracing::error!(service = "task_store", %error, "failed to share definitions");
        }
        let mut keys = changes.take();
        keys.extend(written.into_iter().chain([now]).flat_map(WriteTimes::into_keys));
        self.pull(keys).await;
    }

    /// The keys of the local definitions that are newer than those in the map.
    fn modified_after(&self, written: &WriteTimes) -> BTreeSet<RegisterKey> {
        let known = self.definitions.lock();
        let tasks =
            known.tasks.values().map(|(task, _)| (RegisterKey::task(&task.id), task.modified));
        let templates = known
            .templates
            .values()
            .map(|template| (RegisterKey::template(&template.id), template.modified));
        let is_newer = |(key, modified): &(RegisterKey, Time)| written.get(key) < Some(*modified);
        tasks.chain(templates).filter(is_newer).map(|(key, _)| key).collect()
    }

    /// Returns the local definition in the form of the map.
    pub(super) fn local(&self, key: &RegisterKey) -> MapEntry {
        let known = self.definitions.lock();
        let text = match key {
            RegisterKey::Task { id } => known.tasks.get(&**id).map(|(task, _)| to_text(task)),
            RegisterKey::Template { id } => known.templates.get(&**id).map(to_text),
            _ => None,
        };
        (key.clone(), text)
    }

    /// True if a local task equals the shared one except for `modified`. This happens when all
    /// members load the same change of its template.
    fn differs_only_in_time(&self, entry: &MapEntry) -> bool {
        let Some(Edit::PutTask(theirs)) = Edit::decode(entry.clone()) else { return false };
        let own = self.task(&theirs.id);
        own.is_some_and(|(own, _)| TaskDefinition { modified: own.modified, ..theirs } == own)
    }

    async fn read_map(&self, keys: BTreeSet<RegisterKey>) -> Vec<MapEntry> {
        let look = move |member: &Member| {
            keys.iter().map(|key| (key.clone(), member.registers().value(key).cloned())).collect()
        };
        self.runner.member.look(look).await.unwrap_or_default()
    }

    /// Applies the map's entries for these keys.
    async fn pull(&self, keys: BTreeSet<RegisterKey>) {
        if !keys.is_empty()
            && let Err(error) = self.try_pull(keys).await
        {
            tracing::error!(service = "task_store", %error, "failed to apply shared definitions");
        }
    }

    async fn try_pull(&self, mut keys: BTreeSet<RegisterKey>) -> TaskResult {
        keys.retain(|key| !self.is_loaded(key));
        let entries = self.read_map(keys).await.into_iter();
        let changed = entries.filter(|entry| self.local(&entry.0) != *entry);
        let edits = changed.filter_map(Edit::decode).collect();
        Ok(self.follow_edits(edits).await?)
    }

    /// True with `[cluster] share-definitions`.
    pub(crate) fn shares_definitions(&self) -> bool {
        self.shared.is_some()
    }
}
