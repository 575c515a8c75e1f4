//! Decides if a task is fit to compare its levels with those of its topics.

use engine::{Agreement, World};
use member::{Now, TopicLevels};

use super::{Phase, Replica};
use crate::Instant;
use crate::timing::{GRACE, NO_ANSWER};

impl Replica {
    /// Handles [`member::Output::CompareLevels`]. Call [`Replica::check`] first.
    pub fn compare_levels(&mut self, now: Now, levels: &TopicLevels, world: &dyn World) {
        let is_delayed = self.delay(now.into()) > GRACE;
        let has_waited_long = !self.frontier.has_passed(Instant::from(now) - NO_ANSWER);
        let is_running = matches!(self.phase, Phase::Running);
        if is_running && !is_delayed && !has_waited_long && self.progress().is_warm {
            let agreement = self.agreement();
            self.state.task.compare_levels(now.wall, levels, agreement, world);
        }
    }

    fn agreement(&self) -> Agreement {
        let has_own_pace = self.compiled.is_batch()
            || self.frontier.is_polled()
            || !self.compiled.settings.align_windows
            || self.task().delay().0 > 0
            || self.task().is_waiting()
            || !self.compiled.plan.agents().is_empty();
        if !self.compiled.is_batch() && !self.inbox.has_had_shared() {
            Agreement::FedLocally
        } else if has_own_pace {
            Agreement::AfterData
        } else {
            Agreement::Always
        }
    }
}
