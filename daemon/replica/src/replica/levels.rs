//! Decides if a task is fit to compare its levels with those of its topics.

use engine::{Agreement, World};
use member::{Now, TopicLevels};

use super::{Phase, Replica};
use crate::write_log::GRACE;

impl Replica {
    /// Handles [`member::Output::CompareLevels`]. Call [`Replica::check`] first.
    pub fn compare_levels(&mut self, now: Now, levels: &TopicLevels, world: &dyn World) {
        let is_delayed =
            self.inbox.front().is_some_and(|points| points.write.arrived + GRACE < now.elapsed);
        let is_running = matches!(self.phase, Phase::Running) && !self.is_held(now.elapsed);
        if is_running && !is_delayed && self.progress().is_warm {
            let agreement = self.agreement();
            self.state.task.compare_levels(now.wall, levels, agreement, world);
        }
    }

    fn agreement(&self) -> Agreement {
        let has_own_pace = !self.spec.settings.align_windows
            || self.task().is_waiting()
            || !self.spec.plan.agents().is_empty();
        match self.is_fed_locally {
            _ if self.spec.is_batch() => Agreement::AfterData,
            None | Some(true) => Agreement::FedLocally,
            Some(false) if has_own_pace => Agreement::AfterData,
            Some(false) => Agreement::Always,
        }
    }
}
