//! Reads and writes backups while the member runs.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use redb::backends::InMemoryBackend;
use redb::{BackendError, StorageBackend};
use serde::de::DeserializeOwned;

use super::database::Database;
use super::error::{DatabaseError, StoreError};
use super::file_permissions::FILE_MODE;
use super::table::{Row, Table, decode};

/// A temporary file that receives a backup. Dropping it deletes the file.
pub struct Upload(PathBuf);

impl Upload {
    /// Creates the file, and replaces one that a crash has left behind.
    ///
    /// # Errors
    /// If the file cannot be opened for writing.
    pub fn create(path: PathBuf) -> io::Result<(Self, File)> {
        let file =
            File::options().write(true).create(true).truncate(true).mode(FILE_MODE).open(&path)?;
        Ok((Self(path), file))
    }

    /// Verifies the whole file, and migrates it if an earlier release wrote it.
    ///
    /// # Errors
    /// If the file is incomplete or corrupt, is not one of our databases, or has a data version
    /// that this release does not read.
    pub fn open(self) -> Result<Backup, DatabaseError> {
        // The open database keeps the data after the file is deleted.
        Database::open(&self.0).map(Backup)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// The tables of a backup.
pub struct Backup(Database);

impl Backup {
    /// All raw rows of a table.
    ///
    /// # Errors
    /// [`StoreError::Read`] if the database cannot be read.
    pub fn rows(&self, table: &str) -> Result<Vec<Row>, StoreError> {
        self.0.rows(table)
    }

    /// All definitions of a table.
    ///
    /// # Errors
    /// [`StoreError::Read`] if the database cannot be read, and [`StoreError::Row`] if a definition
    /// cannot be decoded.
    pub fn list<V: DeserializeOwned>(&self, table: Table<V>) -> Result<Vec<V>, StoreError> {
        self.rows(table.name)?.iter().map(|(key, value)| decode(table, key, value)).collect()
    }
}

/// A database file in memory, so that a full disk does not prevent a backup.
#[derive(Clone, Debug, Default)]
pub(super) struct MemoryFile(Arc<InMemoryBackend>);

impl MemoryFile {
    pub(super) fn from_bytes(bytes: &[u8]) -> io::Result<Self> {
        let file = Self::default();
        file.set_len(bytes.len() as u64)?;
        file.write(0, bytes)?;
        Ok(file)
    }

    pub(super) fn to_vec(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.len()? as usize];
        self.read(0, &mut bytes)?;
        Ok(bytes)
    }
}

impl StorageBackend for MemoryFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        StorageBackend::read(&*self.0, offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        StorageBackend::write(&*self.0, offset, data)
    }
}
