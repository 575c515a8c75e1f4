//! Produces the records for the alert history.
//!
//! The sender records the outcome of a delivery. The other members record what they learn of it, so
//! that the history stays true without the sender.

use std::sync::Arc;

use alert::{Event, GroupKey, HandlerName, Level, Position, Report};
use dedup::{PendingEvent, QueueId};
use model::{MemberId, Str};
use notify::{Activity, AlertUpdate, DeliveryRecord, DeliveryState, End, Finished};
use rustc_hash::FxHashMap;

use super::{Effect, Events};
use crate::output::Output;

/// Maximum number of alerts in [`WaitingEvents`], over all handlers. Beyond it, all are forgotten,
/// and only their senders record their messages.
const MAX_WAITING: usize = 100_000;

/// The events that this member has recorded as waiting at a handler with `notify`: for each alert,
/// the latest one of each level.
#[derive(Default)]
pub(super) struct WaitingEvents(FxHashMap<(HandlerName, Str), Vec<Event>>);

impl WaitingEvents {
    fn add(&mut self, handler: HandlerName, event: &Event) {
        if self.0.len() >= MAX_WAITING {
            self.0.clear();
        }
        let events = self.0.entry((handler, event.body.key().clone())).or_default();
        events.retain(|known| known.body.level != event.body.level);
        events.reserve_exact(1);
        events.push(event.clone());
    }

    /// Removes and returns the events of an alert up to a position.
    fn take(&mut self, handler: HandlerName, id: &Str, to: Position) -> Vec<Event> {
        let key = (handler, id.clone());
        let Some(events) = self.0.get_mut(&key) else { return Vec::new() };
        let taken = events.extract_if(.., |event| event.body.position <= to).collect();
        if events.is_empty() {
            self.0.remove(&key);
            if self.0.len() < self.0.capacity() / 8 {
                self.0.shrink_to_fit();
            }
        }
        taken
    }

    pub(super) fn remove_handler(&mut self, name: &HandlerName) {
        self.0.retain(|(handler, _), _| handler != name);
    }
}

impl Events {
    /// Records an event raised here, with its first state at each handler.
    pub(super) fn record_raised(&mut self, event: &Event, mut deliveries: Vec<DeliveryRecord>) {
        let internal =
            self.handlers.for_topic(&event.topic).filter(|handler| handler.action().is_internal());
        for handler in internal.filter(|handler| handler.takes(event)) {
            let record = self.new_record(event, handler.name().handler, DeliveryState::Published);
            deliveries
                .push(DeliveryRecord { reason: handler.action().targets().join(", "), ..record });
        }
        if deliveries.is_empty() {
            deliveries.push(self.new_record(event, "".into(), DeliveryState::Unhandled));
        }
        let sent: Vec<_> =
            deliveries.iter().filter_map(|first| self.follow_message(event, first)).collect();
        self.effects.push_back(update(event, true, deliveries));
        if !sent.is_empty() {
            self.effects.push_back(update(event, false, sent));
        }
    }

    /// Waits for the report about an event at a handler with `notify`. Returns a record if the
    /// report has arrived before the event.
    fn follow_message(&mut self, event: &Event, first: &DeliveryRecord) -> Option<DeliveryRecord> {
        let name = HandlerName { topic: first.topic.clone(), handler: first.handler.clone() };
        self.handlers.get(&name)?.policy()?;
        if matches!(first.state, DeliveryState::Waiting | DeliveryState::Silenced) {
            self.waiting.add(name, event);
            return None;
        }
        let key = GroupKey::new(&name.topic, &name.handler, event.body.key());
        let report = self.group_messages.reporter().report(key)?;
        let is_listed = report.alert(event.body.key())?.position == event.body.position;
        if is_listed { self.second_hand_record(event, report) } else { None }
    }

    /// Records the waiting events that a new report shows to have been sent by another member.
    pub(super) fn record_sent_by_other(&mut self, report: &Report) {
        for alert in &report.alerts {
            for event in self.waiting.take(report.handler_name(), &alert.id, alert.position) {
                if let Some(record) = self.second_hand_record(&event, report) {
                    self.record(&event, record);
                }
            }
        }
    }

    /// Returns `None` unless the report proves that another member has sent the event.
    fn second_hand_record(&self, event: &Event, report: &Report) -> Option<DeliveryRecord> {
        let reported = report.alert(event.body.key())?;
        let has_level = reported.level == event.body.level;
        let was_sent = if reported.position == event.body.position {
            // A level that the handler does not match is reported as an end.
            has_level || reported.level == Level::Ok
        } else {
            has_level && self.group_messages.reporter().is_cause(&report.handler_name(), event)
        };
        let (sender, at) = *report.senders.iter().max_by_key(|(_, at)| *at)?;
        if !was_sent || report.is_uncertain || sender == self.me {
            return None;
        }

        let handler = self.handlers.get(&report.handler_name());
        let may_be_rejected = handler.is_some_and(|handler| handler.is_rejection_final());
        let state = if may_be_rejected { DeliveryState::Done } else { DeliveryState::Sent };
        let record = self.new_record(event, report.handler.clone(), state);
        let record = DeliveryRecord { at, member: sender.to_string().into(), ..record };
        Some(if report.group == *event.body.key() {
            record
        } else {
            record.in_group(&report.group)
        })
    }

    /// The first state of an event at a handler that matches it.
    pub(super) fn matched_record(&self, event: &Event, handler: Str) -> DeliveryRecord {
        let is_done = event.body.position <= self.dedup.done(QueueId::new(event, &handler));
        let (state, reason) = match self.order.silenced_until(event) {
            _ if is_done => (DeliveryState::Done, String::new()),
            Some(end) => (DeliveryState::Silenced, format!("until {end}")),
            None if let Some(cause) = self.order.inhibition_rules.cause_of(event) => {
                (DeliveryState::Inhibited, cause.to_string())
            }
            None => (DeliveryState::Waiting, String::new()),
        };
        DeliveryRecord { reason, ..self.new_record(event, handler, state) }
    }

    /// The end of a delivery by this member. Returns `None` if it goes on later or on another
    /// member, or if it was cancelled before any attempt.
    pub(super) fn finished_record(
        &self,
        event: &Event,
        finished: &Finished,
    ) -> Option<DeliveryRecord> {
        let (state, reason) = match &finished.end {
            End::Delivered => (DeliveryState::Sent, String::new()),
            End::Refused(why) => (DeliveryState::Refused, why.clone()),
            End::GivenUp(why) => (DeliveryState::GivenUp, why.clone()),
            End::Skipped(why) => (DeliveryState::Unchanged, why.clone()),
            End::Postponed { .. } => return None,
            End::Cancelled if finished.attempts == 0 => return None,
            // An event that is still queued waits for a successor of its handler.
            End::Cancelled
                if self.handlers.for_event(&finished.handler, event).is_none()
                    && self.dedup.waiting_in(QueueId(finished.key)).next().is_none() =>
            {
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
        let is_listed = |event: &Event| event.group.is_none() && event.farewell().is_none();
        for PendingEvent { event, handler, .. } in done.filter(|pending| is_listed(&pending.event))
        {
            let record = self.new_record(&event, handler, DeliveryState::Done);
            let record = DeliveryRecord { member: by.to_string().into(), ..record };
            self.effects.push_back(update(&event, false, vec![record]));
        }
    }

    pub(super) fn record(&mut self, event: &Event, delivery: DeliveryRecord) {
        if delivery.state == DeliveryState::Unchanged {
            let name =
                HandlerName { topic: event.topic.clone(), handler: delivery.handler.clone() };
            self.waiting.take(name, event.body.key(), event.body.position);
        }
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
    let is_forced = event.is_forced_recovery();
    Effect::Output(Output::Record(AlertUpdate { body, is_raised, is_forced, deliveries }))
}
