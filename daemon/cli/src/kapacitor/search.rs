//! Finds the files that a command works on, among the files and folders of its command line.

use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::file;

/// Maximum depth of the search.
const MAX_DEPTH: usize = 32;

/// Returns the files among `paths`, and the wanted files in the folders and their subfolders. A folder without any is an
/// error, which calls them `what`.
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
            search(Path::new(path), MAX_DEPTH, is_wanted, &mut files).map_err(missing)?;
            if files.len() == before {
                return Err(format!("{path} contains no {what}"));
            }
        } else {
            files.push(path.into());
        }
    }
    Ok(files)
}

pub(super) fn is_script(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tick")
}

/// The name of a file in messages.
pub(super) fn shown(path: &Path) -> String {
    path.strip_prefix("./").unwrap_or(path).display().to_string()
}

fn search(
    folder: &Path,
    depth: usize,
    is_wanted: fn(&Path) -> bool,
    files: &mut Vec<PathBuf>,
) -> io::Result<()> {
    let mut entries = fs::read_dir(folder)?.collect::<Result<Vec<_>, _>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        // Symbolic links are not followed, because they may form a cycle.
        if entry.file_type()?.is_dir() {
            if depth > 0 && !entry.file_name().as_encoded_bytes().starts_with(b".") {
                search(&entry.path(), depth - 1, is_wanted, files)?;
            }
        } else if is_wanted(&entry.path()) && !entry.file_type()?.is_fifo() {
            files.push(entry.path());
        }
    }
    Ok(())
}
