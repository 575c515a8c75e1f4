//! Reads what tasks are doing and what may be wrong with them, for the API, the status page and the
//! list of problems. Nothing here changes a definition, or starts or stops a task.

pub(crate) mod alerts;
pub(crate) mod disagreements;
pub(crate) mod findings;
pub(crate) mod live;
pub(crate) mod overview;
pub(crate) mod series_state;
pub(crate) mod stats;
mod usage;
