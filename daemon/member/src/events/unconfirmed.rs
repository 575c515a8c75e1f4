//! The events that tasks raise while this member is cut off from the others.
//!
//! The others may have failed, so these events are sent. But this member may also be the one
//! without a network, and then they are false. So they stay on this member. When contact returns,
//! they wait until their task has compared its writes, and are then confirmed or withdrawn.

use std::collections::BTreeMap;

use alert::{Event, Position};
use dedup::{Offer, PendingEvent};
use model::{MemberId, Str};
use notify::{DeliveryRecord, DeliveryState};
use rpc::{RowKey, TopicState};

use super::states::row_key;
use super::{Effect, Events};
use crate::persist::Record;

/// Maximum number of event ids with unconfirmed events, per task. Further events count as
/// confirmed.
const MAX_IDS: usize = 100_000;

#[derive(Debug, Default)]
pub(crate) struct Unconfirmed {
    is_cut_off: bool,
    /// The tasks whose events are unconfirmed.
    tasks: BTreeMap<Str, BTreeMap<RowKey, Span>>,
}

/// The unconfirmed events of an id in a topic that no receiver has got.
#[derive(Debug)]
struct Span {
    topic: Str,
    id: Str,
    first: Position,
    last: Position,
    /// The state of the id before them.
    replaced: Option<TopicState>,
    /// Those that other members have offered, by position and handler. They outlast a withdrawal.
    offers: BTreeMap<(Position, Str), (MemberId, Offer)>,
}

impl Unconfirmed {
    fn span(&self, task: &str, key: RowKey) -> Option<&Span> {
        self.tasks.get(task)?.get(&key)
    }

    pub(super) fn contains(&self, event: &Event) -> bool {
        let ids = self.tasks.get(&event.body.data.task);
        let span = ids.and_then(|ids| ids.get(&row_key(&event.topic, &event.body.id)));
        span.is_some_and(|span| (span.first..=span.last).contains(&event.body.position))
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
}

impl Events {
    /// Returns true if this is a change.
    pub(crate) fn set_cut_off(&mut self, is_cut_off: bool) -> bool {
        if std::mem::replace(&mut self.order.unconfirmed.is_cut_off, is_cut_off) == is_cut_off {
            return false;
        }
        if !is_cut_off {
            self.dedup.stop_all();
        }
        self.cluster_changed();
        true
    }

    pub(crate) fn begin_unconfirmed(&mut self, task: Str) {
        self.order.unconfirmed.tasks.entry(task).or_default();
    }

    pub(crate) fn is_unconfirmed(&self, task: &str) -> bool {
        self.order.unconfirmed.tasks.contains_key(task)
    }

    /// Call this before a local event becomes the state of its id.
    pub(super) fn note_if_unconfirmed(&mut self, event: &Event) {
        let task = &event.body.data.task;
        let position = event.body.position;
        if self.order.unconfirmed.tasks.get(task).is_none_or(|ids| ids.len() >= MAX_IDS) {
            return;
        }
        let key = row_key(&event.topic, &event.body.id);
        let replaced = self.state_row(key);
        let (topic, id) = (event.topic.clone(), event.body.id.clone());
        let new =
            Span { topic, id, first: position, last: position, replaced, offers: BTreeMap::new() };
        let ids = self.order.unconfirmed.tasks.entry(task.clone()).or_default();
        ids.entry(key).or_insert(new).last = position;
    }

    /// Keeps the offer of an event that is unconfirmed here, because it will not be repeated.
    pub(super) fn note_offer(&mut self, from: MemberId, offer: &Offer) {
        let Offer { event, handler, .. } = offer;
        let position = event.body.position;
        let ids = self.order.unconfirmed.tasks.get_mut(&event.body.data.task);
        let span = ids.and_then(|ids| ids.get_mut(&row_key(&event.topic, &event.body.id)));
        if let Some(span) = span.filter(|span| (span.first..=span.last).contains(&position)) {
            span.offers.insert((position, handler.clone()), (from, offer.clone()));
        }
    }

    /// An event that a receiver has got cannot be withdrawn.
    pub(super) fn confirm_delivered(&mut self, event: &Event) {
        let Some(ids) = self.order.unconfirmed.tasks.get_mut(&event.body.data.task) else { return };
        let key = row_key(&event.topic, &event.body.id);
        let body = &event.body;
        let Some(span) = ids.get_mut(&key).filter(|span| span.first <= body.position) else {
            return;
        };
        span.first = body.position.next(body.position.time);
        span.replaced = Some(TopicState::new(&event.topic, &body.id, body.position, event.state()));
        if span.last < span.first {
            ids.remove(&key);
        }
    }

    /// An attempt may succeed after its event was withdrawn. Only a level in the topic is
    /// corrected.
    pub(super) fn restore_if_withdrawn(&mut self, event: &Event, handler: &str) {
        if !self.dedup.is_waiting(event, handler) {
            let body = &event.body;
            self.merge_state(TopicState::new(&event.topic, &body.id, body.position, event.state()));
        }
    }

    pub(crate) fn confirm(&mut self, task: &str) {
        if self.order.unconfirmed.tasks.remove(task).is_some() {
            self.cluster_changed();
        }
    }

    /// Undoes the unconfirmed events of a task. Returns true if there were any.
    pub(crate) fn withdraw(&mut self, task: &str) -> bool {
        let Some(ids) = self.order.unconfirmed.tasks.get(task) else { return false };
        if ids.is_empty() {
            self.confirm(task);
            return false;
        }
        let matches =
            |it: &Event| *it.body.data.task == *task && self.order.unconfirmed.contains(it);
        let pending = self.dedup.withdraw(self.now.elapsed, matches, &self.order);
        for PendingEvent { event, handler, .. } in pending {
            self.counters.withdrawn += 1;
            let record = self.new_record(&event, handler, DeliveryState::Filtered);
            self.record(
                &event,
                DeliveryRecord { reason: DeliveryRecord::WITHDRAWN.to_owned(), ..record },
            );
        }
        let spans = self.order.unconfirmed.tasks.remove(task).unwrap_or_default().into_values();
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
        // Messages of groups have waited for this.
        self.cluster_changed();
        true
    }
}
