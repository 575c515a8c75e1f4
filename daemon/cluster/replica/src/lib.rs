//! A task on one member, from its start to its stop. `REPLICA.md` explains the rules.
//!
//! Layer 6. It uses no sockets, files, clocks or threads, so the simulator runs the same code as
//! the daemon.
//!
//! Invariant: a task that may have missed points computes nothing until it has copied the state of
//! a member that has not, or has found that there is none.
//!
//! Such a task is *behind*. Its *repair* is that copy, or a read of the points from InfluxDB.
//!
//! Start with [`Replica`]. The [`WriteLog`] of its member tells it if it has missed points.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod catch_up;
mod contact;
mod fast_clocks;
mod frontier;
mod inbox;
mod lag;
mod replica;
mod shared_downtime;
mod state;
mod state_search;
mod timing;
mod write_log;

#[cfg(test)]
mod tests;

pub use catch_up::{Gap, Read, Slice};
pub use contact::{Clearance, Contact};
pub use inbox::Points;
pub use lag::{Cause, Lag};
pub use member::Instant;
pub use replica::{Output, Replica, SourceStatus, StateOffer, Stop};
pub use state::{CompiledTask, State, StoredSnapshot};
pub use state_search::{Ask, Response};
pub use timing::{COMPARE_INTERVAL, MAX_WAIT, RETENTION};
pub use write_log::{EndedPoll, Logged, Polled, Probe, WriteLog, fingerprint};
