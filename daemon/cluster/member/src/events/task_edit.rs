//! Carries the alerts of a task over to its new definition, and ends those that it can no longer
//! raise.
//!
//! Every member does this by itself, possibly much later than the others. A state that is carried
//! over gets the new version and the next position. So it wins a sync against the old state, and no
//! member carries it over twice.

use alert::{CurrentAlert, EventOrigin, EventState, Position};
use model::Str;
use rpc::TopicState;

use super::Events;
use super::states::ok_without_texts;
use crate::input::{AlertTopics, Ending, TaskEdit};

/// What becomes of an alert in one topic.
enum Fate {
    /// Its handlers get a recovery.
    Ends,
    /// It goes on in this topic, which may be the same.
    GoesOn(Str),
    /// The node no longer has inline handlers. `script_changes.rs` has dealt with their receivers.
    Dropped,
}

impl Events {
    pub(crate) fn edit_task(&mut self, edit: &TaskEdit) {
        let is_old = |alert: &CurrentAlert| {
            alert.origin.task == edit.id && alert.origin.version != edit.version
        };
        let mut ending = Vec::new();
        let mut vacated = Vec::new();
        let mut carried = Vec::new();
        // Nodes may swap their topics, so everything is read before anything is written.
        for alert in self.states.firing_alerts(is_old) {
            let node = edit.alerts.iter().find(|(old, _)| old.source == alert.origin.source);
            let Some((old, new)) = node else { continue };
            let new = if edit.out_of_reach.contains(&alert.origin) { None } else { new.as_ref() };
            let Some(new) = new else {
                ending.push(alert);
                continue;
            };
            match fate(&alert.topic, old, new) {
                Fate::Ends => ending.push(alert),
                Fate::Dropped => vacated.push(alert),
                Fate::GoesOn(topic) => {
                    carried.extend(self.carried_over(&alert, &topic, new, edit.version));
                    if topic != alert.topic {
                        vacated.push(alert);
                    }
                }
            }
        }
        let recoveries = self.moved_recoveries(edit);
        let reason = Ending::task_change(&edit.id, "was changed and no longer raises this alert");
        self.end_alerts(&ending, &edit.inline, &reason);
        for alert in vacated {
            let id = alert.key_in_topic();
            let CurrentAlert { topic, origin, .. } = alert;
            let last = self.states.position(&topic, &id);
            self.replace_state(TopicState::new(&topic, &id, last, ok_without_texts(last, origin)));
        }
        for state in carried {
            self.replace_state(state);
        }
        for state in recoveries {
            self.merge_state(state);
        }
    }

    /// The OK states of the anonymous topics that an edit renames, under their new names. Another
    /// member may have stopped the task just before a recovery. It then carries a firing alert
    /// over, which only an OK state in the new topic can outrank.
    fn moved_recoveries(&self, edit: &TaskEdit) -> Vec<TopicState> {
        let mut moved = Vec::new();
        for (old, new) in &edit.alerts {
            let Some(new) = new.as_ref().filter(|new| new.is_anonymous) else { continue };
            if old.source == new.source {
                continue;
            }
            let topic = new.source.name();
            for (id, position) in self.states.index().recoveries(old.source.name()) {
                if !self.has_state_of_version(topic, id, edit.version) {
                    let state = ok_without_texts(position, EventOrigin::default());
                    moved.push(TopicState::new(topic, id, position, state));
                }
            }
        }
        moved
    }

    fn has_state_of_version(&self, topic: &str, id: &str, version: u64) -> bool {
        let state = self.states.topics().stored(topic, id);
        state.is_some_and(|state| state.origin.version == version)
    }

    /// The state of an alert, rewritten as if the node `new` had raised it. Returns `None` if the
    /// new version already has a state in that topic.
    fn carried_over(
        &self,
        alert: &CurrentAlert,
        topic: &Str,
        new: &AlertTopics,
        version: u64,
    ) -> Option<TopicState> {
        let key = &alert.key_in_topic();
        if self.has_state_of_version(topic, key, version) {
            return None;
        }
        let state = self.states.topics().stored(&alert.topic, key)?;
        // An imported state stays without a node, so that the node still claims it and adds its
        // tags.
        let is_imported = state.origin.task.is_empty();
        let source = if is_imported { state.origin.source.clone() } else { new.source.clone() };
        let AlertTopics { category, inhibits, .. } = new.clone();
        let origin = EventOrigin { source, version, category, inhibits, ..state.origin };
        let state = EventState { origin, ..state };
        Some(TopicState::new(topic, key, self.states.position(&alert.topic, key), state))
    }

    /// Stores a state right after both its own position and the state that it replaces.
    fn replace_state(&mut self, state: TopicState) {
        let last = Position::max(state.position, self.states.position(&state.topic, &state.id));
        self.merge_state(TopicState { position: last.next(last.time), ..state });
    }
}

/// A topic that is neither the anonymous nor the named one has got the alert from a `publish`
/// handler, and follows the named one.
fn fate(topic: &Str, old: &AlertTopics, new: &AlertTopics) -> Fate {
    if *topic == *old.source.name() {
        return if new.is_anonymous {
            Fate::GoesOn(new.source.name().clone())
        } else {
            Fate::Dropped
        };
    }
    let goes_on =
        old.named.is_none() || old.named == new.named || new.named.as_ref() == Some(topic);
    if goes_on { Fate::GoesOn(topic.clone()) } else { Fate::Ends }
}
