//! Notices that an open file has lost its name. Writes to such a file still succeed, but the next
//! start doesn't find them.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// A file of the store that is no longer at its path.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MissingFile {
    #[error("the database {} was deleted, moved or replaced", .0.display())]
    Database(PathBuf),
    #[error("the journal {} was deleted, moved or replaced", .0.display())]
    Journal(PathBuf),
}

/// An open file, and the path at which the next start looks for it.
#[derive(Debug)]
pub(super) struct HeldFile {
    pub(super) file: File,
    pub(super) path: PathBuf,
}

impl HeldFile {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self { file: File::open(path)?, path: path.to_owned() })
    }

    /// False if the path leads to nothing, or to another file. Other errors are left to the next
    /// write, which reports their cause.
    pub(super) fn is_in_place(&self) -> bool {
        match (self.file.metadata(), self.path.metadata()) {
            (Ok(held), Ok(named)) => (held.dev(), held.ino()) == (named.dev(), named.ino()),
            (_, Err(error)) => {
                !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
            }
            (Err(_), Ok(_)) => true,
        }
    }

    /// True if the file has no name anywhere, so that it can't be moved back.
    pub(super) fn is_deleted(&self) -> bool {
        self.file.metadata().is_ok_and(|held| held.nlink() == 0)
    }
}
