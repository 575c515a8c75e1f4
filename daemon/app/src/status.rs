//! What a member reports about itself: its alerts, its health check, its problems, and statistics.

pub mod alerts;
pub mod doctor;
pub mod problems;
pub mod statistics;
