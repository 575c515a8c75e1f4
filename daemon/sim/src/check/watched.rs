//! Every task runs somewhere, except shortly after members have failed.

use std::time::Duration;

use model::Str;

use crate::chaos::FaultKind::{Clock, Receiver, Remove, Stop, Upgrade};
use crate::world::World;

/// Within this time after a fault, or after its own start, a member stands in for the failed ones.
const STAND_IN: Duration = Duration::from_secs(15);

impl World {
    /// Checks that some host runs the task of an event. Counts the event as `unwatched` otherwise.
    pub(crate) fn check_watched(&mut self, task: &Str) {
        let now = self.now;
        let is_watched =
            self.nodes.iter().any(|node| node.is_up() && node.runner.tasks.contains_key(task));
        self.checks.irregular.add("unwatched", u64::from(!is_watched));
        let serving = self.hosts(|world, n| world.is_serving(n) && !world.nodes[n].stopping);
        let is_new = |n: &usize| now < self.nodes[*n].since + STAND_IN;
        let just_failed = self.observed.faults.iter().any(|fault| {
            !matches!(fault.kind, Stop | Upgrade | Remove | Receiver | Clock)
                && !fault.kind.is_of_data()
                && now < fault.from + STAND_IN
        });
        if !serving.is_empty() && !serving.iter().any(is_new) && !just_failed {
            self.checks.require("watched", now, is_watched, || format!("no member runs {task}"));
        }
    }
}
