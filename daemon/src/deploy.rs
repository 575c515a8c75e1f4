//! The ways in which definitions arrive: one at a time over the API ([`task`], [`template`]), as a
//! folder ([`apply`]), from the [`load_directory`], from the operator ([`managed`]), or from a
//! backup.
//!
//! Each turns its input into edits, and commits them to [`crate::tasks`].

pub(crate) mod apply;
mod files;
pub(crate) mod load_directory;
pub(crate) mod managed;
pub(crate) mod notes;
pub(crate) mod ready;
pub(crate) mod restore_backup;
pub(crate) mod task;
pub(crate) mod template;
