//! Agent snapshots, stored in the database by task and node and restored after a restart.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use platform::store::{Change, Store, StoreError, Table};
use tokio::task::block_in_place;

/// Snapshots in base64, by `TASK/NODE`.
const SNAPSHOTS: Table<String> = Table::new("udf_snapshots");

/// The snapshots of one agent.
pub(super) struct SnapshotStore {
    pub(super) interval: Duration,
    store: Arc<Store>,
    key: String,
    /// Caches the stored snapshot.
    last: Mutex<Option<Vec<u8>>>,
}

impl SnapshotStore {
    pub(super) fn new(store: Arc<Store>, interval: Duration, task: &str, node: &str) -> Self {
        Self { interval, store, key: format!("{task}/{node}"), last: Mutex::default() }
    }

    /// The last snapshot, unless it was empty.
    pub(super) fn load(&self) -> Option<Vec<u8>> {
        let mut last = self.last.lock();
        if last.is_none() {
            let stored = block_in_place(|| self.store.get(SNAPSHOTS, &self.key));
            let stored = stored.unwrap_or_else(|error| {
                tracing::error!(service = "udf", key = self.key, %error, "failed to read a snapshot");
                None
            });
            *last = Some(stored.and_then(|text| STANDARD.decode(text).ok()).unwrap_or_default());
        }
        last.clone().filter(|snapshot| !snapshot.is_empty())
    }

    /// Replaces the stored snapshot.
    pub(super) fn save(&self, snapshot: Vec<u8>) {
        let mut last = self.last.lock();
        if last.as_ref() == Some(&snapshot) {
            return;
        }
        let saved = block_in_place(|| match &snapshot[..] {
            [] => self.store.delete(SNAPSHOTS, &self.key),
            bytes => self.store.put(SNAPSHOTS, &self.key, &STANDARD.encode(bytes)),
        });
        match saved {
            Ok(()) => *last = Some(snapshot),
            Err(error) => {
                tracing::error!(service = "udf", key = self.key, %error, "failed to save a snapshot");
            }
        }
    }

    pub(super) fn forget(&self) {
        self.save(Vec::new());
    }
}

/// Deletes the snapshots of a task.
pub(super) fn forget(store: &Store, task: &str) -> Result<(), StoreError> {
    let prefix = format!("{task}/");
    let keys = store.list(SNAPSHOTS)?.into_iter().map(|(key, _)| key);
    let changes: Vec<_> =
        keys.filter(|k| k.starts_with(&prefix)).map(|k| Change::delete(SNAPSHOTS, &k)).collect();
    if changes.is_empty() { Ok(()) } else { store.write(&changes) }
}
