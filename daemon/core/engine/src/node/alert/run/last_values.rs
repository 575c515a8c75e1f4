//! Takes over the alerts that the last values of sensors have raised in a second task.

use alert::{Level, Position};
use model::Duration;

use super::AlertNode;
use crate::graph::Out;
use crate::node::alert::states::AlertState;

impl AlertNode {
    /// For the node of the second task: keeps only the alerts of sensors, and lets their values hold
    /// until now.
    pub(crate) fn hold_last_values(&mut self, out: &mut Out<'_>) {
        let now = out.now();
        let shared = self.states.repeats;
        let limit = self.evaluator.alert.expire.unwrap_or(Duration(i64::MAX));
        for tracked in self.states.iter_mut() {
            let repeats = tracked.repeats;
            tracked.slot.take_if(|state| {
                let silence = now.since(state.last.time);
                let is_active = state.true_level() != Level::Ok || state.pending.is_some();
                !is_active || silence > limit || !repeats.is_valid_after(silence, shared)
            });
        }

        let active = self.states.iter().filter(|(_, tracked)| tracked.slot.is_some());
        for group in active.map(|(group, _)| group.clone()).collect::<Vec<_>>() {
            if self.follows_barriers {
                for tracked in self.states.in_group_mut(&group) {
                    self.evaluator.pass_time(&mut tracked.slot, now, out);
                }
            } else {
                self.complete_waits(&group, now, out);
            }
        }
    }

    /// Adds the alerts of `past` that have a higher level than here, or are pending.
    pub(crate) fn take_last_values(&mut self, past: &mut Self, out: &Out<'_>) {
        let Self { states, evaluator, .. } = self;
        let mut events = past.evaluator.withheld.take().unwrap_or_default();
        let mut withheld = evaluator.withheld.take().unwrap_or_default();
        let mut is_taken = |own: Option<&AlertState>, other: &AlertState| {
            let level = other.tracker.level();
            let own_level = own.map_or(Level::Ok, |own| own.tracker.level());
            if own_level != Level::Ok && own_level >= level {
                return false;
            }
            let Some(id) = other.values.id().filter(|_| level != Level::Ok) else { return true };

            // The topics would ignore the event, so the level has to come with the next point.
            let position = Position::at(other.last.time);
            let is_overruled = evaluator.topics().any(|topic| {
                evaluator.has_passed(topic, id, position, out)
                    && evaluator.topic_state(topic, id, out).is_none_or(|sent| sent.level != level)
            });
            if !is_overruled {
                withheld.take_from(&mut events, id);
            }
            !is_overruled
        };
        states.take_from(&past.states, &mut is_taken);
        evaluator.withheld = Some(withheld);
        self.adapt_expiry();
        self.index_shared_ids();
    }
}
