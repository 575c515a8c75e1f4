//! The errors of the store. Those that prevent a start say what to do.

use std::fmt;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::held_file::MissingFile;
use super::journal::OpenJournalError;
use super::migrations::{CURRENT, OLDEST};

/// The remedy for a database whose content cannot be used. The list of members is in that database,
/// so the text covers both cases.
const REPLACE_DATABASE: &str = "If other members are running, move the file aside and start this \
    member again: it rejoins them and gets their data, which is newer than any backup. If this is \
    the only member, rebuild it from a backup (see docs/backups.md), or move the file aside to \
    start without tasks, templates and handlers";

/// The remedy for a journal whose content cannot be used.
pub(super) const DISCARD_JOURNAL: &str = "Move the journal directory aside, and start the member \
    again. It keeps its definitions and identity, and gets the alert levels from the other \
    members, if there are any. A backup doesn't contain the journal";

/// An error that prevents a member from using its data directory.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error(
        "the data directory {} is in use by another kapacitord{}; each process needs its own \
         data_dir",
        dir.display(), pid.map_or(String::new(), |p| format!(" (process {p})"))
    )]
    InUse { dir: PathBuf, pid: Option<u32> },
    #[error(
        "the database {} is in use by another process; each kapacitord needs its own",
        path.display()
    )]
    DatabaseInUse { path: PathBuf },
    #[error("failed to open the database {}: {source}. {REPLACE_DATABASE}", path.display())]
    Database { path: PathBuf, source: DatabaseError },
    #[error(
        "the database {} was written by a newer release: its data version is {version}, but this \
         release supports version {CURRENT}. The data has not been modified. Run the newer release \
         again, or restore a backup taken before the upgrade", path.display()
    )]
    TooNew { path: PathBuf, version: u64 },
    #[error(
        "the database {} is too old: its data version is {version}, but this release reads \
         version {OLDEST} and later. The data has not been modified. To keep your tasks, templates \
         and handlers, run the kapacitord that wrote it, start this one with an empty data_dir on \
         other ports, and run `kapacitor import -switch-over URL` with the old server's URL and \
         admin token (see docs/operate.md)", path.display()
    )]
    TooOld { path: PathBuf, version: u64 },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Journal(#[from] OpenJournalError),
    #[error(
        "the journal in {} ends with record {found}, but the member had written up to record \
         {expected}: its newest segment was lost or truncated. {DISCARD_JOURNAL}",
        dir.display()
    )]
    JournalCut { dir: PathBuf, found: u64, expected: u64 },
}

impl OpenError {
    /// Tells a database that is damaged from one that is intact, but cannot be used here.
    pub(super) fn from_database(path: &Path, error: DatabaseError) -> Self {
        let path = path.to_owned();
        match error {
            DatabaseError::TooNew { version } => Self::TooNew { path, version },
            DatabaseError::TooOld { version } => Self::TooOld { path, version },
            DatabaseError::InUse => Self::DatabaseInUse { path },
            DatabaseError::Io(source) if remedy(&source, &path).is_some() => {
                Self::File(FileError { action: "open the database", path, source })
            }
            source => Self::Database { path, source },
        }
    }
}

/// The reason why a database or a backup cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Redb(Box<redb::Error>),
    #[error(transparent)]
    Missing(MissingFile),
    #[error("it is in use by another process")]
    InUse,
    #[error("it is empty")]
    Empty,
    #[error("it is corrupt")]
    Corrupt,
    #[error("it is a BoltDB file from upstream Kapacitor")]
    Bolt,
    #[error("it is corrupt, or is not a kapacitord database")]
    Foreign,
    #[error(
        "its data version is {version}, but this release reads version {OLDEST} and later: restore \
         it with the kapacitord that wrote it, and copy the definitions with `kapacitor import`"
    )]
    TooOld { version: u64 },
    #[error("it was written by a newer release")]
    TooNew { version: u64 },
    #[error("failed to migrate it from data version {version}: {source}")]
    Unconvertible { version: u64, source: Box<StoreError> },
}

impl From<redb::Error> for DatabaseError {
    fn from(error: redb::Error) -> Self {
        match error {
            // This is how redb reports a file that lacks its magic number.
            redb::Error::Io(error) if error.kind() == ErrorKind::InvalidData => Self::Foreign,
            redb::Error::Io(error) if error.kind() == ErrorKind::UnexpectedEof => Self::Corrupt,
            redb::Error::Io(error) => Self::Io(error),
            redb::Error::Corrupted(_) => Self::Corrupt,
            redb::Error::DatabaseAlreadyOpen => Self::InUse,
            other => Self::Redb(Box::new(other)),
        }
    }
}

/// A failed database call. The call had no effect.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error("failed to write to the database: {0}")]
    Write(DatabaseError),
    #[error("failed to read the database: {0}")]
    Read(DatabaseError),
    #[error("failed to read {table} {key:?}: {error}")]
    Row { table: &'static str, key: String, error: serde_json::Error },
}

/// The operating system has refused a call on a file of the data directory.
#[derive(Debug)]
pub struct FileError {
    /// Fits "failed to … PATH".
    pub action: &'static str,
    pub path: PathBuf,
    pub source: io::Error,
}

impl FileError {
    /// For `map_err`.
    pub fn wrap(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self { action, path: path.to_owned(), source }
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { action, path, source } = self;
        write!(f, "failed to {action} {}: {source}", path.display())?;
        remedy(source, path).map_or(Ok(()), |remedy| write!(f, ". {remedy}"))
    }
}

impl std::error::Error for FileError {}

/// Returns `None` unless the cause lies outside the content of the file.
fn remedy(error: &io::Error, path: &Path) -> Option<String> {
    match error.kind() {
        ErrorKind::PermissionDenied => {
            let user = rustix::process::geteuid().as_raw();
            let dir = if path.is_dir() { path } else { path.parent()? }.display();
            Some(format!(
                "The data directory must be owned by the user that runs kapacitord: chown -R \
                 {user} {dir}"
            ))
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Some("Free up disk space".to_owned()),
        ErrorKind::ReadOnlyFilesystem => Some("Mount the volume read-write".to_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_damaged_database_is_to_be_rebuilt() {
        for (kind, advice) in [
            (ErrorKind::PermissionDenied, "chown -R "),
            (ErrorKind::StorageFull, "Free up disk space"),
            (ErrorKind::ReadOnlyFilesystem, "Mount the volume"),
            (ErrorKind::UnexpectedEof, REPLACE_DATABASE),
        ] {
            let error = DatabaseError::from(redb::Error::Io(kind.into()));
            let text = OpenError::from_database(Path::new("/data/k.redb"), error).to_string();
            assert!(text.contains(advice), "{text}");
            assert_eq!(text.contains("backup"), advice == REPLACE_DATABASE, "{text}");
        }
    }
}
