//! kapacitord as a library: the daemon of one member. It owns everything that the core must not know about:
//! the command line, configuration, disk, logging, sockets and clocks.
//!
//! Start reading at [`command::run`] (the process) or [`start::start`] (a member, also used by tests). The
//! configuration is parsed once into [`config::Config`], the disk is behind [`store::Store`], and
//! `member_handle` drives the state machine that makes all cluster decisions.

mod app;
mod apply;
mod auth;
mod catch_up;
mod certificate;
mod clock;
pub mod command;
pub mod config;
mod crashes;
mod deliver;
mod fault;
mod health;
mod history;
mod http;
mod influxdb;
mod ingest;
mod keys;
mod kubernetes;
mod link;
mod listener;
mod load;
pub mod logging;
mod member_handle;
mod member_notices;
mod memory;
mod net;
mod outputs;
mod overrides;
mod panics;
mod problems;
mod recordings;
mod replays;
mod rpc_port;
mod serve;
mod sideload;
pub mod start;
mod statistics;
pub mod store;
mod subscribe;
mod task_host;
mod tasks;
mod text_file;
mod tls;
mod udf;
mod udp;
mod watched;
mod workers;
mod write_log;

pub use serve::serve;

/// The release, as reported to clients and peers.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The value of `X-Kapacitor-Version`: the release of the original whose API is implemented, then our release
/// after the `+`. Chronograf uses the first part to decide which features it can use.
pub const API_VERSION: &str = concat!("1.8.0+clustered.", env!("CARGO_PKG_VERSION"));
