//! Where a member's points come from, and whether it has all of them.
//!
//! This crate decides how each database's points arrive (subscription, push or poll), when to ping,
//! probe and poll InfluxDB, which stored points are missing, and when there is an outage. It uses no
//! sockets, files, clocks or threads: the daemon and the simulator run the same code, and only make
//! the requests.
//!
//! Start with [`Sources`].
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod check;
mod cursor;
mod ledger;
mod name_quota;
mod newest;
mod poll;
mod probe;
mod received;
mod server;
mod sources;
mod times;

#[cfg(test)]
mod tests;

pub use check::{Answer, Check, CountStore, FieldCounts};
pub use cursor::{Found, POLL_INTERVAL, PollError, PollLimits, Store};
pub use newest::NewestPoints;
pub use poll::{Poll, PollOutcome};
pub use probe::{Findings, NewestStore, Probe};
pub use received::PointCounts;
pub use server::{Catalog, Contents, Reply, Selection, SurveyError};
pub use sources::{Arrival, Notice, Output, PollTarget, Sources, Wanted};
