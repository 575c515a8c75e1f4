//! The invariants of every simulated cluster. Deliveries are checked from [`Observed`] after the
//! calm period; most other invariants are checked every few seconds.
//!
//! | invariant | meaning |
//! |---|---|
//! | `lost` | an event that a member of the cluster stored durably is delivered, unless a newer event with its id was |
//! | `once`, `order` | without faults each event arrives once, and events with the same id arrive in order |
//! | `exact` | without faults only events arrive that follow from the data |
//! | `late` | without faults an event arrives promptly |
//! | `missed` | while some member gets all points of a task, every level that follows from the data is sent |
//! | `level` | after the calm period the last level that each handler got is the one that follows from the data |
//! | `reported` | after the calm period the receiver of each handler with `notify` has exactly the alerts that are on |
//! | `silent` | no task is quiet on all of its members for 35 s, even if none of them has all points |
//! | `state` | after the calm period each task has the same state on all of its members |
//! | `filling` | an alert from half-filled windows is not sent while a member with full windows is available |
//! | `watched` | every task runs on some member, except for 15 s after members have failed |
//! | `agree` | after the calm period all members have the same roster, handlers, deletions and event states, and no pending events |
//! | `deleted` | deleted handlers and topics do not come back |
//! | `removed` | no member lists a removed member, and a removed member sends nothing for the cluster |
//! | `ready` | all members learn within seconds that a member is ready |
//! | `limits` | all queues and tables stay within their limits |
//! | `seed` | the same seed gives the same trace |
//!
//! Under faults duplicates and false alerts are counted, not forbidden. `simulate.rs` limits their share.

mod agree;
mod alerts;
mod deliver;
mod filling;
mod limits;
mod news;
pub(crate) mod reports;
#[cfg(test)]
pub(crate) mod tests;
mod watched;

use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) use alerts::judge_alerts;
pub(crate) use deliver::judge;

use crate::counts::Counts;
use crate::observed::EventName;

/// Invariants that a campaign with all faults must have checked at least once.
pub(crate) const INVARIANTS: [&str; 12] = [
    "lost", "missed", "level", "silent", "state", "filling", "agree", "deleted", "removed",
    "ready", "limits", "reported",
];
/// Further violations in the same run rarely add information.
const MAX_VIOLATIONS: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) invariant: &'static str,
    /// Time at which it was noticed.
    pub(crate) at: Duration,
    pub(crate) text: String,
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} at {:.3}s: {}", self.invariant, self.at.as_secs_f64(), self.text)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Checks {
    /// Oldest first.
    pub(crate) violations: Vec<Violation>,
    /// How often each invariant was checked.
    pub(crate) checked: Counts,
    /// Events that did not arrive exactly once and in order; see [`judge`].
    pub(crate) irregular: Counts,
    /// The events that [`judge_alerts`] counts as `false`.
    pub(crate) false_alerts: Vec<EventName>,
    /// The events that [`judge`] counts as `overtaken`.
    pub(crate) overtaken: Vec<EventName>,
    /// Members that were ready at the last check, by (host, life, roster epoch), and since when.
    ready: BTreeMap<(usize, u64, u32), Duration>,
    /// The spec writes that each process held durably at the last check, by (host, life).
    pub(crate) held: BTreeMap<(usize, u64), BTreeMap<rpc::SpecKey, rpc::Stamp>>,
}

impl Checks {
    /// Counts a check of an invariant, and records a violation unless it `holds`.
    pub(crate) fn require(
        &mut self,
        invariant: &'static str,
        at: Duration,
        holds: bool,
        text: impl FnOnce() -> String,
    ) {
        self.checked.add(invariant, 1);
        if !holds && self.violations.len() < MAX_VIOLATIONS {
            self.violations.push(Violation { invariant, at, text: text() });
        }
    }
}
