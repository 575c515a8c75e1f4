//! kapacitord as a library: the daemon of one member. It owns what the core must not know: the
//! command line, configuration, disk, logging, sockets and clocks.
//!
//! Start with [`command::run`] (the process) or [`start::start`] (a member inside a test);
//! configuration is read once into [`config::Config`], disk is behind [`store::Store`], the machine
//! that decides everything about the cluster is driven in `member`.

mod app;
mod auth;
mod certificate;
mod clock;
pub mod command;
pub mod config;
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
mod net;
mod outputs;
mod overrides;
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

pub use serve::serve;

/// The release, as told to clients and peers.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What answers say in `X-Kapacitor-Version`: the release of the original whose API this is, by which Chronograf knows
/// what it may ask for, and behind the `+` ours.
pub const API_VERSION: &str = concat!("1.8.0+clustered.", env!("CARGO_PKG_VERSION"));
