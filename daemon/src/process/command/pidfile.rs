//! The `-pidfile` file: written after the member has started, and removed when it stops.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

/// Removes the file when dropped.
#[derive(Debug)]
pub(crate) struct Pidfile {
    path: PathBuf,
}

impl Pidfile {
    /// Writes the process id, creating missing directories.
    pub(crate) fn write(path: &Path) -> anyhow::Result<Self> {
        let created = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        let written = created.and_then(|()| std::fs::write(path, std::process::id().to_string()));
        written.with_context(|| format!("failed to write pid file {}", path.display()))?;
        Ok(Self { path: path.to_owned() })
    }
}

impl Drop for Pidfile {
    fn drop(&mut self) {
        // A successor may already have overwritten the file.
        let ours = std::process::id().to_string();
        if std::fs::read_to_string(&self.path).is_ok_and(|text| text == ours) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pid_file_lives_as_long_as_the_process() {
        let dir = tempfile::tempdir().expect("temp dir");
        let path = dir.path().join("run/kapacitord.pid");
        let file = Pidfile::write(&path).expect("written");
        assert_eq!(std::fs::read_to_string(&path).expect("there"), std::process::id().to_string());
        drop(file);
        assert!(!path.exists());
    }

    #[test]
    fn the_pid_file_of_a_successor_stays() {
        let dir = tempfile::tempdir().expect("temp dir");
        let path = dir.path().join("kapacitord.pid");
        let file = Pidfile::write(&path).expect("written");
        std::fs::write(&path, "1").expect("written");
        drop(file);
        assert_eq!(std::fs::read_to_string(&path).expect("there"), "1");
    }
}
