//! The host of a member: its operating system, configuration, disk and ports.
//!
//! Nothing here runs a task or talks to another member. A module imports only those above it.

pub mod system;

pub mod config;

pub mod store;

pub mod access;

/// The release, as reported to clients and peers.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
