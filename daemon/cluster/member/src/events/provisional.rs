//! The events that tasks raise while this member is cut off from the others.
//!
//! The others may have failed, so these events are sent. But this member may also be the one
//! without a network, and then they are false. So they stay on this member. When contact returns,
//! they wait until their task has compared its writes, and are then confirmed or withdrawn.

use std::collections::BTreeMap;

use alert::{Event, Position};
use dedup::{Offer, PendingEvent};
use model::{MemberId, Str};
use notify::DeliveryState;
use rpc::{RowKey, TopicState};

use super::state_index::row_key;
use super::states::States;
use super::{Effect, Events};
use crate::persist::Record;

/// Maximum number of event ids with provisional events, per task. Further events count as
/// confirmed.
const MAX_IDS: usize = 100_000;

#[derive(Debug, Default)]
pub(crate) struct Provisional {
    is_cut_off: bool,
    /// The tasks whose events are provisional, each with a span for every id that has such events.
    tasks: BTreeMap<Str, BTreeMap<RowKey, Span>>,
}

/// The provisional events of an id in a topic that no receiver has got.
#[derive(Debug)]
struct Span {
    topic: Str,
    id: Str,
    first: Position,
    last: Position,
    /// The state of the id before `first`.
    replaced: Option<TopicState>,
    /// The events of the span that other members have offered, too, by position and handler. They
    /// outlast a withdrawal.
    offers: BTreeMap<(Position, Str), (MemberId, Offer)>,
}

impl Provisional {
    fn span(&self, task: &str, key: RowKey) -> Option<&Span> {
        self.tasks.get(task)?.get(&key)
    }

    pub(super) fn contains(&self, event: &Event) -> bool {
        let ids = self.tasks.get(&event.body.data.task);
        let span = ids.and_then(|ids| ids.get(&row_key(&event.topic, event.body.key())));
        span.is_some_and(|span| (span.first..=span.last).contains(&event.body.position))
    }

    pub(super) fn is_cut_off(&self) -> bool {
        self.is_cut_off
    }

    /// True if the event has to wait for the verdict of its task.
    pub(super) fn holds(&self, event: &Event) -> bool {
        !self.is_cut_off && self.contains(event)
    }

    /// True if any event has to wait for the verdict of its task.
    pub(super) fn awaits_verdict(&self) -> bool {
        !self.is_cut_off && self.tasks.values().any(|ids| !ids.is_empty())
    }

    /// The state that other members may see in place of this one.
    pub(super) fn confirmed(&self, key: RowKey, state: TopicState) -> Option<TopicState> {
        match self.span(&state.state.origin.task, key) {
            Some(span) if span.last == state.position => span.replaced.clone(),
            _ => Some(state),
        }
    }

    /// Returns true if this is a change.
    fn set_cut_off(&mut self, is_cut_off: bool) -> bool {
        let has_changed = self.is_cut_off != is_cut_off;
        self.is_cut_off = is_cut_off;
        has_changed
    }

    /// From now on, the events of this task are provisional.
    fn begin(&mut self, task: Str) {
        self.tasks.entry(task).or_default();
    }

    fn has_task(&self, task: &str) -> bool {
        self.tasks.contains_key(task)
    }

    fn has_events_of(&self, task: &str) -> bool {
        self.tasks.get(task).is_some_and(|ids| !ids.is_empty())
    }

    /// Undoes [`Provisional::begin`], and returns the spans of the task.
    fn end(&mut self, task: &str) -> BTreeMap<RowKey, Span> {
        self.tasks.remove(task).unwrap_or_default()
    }

    /// Call this before a local event becomes the state of its id.
    pub(super) fn note_raised(&mut self, event: &Event, states: &States) {
        let task = &event.body.data.task;
        let position = event.body.position;
        if self.tasks.get(task).is_none_or(|ids| ids.len() >= MAX_IDS) {
            return;
        }
        let key = row_key(&event.topic, event.body.key());
        let replaced = states.row(key).and_then(|state| self.confirmed(key, state));
        let topic = event.topic.clone();
        let id = event.body.key().clone();
        let new =
            Span { topic, id, first: position, last: position, replaced, offers: BTreeMap::new() };
        let ids = self.tasks.entry(task.clone()).or_default();
        ids.entry(key).or_insert(new).last = position;
    }

    /// Keeps the offer of an event that is provisional here, because it will not be repeated.
    pub(super) fn note_offer(&mut self, from: MemberId, offer: &Offer) {
        let Offer { event, handler, .. } = offer;
        let position = event.body.position;
        let ids = self.tasks.get_mut(&event.body.data.task);
        let span = ids.and_then(|ids| ids.get_mut(&row_key(&event.topic, event.body.key())));
        if let Some(span) = span.filter(|span| (span.first..=span.last).contains(&position)) {
            span.offers.insert((position, handler.clone()), (from, offer.clone()));
        }
    }

    /// Takes an event out of its span, because what a receiver has got cannot be withdrawn.
    pub(super) fn confirm_delivered(&mut self, event: &Event) {
        let Some(ids) = self.tasks.get_mut(&event.body.data.task) else { return };
        let key = row_key(&event.topic, event.body.key());
        let body = &event.body;
        let Some(span) = ids.get_mut(&key).filter(|span| span.first <= body.position) else {
            return;
        };
        span.first = body.position.next(body.position.time);
        span.replaced =
            Some(TopicState::new(&event.topic, body.key(), body.position, event.state()));
        if span.last < span.first {
            ids.remove(&key);
        }
    }
}

impl Events {
    /// Returns true if this is a change.
    pub(crate) fn set_cut_off(&mut self, is_cut_off: bool) -> bool {
        let has_changed = self.order.provisional.set_cut_off(is_cut_off);
        if !has_changed {
            return false;
        }
        if !is_cut_off {
            self.dedup.stop_all();
        }
        self.cluster_changed();
        true
    }

    pub(crate) fn begin_provisional(&mut self, task: Str) {
        self.order.provisional.begin(task);
    }

    pub(crate) fn is_provisional(&self, task: &str) -> bool {
        self.order.provisional.has_task(task)
    }

    /// Puts an event back into its topic if its attempt succeeded after it was withdrawn. Otherwise
    /// no correction would follow, because tasks compare their levels only with the topics.
    pub(super) fn restore_if_withdrawn(&mut self, event: &Event, handler: &str) {
        if !self.dedup.is_waiting(event, handler) {
            let body = &event.body;
            self.merge_state(TopicState::new(
                &event.topic,
                body.key(),
                body.position,
                event.state(),
            ));
        }
    }

    pub(crate) fn confirm(&mut self, task: &str) {
        if self.is_provisional(task) {
            self.order.provisional.end(task);
            self.cluster_changed();
        }
    }

    /// Undoes the provisional events of a task. Returns true if there were any.
    pub(crate) fn withdraw(&mut self, task: &str) -> bool {
        if !self.order.provisional.has_events_of(task) {
            self.confirm(task);
            return false;
        }
        let matches = |event: &Event| {
            *event.body.data.task == *task && self.order.provisional.contains(event)
        };
        let pending = self.dedup.withdraw(self.now.elapsed, matches, &self.order);
        for PendingEvent { event, handler, .. } in pending {
            self.counters.withdrawn += 1;
            let record = self.new_record(&event, handler, DeliveryState::Filtered);
            self.record(&event, record.withdrawn());
        }
        let spans = self.order.provisional.end(task).into_values();
        for Span { topic, id, first, last, replaced, offers } in spans {
            let record = Record::Withdrawn(topic.clone(), id.clone(), (first, last));
            self.effects.push_back(Effect::Write(record));
            if self.states.position(&topic, &id) == last {
                self.remove_state(&topic, &id);
                if let Some(state) = replaced {
                    self.merge_state(state);
                }
            }
            for (from, offer) in offers.into_values() {
                self.handle_offer(from, offer);
            }
        }
        // The messages of groups have waited for this verdict.
        self.cluster_changed();
        true
    }
}
