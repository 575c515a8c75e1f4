//! Finds the part of a member's downtime in which InfluxDB has stored nothing for a task.
//!
//! After a reboot in which InfluxDB returns first, no member has seen its outage. Writers without a
//! buffer have lost their points, and a `deadman` would report them all.

use engine::{Outage, Plan};
use model::{Duration, Time};

pub(crate) struct SharedDowntime {
    /// The arrival of the last stored point, or the start of the gap.
    last: Time,
    /// When the member was back.
    restarted: Time,
    /// Shorter times without points are usual for this input.
    usual: Duration,
}

impl SharedDowntime {
    /// Returns `None` for a task without a `deadman`, whose input may pause at any time.
    pub(crate) fn new(plan: &Plan, stopped: Time, restarted: Time) -> Option<Self> {
        // The interval of a `deadman` is meant to span two writes.
        let interval = plan.alert_paths().filter_map(|path| path.options.deadman).min()?;
        Some(Self { last: stopped, restarted, usual: Duration(interval.0 / 2) })
    }

    /// Takes the arrival of the next stored point, or the present after the last one.
    pub(crate) fn outage_before(&mut self, next: Time) -> Option<Outage> {
        let since = self.last;
        self.last = since.max(next);
        let length = next.since(since);
        if length <= self.usual || self.restarted <= since {
            return None;
        }
        self.usual = Duration(length.0.saturating_mul(2));
        let begun = Outage::begin(since, "it stored nothing while this member was down".into());
        // No writer has anything left to deliver, so only a `deadman` has to wait.
        Some(Outage { resumed: Some(since), end: Some(next), ..begun })
    }
}
