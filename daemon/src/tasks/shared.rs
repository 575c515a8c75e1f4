//! Tasks and templates that all members of a cluster have (`[cluster] share-definitions`).
//!
//! What the API changes is written to the map that members replicate, and what changes in the map is defined here. Definitions of the load directory belong to the member
//! that has the directory: they are in no map, and nothing in the map replaces them.

use std::collections::BTreeSet;
use std::mem;
use std::sync::{Mutex, PoisonError};

use member::Command;
use model::{Str, Time};
use rpc::SpecKey;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::sync::Notify;

use super::definition::{Definition, Status, Template};
use super::loaded;
use super::{Refused, RunState, TASKS, TEMPLATES, Tasks, script};
use crate::store::{Change, StoreError, Table};
use crate::workers::alive;

/// The definitions of one kind among those that changed, by id, and what the store must change for them.
fn read<T: Serialize + DeserializeOwned>(
    wanted: &[Shared],
    id_of: fn(&SpecKey) -> Option<&Str>,
    table: Table<T>,
    changes: &mut Vec<Change>,
) -> Result<Vec<(String, Option<T>)>, StoreError> {
    let mut found = Vec::new();
    for (key, text) in wanted {
        let Some(id) = id_of(key) else { continue };
        let definition = text.as_ref().map(|text| serde_json::from_str(text)).transpose();
        let definition: Option<T> = match definition {
            Ok(definition) => definition,
            Err(error) => {
                tracing::error!(service = "task_store", %error, "failed to read the shared {key}");
                continue;
            }
        };
        changes.push(match &definition {
            Some(definition) => Change::put(table, id, definition)?,
            None => Change::delete(table, id),
        });
        found.push((id.to_string(), definition));
    }
    Ok(found)
}

/// Shared definitions that have changed, and are not taken over here yet.
#[derive(Default)]
pub(crate) struct SharedChanges {
    keys: Mutex<BTreeSet<SpecKey>>,
    came: Notify,
}

impl SharedChanges {
    /// The member's map has something else under this key.
    pub(crate) fn add(&self, key: SpecKey) {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner).insert(key);
        self.came.notify_one();
    }

    fn take(&self) -> Vec<SpecKey> {
        let keys = mem::take(&mut *self.keys.lock().unwrap_or_else(PoisonError::into_inner));
        keys.into_iter().collect()
    }
}

/// A definition as members tell it to each other.
pub(super) type Shared = (SpecKey, Option<Str>);

pub(super) fn task(task: &Definition) -> Shared {
    (SpecKey::task(&task.id), Some(text(task)))
}

pub(super) fn template(template: &Template) -> Shared {
    (SpecKey::template(&template.id), Some(text(template)))
}

fn text(definition: &impl Serialize) -> Str {
    serde_json::to_string(definition).expect("a definition has no keys but strings").into()
}

/// A shared task as `POST /tasks` takes it.
pub(crate) fn as_task(text: &str) -> Option<String> {
    let task: Definition = serde_json::from_str(text).ok()?;
    let mut request =
        json!({"id": task.id, "script": task.script, "vars": task.vars, "status": task.status});
    // Unless the script says it.
    if script::check_dbrps(&task.script).is_empty() {
        request["dbrps"] = json!(task.dbrps);
    }
    Some(request.to_string())
}

/// A shared template as `POST /templates` takes it.
pub(crate) fn as_template(text: &str) -> Option<String> {
    let template: Template = serde_json::from_str(text).ok()?;
    Some(json!({"id": template.id, "script": template.script}).to_string())
}

/// What is shared as far as a member knows, and when it was written, in order.
pub(crate) fn written(member: &member::Member) -> Vec<(SpecKey, Time)> {
    let specs = member.specs().iter().filter(|(key, _)| key.is_definition());
    specs.map(|(key, state)| (key.clone(), Time(state.written))).collect()
}

impl Tasks {
    /// Returns when a change may be made. What other members have changed is taken over before.
    pub(super) async fn begin_change(&self) -> tokio::sync::MutexGuard<'_, ()> {
        let change = self.change.lock().await;
        if let Some(changes) = &self.shared {
            self.take_shared(changes.take()).await;
        }
        change
    }

    /// Gives all members these definitions; `None` deletes one. They are stored here afterwards, so what cannot be shared
    /// changes nothing.
    pub(super) async fn share(&self, mut definitions: Vec<Shared>) -> Result<(), Refused> {
        if self.shared.is_none() {
            return Ok(());
        }
        let loaded = loaded::made(&self.store)?;
        definitions.retain(|(key, _)| !loaded.contains(key));
        let shared = self.runner.member.command(Command::Share(definitions)).await;
        shared.map(drop).map_err(|why| Refused::Failed(why.to_string()))
    }

    /// What is defined here under a key.
    fn own(&self, key: &SpecKey) -> Option<Str> {
        let known = self.known();
        match key {
            SpecKey::Task { id } => known.tasks.get(&**id).map(|(task, _)| text(task)),
            SpecKey::Template { id } => known.templates.get(&**id).map(text),
            _ => None,
        }
    }

    /// Brings this member and the map together, after a start and a load: the later change holds. The map lacks what was
    /// defined before `share-definitions` was set. `written`: what was in it when the member started.
    pub(crate) async fn compare_with_shared(&self, written: Option<Vec<(SpecKey, Time)>>) {
        let Some(changes) = &self.shared else { return };
        let now = self.runner.member.look(self::written).await.unwrap_or_default();
        let written = written.unwrap_or_else(|| now.clone());
        let _change = self.change.lock().await;
        let mut newer = Vec::new();
        for (key, theirs) in self.shared_now(self.newer_than(&written)).await {
            if !self.is_the_same(&key, theirs.as_deref()) {
                let own = self.own(&key);
                newer.push((key, own));
            }
        }
        if let Err(refused) = self.share(newer).await {
            tracing::error!(service = "task_store", "not all is shared: {}", refused.text());
        }
        let all: BTreeSet<SpecKey> = written.into_iter().chain(now).map(|(key, _)| key).collect();
        self.take_shared(all.into_iter().chain(changes.take()).collect()).await;
    }

    /// What was changed here after it was written to the map, or is not there.
    fn newer_than(&self, written: &[(SpecKey, Time)]) -> Vec<SpecKey> {
        let known = self.known();
        let tasks = known.tasks.values().map(|(task, _)| (SpecKey::task(&task.id), task.modified));
        let templates = known.templates.values().map(|t| (SpecKey::template(&t.id), t.modified));
        let is_newer = |(key, modified): &(SpecKey, Time)| {
            let at = written.binary_search_by(|(known, _)| known.cmp(key));
            at.map_or(true, |at| written[at].1 < *modified)
        };
        tasks.chain(templates).filter(is_newer).map(|(key, _)| key).collect()
    }

    /// Whether a task here differs from the shared one in the time of its change only: all members have loaded the same
    /// template.
    fn is_the_same(&self, key: &SpecKey, theirs: Option<&str>) -> bool {
        let own = key.task_id().and_then(|id| self.task(id));
        let theirs = theirs.and_then(|text| serde_json::from_str::<Definition>(text).ok());
        own.zip(theirs).is_some_and(|((own, _), theirs)| {
            Definition { modified: own.modified, ..theirs } == own
        })
    }

    /// Follows what other members change.
    pub(crate) async fn follow_shared(&self) {
        while let Some(changes) = &self.shared {
            changes.came.notified().await;
            drop(self.begin_change().await);
        }
    }

    /// What the map has under these keys.
    async fn shared_now(&self, keys: Vec<SpecKey>) -> Vec<Shared> {
        let look = move |member: &member::Member| {
            let value = |key: SpecKey| {
                let value = member.specs().value(&key).cloned();
                (key, value)
            };
            keys.into_iter().map(value).collect()
        };
        self.runner.member.look(look).await.unwrap_or_default()
    }

    /// Defines here what the map has under these keys.
    async fn take_shared(&self, mut keys: Vec<SpecKey>) {
        if keys.is_empty() {
            return;
        }
        let taken = async {
            let loaded = loaded::made(&self.store)?;
            keys.retain(|key| !loaded.contains(key));
            let mut wanted = self.shared_now(keys).await;
            wanted.retain(|(key, text)| self.own(key) != *text);
            self.define_shared(&wanted).await
        };
        if let Err(error) = taken.await {
            tracing::error!(service = "task_store", %error, "failed to take over shared definitions");
        }
    }

    async fn define_shared(&self, wanted: &[Shared]) -> Result<(), StoreError> {
        let mut changes = Vec::new();
        let templates = read(wanted, SpecKey::template_id, TEMPLATES, &mut changes)?;
        let tasks = read(wanted, SpecKey::task_id, TASKS, &mut changes)?;
        let deleted = tasks.iter().filter(|(_, task)| task.is_none());
        changes.extend(deleted.map(|(id, _)| alive::forget(id)));
        tokio::task::block_in_place(|| self.store.write(&changes))?;
        for (id, template) in templates {
            match template {
                Some(template) => drop(self.known().templates.insert(id, template)),
                None => drop(self.known().templates.remove(&id)),
            }
        }
        for (id, task) in tasks {
            match task {
                Some(task) => self.follow_task(task).await,
                None => {
                    self.known().tasks.remove(&id);
                    self.runner.stop(&id, true).await;
                }
            }
        }
        Ok(())
    }

    /// Takes a task as another member has it. It is started when it was started there.
    async fn follow_task(&self, task: Definition) {
        let (id, status, enabled) = (task.id.clone(), task.status, task.last_enabled);
        let before = self.task(&id);
        let run_state = before.as_ref().map(|(_, state)| state.clone()).unwrap_or_default();
        let was_enabled = before.and_then(|(before, _)| before.last_enabled);
        let is_running = run_state.executing;
        self.known().tasks.insert(id.clone(), (task, run_state));
        match status {
            Status::Enabled if !is_running || enabled != was_enabled => {
                if let Err(error) = self.run(&id).await {
                    tracing::error!(service = "task_store", task = %id, %error, "failed to start the task");
                }
            }
            Status::Disabled if is_running => {
                self.runner.stop(&id, false).await;
                self.set_run_state(&id, RunState::default());
            }
            _ => {}
        }
    }
}
