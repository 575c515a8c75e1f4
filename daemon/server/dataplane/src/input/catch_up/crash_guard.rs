//! Keeps a read that has crashed the member from being tried again when it restarts.

use std::fs;
use std::path::{Path, PathBuf};

use model::{Duration, Time};

/// The tasks of a member begin their first reads within this time after its start.
const BOOT_TIME: Duration = Duration::from_secs(60);

/// The folder that has a file for each large read that is under way.
pub struct Attempts {
    folder: PathBuf,
    /// The start of this process, if the last one has crashed during a read.
    after_crash: Option<Time>,
}

/// A read that is under way. Its file stays only if the process crashes.
pub(super) struct Attempt(PathBuf);

impl Attempts {
    pub fn open(data_dir: &Path, now: Time) -> Self {
        let folder = data_dir.join("reads");
        let has_crashed = fs::read_dir(&folder).is_ok_and(|mut files| files.next().is_some());
        let _ = fs::remove_dir_all(&folder);
        Self { folder, after_crash: has_crashed.then_some(now) }
    }

    /// True if a read that begins at `from` may be the one that has crashed the member.
    pub(super) fn is_suspect(&self, from: Time, now: Time) -> bool {
        self.after_crash.is_some_and(|start| from < start && now < start.plus(BOOT_TIME))
    }

    /// Records that a read is under way. If the disk is full, the read goes on without a record.
    pub(super) fn begin(&self, now: Time) -> Attempt {
        let file = self.folder.join(now.0.to_string());
        let _ = fs::create_dir_all(&self.folder).and_then(|()| fs::write(&file, ""));
        Attempt(file)
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_start_after_a_crash_during_a_read_skips_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let start = || Attempts::open(dir.path(), Time(10));
        drop(start().begin(Time(11)));
        assert!(!start().is_suspect(Time(0), Time(11)));

        let _unfinished = start().begin(Time(11));
        let restarted = start();
        assert!(restarted.is_suspect(Time(0), Time(11)));
        assert!(!restarted.is_suspect(Time(0), Time(11).plus(BOOT_TIME)));
        assert!(!start().is_suspect(Time(0), Time(11)));
    }
}
