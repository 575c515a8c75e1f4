//! The firing alerts that no handler of their topic has matched.

use std::collections::BTreeSet;

use alert::Event;
use model::Str;
use notify::Handlers;

/// Maximum number of alerts that are remembered.
const MAX_UNROUTED: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct UnroutedAlerts {
    /// The topic and the id of each alert.
    alerts: BTreeSet<(Str, Str)>,
}

impl UnroutedAlerts {
    /// Adds the alert of an event that changes its level and matches no handler.
    pub(super) fn observe(&mut self, event: &Event, handlers: &Handlers) {
        if event.changed()
            && self.alerts.len() < MAX_UNROUTED
            && notify::is_unrouted(handlers, event)
        {
            self.alerts.insert((event.topic.clone(), event.body.key().clone()));
        }
    }

    /// Removes an alert that has ended, has lost its `state`, or matches a handler now.
    pub(super) fn recheck(
        &mut self,
        topic: &Str,
        id: &Str,
        state: Option<&Event>,
        handlers: &Handlers,
    ) {
        if !state.is_some_and(|event| notify::is_unrouted(handlers, event)) {
            self.alerts.remove(&(topic.clone(), id.clone()));
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &(Str, Str)> {
        self.alerts.iter()
    }

    pub(super) fn ids_in(&self, topic: &Str) -> Vec<Str> {
        let alerts = self.iter().filter(|(alert_topic, _)| alert_topic == topic);
        alerts.map(|(_, id)| id.clone()).collect()
    }

    pub(super) fn contains(&self, topic: &Str, id: &Str) -> bool {
        !self.alerts.is_empty() && self.alerts.contains(&(topic.clone(), id.clone()))
    }
}
