//! What a member reports about itself: its alerts, its health check, its problems, and statistics.

pub(crate) mod alerts;
pub(crate) mod doctor;
pub(crate) mod problems;
pub(crate) mod statistics;
