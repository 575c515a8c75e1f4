//! The alerts whose condition has recently been true for less than `.for()`. They raise no event, so
//! nothing else remembers them. This is for display only, and isn't saved.

use std::collections::VecDeque;

use alert::Level;
use model::{Tags, Time};
use serde::{Deserialize, Serialize};

/// Maximum number of alerts whose last reset a node remembers.
const MAX_ALERTS: usize = 256;

/// A pending alert that has returned to OK without firing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimerReset {
    /// The tags of its group, or of its series if the group has several alerts.
    pub tags: Tags,
    /// The level that it was waiting for.
    pub level: Level,
    /// The time of the first data that met the condition.
    pub since: Time,
    /// The time of the data that reset the timer.
    pub at: Time,
}

/// The last reset of each alert that hasn't fired since, oldest first.
#[derive(Default)]
pub(super) struct TimerResets(VecDeque<TimerReset>);

impl TimerResets {
    pub(super) fn add(&mut self, reset: TimerReset) {
        self.remove(&reset.tags);
        if self.0.len() == MAX_ALERTS {
            self.0.pop_front();
        }
        self.0.push_back(reset);
    }

    pub(super) fn remove(&mut self, tags: &Tags) {
        self.0.retain(|reset| !reset.tags.is_equal(tags));
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &TimerReset> {
        self.0.iter()
    }
}
