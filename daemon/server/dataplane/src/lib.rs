//! The way of points and alerts through a member: the threads, queues and connections around the
//! state machines of `engine`, `replica` and `member`.
//!
//! Every point passes this crate, so it is optimised for speed. It runs the tasks that it is given;
//! the crate `rules` decides which those are. A module imports only those above it.

mod cause_log;

// Whom a member talks to.
pub mod cluster;
pub mod influxdb;

// Points come in, and alerts go out.
pub mod input;
pub mod output;

// Tasks connect the two: what a task is, and how one runs.
pub mod definition;
pub mod runner;

pub use alert::received::PROBLEMS_TOPIC;

/// Ends a test that would hang. It is far longer than anything takes, even on a busy machine.
#[cfg(test)]
const DEADLINE: std::time::Duration = std::time::Duration::from_mins(2);
