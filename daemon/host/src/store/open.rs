//! The daemon's interface to the store.

use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::database::{Database, SCHEMA};
use super::file_permissions::{self, FILE_MODE};
use super::identity::IdentityFiles;
use super::journal::{Journal, OpenJournalError, Position, SEGMENT_BYTES};
use super::lock::lock;
use super::table::{Change, Row, StoreError, Table, decode};

/// All persistent state of one member.
#[derive(Debug)]
pub struct Store {
    // Fields are dropped in order, so the lock is released last.
    journal: Journal,
    database: Database,
    identity: IdentityFiles,
    path: PathBuf,
    /// The error of the last database write, if it failed.
    trouble: Mutex<Option<String>>,
    /// Allows one backup at a time.
    backup: Mutex<()>,
    _lock: File,
}

/// An error that prevents a member from using its data directory. Each message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("failed to create the data directory {}: {source}", dir.display())]
    DataDir { dir: PathBuf, source: io::Error },
    #[error(
        "the data directory {} is in use by another kapacitord{}; each needs a separate data_dir",
        dir.display(), pid.map_or(String::new(), |p| format!(" (process {p})"))
    )]
    InUse { dir: PathBuf, pid: Option<u32> },
    #[error(
        "failed to open the database {}: {reason}. Restore the data directory from a backup; or move \
         the file away to start without tasks, templates and handlers (the identity is kept)",
        path.display()
    )]
    Database { path: PathBuf, reason: String },
    #[error(
        "the database {} was written by a newer release: its data version is {version}, but this \
         release reads {SCHEMA}. The data is unchanged. Start the newer release again, or restore a \
         backup from before the upgrade", path.display()
    )]
    TooNew { path: PathBuf, version: u64 },
    #[error(
        "failed to unpack the backup's journal into {}: {reason}. Restore the backup again and restart",
        dir.display()
    )]
    Backup { dir: PathBuf, reason: String },
    #[error(transparent)]
    Journal(#[from] OpenJournalError),
    #[error(
        "the journal in {} ends with record {found}, but the member had written {expected}: its newest \
         segment was lost or truncated. Restore the data directory from a backup; or move the journal away \
         to start without its events", dir.display()
    )]
    JournalCut { dir: PathBuf, found: u64, expected: u64 },
}

impl Store {
    /// Opens or creates the data directory (but not its parents), and passes every journal record
    /// to `replay`, in order.
    pub fn open(
        data_dir: &Path,
        database: &Path,
        replay: &mut dyn FnMut(Position, u8, &[u8]),
    ) -> Result<Self, OpenError> {
        let data = |source| OpenError::DataDir { dir: data_dir.to_owned(), source };
        match file_permissions::create_dir(data_dir) {
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {}
            other => other.map_err(data)?,
        }
        let lock = lock(data_dir)?;
        let path = database.to_owned();
        let database = Database::open(&path)?;
        let dir = data_dir.join("journal");
        let broken =
            |e: StoreError| OpenError::Database { path: path.clone(), reason: e.to_string() };
        unpack_journal(&database, &dir)?;
        let expected = database.journal_position().map_err(broken)?;
        let had_journal = dir.is_dir();
        if !had_journal && expected > 0 {
            // Reset the saved position before a new journal is created, or the next start would
            // report missing records.
            database.forget_journal().map_err(broken)?;
        }
        let journal = Journal::open(&dir, SEGMENT_BYTES, replay)?;
        let found = journal.position().0;
        // Moving the whole journal away is allowed, as the error message suggests.
        if had_journal && found < expected {
            return Err(OpenError::JournalCut { dir, found, expected });
        }
        let identity = IdentityFiles::new(data_dir);
        let trouble = Mutex::default();
        let backup = Mutex::default();
        Ok(Self { journal, database, identity, path, trouble, backup, _lock: lock })
    }

    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// `server.id`, `cluster.id` and the admin token.
    pub fn identity(&self) -> &IdentityFiles {
        &self.identity
    }

    /// Makes all `changes` durable in one commit, or none.
    pub fn write(&self, changes: &[Change]) -> Result<(), StoreError> {
        let result = self.database.write(changes);
        let trouble = result.as_ref().err().map(ToString::to_string);
        *self.trouble.lock() = trouble;
        result
    }

    /// The error of the last database write, if it failed.
    pub fn trouble(&self) -> Option<String> {
        self.trouble.lock().clone()
    }

    /// Stores a definition durably.
    pub fn put<V: Serialize>(
        &self,
        table: Table<V>,
        key: &str,
        value: &V,
    ) -> Result<(), StoreError> {
        self.write(&[Change::put(table, key, value)?])
    }

    /// Deletes a definition durably.
    pub fn delete<V>(&self, table: Table<V>, key: &str) -> Result<(), StoreError> {
        self.write(&[Change::delete(table, key)])
    }

    /// The definition under `key`.
    pub fn get<V: DeserializeOwned>(
        &self,
        table: Table<V>,
        key: &str,
    ) -> Result<Option<V>, StoreError> {
        let value = self.database.row(table.name, key.as_bytes())?;
        value.map(|value| decode(table, key.as_bytes(), &value)).transpose()
    }

    /// All definitions of a table, by key.
    pub fn list<V: DeserializeOwned>(
        &self,
        table: Table<V>,
    ) -> Result<Vec<(String, V)>, StoreError> {
        let read = |key: &[u8], value: &[u8]| {
            Ok((String::from_utf8_lossy(key).into_owned(), decode(table, key, value)?))
        };
        self.database.map_rows(table.name, read)?.into_iter().collect()
    }

    /// Writes all definitions and the journal into one file while the member runs. Replacing the
    /// database with this file restores both.
    pub fn back_up(&self) -> Result<File, StoreError> {
        let failed = |error: &dyn Display| StoreError::Write(error.to_string());
        let _backing_up = self.backup.lock();
        let path = self.path.with_extension("backup");
        // A crash may have left the file behind.
        let _ = std::fs::remove_file(&path);
        let mut journal = Vec::new();
        let mut take = |kind: u8, record: &[u8]| journal.push((kind, record.to_vec()));
        self.journal.read_all(&mut take).map_err(|e| StoreError::Read(e.to_string()))?;
        let private = OpenOptions::new().write(true).create_new(true).mode(FILE_MODE).open(&path);
        private.map_err(|e| failed(&e))?;
        let copied = self.database.copy_to(&path, &journal);
        let opened = copied.and_then(|()| File::open(&path).map_err(|e| failed(&e)));
        // The open handle keeps the data until the reader is done.
        std::fs::remove_file(&path).map_err(|e| failed(&e))?;
        opened
    }

    /// All raw rows of a table, ordered by key.
    pub fn rows(&self, table: &str) -> Result<Vec<Row>, StoreError> {
        self.database.rows(table)
    }

    /// Names of the tables that have been written to.
    pub fn tables(&self) -> Result<Vec<String>, StoreError> {
        self.database.tables()
    }

    /// Records the journal's position and closes the store.
    pub fn close(self) -> Result<(), StoreError> {
        let Self { journal, database, _lock: lock, .. } = self;
        let result = database.close(journal.position().0);
        drop(lock);
        result
    }
}

/// Records per append when unpacking a backup. A segment can hold this many records of the maximum
/// size.
const RECORDS_PER_APPEND: usize = 200;

/// A backup carries the journal in a table. At the first start, that replaces any existing journal.
fn unpack_journal(database: &Database, dir: &Path) -> Result<(), OpenError> {
    let failed = |reason: String| OpenError::Backup { dir: dir.to_owned(), reason };
    let Some(records) = database.saved_journal().map_err(|e| failed(e.to_string()))? else {
        return Ok(());
    };
    match std::fs::remove_dir_all(dir) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(failed(e.to_string())),
        _ => {}
    }
    let journal = Journal::open(dir, SEGMENT_BYTES, &mut |_, _, _| {})?;
    for chunk in records.chunks(RECORDS_PER_APPEND) {
        let written = journal.append(chunk.iter().map(|(kind, record)| (*kind, record.as_slice())));
        written.map_err(|e| failed(e.to_string()))?;
    }
    database.forget_saved_journal().map_err(|e| failed(e.to_string()))
}
