//! What a member reports about itself: the list of problems, and statistics.

pub(crate) mod problems;
pub(crate) mod statistics;
