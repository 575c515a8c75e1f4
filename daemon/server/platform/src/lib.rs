//! What a member runs on: the operating system, configuration, disk and ports.
//!
//! Nothing here runs a task or talks to another member. A module imports only those above it.

pub mod system;

pub mod config;

pub mod store;

pub mod access;

/// The release, as reported to clients and peers.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Ends a test that would hang. It is far longer than anything takes, even on a busy machine.
#[cfg(test)]
const DEADLINE: std::time::Duration = std::time::Duration::from_mins(2);
