//! The snapshots of tasks in `data_dir/snapshots`, one file for each task: its state key, then the snapshot.
//!
//! Files are replaced atomically, but not synced: thousands of syncs a minute would delay alerts. A file that a
//! power cut has damaged fails its checksum, and its task starts without state.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use engine::{Snapshot, SnapshotOrigin, SnapshotTimes};
use model::Time;
use replica::StoredSnapshot;
use xxhash_rust::xxh3::xxh3_64;

use crate::store::{FILE_MODE, create_dir};
use crate::system::clock;

/// This file exists while the member is down after it has saved all tasks.
const STOPPED: &str = "stopped";
const TEMPORARY: &str = "writing";

/// All methods block on the disk. Only one thread at a time may write.
#[derive(Clone)]
pub(crate) struct SnapshotFiles {
    dir: PathBuf,
    /// The time of this start, if a planned stop came before it.
    after_stop: Option<Time>,
}

impl SnapshotFiles {
    pub(crate) fn open(data_dir: &Path) -> Self {
        let dir = data_dir.join("snapshots");
        let after_stop = fs::remove_file(dir.join(STOPPED)).ok().map(|()| clock::now());
        Self { dir, after_stop }
    }

    /// Ids can be too long for a file name, or differ only in case.
    fn path(&self, task: &str) -> PathBuf {
        let start: String = task.chars().take(40).collect();
        self.dir.join(format!("{start}-{:016x}", xxh3_64(task.as_bytes())))
    }

    /// Returns the snapshot of a task, unless it has another state key or cannot be read.
    pub(super) fn read(&self, task: &str, key: u64) -> Option<StoredSnapshot> {
        let read = || -> anyhow::Result<Option<StoredSnapshot>> {
            let file = match fs::read(self.path(task)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                file => bytes::Bytes::from(file?),
            };
            let Some(snapshot) = file.strip_prefix(&key.to_le_bytes()) else { return Ok(None) };
            let times = SnapshotTimes::of(snapshot)?;
            let is_final = self.after_stop.is_some_and(|start| times.taken < start);
            let origin = if is_final { SnapshotOrigin::Stop } else { SnapshotOrigin::Crash };
            Ok(Some(StoredSnapshot { bytes: file.slice_ref(snapshot), times, origin }))
        };
        read().unwrap_or_else(|error| {
            tracing::warn!(service = "tasks", task, %error, "ignoring the saved state of the task");
            None
        })
    }

    pub(super) fn write(&self, task: &str, key: u64, snapshot: Snapshot) -> io::Result<()> {
        self.replace(&self.path(task), |file| {
            let mut written = file.write_all(&key.to_le_bytes());
            snapshot.encode_in_parts(|part| {
                if written.is_ok() {
                    written = file.write_all(part);
                }
            });
            written
        })
    }

    /// Records that the snapshots are the last state of their tasks.
    pub(super) fn mark_stopped(&self) -> io::Result<()> {
        self.replace(&self.dir.join(STOPPED), |_| Ok(()))
    }

    fn replace(
        &self,
        path: &Path,
        write: impl FnOnce(&mut File) -> io::Result<()>,
    ) -> io::Result<()> {
        if !self.dir.is_dir() {
            create_dir(&self.dir)?;
        }
        let temporary = self.dir.join(TEMPORARY);
        let mut options = OpenOptions::new();
        let mut file =
            options.write(true).create(true).truncate(true).mode(FILE_MODE).open(&temporary)?;
        // A full disk gets its space back.
        write(&mut file)
            .and_then(|()| fs::rename(&temporary, path))
            .inspect_err(|_| _ = fs::remove_file(&temporary))
    }

    /// A file that stays is removed by [`Self::retain`] later.
    pub(super) fn remove(&self, task: &str) {
        let _ = fs::remove_file(self.path(task));
    }

    /// Removes the snapshots of all other tasks.
    pub(crate) fn retain(&self, tasks: &[String]) {
        let kept: BTreeSet<_> = tasks.iter().map(|task| self.path(task)).collect();
        for entry in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            if !kept.contains(&entry.path()) && entry.file_name() != STOPPED {
                let _ = fs::remove_file(entry.path());
            }
        }
    }
}
