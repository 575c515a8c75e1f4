//! The files of the project. Whatever else is in the working tree is none of the tests' business.

use std::path::{Path, PathBuf};
use std::process::Command;

use e2e::program::root;

/// The project's files with this extension, in order.
pub(crate) fn ending_in(extension: &str) -> Vec<PathBuf> {
    let mut found = in_git().unwrap_or_else(|| in_archive(&root()));
    // Git lists a deleted file until its removal is staged.
    found.retain(|path| path.extension().is_some_and(|end| end == extension) && path.is_file());
    found.sort();
    found
}

/// Those of [`ending_in`] that are directly in this folder of the project.
pub(crate) fn directly_in(folder: &str, extension: &str) -> Vec<PathBuf> {
    let folder = root().join(folder);
    let mut found = ending_in(extension);
    found.retain(|path| path.parent() == Some(&folder));
    found
}

/// Returns `None` without Git, or if it does not track this tree.
fn in_git() -> Option<Vec<PathBuf>> {
    let output = Command::new("git").args(["ls-files", "-z"]).current_dir(root()).output().ok()?;
    let names = String::from_utf8_lossy(&output.stdout);
    let found: Vec<PathBuf> = names.split_terminator('\0').map(|name| root().join(name)).collect();
    (output.status.success() && !found.is_empty()).then_some(found)
}

/// The files of an unpacked source archive, without those of builds and editors.
fn in_archive(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
        let is_built = ["target", "kube/bin", "kube/state"].iter().any(|end| path.ends_with(end));
        if is_built || (is_hidden && !path.ends_with(".github")) {
            continue;
        }
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            found.extend(in_archive(&path));
        } else {
            found.push(path);
        }
    }
    found
}
