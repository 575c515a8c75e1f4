//! kapacitord as a library: the command line, and how the parts of a member are started, connected
//! and stopped. The parts are in the crates `platform`, `dataplane`, `rules`, `app` and `web`.
//!
//! Start reading at [`command::run`] (the process) or [`start::start`] (a member, also used by
//! tests). A module imports only those above it.

// Passes the calls of other members to the parts that answer them.
mod rpc_port;

mod process;

pub use process::serve::serve;
pub use process::{command, start};
