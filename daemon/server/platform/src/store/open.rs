//! The daemon's interface to the store.

use std::fs::File;
use std::io;
use std::path::Path;

use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::commit_mark::CommitMark;
use super::damage::{DamagedFile, Lost};
use super::database::Database;
use super::error::{DatabaseError, FileError, OpenError, StoreError};
use super::file_permissions;
use super::held_file::{HeldFile, MissingFile};
use super::identity::IdentityFiles;
use super::journal::{Journal, Position, SEGMENT_BYTES};
use super::lock::lock;
use super::table::{Change, Row, Table, decode};

/// All persistent state of one member.
#[derive(Debug)]
pub struct Store {
    // Fields are dropped in order, so the lock is released last.
    journal: Journal,
    database: Database,
    database_file: HeldFile,
    /// Locked during a commit, so that commits are numbered in order.
    last_commit: Mutex<CommitMark>,
    identity: IdentityFiles,
    damage: Vec<DamagedFile>,
    /// The result of the last [`Self::check_files`].
    missing_file: Mutex<Option<MissingFile>>,
    /// The error of the last database write, if it failed.
    trouble: Mutex<Option<String>>,
    _lock: File,
}

impl Store {
    /// Opens or creates the data directory (but not its parents), and passes every journal record
    /// to `replay`, in order.
    ///
    /// # Errors
    /// [`OpenError::InUse`] if another process has the directory, and [`OpenError::TooNew`] if a
    /// later release has written the database. The other variants mean that a file is inaccessible
    /// or damaged.
    pub fn open(
        data_dir: &Path,
        database: &Path,
        replay: &mut dyn FnMut(Position, u8, &[u8]),
    ) -> Result<Self, OpenError> {
        match file_permissions::create_dir(data_dir) {
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {}
            other => other.map_err(FileError::wrap("create the data directory", data_dir))?,
        }
        let lock = lock(data_dir)?;
        let identity = IdentityFiles::new(data_dir);

        let path = database;
        let had_database = path.exists();
        let mut damage = Vec::new();
        if !had_database && identity.were_written() {
            damage.push(DamagedFile::report(path.to_owned(), Lost::Database));
        }
        let database = Database::open(path).map_err(|e| OpenError::from_database(path, e))?;
        let database_file =
            HeldFile::open(path).map_err(FileError::wrap("open the database", path))?;

        let mut last_commit = CommitMark::open(&path.with_added_extension("commit"));
        let lost = last_commit.reset(database.last_commit()?);
        // A missing database is already reported, and a backup replaces the old one on purpose.
        if lost > 0 && had_database && !database.is_backup()? {
            damage.push(DamagedFile::report(path.to_owned(), Lost::Commits(lost)));
        }

        let dir = data_dir.join("journal");
        if !dir.exists() && identity.were_written() && !database.is_backup()? {
            damage.push(DamagedFile::report(dir.clone(), Lost::Journal));
        }
        let journal = open_journal(&dir, &database, replay)?;
        if journal.lost() > 0 {
            damage.push(DamagedFile::report(dir, Lost::JournalRecords(journal.lost())));
        }

        Ok(Self {
            journal,
            database,
            database_file,
            last_commit: Mutex::new(last_commit),
            identity,
            damage,
            missing_file: Mutex::default(),
            trouble: Mutex::default(),
            _lock: lock,
        })
    }

    /// The confirmed writes that were found to be lost when the store was opened.
    pub fn damage(&self) -> &[DamagedFile] {
        &self.damage
    }

    /// Checks that the next start would find what is written now.
    ///
    /// A deleted database stays readable, and a backup can still save it. That needs the admin
    /// token, so this writes the token again if it was deleted along with the database.
    ///
    /// # Errors
    /// The file that is no longer at its path.
    pub fn check_files(&self) -> Result<(), MissingFile> {
        if self.database_file.is_deleted() {
            self.identity.restore_admin_token();
        }
        let result = self.check_database().and_then(|()| self.journal.check());
        *self.missing_file.lock() = result.clone().err();
        result
    }

    /// The error of the last [`Self::check_files`]. This doesn't access the disk.
    pub fn missing_file(&self) -> Option<MissingFile> {
        self.missing_file.lock().clone()
    }

    fn check_database(&self) -> Result<(), MissingFile> {
        if self.database_file.is_in_place() {
            Ok(())
        } else {
            Err(MissingFile::Database(self.database_file.path.clone()))
        }
    }

    fn check_writable(&self) -> Result<(), StoreError> {
        self.check_database().map_err(|file| StoreError::Write(DatabaseError::Missing(file)))
    }

    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// `server.id`, `cluster.id` and the admin token.
    pub fn identity(&self) -> &IdentityFiles {
        &self.identity
    }

    /// Makes all `changes` durable in one commit, or none.
    ///
    /// # Errors
    /// [`StoreError::Write`] if the commit fails, or if the database is no longer at its path.
    /// Nothing has changed then.
    pub fn write(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut last_commit = self.last_commit.lock();
        self.check_writable()?;
        let number = last_commit.number() + 1;
        let result = self.database.commit(changes, number);
        if result.is_ok() {
            last_commit.set(number);
            last_commit.sync();
        }
        let trouble = result.as_ref().err().map(ToString::to_string);
        *self.trouble.lock() = trouble;
        result
    }

    /// The error of the last database write, if it failed.
    pub fn trouble(&self) -> Option<String> {
        self.trouble.lock().clone()
    }

    /// Stores a definition durably.
    ///
    /// # Errors
    /// [`StoreError::Row`] if the value cannot be encoded, and [`StoreError::Write`] if the commit
    /// fails. Nothing has changed then.
    pub fn put<V: Serialize>(
        &self,
        table: Table<V>,
        key: &str,
        value: &V,
    ) -> Result<(), StoreError> {
        self.write(&[Change::put(table, key, value)?])
    }

    /// Deletes a definition durably.
    ///
    /// # Errors
    /// [`StoreError::Write`] if the commit fails. Nothing has changed then.
    pub fn delete<V>(&self, table: Table<V>, key: &str) -> Result<(), StoreError> {
        self.write(&[Change::delete(table, key)])
    }

    /// The definition under `key`.
    ///
    /// # Errors
    /// [`StoreError::Read`] if the database cannot be read, and [`StoreError::Row`] if a definition
    /// cannot be decoded.
    pub fn get<V: DeserializeOwned>(
        &self,
        table: Table<V>,
        key: &str,
    ) -> Result<Option<V>, StoreError> {
        let value = self.database.row(table.name, key.as_bytes())?;
        value.map(|value| decode(table, key.as_bytes(), &value)).transpose()
    }

    /// All definitions of a table, by key.
    ///
    /// # Errors
    /// [`StoreError::Read`] if the database cannot be read, and [`StoreError::Row`] if a definition
    /// cannot be decoded.
    pub fn list<V: DeserializeOwned>(
        &self,
        table: Table<V>,
    ) -> Result<Vec<(String, V)>, StoreError> {
        let read = |key: &[u8], value: &[u8]| {
            Ok((String::from_utf8_lossy(key).into_owned(), decode(table, key, value)?))
        };
        self.database.map_rows(table.name, read)?.into_iter().collect()
    }

    /// Returns the bytes of a database with all rows, while the member runs. It has no journal:
    /// levels and pending alerts would be untrue by the time of a restore.
    ///
    /// # Errors
    /// If the rows cannot be read or copied.
    pub fn back_up(&self) -> Result<Vec<u8>, StoreError> {
        self.database.back_up()
    }

    /// True if a backup was put in the place of the database, until [`Self::adopt_backup`].
    ///
    /// # Errors
    /// [`StoreError::Read`] if the database cannot be read.
    pub fn is_backup(&self) -> Result<bool, StoreError> {
        self.database.is_backup()
    }

    /// Makes the backup this member's database, in one commit with `changes`.
    ///
    /// # Errors
    /// [`StoreError::Write`] if the commit fails. Nothing has changed then.
    pub fn adopt_backup(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.database.adopt_backup(changes)
    }

    /// All raw rows of a table, ordered by key.
    ///
    /// # Errors
    /// [`StoreError::Read`] if the database cannot be read.
    pub fn rows(&self, table: &str) -> Result<Vec<Row>, StoreError> {
        self.database.rows(table)
    }

    /// Names of the tables that have been written to.
    ///
    /// # Errors
    /// [`StoreError::Read`] if the database cannot be read.
    pub fn tables(&self) -> Result<Vec<String>, StoreError> {
        self.database.tables()
    }

    /// Records the journal's position and closes the store.
    ///
    /// # Errors
    /// If the position cannot be written. The data directory is unlocked all the same.
    pub fn close(self) -> Result<(), StoreError> {
        self.check_writable()?;
        let Self { journal, database, _lock: lock, .. } = self;
        let result = database.close(journal.position().0);
        drop(lock);
        result
    }
}

/// Opens the journal, and checks that it has all that the database knows of.
fn open_journal(
    dir: &Path,
    database: &Database,
    replay: &mut dyn FnMut(Position, u8, &[u8]),
) -> Result<Journal, OpenError> {
    let had_journal = dir.is_dir();
    if database.is_backup()? {
        // The journal belongs to the database that the backup has replaced.
        if had_journal {
            std::fs::remove_dir_all(dir).map_err(FileError::wrap("delete the journal in", dir))?;
        }
    } else if !had_journal && database.journal_position()? > 0 {
        // Moving the whole journal away is allowed, as the errors suggest.
        database.forget_journal()?;
    }

    let journal = Journal::open(dir, SEGMENT_BYTES, replay)?;
    let found = journal.position().0;
    let expected = database.journal_position()?;
    if found < expected {
        return Err(OpenError::JournalCut { dir: dir.to_owned(), found, expected });
    }
    Ok(journal)
}
