//! The ways in which definitions arrive: one at a time over the API ([`task`], [`template`]), as a
//! folder ([`apply`]), from the [`load_directory`], from the operator ([`managed`]), or from a
//! backup.
//!
//! Each turns its input into edits, and commits them to [`crate::tasks`].

pub mod apply;
mod files;
pub mod load_directory;
pub mod managed;
pub mod notes;
pub mod ready;
pub mod restore_backup;
pub mod task;
pub mod template;
