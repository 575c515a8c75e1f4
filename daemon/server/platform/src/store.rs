//! Persistent state: definitions in redb, events in an append-only journal, the identity files and
//! the admin token.
//!
//! Invariants: a lock file allows one process per data directory. Data is on disk when a call
//! returns `Ok`. A truncated or corrupt file causes an error that explains how to recover, never a
//! panic. Calls block on the disk, so async code must use `tokio::task::spawn_blocking` or
//! `block_in_place`.
//!
//! Each module declares a table for its definitions,
//! `const TASKS: Table<Task> = Table::new("tasks");`, and then calls `store.put(TASKS, id, &task)`
//! or `store.list(TASKS)`. Rows that a state machine encodes itself go through [`Change`] and
//! [`Store::rows`] as bytes.

pub mod backup;
mod commit_mark;
pub mod crashes;
pub mod damage;
mod database;
pub mod disk_health;
mod error;
mod file_permissions;
pub mod files;
mod held_file;
mod identity;
pub mod journal;
mod lock;
mod migrations;
mod open;
mod table;
mod version;

#[cfg(test)]
mod tests;

pub use error::{DatabaseError, FileError, OpenError, StoreError};
pub use file_permissions::{FILE_MODE, create_dir};
pub use held_file::MissingFile;
pub use identity::{IdentityError, IdentityFiles};
pub use journal::{Journal, JournalError, Position};
pub use open::Store;
pub use table::{Change, Row, Table};
