//! The redb file. It is verified when opened, committed durably on every write, and reopened after
//! an I/O error.

use std::fs::{OpenOptions, Permissions};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use parking_lot::RwLock;
use redb::{
    Database as Redb, Durability, ReadableDatabase, ReadableTable as _, ReadableTableMetadata as _,
    TableDefinition, TableError, TableHandle as _,
};

use super::backup::MemoryFile;
use super::error::{DatabaseError, StoreError};
use super::table::{Change, Row};
use super::{file_permissions, migrations, version};
use crate::system::logging::QUIET_THREAD;
use crate::system::panics;

/// Every table has bytes as keys and values.
type Bytes<'a> = TableDefinition<'a, &'static [u8], &'static [u8]>;

pub(super) const META: &str = "meta";
/// The journal's position at the last clean shutdown.
const JOURNAL_KEY: &[u8] = b"journal";
/// The number of the latest [`Database::commit`].
const COMMIT_KEY: &[u8] = b"commit";
/// Marks a backup, until a member has adopted it.
const BACKUP_KEY: &[u8] = b"backup";

/// Page cache size. Definitions are small and rarely read.
const CACHE_BYTES: usize = 512 * 1024;

/// The magic number at byte 16 of a BoltDB file.
const BOLT_MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();

#[derive(Debug)]
pub(super) struct Database {
    path: PathBuf,
    /// `None` after an I/O error, until the file is reopened.
    open: RwLock<Option<Redb>>,
}

impl Database {
    /// Opens or creates the file, and migrates it. A file whose data version this release can't
    /// read is left untouched.
    pub(super) fn open(path: &Path) -> Result<Self, DatabaseError> {
        let existed = path.exists();
        if existed {
            // A restored backup may be world-readable. This fails harmlessly if another user owns
            // the file.
            let _ =
                std::fs::set_permissions(path, Permissions::from_mode(file_permissions::FILE_MODE));
        }
        let redb = if existed { open_checked(path)? } else { create(path)? };
        let version = version::read(&redb)?.ok_or(DatabaseError::Foreign)?;
        let database = Self { path: path.to_owned(), open: Some(redb).into() };
        migrations::migrate(&database, version)?;
        Ok(database)
    }

    /// Makes `changes` and sets the data version, in one commit.
    pub(super) fn write_version(&self, version: u64, changes: &[Change]) -> Result<(), StoreError> {
        self.write(&[changes, &[version::put(version)]].concat())
    }

    /// Makes all `changes` durable, or none.
    pub(super) fn write(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.with(|redb| write_once(redb, changes)).map_err(StoreError::Write)
    }

    /// Like [`Self::write`], and stores the `number` of this commit with it.
    pub(super) fn commit(&self, changes: &[Change], number: u64) -> Result<(), StoreError> {
        let number = put_meta(COMMIT_KEY, number);
        let write = |redb: &Redb| write_once(redb, changes.iter().chain([&number]));
        self.with(write).map_err(StoreError::Write)
    }

    /// The number of the latest [`Self::commit`], or 0 if there was none.
    pub(super) fn last_commit(&self) -> Result<u64, StoreError> {
        Ok(self.row(META, COMMIT_KEY)?.map_or(0, |v| number(&v)))
    }

    /// All rows of a table, ordered by key. A missing table is empty.
    pub(super) fn rows(&self, table: &str) -> Result<Vec<Row>, StoreError> {
        self.map_rows(table, |key, value| (key.to_vec(), value.to_vec()))
    }

    /// Like [`Self::rows`], and converts each row without copying it first.
    pub(super) fn map_rows<T>(
        &self,
        table: &str,
        convert: impl Fn(&[u8], &[u8]) -> T,
    ) -> Result<Vec<T>, StoreError> {
        self.read(|redb| {
            let read = redb.begin_read()?;
            let table = match read.open_table(Bytes::new(table)) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(Vec::new()),
                other => other?,
            };
            let mut rows = Vec::with_capacity(table.len()? as usize);
            for row in table.iter()? {
                let (key, value) = row?;
                rows.push(convert(key.value(), value.value()));
            }
            Ok(rows)
        })
    }

    pub(super) fn row(&self, table: &str, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.read(|redb| read_row(redb, table, key))
    }

    /// Names of the tables that have been written to.
    pub(super) fn tables(&self) -> Result<Vec<String>, StoreError> {
        self.read(|redb| {
            let read = redb.begin_read()?;
            let names = read.list_tables()?.map(|t| t.name().to_owned());
            Ok(names.filter(|n| n != META).collect())
        })
    }

    /// Returns the bytes of a consistent copy, which is marked as a backup.
    pub(super) fn back_up(&self) -> Result<Vec<u8>, StoreError> {
        self.read(|redb| {
            let from = redb.begin_read()?;
            let file = MemoryFile::default();
            let copy =
                Redb::builder().set_cache_size(CACHE_BYTES).create_with_backend(file.clone())?;
            let to = copy.begin_write()?;
            for handle in from.list_tables()? {
                let name = handle.name().to_owned();
                let mut table = to.open_table(Bytes::new(&name))?;
                for row in from.open_table(Bytes::new(&name))?.iter()? {
                    let (key, value) = row?;
                    table.insert(key.value(), value.value())?;
                }
            }
            to.commit()?;
            // A backup has no journal.
            write_once(&copy, &[put_meta(BACKUP_KEY, 1), put_meta(JOURNAL_KEY, 0)])?;
            copy.close()?;
            Ok(file.to_vec()?)
        })
    }

    pub(super) fn is_backup(&self) -> Result<bool, StoreError> {
        Ok(self.row(META, BACKUP_KEY)?.is_some())
    }

    /// Makes `changes` and removes the mark of a backup, in one commit.
    pub(super) fn adopt_backup(&self, changes: &[Change]) -> Result<(), StoreError> {
        let unmark = Change::Delete { table: META, key: BACKUP_KEY.to_vec() };
        self.write(&[changes, &[unmark]].concat())
    }

    /// The journal's position at the last clean shutdown.
    pub(super) fn journal_position(&self) -> Result<u64, StoreError> {
        Ok(self.row(META, JOURNAL_KEY)?.map_or(0, |v| number(&v)))
    }

    /// Resets the position after the journal has been moved away.
    pub(super) fn forget_journal(&self) -> Result<(), StoreError> {
        self.write(&[put_meta(JOURNAL_KEY, 0)])
    }

    /// Records a clean shutdown and closes the file.
    pub(super) fn close(&self, journal: u64) -> Result<(), StoreError> {
        self.write(&[put_meta(JOURNAL_KEY, journal)])?;
        self.open.write().take();
        Ok(())
    }

    fn read<T>(&self, read: impl Fn(&Redb) -> Result<T, redb::Error>) -> Result<T, StoreError> {
        self.with(read).map_err(StoreError::Read)
    }

    /// Runs `call` on the database. After an I/O error redb rejects everything, so the next call
    /// reopens the file.
    fn with<T>(&self, call: impl Fn(&Redb) -> Result<T, redb::Error>) -> Result<T, DatabaseError> {
        let attempt = self.open.read().as_ref().map(&call);
        let result = match attempt {
            // The error was that of another call. No other call runs during this second attempt, so
            // writes that keep failing can't make a read fail.
            None | Some(Err(redb::Error::PreviousIo)) => {
                let mut open = self.open.write();
                *open = None;
                call(open.insert(open_checked(&self.path)?))
            }
            Some(result) => result,
        };
        if let Err(redb::Error::Io(_) | redb::Error::PreviousIo) = result {
            self.open.write().take();
        }
        Ok(result?)
    }
}

pub(super) fn read_row(
    redb: &impl ReadableDatabase,
    table: &str,
    key: &[u8],
) -> Result<Option<Vec<u8>>, redb::Error> {
    let read = redb.begin_read()?;
    let table = match read.open_table(Bytes::new(table)) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(None),
        other => other?,
    };
    Ok(table.get(key)?.map(|value| value.value().to_vec()))
}

fn write_once<'a>(
    redb: &Redb,
    changes: impl IntoIterator<Item = &'a Change>,
) -> Result<(), redb::Error> {
    let mut write = redb.begin_write()?;
    write.set_durability(Durability::Immediate)?;
    for change in changes {
        match change {
            Change::Put { table, key, value } => {
                write.open_table(Bytes::new(table))?.insert(key.as_slice(), value.as_slice())?;
            }
            Change::Delete { table, key } => {
                write.open_table(Bytes::new(table))?.remove(key.as_slice())?;
            }
        }
    }
    write.commit()?;
    Ok(())
}

fn put_meta(key: &[u8], value: u64) -> Change {
    Change::Put { table: META, key: key.to_vec(), value: value.to_le_bytes().to_vec() }
}

pub(super) fn number(bytes: &[u8]) -> u64 {
    bytes.try_into().map_or(0, u64::from_le_bytes)
}

/// Creates the file atomically.
fn create(path: &Path) -> Result<Redb, redb::Error> {
    let temporary = path.with_extension("redb.tmp");
    match std::fs::remove_file(&temporary) {
        Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(e.into()),
        _ => {}
    }
    OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(file_permissions::FILE_MODE)
        .open(&temporary)?;
    let redb = Redb::builder().set_cache_size(CACHE_BYTES).create(&temporary)?;
    write_once(&redb, &[version::put(migrations::CURRENT)])?;
    redb.close()?;

    std::fs::rename(&temporary, path)?;
    let dir = path.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."));
    std::fs::File::open(dir)?.sync_all()?;
    open_file(path, false)
}

/// Opens an existing file after verifying every page and row. Definitions are few, and a flipped
/// bit must not silently change a task. redb may panic on corrupt data, so this runs on a separate
/// thread whose panics are caught.
fn open_checked(path: &Path) -> Result<Redb, DatabaseError> {
    let owned = path.to_owned();
    let verify = move || {
        if std::fs::metadata(&owned)?.len() == 0 {
            return Err(DatabaseError::Empty);
        }
        if is_bolt(&owned) {
            return Err(DatabaseError::Bolt);
        }
        // If the version can't be read, the check of the whole file tells why.
        if let Ok(Some(version)) = version::peek(&owned) {
            migrations::check_version(version)?;
        }
        let redb = open_file(&owned, true)?;
        read_through(&redb)?;
        Ok(redb)
    };
    let thread = std::thread::Builder::new()
        .name(QUIET_THREAD.to_owned())
        .spawn(|| panics::catch(verify).ok())?;
    thread.join().ok().flatten().unwrap_or(Err(DatabaseError::Corrupt))
}

fn open_file(path: &Path, check: bool) -> Result<Redb, redb::Error> {
    Ok(Redb::builder().set_cache_size(CACHE_BYTES).set_check_integrity_on_open(check).open(path)?)
}

/// Reads every row once.
fn read_through(redb: &Redb) -> Result<(), redb::Error> {
    let read = redb.begin_read()?;
    for handle in read.list_tables()? {
        let name = handle.name().to_owned();
        for row in read.open_table(Bytes::new(&name))?.iter()? {
            row?;
        }
    }
    Ok(())
}

fn is_bolt(path: &Path) -> bool {
    use std::os::unix::fs::FileExt as _;
    let mut magic = [0; 4];
    std::fs::File::open(path).and_then(|f| f.read_exact_at(&mut magic, 16)).is_ok()
        && magic == BOLT_MAGIC
}
