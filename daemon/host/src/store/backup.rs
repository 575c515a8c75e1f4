//! Reads a backup while the member runs. [`super::Store::back_up`] writes one.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

use serde::de::DeserializeOwned;

use super::database::Database;
use super::file_permissions::FILE_MODE;
use super::open::OpenError;
use super::table::{Row, StoreError, Table, decode};

/// A temporary file that receives a backup. Dropping it deletes the file.
pub struct Upload(PathBuf);

impl Upload {
    /// Creates the file, and replaces one that a crash has left behind.
    pub fn create(path: PathBuf) -> io::Result<(Self, File)> {
        let file =
            File::options().write(true).create(true).truncate(true).mode(FILE_MODE).open(&path)?;
        Ok((Self(path), file))
    }

    /// Verifies the whole file. The error is the reason why it is not a usable backup.
    pub fn open(self) -> Result<Backup, String> {
        // The open database keeps the data after the file is deleted.
        Database::open(&self.0).map(Backup).map_err(|error| match error {
            OpenError::Database { reason, .. } => reason,
            OpenError::TooNew { .. } => "it was written by a newer release".to_owned(),
            other => other.to_string(),
        })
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
    pub fn rows(&self, table: &str) -> Result<Vec<Row>, StoreError> {
        self.0.rows(table)
    }

    /// All definitions of a table.
    pub fn list<V: DeserializeOwned>(&self, table: Table<V>) -> Result<Vec<V>, StoreError> {
        self.rows(table.name)?.iter().map(|(key, value)| decode(table, key, value)).collect()
    }
}
