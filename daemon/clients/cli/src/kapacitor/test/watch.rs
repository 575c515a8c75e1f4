//! Waits for a change to one of the files that the tests use.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The modification time and size of each file. `None` if it is missing.
pub(super) type FileStates = BTreeMap<PathBuf, Option<(SystemTime, u64)>>;

pub(super) fn snapshot(files: impl IntoIterator<Item = PathBuf>) -> FileStates {
    let seen = |path: &PathBuf| {
        let metadata = fs::metadata(path).ok()?;
        Some((metadata.modified().ok()?, metadata.len()))
    };
    files.into_iter().map(|path| (path.clone(), seen(&path))).collect()
}

/// A snapshot of files that were read after `start`. A file modified since then is recorded as
/// missing, so it counts as changed: it may have been read before the modification.
pub(super) fn snapshot_since(
    start: SystemTime,
    files: impl IntoIterator<Item = PathBuf>,
) -> FileStates {
    let mut seen = snapshot(files);
    for one in seen.values_mut() {
        *one = one.filter(|(changed, _)| *changed <= start);
    }
    seen
}

/// Waits until one of `files` differs from `before`, and returns it. Two equal snapshots in a row
/// are required, so that a file is not read while it is being written.
pub(super) async fn changed(before: &FileStates, files: impl Fn() -> Vec<PathBuf>) -> PathBuf {
    let mut last = before.clone();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = snapshot(files());
        if now == last
            && let Some(path) = difference(before, &now)
        {
            return path;
        }
        last = now;
    }
}

fn difference(before: &FileStates, now: &FileStates) -> Option<PathBuf> {
    let other = now.iter().find(|(path, seen)| before.get(*path) != Some(*seen));
    let gone = || before.keys().find(|path| !now.contains_key(*path));
    other.map(|(path, _)| path).or_else(gone).cloned()
}
