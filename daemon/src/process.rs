//! The process: its command line, and how the parts of a member are started, connected and stopped.

pub mod command;
mod member_notices;
mod member_outputs;
pub(crate) mod serve;
pub mod start;
