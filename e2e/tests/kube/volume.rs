//! The directory behind a member's volume, which a test can copy or take away.

use std::path::{Path, PathBuf};

use crate::cluster::{Cluster, text};
use crate::kubectl::{get, run};
use crate::namespace::must;

pub(crate) struct Volume {
    directory: PathBuf,
    /// Where its copy, or the hidden directory, is kept.
    spare: PathBuf,
}

impl Volume {
    pub(crate) fn of(cluster: &Cluster<'_>, ordinal: usize) -> Self {
        let claim = cluster.namespace.get("pvc", &format!("data-{}", cluster.pod(ordinal)));
        let volume = get(&["pv", &text(&claim["spec"]["volumeName"])]);
        let directory = PathBuf::from(text(&volume["spec"]["local"]["path"]));
        Self { spare: directory.with_extension("spare"), directory }
    }

    /// Takes a snapshot. The member must be stopped.
    pub(crate) fn save(&self) {
        let [from, to] = [&self.directory, &self.spare].map(|path| path.to_string_lossy());
        must(run("cp", &["-a", &from, &to], ""));
    }

    /// Makes the volume impossible to mount, so that its next pod can't start.
    pub(crate) fn hide(&self) {
        rename(&self.directory, &self.spare);
    }

    /// Brings back the snapshot, or the hidden volume.
    pub(crate) fn restore(&self) {
        if self.directory.exists() {
            std::fs::remove_dir_all(&self.directory).expect("the volume is deleted");
        }
        rename(&self.spare, &self.directory);
    }
}

fn rename(from: &Path, to: &Path) {
    std::fs::rename(from, to).unwrap_or_else(|error| panic!("{}: {error}", from.display()));
}
