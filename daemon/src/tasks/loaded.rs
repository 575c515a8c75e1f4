//! Records which definitions came from the load directory. These are not shared with other members.

use std::collections::{BTreeMap, BTreeSet};

use member::SeenFile;
use rpc::SpecKey;
use serde::{Deserialize, Serialize};

use crate::store::{Store, StoreError, Table};

/// What the last load made; one row.
pub(crate) const LOADED: Table<Loaded> = Table::new("loaded");

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Loaded {
    pub(crate) templates: BTreeSet<String>,
    pub(crate) tasks: BTreeSet<String>,
    /// By topic and handler.
    pub(crate) handlers: BTreeMap<String, BTreeMap<String, SeenFile>>,
}

impl Loaded {
    /// The file of a handler; `None` where no load has seen one.
    pub(crate) fn handler(&self, topic: &str, id: &str) -> Option<SeenFile> {
        self.handlers.get(topic)?.get(id).copied()
    }

    pub(crate) fn set_handler(&mut self, topic: &str, id: &str, file: SeenFile) {
        self.handlers.entry(topic.to_owned()).or_default().insert(id.to_owned(), file);
    }
}

/// The tasks and templates that the last load made.
pub(crate) fn made(store: &Store) -> Result<BTreeSet<SpecKey>, StoreError> {
    let Loaded { templates, tasks, .. } = store.get(LOADED, "")?.unwrap_or_default();
    let templates = templates.iter().map(|id| SpecKey::template(id));
    Ok(templates.chain(tasks.iter().map(|id| SpecKey::task(id))).collect())
}
