//! Writes small files atomically: to a temporary file, which is synced and renamed.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use client::text_file;

use super::file_permissions::FILE_MODE;

/// Writes a file that only the owner can read. After a crash, the old content remains.
///
/// # Errors
/// If the file cannot be written; then the old content remains. Only if the final sync of the
/// directory fails is the new content already in place.
pub fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".tmp");
    let temporary = path.with_file_name(name);
    // A file left by a crash may have different permissions.
    match std::fs::remove_file(&temporary) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
        _ => {}
    }
    let mut file =
        OpenOptions::new().write(true).create_new(true).mode(FILE_MODE).open(&temporary)?;
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    if let Err(e) = written.and_then(|()| std::fs::rename(&temporary, path)) {
        let _ = std::fs::remove_file(&temporary);
        return Err(e);
    }
    match path.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => File::open(dir)?.sync_all(),
        _ => Ok(()),
    }
}

/// The content of a file, `None` if it does not exist. Invalid bytes become U+FFFD, so that the
/// caller can say what is wrong with the content.
pub(super) fn read_if_there(path: &Path) -> io::Result<Option<String>> {
    match text_file::read_lossy(path, text_file::MAX_BYTES) {
        Ok(text) => Ok(Some(text)),
        Err(text_file::Error::Io(e)) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(text_file::Error::Io(e)) => Err(e),
        Err(other) => Err(io::Error::other(other)),
    }
}
