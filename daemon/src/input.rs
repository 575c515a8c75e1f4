//! The ways in which points reach tasks.
//!
//! Each format has a file: [`write_body`], [`gzip`], [`udp`], [`stored_points`] and [`loopback`].
//! Live points then pass [`ingest`], which logs the write and puts its points into the
//! [`task_queue`] of each task that wants them. [`subscriptions`] makes InfluxDB send points,
//! [`compare_writes`] finds those that only other members got, and [`catch_up`] reads those that
//! all of them missed, from the InfluxDB that [`sources`] names.

pub(crate) mod catch_up;
pub(crate) mod compare_writes;
pub(crate) mod gzip;
pub(crate) mod ingest;
pub(crate) mod loopback;
pub(crate) mod sources;
pub(crate) mod stored_points;
pub(crate) mod subscriptions;
pub(crate) mod task_queue;
pub(crate) mod udp;
pub(crate) mod write_body;
pub(crate) mod write_log;
