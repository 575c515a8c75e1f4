//! The tags that an alert gains from its points, in addition to those of its group.

use alert::ALERT_NAME;
use model::Tags;

use super::{AlertNode, Evaluator};
use crate::graph::Out;
use crate::group::Grouper;
use crate::message::{PointView, with_tags};
use crate::node::alert::states::AlertState;

impl AlertNode {
    /// Shows the node a point from which a later result derives, while it still has all its tags.
    /// The point also restarts the timer of `.expire()`.
    pub(crate) fn observe(&mut self, point: PointView<'_>, out: &Out<'_>) {
        let PointView { name, group, tags, time, .. } = point;
        let regroup = |by: &mut Grouper| by.group_of(group.name().is_some(), name, tags);
        let regrouped = self.grouper.as_deref_mut().map(regroup);
        let group = regrouped.as_ref().unwrap_or(group);
        self.evaluator.shared_tags.get_or_insert_default().add(group, tags, out.plausible(time));
        self.note_data(group, time, out);
    }
}

impl Evaluator {
    /// The tags that an alert gains if it begins with this point. They include those of the point,
    /// unless each point raises an event of its own, and always its [`ALERT_NAME`].
    pub(super) fn gained_tags(&self, point: PointView<'_>) -> Tags {
        let shared = self.shared_tags.iter().flat_map(|shared| shared.for_group(point.group));
        let shared = shared.filter(|(name, _)| point.tags.get(name).is_none());
        let own = point.tags.iter().filter(|(name, _)| {
            &**name == ALERT_NAME
                || (self.rules.state_changes_only && point.group.tags().get(name).is_none())
        });
        shared.chain(own).cloned().collect()
    }

    /// Gives an alert that begins its tags. Older members name every alert after its task, and
    /// receivers must get the same name from all members.
    pub(super) fn gain_tags(&self, state: &mut AlertState, point: PointView<'_>, out: &Out<'_>) {
        let gained = self.gained_tags(point);
        state.gained = if out.acts_on_silence() { gained } else { gained.without(ALERT_NAME) };
    }

    /// Gives an alert whose level rises the current values of its tags, so that it reaches those
    /// who are responsible now. A tag that the points lack keeps its value, and so does the
    /// name.
    pub(super) fn update_gained_tags(&self, state: &mut AlertState, point: PointView<'_>) {
        let current = self.gained_tags(point).without(ALERT_NAME);
        if current != state.gained {
            state.gained = with_tags(&state.gained, current.iter().as_slice());
        }
    }
}
