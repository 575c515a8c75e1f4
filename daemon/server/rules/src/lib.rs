//! Managing and inspecting the rules of a member: which tasks it has, what they are doing, and how
//! they are changed and tried.
//!
//! Live points do not pass this crate, and it knows nothing of HTTP. Start reading at [`tasks`]. A
//! module imports only those above it.

// Which tasks this member has.
pub mod tasks;

// Reading from tasks.
pub mod inspect;

// Running copies of tasks on past data.
pub mod preview;
pub mod recordings;
pub mod replays;

// Changing tasks and their alerts.
pub mod deploy;
pub mod end_alerts;

/// Ends a test that would hang. It is far longer than anything takes, even on a busy machine.
#[cfg(test)]
const DEADLINE: std::time::Duration = std::time::Duration::from_mins(2);
