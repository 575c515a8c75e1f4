//! Describes the alert that a group would raise if it fell silent, so that a user can select it.

use alert::{CurrentAlert, Level};
use model::{Fields, Group, Time};

use super::AlertNode;
use crate::message::PointView;

impl AlertNode {
    /// See [`crate::Task::watched_alerts`].
    pub(super) fn select_watched(
        &self,
        group: &Group,
        matches: &mut dyn FnMut(&CurrentAlert) -> bool,
    ) -> Option<CurrentAlert> {
        if self.states.is_firing_or_pending(group) {
            return None;
        }
        let evaluator = &self.evaluator;
        let name = &self.states.name.clone().unwrap_or_default();
        let fields = &Fields::empty();
        let own = PointView { name, group, tags: group.tags(), fields, time: Time(0) };
        let gained = evaluator.gained_tags(own);
        let describe = |point: PointView<'_>, topic| {
            let mut state = evaluator.new_state(point, point.time);
            state.gained = gained.clone();
            let alert = evaluator.as_if_firing(&state, &evaluator.id(point), Level::Ok, point.time);
            CurrentAlert { topic, ..alert }
        };

        let none = &Group::none();
        let anonymous = PointView { group: none, tags: none.tags(), ..own };
        evaluator.topics().find_map(|topic| {
            let alert = describe(own, topic.clone());
            let is_selected = matches(&alert) && !matches(&describe(anonymous, topic.clone()));
            is_selected.then_some(alert)
        })
    }
}
