//! Records which definitions came from the load directory. Its tasks and templates are not shared
//! with other members.

use std::collections::{BTreeMap, BTreeSet};

use member::{Member, SeenFile};
use platform::store::{Store, StoreError, Table};
use rpc::SpecKey;
use serde::{Deserialize, Serialize};

use super::Tasks;

/// Has one row, with an empty key.
pub(crate) const LOADED: Table<Loaded> = Table::new("loaded");

/// The definitions of the last load.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Loaded {
    pub(crate) templates: BTreeSet<String>,
    pub(crate) tasks: BTreeSet<String>,
    /// By topic and handler.
    pub(crate) handlers: BTreeMap<String, BTreeMap<String, SeenFile>>,
}

/// Returns the tasks and templates of the last load.
pub(crate) fn keys(store: &Store) -> Result<BTreeSet<SpecKey>, StoreError> {
    let Loaded { templates, tasks, .. } = store.get(LOADED, "")?.unwrap_or_default();
    let templates = templates.iter().map(|id| SpecKey::template(id));
    Ok(templates.chain(tasks.iter().map(|id| SpecKey::task(id))).collect())
}

impl Tasks {
    /// Returns the tasks and templates of the load directory that hide a shared definition with the
    /// same id.
    pub async fn loaded_and_shared(&self) -> Vec<SpecKey> {
        if self.shared.is_none() {
            return Vec::new();
        }
        let loaded = keys(&self.store).unwrap_or_default();
        let look = move |member: &Member| {
            loaded.iter().filter(|key| member.specs().value(key).is_some()).cloned().collect()
        };
        self.runner.member.look(look).await.unwrap_or_default()
    }
}
