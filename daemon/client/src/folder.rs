//! The layout of a folder of definitions, as the load directory and `kapacitor apply` have it. Only members parse the files.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

pub const TEMPLATES: &str = "templates";
pub const TASKS: &str = "tasks";
pub const HANDLERS: &str = "handlers";

/// The subfolders, and the extensions of the files that are read from them.
pub const SUBFOLDERS: [(&str, &[&str]); 3] = [
    (TEMPLATES, &["tick"]),
    (TASKS, &["tick", "yaml", "yml", "json"]),
    (HANDLERS, &["yaml", "yml", "json"]),
];

/// True if the subfolder takes files with the extension of `file`.
pub fn takes(subfolder: &str, file: &Path) -> bool {
    let extension = file.extension().and_then(|it| it.to_str()).unwrap_or_default();
    SUBFOLDERS.iter().any(|(name, known)| *name == subfolder && known.contains(&extension))
}

/// Returns the definition files of a subfolder, sorted by name. A missing subfolder has none.
pub fn list(dir: &Path, subfolder: &str) -> io::Result<Vec<PathBuf>> {
    let mut files: Vec<PathBuf> = match std::fs::read_dir(dir.join(subfolder)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?,
    };
    files.retain(|file| takes(subfolder, file));
    files.sort();
    Ok(files)
}
