//! `deadman` on a member that has lost its input together with another member, and has no InfluxDB
//! to ask. The writers may be on the other side of a partition, so their silence proves nothing.

use model::{Duration, Time};

/// The loss of all input and of contact with another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Isolation {
    pub last_write: Time,
    /// When the other member stopped answering.
    pub since: Time,
}

impl Isolation {
    /// True if healthy hosts may have no points in the interval that ends at `time`. Each host is
    /// meant to write twice in an interval.
    pub(super) fn distorts(self, time: Time, interval: Duration) -> bool {
        let missed_write = self.last_write.plus(Duration(interval.0 / 2));
        self.since <= missed_write && missed_write < time
    }
}
