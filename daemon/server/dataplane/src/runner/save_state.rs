//! Saves the state of tasks on the disk: periodically, after an edit, and when the member stops.

use std::io;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use member::Input;
use platform::system::{clock, panics};
use replica::Stop;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use super::snapshot_files::SnapshotFiles;
use super::workers::{Remains, RunningTask};
use super::{Runner, TaskHandle};

/// Snapshots are written in chunks of this size, because handing a small one to another thread
/// takes longer than writing it.
const TASKS_PER_WRITE: usize = 256;

impl Runner {
    /// Stops all tasks, and saves their state for the next start. Requests are abandoned at the
    /// deadline.
    pub async fn suspend_all(&self, deadline: Instant) {
        self.save_disabled(|_, _| true).await;
        let handles = std::mem::take(&mut *self.handles.lock());
        let suspend = |(id, handle): (String, Arc<TaskHandle>)| async move {
            self.ingest.disconnect(handle.key);
            let remains = handle.end(Stop::Suspend, deadline).await;
            (id, handle.compiled.key, remains)
        };
        let suspended: FuturesUnordered<_> = handles.into_iter().map(suspend).collect();
        let mut suspended = suspended.ready_chunks(TASKS_PER_WRITE);
        let _saving = self.saving.lock().await;
        let mut ids = Vec::new();
        let mut result = Ok(());
        while let Some(chunk) = suspended.next().await {
            ids.extend(chunk.iter().map(|(id, ..)| id.clone()));
            let write = |files: &SnapshotFiles| {
                let written = chunk.into_iter().map(|(id, key, remains)| match remains {
                    Remains::Snapshot(snapshot) => {
                        panics::catch(|| files.write(&id, key, *snapshot))
                            .map_err(io::Error::other)?
                    }
                    Remains::State(_) | Remains::Nothing => Ok(()),
                });
                written.fold(Ok(()), Result::and)
            };
            result = result.and(self.on_disk(write).await);
        }
        if result.is_ok() {
            result = self.on_disk(SnapshotFiles::mark_stopped).await;
        }
        warn_if_unsaved(result);
        self.wait_for_events().await;
        for id in ids {
            self.member.tell(Input::TaskStopped { id: id.into(), deleted: false });
        }
    }

    /// Saves the tasks whose state has changed, and removes the snapshots of tasks that are not in
    /// `kept`. With `is_refresh`, also saves the idle tasks that catch up, so that a restart knows
    /// when their gap began.
    pub async fn save_all(&self, kept: Vec<String>, is_refresh: bool) {
        let mut result = {
            let _saving = self.saving.lock().await;
            self.on_disk(move |files| {
                files.retain(&kept);
                Ok(())
            })
            .await
        };
        for id in self.running() {
            result = result.and(self.save_if_changed(id, is_refresh).await);
        }
        warn_if_unsaved(result);

        // After a crash, the tasks won't produce the points from before these snapshots again.
        self.context.cluster_writer.save().await;
    }

    /// Saves a task that was just edited. Until then, the disk has only the snapshot of the
    /// previous version, which a restart would ignore.
    pub(super) async fn save_after_edit(self: Arc<Self>, id: String) {
        warn_if_unsaved(self.save_if_changed(id, false).await);
    }

    /// Saves which groups the tasks have forgotten. Their snapshots may still have them.
    pub async fn save_forgotten(&self) {
        let _saving = self.saving.lock().await;
        let groups = self.forgotten.prune(clock::now());
        warn_if_unsaved(self.on_disk(move |files| files.write_forgotten(&groups)).await);
    }

    async fn save_if_changed(&self, id: String, is_refresh: bool) -> io::Result<()> {
        let _saving = self.saving.lock().await;
        let Some(handle) = self.handle(&id) else { return Ok(()) };
        let TaskHandle { key, start, ref worker, ref compiled, .. } = *handle;
        let state_key = compiled.key;
        let is_forced = is_refresh && compiled.catch_up.0 > 0;
        let changed = move |running: &RunningTask| {
            let is_due = running.start == start && (!running.is_saved.replace(true) || is_forced);
            is_due.then(|| running.replica.snapshot(clock::now())).flatten()
        };
        let Some(snapshot) = worker.look(key, changed).await.flatten() else { return Ok(()) };
        self.on_disk(move |files| files.write(&id, state_key, snapshot)).await
    }

    pub(super) async fn on_disk(
        &self,
        work: impl FnOnce(&SnapshotFiles) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let files = self.snapshots.clone();
        spawn_blocking(move || panics::catch(|| work(&files))).await?.map_err(io::Error::other)?
    }
}

pub(super) fn warn_if_unsaved(result: io::Result<()>) {
    if let Err(error) = result {
        tracing::warn!(service = "tasks", %error, "failed to save task state");
    }
}
