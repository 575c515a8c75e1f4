//! Keeps the index of the inhibition rules in step with the states. The reporter and the delivery
//! order both ask that index.

use alert::Event;
use model::Str;
use notify::InhibitionRule;

use super::Events;

impl Events {
    /// Sets or removes a rule. It takes effect in the next [`Events::pump`], so that many rules cost
    /// one pass over the alerts.
    pub(crate) fn set_inhibition_rule(&mut self, id: &Str, rule: Option<InhibitionRule>) {
        self.order.inhibition_rules.set_rule(id, rule);
    }

    pub(super) fn reindex_inhibitions(&mut self) {
        self.order.inhibition_rules.reindex(self.now.wall, self.states.topics().firing_alerts());
        self.report_inhibitions();
    }

    /// Call this after the state of an id has changed, and before any handler learns of that.
    pub(super) fn index_inhibitions(&mut self, topic: &Str, id: &Str, state: Option<&Event>) {
        self.order.inhibition_rules.observe(self.now.wall, topic, id, state);
        self.report_inhibitions();
    }

    /// Call this after a topic was hidden. It loses its states unless they are persistent.
    pub(super) fn unindex_hidden_topic(&mut self, topic: &Str) {
        if !self.states.is_persistent() {
            self.order.inhibition_rules.forget_topic(self.now.wall, topic);
            self.report_inhibitions();
        }
    }

    fn report_inhibitions(&mut self) {
        while let Some((topic, id)) = self.order.inhibition_rules.poll_changed() {
            self.group_messages.inhibition_changed(self.now.wall, &topic, &id);
        }
    }
}
