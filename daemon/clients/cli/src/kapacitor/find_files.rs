//! Finds the files that a command works on, among the files and folders of its command line.

use std::path::{Path, PathBuf};
use std::{fs, io};

use client::folder;

use crate::file;

/// Returns the files among `paths`, and the wanted files in the folders and their subfolders. A
/// folder without any is an error, which calls them `what`.
pub(super) fn find(
    paths: &[String],
    is_wanted: fn(&Path) -> bool,
    what: &str,
) -> Result<Vec<PathBuf>, String> {
    let mut files = Vec::new();
    for path in paths {
        let missing = |e: io::Error| format!("{path}: {}", file::plain(&e));
        if fs::metadata(path).map_err(missing)?.is_dir() {
            let before = files.len();
            for file in folder::walk(Path::new(path), Path::new(path), &is_wanted) {
                files.push(file?);
            }
            if files.len() == before {
                return Err(format!("{path} contains no {what}"));
            }
        } else {
            files.push(path.into());
        }
    }
    Ok(files)
}

/// The name of a file in messages.
pub(super) fn shown(path: &Path) -> String {
    path.strip_prefix("./").unwrap_or(path).display().to_string()
}
