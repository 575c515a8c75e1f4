//! Reads the data version of a database without changing a byte of its file.

use std::path::Path;

use redb::{Database as Redb, ReadableDatabase};

use super::backup::MemoryFile;
use super::database::{META, number, read_row};
use super::table::Change;

const KEY: &[u8] = b"schema";

/// Returns `None` if the database has no version.
pub(super) fn read(redb: &impl ReadableDatabase) -> Result<Option<u64>, redb::Error> {
    Ok(read_row(redb, META, KEY)?.as_deref().map(number))
}

/// Like [`read`], for a file that isn't open. redb repairs a file that wasn't closed before it can
/// read it, so that is done on a copy.
pub(super) fn peek(path: &Path) -> Result<Option<u64>, redb::Error> {
    match Redb::builder().open_read_only(path) {
        Err(redb::DatabaseError::RepairAborted) => {
            let copy = MemoryFile::from_bytes(&std::fs::read(path)?)?;
            read(&Redb::builder().create_with_backend(copy)?)
        }
        redb => read(&redb?),
    }
}

pub(super) fn put(version: u64) -> Change {
    Change::Put { table: META, key: KEY.to_vec(), value: version.to_le_bytes().to_vec() }
}
