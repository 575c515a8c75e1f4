//! Reads the level of an alert from what its topics remember.

use std::sync::Arc;

use alert::{Annotations, ConditionValues, EventOrigin, EventState, Level, Position};
use model::{Group, Str, Tags, Time};

use super::life_cycle::Input;
use super::{AlertNode, Evaluator, Subject};
use crate::effect::Effect;
use crate::graph::Out;
use crate::message::PointView;
use crate::node::alert::conditions::Judgement;
use crate::node::alert::states::StateSlot;
use crate::node::alert::templates::GroupTexts;

impl Evaluator {
    /// Reads the level of an alert id that is new or comes from the disk. The anonymous topic takes
    /// precedence, and a topic that differs is updated.
    pub(in crate::node::alert) fn read_topics(
        &self,
        slot: &mut StateSlot,
        point: PointView<'_>,
        out: &mut Out<'_>,
    ) {
        if self.topics().next().is_none() {
            return;
        }
        let id = self.id(point);
        let mut stored = |topic: Option<&Str>| self.claim(topic?, &id, point, out);
        let (state, outdated) = match (stored(self.anonymous()), stored(self.named())) {
            (Some(own), Some(named)) if own.level != named.level => {
                (Some(own), self.named().cloned())
            }
            (Some(own), _) => (Some(own), None),
            (None, named) => {
                (named.filter(|state| state.level != Level::Ok), self.anonymous().cloned())
            }
        };
        let active = state.as_ref().filter(|state| state.level != Level::Ok);
        let gained = active.map(|state| state.origin.gained_tags.clone());
        let active = active.map(|state| (state.level, out.plausible(state.time)));
        if let Some((topic, state)) = outdated.zip(state) {
            out.effect(Effect::Restore { topic, id, state: Box::new(state) });
        }
        if let Some(gained) = gained {
            slot.get_or_insert_with(|| self.new_state(point, out.now())).gained = gained;
        }
        let Some(state) = slot else { return };
        let has_started_over = state.tracker.catch_up(&self.rules, active);
        if has_started_over {
            state.kept = None;
            // The alert inhibits at once, because its next event may be a long time away.
            self.inhibit(state, active.is_some());
        }
    }

    /// The other group of this node that has raised the last event with the id of this data, and
    /// its state there. Returns `None` unless the node sends only changes.
    pub(in crate::node::alert) fn other_owner(
        &self,
        point: PointView<'_>,
        out: &Out<'_>,
    ) -> Option<(Group, EventState)> {
        let may_have_one = self.positions.is_some() || self.shared_key(point.group).is_some();
        if !(self.rules.state_changes_only && may_have_one) {
            return None;
        }
        let state = self.topic_state(self.topics().next()?, &self.id(point), out)?;
        let EventOrigin { source, group, name, tags, .. } = &state.origin;
        let is_other = *source == self.source && **group != point.group.id();
        let owner = is_other.then(|| Group::new(point.group.dimensions(), name, tags))?;
        Some((owner, state))
    }

    /// Reads the state of an id. An alert without origin, as after an import, becomes this node's,
    /// so that it ends with the task.
    fn claim(
        &self,
        topic: &Str,
        id: &Str,
        point: PointView<'_>,
        out: &mut Out<'_>,
    ) -> Option<EventState> {
        let mut state = self.topic_state(topic, id, out)?;
        if state.level != Level::Ok && state.origin.task.is_empty() {
            state.origin = EventOrigin {
                source: self.source.clone(),
                task: self.task.clone(),
                version: 0,
                hops: 0,
                category: self.alert.category.clone(),
                inhibits: Arc::clone(&self.alert.inhibits),
                name: point.name.clone(),
                group: GroupTexts::new(point.group).group,
                tags: point.tags.clone(),
                no_recoveries: self.alert.no_recoveries,
                annotations: Annotations::default(),
                gained_tags: self.gained_tags(point),
                condition_values: ConditionValues::default(),
            };
            out.effect(Effect::Restore {
                topic: topic.clone(),
                id: id.clone(),
                state: Box::new(state.clone()),
            });
        }
        Some(state)
    }
}

impl AlertNode {
    /// True if the topics have an event for the alert of `point`, from this time or later.
    pub(in crate::node) fn has_event_since(
        &self,
        point: PointView<'_>,
        since: Time,
        out: &Out<'_>,
    ) -> bool {
        let evaluator = &self.evaluator;
        let id = evaluator.id(point);
        evaluator.topics().any(|topic| evaluator.has_passed(topic, &id, Position::at(since), out))
    }

    /// Makes a group take its level from the topics again with its next data.
    pub(in crate::node) fn defer_to_topics(&mut self, group: &Group) {
        self.states.in_group_mut(group).for_each(|tracked| tracked.has_level = false);
    }

    /// Ends this node's alert without tags, if it is still firing in the topics. The state that
    /// raised it may be gone. `point` provides the time and the fields of the event.
    pub(in crate::node) fn end_untagged_alert(&mut self, point: PointView<'_>, out: &mut Out<'_>) {
        let evaluator = &mut self.evaluator;
        let point = PointView { group: &Group::none(), tags: &Tags::empty(), ..point };
        let Some(topic) = evaluator.topics().next() else { return };
        let id = evaluator.id(point);
        let is_orphan = evaluator.topic_state(topic, &id, out).is_some_and(|sent| {
            sent.origin.source == evaluator.source
                && sent.origin.tags.is_empty()
                && evaluator.last_position(&id).is_none_or(|own| own.time <= sent.time)
        });
        if is_orphan {
            let mut slot = None;
            evaluator.read_topics(&mut slot, point, out);

            // This group gets no further data, so `.keepFor()` would hold it for ever.
            let keeping = evaluator.keeping.take();
            let is_ok = Input::Judged(Judgement::default());
            evaluator.advance(&mut slot, is_ok, Subject::from_point(point), out);
            evaluator.keeping = keeping;
        }
    }
}
