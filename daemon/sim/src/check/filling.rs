//! An alert that a task raises only because its windows are still filling is not sent, provided
//! that a member with full windows runs the same task.

use std::time::Duration;

use crate::chaos::FaultKind::{Kill, Stop};
use crate::history::EventName;
use crate::world::World;

/// Members know each other's state again within this time after a fault.
const SETTLED: Duration = Duration::from_secs(30);

impl World {
    /// Checks a false alert that the receiver got from host `n`.
    pub(crate) fn check_false(&mut self, n: usize, name: &EventName) {
        let Some((raised, by)) = self.history.event(name).raised else { return };
        if self.had_warm_peer(by, name, raised) {
            self.checks.require("false", self.now, false, || {
                format!(
                    "m{n} sent {name}, raised by m{by} at {raised:.3?} while its windows filled"
                )
            });
        }
    }

    /// True if a member with full windows was available to host `n`, and no fault has hidden that
    /// since `raised`.
    pub(crate) fn had_warm_peer(&self, n: usize, name: &EventName, raised: Duration) -> bool {
        let had_fault = self.history.faults.iter().any(|fault| {
            let aftermath =
                if matches!(fault.kind, Kill | Stop) { Duration::ZERO } else { SETTLED };
            fault.overlaps(raised, self.now, aftermath)
        });
        // A restored disk does not list members that joined after the backup.
        let has_peer = (0..self.nodes.len()).any(|other| {
            other != n
                && self.lists(n, other) == Some(true)
                && self.cluster_of(other) == self.cluster_of(n)
                && self.warm_since(other, name).is_some_and(|since| since + SETTLED < raised)
        });
        !had_fault && has_peer && self.is_in_cluster(n)
    }
}
