//! Finds out which incidents go on although another alert inhibits them.

use std::collections::{BTreeMap, BTreeSet};

use alert::CurrentAlert;
use engine::Hold;
use model::Str;
use notify::{AlertRecord, Incident, Selector};
use rules::inspect;

use crate::App;

/// The inhibited alerts, by task and ID. They aren't in any topic, so only their tasks know them.
pub struct InhibitedAlerts(BTreeMap<(Str, Str), CurrentAlert>);

impl InhibitedAlerts {
    /// Asks the tasks of these incidents.
    pub async fn read(app: &App, incidents: &[&Incident]) -> Self {
        let open = incidents.iter().filter(|incident| incident.end().is_none());
        let tasks: BTreeSet<_> = open.map(|incident| incident.first().task.to_string()).collect();
        let tasks = Vec::from_iter(tasks);
        let live = inspect::alerts::read(&app.tasks, &tasks, &Selector::default()).await;
        let inhibited = live.held.into_iter().filter(|held| held.hold == Hold::Inhibited);
        let with_key = |alert: CurrentAlert| ((alert.origin.task.clone(), alert.id.clone()), alert);
        Self(inhibited.map(|held| with_key(held.alert)).collect())
    }

    /// True if the incident would be firing now, but another alert inhibits it.
    pub fn contains(&self, incident: &Incident) -> bool {
        let AlertRecord { task, id, .. } = incident.first();
        self.0.get(&(task.clone(), id.clone())).is_some_and(|alert| incident.is_firing_as(alert))
    }
}
