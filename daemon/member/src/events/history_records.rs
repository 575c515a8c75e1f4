//! Produces the records for the alert history.

use std::sync::Arc;

use alert::{Event, Position};
use dedup::{PendingEvent, QueueId};
use model::{MemberId, Str};
use notify::{Activity, AlertUpdate, DeliveryRecord, DeliveryState, End, Finished};

use super::{Effect, Events};
use crate::output::Output;

impl Events {
    /// Records an event raised here, with its first state at each handler.
    pub(super) fn record_raised(&mut self, event: &Event, mut deliveries: Vec<DeliveryRecord>) {
        let internal =
            self.handlers.of_topic(&event.topic).filter(|handler| handler.action().is_internal());
        for handler in internal.filter(|handler| handler.takes(event)) {
            let record = self.new_record(event, handler.name().handler, DeliveryState::Published);
            deliveries
                .push(DeliveryRecord { reason: handler.action().targets().join(", "), ..record });
        }
        if deliveries.is_empty() {
            deliveries.push(self.new_record(event, "".into(), DeliveryState::Unhandled));
        }
        self.effects.push_back(update(event, true, deliveries));
    }

    /// The first state of an event at a handler that matches it.
    pub(super) fn matched_record(&self, event: &Event, handler: Str) -> DeliveryRecord {
        let is_done = event.body.position <= self.dedup.done(QueueId::of(event, &handler));
        let (state, reason) = match self.order.silenced_until(event) {
            _ if is_done => (DeliveryState::Done, String::new()),
            Some(end) => (DeliveryState::Silenced, format!("until {end}")),
            None => (DeliveryState::Waiting, String::new()),
        };
        DeliveryRecord { reason, ..self.new_record(event, handler, state) }
    }

    /// The end of a delivery by this member. Returns `None` if another member goes on with it, or
    /// if it was cancelled before any attempt.
    pub(super) fn finished_record(
        &self,
        event: &Event,
        finished: &Finished,
    ) -> Option<DeliveryRecord> {
        let (state, reason) = match &finished.end {
            End::Delivered => (DeliveryState::Sent, String::new()),
            End::Refused(why) => (DeliveryState::Refused, why.clone()),
            End::GivenUp(why) => (DeliveryState::GivenUp, why.clone()),
            End::Cancelled if finished.attempts == 0 => return None,
            End::Cancelled if self.sender_of(&finished.handler, event).is_none() => {
                (DeliveryState::GivenUp, "its handler was deleted".to_owned())
            }
            End::Cancelled => {
                (DeliveryState::Silenced, format!("until {}", self.order.silenced_until(event)?))
            }
        };
        let record = self.new_record(event, finished.handler.handler.clone(), state);
        Some(DeliveryRecord { attempts: finished.attempts, reason, ..record })
    }

    /// Records the end of a message that has no news.
    pub(super) fn record_reminder(&mut self, finished: &Finished, message: &Str) {
        // Some receivers need their alerts again every minute, and tell no one of that.
        let handler = self.handlers.get(&finished.handler);
        let is_refresh = handler.is_some_and(|handler| handler.action().kind.refresh.is_some());
        if finished.end == End::Delivered && !is_refresh {
            let reminder = Activity::Reminder {
                topic: finished.handler.topic.clone(),
                handler: finished.handler.handler.clone(),
                message: message.clone(),
                at: self.now.wall,
            };
            self.effects.push_back(Effect::Output(Output::Activity(Box::new(reminder))));
        }
    }

    /// Records the pending events that another member reports as done.
    pub(super) fn record_done(&mut self, by: MemberId, queue: QueueId, to: Position) {
        let done = self.dedup.waiting_in(queue).take_while(|p| p.event.body.position <= to);
        for PendingEvent { event, handler, .. } in
            done.filter(|pending| pending.event.group.is_none())
        {
            let record = self.new_record(&event, handler, DeliveryState::Done);
            let record = DeliveryRecord { member: by.to_string().into(), ..record };
            self.effects.push_back(update(&event, false, vec![record]));
        }
    }

    pub(super) fn record(&mut self, event: &Event, delivery: DeliveryRecord) {
        self.effects.push_back(update(event, false, vec![delivery]));
    }

    pub(super) fn new_record(
        &self,
        event: &Event,
        handler: Str,
        state: DeliveryState,
    ) -> DeliveryRecord {
        DeliveryRecord::new(&event.topic, handler, state, self.now.wall)
    }
}

fn update(event: &Event, is_raised: bool, deliveries: Vec<DeliveryRecord>) -> Effect {
    let body = Arc::clone(&event.body);
    let is_forced = event.forced.is_some();
    Effect::Output(Output::Record(AlertUpdate { body, is_raised, is_forced, deliveries }))
}
