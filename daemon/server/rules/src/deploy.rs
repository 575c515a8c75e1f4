//! The ways in which definitions arrive: one at a time over the API ([`task`], [`template`],
//! [`handler`]), as a folder ([`apply`]), from the [`load_directory`], or from the operator
//! ([`managed`]).
//!
//! Each parses its input, adds it to a `plan`, and commits that. The plan has the rules: what is
//! valid, who may change it, and what restarts. Only a backup is restored without one.

pub mod apply;
mod folder;
pub mod handler;
pub mod inhibition;
pub mod load_directory;
pub mod managed;
pub mod notes;
pub mod older_members;
mod plan;
pub mod ready;
pub mod restore_backup;
pub mod task;
pub mod template;

pub use crate::tasks::commit::DeployError;
