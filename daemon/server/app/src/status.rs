//! What a member reports about itself: its alerts and their history, its health check, its problems,
//! and statistics.

pub mod alert_counts;
pub mod alerts;
pub mod doctor;
pub mod history;
pub mod incidents;
pub mod problems;
pub mod statistics;
