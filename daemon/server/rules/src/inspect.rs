//! Reads what tasks are doing and what may be wrong with them, for the API, the status page and the
//! list of problems. Nothing here changes a definition, or starts or stops a task.

pub mod alerts;
pub mod disagreements;
pub mod findings;
pub mod health;
pub mod live;
mod outage;
pub mod overview;
pub mod series_state;
pub mod stats;
mod usage;
