//! Lets the firing alerts of a `deadman` keep their default IDs through an edit.
//!
//! Such an ID names the watched node, so inserting a node changes it. The host is still down, and
//! no point would raise its alert under the new ID. The IDs aren't saved, because the topics have
//! them.

use alert::TopicLevels;
use model::Str;
use rustc_hash::FxHashMap;

use super::AlertNode;

/// The ID of each firing alert, by its group. `None` for most nodes.
pub(super) type FormerIds = Option<Box<FxHashMap<Str, Str>>>;

impl AlertNode {
    /// Keeps the IDs of the alerts that the node has just taken over from its predecessor.
    pub(super) fn keep_inherited_ids(&mut self) {
        let states = self.states.iter().filter_map(|(_, tracked)| tracked.slot.as_ref());
        let ids = states
            .filter_map(|state| Some((state.texts.group.clone(), state.values.id()?.clone())));
        self.evaluator.former_ids = Some(Box::new(ids.collect()));
    }

    /// Keeps the IDs that are firing in the topics, if `is_own` accepts them.
    pub(in crate::node) fn keep_firing_ids(
        &mut self,
        levels: &TopicLevels,
        is_own: impl Fn(&str) -> bool,
    ) {
        let evaluator = &self.evaluator;
        let firing =
            evaluator.topics().flat_map(|topic| levels.for_source(&evaluator.source, topic));
        let mut firing: Vec<_> = firing.filter(|alert| is_own(alert.id)).collect();
        // If a group has two IDs, all members choose the same one.
        firing.sort_unstable_by_key(|alert| alert.id);
        let ids: FxHashMap<Str, Str> =
            firing.into_iter().map(|alert| (alert.group.into(), alert.id.into())).collect();
        self.evaluator.former_ids = (!ids.is_empty()).then(|| Box::new(ids));
    }
}
