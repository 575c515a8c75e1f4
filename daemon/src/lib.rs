//! kapacitord as a library: the daemon of one member. It owns everything that the core must not
//! know about: the command line, configuration, disk, logging, sockets and clocks.
//!
//! Start reading at [`command::run`] (the process) or [`start::start`] (a member, also used by
//! tests). A module imports only those above it in this list.

// What everything else stands on.
mod system;

// What a member is given, and what it keeps.
pub mod config;
pub mod store;

// Whom it talks to.
mod access;
mod cluster;
mod influxdb;

// Points come in, and alerts go out.
mod input;
mod output;

// Tasks connect the two: what a task is, how one runs, and which ones this member has.
mod definition;
mod runner;
mod tasks;

// Reading from tasks.
mod inspect;

// Running copies of tasks on past data.
mod preview;
mod recordings;
mod replays;

// Changing tasks and their alerts.
mod deploy;
mod end_alerts;

// The running member, and what it knows about itself.
mod app;
mod status;

// How people, programs and other members reach it.
mod api;
mod rpc_port;
mod ui;

// Starts all of the above.
mod process;

pub use process::serve::serve;
pub use process::{command, start};
pub use system::logging;

/// The release, as reported to clients and peers.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The value of `X-Kapacitor-Version`: the release of the original whose API is implemented, then
/// our release after the `+`. Chronograf uses the first part to decide which features it can use.
pub const API_VERSION: &str = concat!("1.8.0+clustered.", env!("CARGO_PKG_VERSION"));
