//! Finds the series that an alert ID stands for, even if that alert has never been raised.

use model::Tags;

use super::Plan;
use crate::node::alert::Alert;
use crate::task::Settings;

/// A series for which an alert node would use a certain ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeriesOfId {
    pub node: usize,
    /// The tags that are part of the ID.
    pub tags: Tags,
    /// How many characters of the ID come from the script. Without any, every text would match.
    pub fixed_chars: usize,
}

impl Plan {
    /// All ways to read an ID as one of this plan's alerts. The series need not exist.
    pub fn series_of_id(&self, settings: &Settings, id: &str) -> Vec<SeriesOfId> {
        let mut found = Vec::new();
        for node in &*self.nodes {
            let Some(alert) = node.get::<Alert>() else { continue };
            for pattern in alert.id_patterns(settings, self.name_at(node), self.group_tags_at(node))
            {
                let fixed_chars = pattern.fixed_chars();
                let series = |tags| SeriesOfId { node: node.id, tags, fixed_chars };
                found.extend(pattern.read(id).into_iter().map(series));
            }
        }
        found
    }
}
