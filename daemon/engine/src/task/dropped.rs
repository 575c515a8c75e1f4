//! Remembers the series that a task drops because their times are far off the clock.

use model::{Duration, Time};

use super::Task;

/// The number of series that a task names.
const MAX_NAMED: usize = 5;

/// A series whose data a task has dropped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DroppedSeries {
    /// `cpu,host=a`
    pub name: String,
    /// How far the last of its data was ahead of the clock. Negative if it was behind.
    pub ahead: Duration,
    /// The wall-clock time at which that was dropped.
    pub at: Time,
}

/// The data that a task has dropped because of its times.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dropped {
    /// Points and batches since the task started.
    pub count: u64,
    /// The series that were dropped most recently, the latest last.
    pub series: Vec<DroppedSeries>,
}

impl Dropped {
    pub(crate) fn add(&mut self, series: DroppedSeries) {
        self.count += 1;
        self.series.retain(|known| known.name != series.name);
        if self.series.len() == MAX_NAMED {
            self.series.remove(0);
        }
        self.series.push(series);
    }
}

impl Task {
    /// The data that was dropped because of its times, except in nodes with `.quiet()`.
    pub fn dropped(&self) -> &Dropped {
        static NOTHING: Dropped = Dropped { count: 0, series: Vec::new() };
        self.graph.context.dropped.as_deref().unwrap_or(&NOTHING)
    }
}
