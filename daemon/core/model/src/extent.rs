//! A selection of the stored points of a measurement.

use std::ops::Range;

use crate::{Tags, Time};

/// The points of a measurement that are read.
#[derive(Clone, Copy)]
pub struct Extent<'a> {
    pub times: &'a Range<Time>,
    /// Only the series that have all tags of one entry. Without entries, all series.
    pub series: &'a [Tags],
    /// Only the newest point of each series.
    pub only_latest: bool,
}
