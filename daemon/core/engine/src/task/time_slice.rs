//! Ends a call of a task that has many points to handle, so that other tasks can run.

use std::time::Duration;

use super::World;

/// How long a task may process points before it yields.
const LENGTH: Duration = Duration::from_millis(100);

/// Reading the clock for each point would slow cheap tasks down.
const POINTS_PER_READING: usize = 8;

pub(crate) struct TimeSlice {
    end: Duration,
    points: usize,
}

impl TimeSlice {
    pub(crate) fn begin(world: &dyn World) -> Self {
        Self { end: world.clock() + LENGTH, points: 0 }
    }

    /// Call this once for each point. The first calls return false, however late it is.
    #[inline]
    pub(crate) fn is_over(&mut self, world: &dyn World) -> bool {
        self.points += 1;
        self.points.is_multiple_of(POINTS_PER_READING) && world.clock() > self.end
    }
}
