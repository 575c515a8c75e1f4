//! The ways in which points reach tasks.
//!
//! Each format has a file: [`write_body`], [`gzip`], [`udp`] and [`loopback`].
//! Live points then pass [`ingest`], which logs the write and puts its points into the
//! [`task_queue`] of each task that wants them. [`subscriptions`] makes InfluxDB send points,
//! [`compare_writes`] finds those that only other members got, and [`catch_up`] reads those that
//! all of them missed. [`sources`] pings and probes InfluxDB, and polls the points that nothing
//! sends. [`refused_writes`] remembers the writers that lack permission.

pub mod catch_up;
pub mod compare_writes;
pub mod gzip;
pub mod ingest;
pub mod loopback;
pub mod refused_writes;
pub mod sources;
pub mod subscriptions;
pub mod task_queue;
pub mod udp;
pub mod write_body;
pub mod write_log;
