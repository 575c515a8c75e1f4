//! Lets an alert inhibit others, and finds out whether it is inhibited, by all of its tags.

use super::{AlertNode, Evaluator};
use crate::node::alert::inhibition::Inhibition;
use crate::node::alert::states::AlertState;

impl AlertNode {
    pub(super) fn register_inhibitions(&mut self) {
        for state in self.states.iter_mut().filter_map(|tracked| tracked.slot.as_mut()) {
            if let Some(Inhibition { is_on, .. }) = state.inhibition {
                self.evaluator.inhibit(state, is_on);
            }
        }
    }
}

impl Evaluator {
    pub(super) fn inhibit(&self, state: &mut AlertState, on: bool) {
        let was_on = state.inhibition.as_ref().is_some_and(|inhibition| inhibition.is_on);
        if !was_on && !self.alert.inhibits.is_empty() {
            state.inhibition = Some(Inhibition::new(state.alert_tags()));
        }
        match &mut state.inhibition {
            // An alert of the past must not inhibit one of the present.
            Some(inhibition) if self.withheld.is_some() => inhibition.is_on = on,
            Some(inhibition) => inhibition.set(on, &self.alert, &self.inhibitors),
            None => {}
        }
    }

    pub(super) fn is_inhibited(&self, state: &AlertState) -> bool {
        let is_mutual = self.alert.inhibits_own_category();
        self.inhibitors.is_inhibited(&self.alert.category, &state.alert_tags(), is_mutual)
    }
}
