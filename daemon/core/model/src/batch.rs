//! Batches: points of one group, collected by a window or a query.

use std::sync::Arc;

use crate::{Fields, Group, Str, Tags, Time};

/// Points of one group up to a time. The batch's tags are those of `group`.
#[derive(Clone, Debug)]
pub struct Batch {
    /// Measurement.
    pub name: Str,
    pub group: Group,
    /// The end of the window or query range.
    pub tmax: Time,
    /// Points in order of arrival.
    pub points: Arc<[BatchPoint]>,
}

/// A point in a batch. It has the batch's name and group.
#[derive(Clone, Debug, PartialEq)]
pub struct BatchPoint {
    pub fields: Fields,
    /// All tags of the point, including the group's.
    pub tags: Tags,
    /// Event time.
    pub time: Time,
}
