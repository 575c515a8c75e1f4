//! An alert that a task raises only because its windows are still filling is not sent, provided
//! that a member with full windows runs the same task.

use std::time::Duration;

use model::Str;

use crate::chaos::FaultKind::{Kill, Stop, Upgrade};
use crate::observed::EventName;
use crate::world::World;

/// Members know each other's state again within this time after a fault.
const SETTLED: Duration = Duration::from_secs(30);

impl World {
    /// Call this before host `n` raises an event.
    pub(crate) fn note_filling(&mut self, n: usize, task: &Str, name: &EventName) {
        let is_filling =
            self.nodes[n].runner.tasks.get(task).is_some_and(|it| it.warm_since.is_none());
        if !is_filling {
            self.observed.event(name).is_from_warm = true;
        } else if self.observed.is_false(name) && self.had_warm_peer(n, task, self.now) {
            self.observed.event(name).from_filling = Some((self.now, n));
            self.checks.checked.add("filling", 1);
        }
    }

    /// Checks an alert that the receiver got from host `n`.
    pub(crate) fn check_filling(&mut self, n: usize, name: &EventName) {
        let event = self.observed.event(name);
        let (Some((raised, by)), task) = (event.from_filling, event.task.clone()) else { return };
        if !event.is_from_warm && self.had_warm_peer(by, &task, raised) {
            self.checks.require("filling", self.now, false, || {
                format!(
                    "m{n} sent {name}, raised by m{by} at {raised:.3?} while its windows filled"
                )
            });
        }
    }

    /// True if a member with full windows was available to host `n`, and no fault has hidden that
    /// since `raised`.
    fn had_warm_peer(&self, n: usize, task: &Str, raised: Duration) -> bool {
        let had_fault = self.observed.faults.iter().any(|fault| {
            let aftermath =
                if matches!(fault.kind, Kill | Stop | Upgrade) { Duration::ZERO } else { SETTLED };
            fault.overlaps(raised, self.now, aftermath)
        });
        // A restored disk does not list members that joined after the backup.
        let has_peer = (0..self.nodes.len()).any(|other| {
            let warm_since = self.nodes[other].runner.tasks.get(task).and_then(|it| it.warm_since);
            other != n
                && self.lists(n, other) == Some(true)
                && self.cluster_of(other) == self.cluster_of(n)
                && warm_since.is_some_and(|since| since + SETTLED < raised)
        });
        !had_fault && has_peer && self.is_in_cluster(n)
    }
}
