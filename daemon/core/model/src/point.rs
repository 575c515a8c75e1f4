//! A point: one measurement at one time.

use crate::{Fields, Hashes, Str, Tags, Time};

/// A point, with the database and retention policy it was written to. Nodes share points, and
/// create new ones instead of changing them.
#[derive(Clone, Debug, PartialEq)]
pub struct Point {
    pub database: Str,
    /// May be empty.
    pub retention_policy: Str,
    /// Measurement.
    pub name: Str,
    /// For grouping, a missing tag equals an empty one.
    pub tags: Tags,
    /// May become empty inside a task.
    pub fields: Fields,
    /// Event time.
    pub time: Time,
    /// Cached hashes of the other fields; a new point has the default. To change anything but the
    /// time, clone the point first, which empties the cache.
    pub hashes: Hashes,
}
