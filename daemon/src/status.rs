//! What a member reports about itself: its health check, the list of problems, and statistics.

pub(crate) mod check;
pub(crate) mod problems;
pub(crate) mod statistics;
