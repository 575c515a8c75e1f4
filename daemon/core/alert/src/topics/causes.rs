//! The alerts in all topics, open or closed, that inhibit others.

use model::Str;

use super::{Entry, EventState, Topics};
use crate::{Inhibitions, Participant, Source};

impl Topics {
    pub fn inhibitions(&self) -> &Inhibitions {
        &self.inhibitions
    }

    /// The source of each alert that inhibits this one.
    pub(super) fn inhibiting_sources<'a>(
        &'a self,
        symptom: Participant<'_>,
    ) -> impl Iterator<Item = &'a Source> {
        self.inhibitions.causes_of(symptom).filter_map(|(topic, id)| {
            let topic = self.open.get(topic).or_else(|| self.closed.get(topic))?;
            Some(match topic.states.get(id)? {
                Entry::Event(event) => &event.body.source,
                Entry::Restored(state) => &state.origin.source,
            })
        })
    }

    /// Call this after the state of an id in an open topic was set.
    pub(super) fn index_cause(&mut self, topic: &Str, id: &Str) {
        let entry = self.open.get(topic).and_then(|topic| topic.states.get(id));
        let cause = entry.and_then(|entry| match entry {
            Entry::Event(event) => event.as_cause(),
            Entry::Restored(state) => {
                let EventState { level, origin, .. } = &**state;
                origin.participant().if_cause(*level, origin.hops, &origin.source)
            }
        });
        self.inhibitions.set(&(topic.clone(), id.clone()), cause);
    }
}
