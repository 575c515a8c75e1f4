//! The process: its command line, and how the parts of a member are started, connected and stopped.

pub mod command;
#[cfg(debug_assertions)]
mod later_release;
mod member_notices;
mod member_outputs;
pub(crate) mod serve;
pub mod start;
