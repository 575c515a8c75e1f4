//! Probes the receivers that are unavailable, and sends them what they have missed when they
//! return. Before either, it drops what has become out of date. `DEDUP.md` explains the design.

use std::sync::Arc;

use alert::{Event, GroupKey, HandlerName, Level};
use dedup::{Cluster as _, DropReason, PendingEvent, QueueId, Resumption};
use notify::{DeliveryCounters, DeliveryRecord, DeliveryState};

use super::{Effect, Events};
use crate::persist::Record;

const OUTDATED: &str = "it was out of date before the receiver accepted it";

impl Events {
    pub(super) fn probe_receivers(&mut self) {
        let now = self.now.elapsed;
        while let Some(handler) = self.dedup.due_probe(now) {
            self.expire_parked(&handler);
            self.dedup.probe(now, &handler, &self.order);
        }
    }

    /// Call this when there is reason to think that a handler's receiver accepts requests.
    pub(super) fn resume(&mut self, handler: &HandlerName, why: Resumption) {
        if self.prepare_resumption(handler, why) {
            self.dedup.resume(self.now.elapsed, handler, why, &self.order);
        }
    }

    /// Reduces the parked queues of a handler to what is worth sending. Returns false if it's too
    /// early to try them again.
    pub(super) fn prepare_resumption(&mut self, handler: &HandlerName, why: Resumption) -> bool {
        let is_due = self.dedup.note_recovery(self.now.elapsed, handler, why);
        if is_due {
            self.expire_parked(handler);
            self.summarise_backlog(handler);
        }
        is_due
    }

    /// Call this once the farewells of an edit are queued, so that no parked event overtakes them.
    pub(super) fn resume_edited(&mut self, handler: &HandlerName) {
        self.dedup.resume(self.now.elapsed, handler, Resumption::Edited, &self.order);
    }

    /// Applies the delivery timeout to the parked queues of a handler.
    pub(super) fn expire_parked(&mut self, handler: &HandlerName) {
        for queue in self.dedup.parked(handler).collect::<Vec<_>>() {
            let Some(PendingEvent { event, .. }) = self.dedup.waiting_in(queue).next() else {
                continue;
            };
            if event.group.is_some() {
                let key = GroupKey::new(&handler.topic, &handler.handler, event.body.key());
                self.expire_missed(queue, key);
                continue;
            }
            if event.farewell().is_some() {
                continue;
            }
            // The end isn't in the queue if the handler's `match` or `noRecoveries` has kept it out.
            let has_ended = |event: &Event| {
                let state = self.states.version(&event.topic, event.body.key());
                state.is_some_and(|state| {
                    state.level == Level::Ok && event.body.position < state.position
                }) && self.firing_topics(event).is_empty()
            };
            let newest = self.dedup.waiting_in(queue).last().expect("it has an event").event;
            // A pager gets an event that has left its `match` as the end of its incident.
            let may_be_open = self.dedup.may_be_open(queue);
            let sender = self.handlers.for_event(handler, &newest).filter(|_| may_be_open);
            let is_owed_end = sender
                .as_ref()
                .is_some_and(|sender| sender.outgoing(&newest).body.level == Level::Ok);
            let has_ended = newest.farewell().is_none() && !is_owed_end && has_ended(&newest);
            let timeout = self.delivery_timeout;
            self.dedup.expire(self.now.elapsed, queue, timeout, |_| has_ended, &self.order);

            // A member that returns can have an event whose end has expired on the others.
            let is_dropped = has_ended && self.dedup.waiting_in(queue).next().is_none();
            if let Some(sender) = sender.filter(|_| is_dropped) {
                self.take_back(handler, &sender, &newest, newest.body.level);
            }
        }
    }

    /// Takes the levels that alerts no longer have out of the next message of a group.
    fn expire_missed(&mut self, queue: QueueId, key: GroupKey) {
        if self.dedup.is_uncertain(queue) {
            return;
        }
        // An attempt from before the start of this member may have arrived.
        let timeout = model::Duration(self.delivery_timeout.as_nanos() as i64);
        let due = self.started..=self.now.wall.minus(timeout);
        let has_changed = self.group_messages.forget_missed(self.now.wall, key, &due);
        if has_changed {
            // This withdraws the message if it has nothing left to say.
            self.compose(queue);
        }
    }

    /// Handles a [`dedup::Output::Dropped`].
    pub(super) fn events_dropped(
        &mut self,
        queue: QueueId,
        handler: &HandlerName,
        events: &[Arc<Event>],
        reason: DropReason,
    ) {
        let Some(last) = events.last() else { return };
        if last.group.is_some() {
            self.queue_is_done(queue);
            return;
        }
        self.effects.push_back(Effect::Write(Record::Expired(queue, last.body.position)));
        // Every member drops these events, but one of them reports that.
        if reason == DropReason::Outdated && self.order.order(last).first() == Some(&self.me) {
            self.delivery.count_given_up(handler, events.len());
            for event in events {
                let record =
                    self.new_record(event, handler.handler.clone(), DeliveryState::GivenUp);
                self.record(event, DeliveryRecord { reason: OUTDATED.to_owned(), ..record });
            }
        }
    }

    /// The counters of each handler. A parked alert counts as pending.
    pub(crate) fn delivery_counters(
        &self,
    ) -> impl Iterator<Item = (&HandlerName, DeliveryCounters)> {
        self.delivery.counters().map(|(handler, mut counters)| {
            counters.pending += self.dedup.parked(handler).count();
            (handler, counters)
        })
    }
}
