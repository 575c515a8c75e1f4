//! Carries the alerts of a node over to the next version of its task.

use model::Tags;

use super::{AlertNode, Evaluator};
use crate::node::alert::Alert;
use crate::node::alert::states::Tracked;

impl AlertNode {
    /// Adapts the state that the node has taken over from the `old` definition, and drops the
    /// alerts whose points can no longer reach it.
    pub(crate) fn adapt_to_edit(&mut self, old: &Alert, is_out_of_reach: &dyn Fn(&Tags) -> bool) {
        for tracked in self.states.iter_mut() {
            if tracked.slot.as_ref().is_some_and(|state| is_out_of_reach(&state.alert_tags())) {
                // The member ends the alert, so the level in its topics is outdated.
                *tracked = Tracked::default();
                tracked.has_level = true;
            }
        }

        if old.is_deadman() && old.id.is_none() {
            self.keep_inherited_ids();
        }
        self.adapt_expiry();
        if !self.is_observer {
            self.evaluator.shared_tags = None;
        }

        let Evaluator { alert, rules, .. } = &self.evaluator;
        let calls = alert.function_calls().into_iter().zip(old.function_calls());
        let keeps: Vec<bool> = calls.map(|(new, old)| new == old).collect();
        let has_new_topic = !alert.topic.is_empty() && alert.topic != old.topic;
        for state in self.states.iter_mut().filter_map(|tracked| tracked.slot.as_mut()) {
            state.conditions.retain(&keeps);
            if alert.delay.is_none() {
                state.pending = None;
            }
            if alert.keep.is_none() {
                state.kept = None;
            }
            state.tracker.adapt(rules, has_new_topic);
            if alert.inhibits.is_empty() {
                state.inhibition = None;
            }
        }
    }

    /// For a node that has read the history after an edit, and replaces `old`: takes over the
    /// firing alerts whose data has stopped, which that history says little or nothing about.
    pub(crate) fn keep_silent_alerts(&mut self, old: &Self) {
        let has_added = self.states.keep_silent(&old.states);
        self.rejections.clone_from(&old.rejections);
        if has_added {
            self.adapt_expiry();
            self.index_shared_ids();
        }
    }
}
