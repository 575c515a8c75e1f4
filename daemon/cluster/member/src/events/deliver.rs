//! Connects de-duplication, which decides which member sends, with delivery, which decides when to
//! retry.

use std::sync::Arc;

use alert::{Event, GroupKey, HandlerName, HandlerSpec, Level, Position};
use dedup::{Message, QueueId, Resumption, Unavailable};
use model::MemberId;
use notify::{Attempt, End, Finished, Handler, Outcome, Persistence, Token};

use super::group_messages::Context;
use super::reports::placeholder;
use super::{Effect, Events};
use crate::output::Output;
use crate::persist::Record;

impl Events {
    pub(super) fn handle_dedup_output(&mut self, output: dedup::Output) {
        let now = self.now.elapsed;
        match output {
            dedup::Output::Done(queue, position) => {
                self.effects.push_back(Effect::Write(Record::Done(queue, position)));
                self.queue_is_done(queue);
            }
            dedup::Output::Send(to, Message::Offer(offer)) if offer.event.group.is_some() => {
                self.offer_states(to, &offer.event, &offer.handler);
            }
            dedup::Output::Send(_, Message::Offer(offer))
                if self.order.provisional.contains(&offer.event) => {}
            dedup::Output::Send(to, message) => self.effects.push_back(Effect::Send(to, message)),
            dedup::Output::Start { queue, handler, event, since, may_retry } => {
                let Some(sender) = self.handlers.for_event(&handler, &event) else {
                    // A restart loses the handlers of a script's former version. Another member
                    // may still have them.
                    self.dedup.drop_unsendable(now, queue, &self.order);
                    return;
                };
                // Retries to a former receiver would hold up this alert's events for the new one.
                let is_former = (self.handlers.active(&handler))
                    .is_some_and(|active| active.destination() != sender.destination());
                let persistence = match may_retry {
                    _ if event.farewell().is_some() => {
                        self.start_farewell(&handler, &sender, &event, may_retry)
                    }
                    _ if sender.events_expire() => Persistence::Expiring,
                    true if !is_former => Persistence::Retried,
                    _ => Persistence::OneAttempt,
                };
                // A queue sends one event at a time, so its id is a unique key.
                self.delivery.offer(now, &handler, queue.0, event, since, persistence);
            }
            dedup::Output::Dropped { queue, handler, events, reason } => {
                self.events_dropped(queue, &handler, &events, reason);
            }
            dedup::Output::Stop { queue, handler } => {
                let was_pending = self.delivery.cancel(&handler, queue.0);
                if !was_pending {
                    self.dedup.ended(now, queue, false, &self.order);
                }
            }
        }
    }

    /// Handles the result of an [`Output::Attempt`].
    pub(crate) fn attempt_ended(&mut self, token: Token, outcome: Outcome) {
        let is_unanswered = matches!(outcome, Outcome::Unanswered { .. });
        let retry = self.delivery.handle_outcome(self.now.elapsed, token, outcome);
        if let Some(retry) = retry.filter(|retry| retry.event.farewell().is_none()) {
            if is_unanswered {
                self.note_unanswered(QueueId(retry.key));
            }
            self.record_retry(retry);
        }
    }

    /// Announces all deliveries in progress to a member that may have just started.
    pub(crate) fn announce_deliveries(&mut self, to: MemberId) {
        self.dedup.announce_deliveries(to);
    }

    pub(super) fn delivery_finished(&mut self, finished: &Finished) {
        let Finished { event, handler, key, end, .. } = finished;
        let queue = QueueId(*key);
        if event.farewell().is_some() {
            if *end == End::Delivered {
                self.recent_deliveries.forget(queue);
            }
            self.farewell_finished(finished);
            return;
        }
        if *end == End::Delivered {
            self.resume(handler, Resumption::Delivered(queue));
        }
        if event.group.is_some() {
            if finished.may_have_arrived && *end == End::Cancelled {
                self.note_unanswered(queue);
            }
            self.message_finished(finished);
            self.end_turn(finished);
            return;
        }
        if let Some(record) = self.finished_record(event, finished) {
            self.record(event, record);
        }
        if matches!(end, End::Refused(_) | End::GivenUp(_) | End::Postponed { .. }) {
            self.group_messages.handle_failure(self.now.wall, handler, event.body.key());
        }
        if *end == End::Delivered {
            self.order.provisional.confirm_delivered(event);
            self.restore_if_withdrawn(event, &handler.handler);
            self.note_delivery(event, &handler.handler);
        }
        self.repair_after(handler, event, end);
        self.end_turn(finished);
        self.resend_overtaken(queue..=queue);
    }

    /// Remembers that the attempt from a queue may have arrived.
    pub(super) fn note_unanswered(&mut self, queue: QueueId) {
        self.dedup.note_uncertain(queue);
        let doubt = self.group_messages.note_unanswered(self.now.wall, queue);
        self.effects.extend(doubt.map(Record::Report).map(Effect::Write));
    }

    /// Tells de-duplication how a delivery has ended.
    pub(super) fn end_turn(&mut self, finished: &Finished) {
        let now = self.now.elapsed;
        let queue = QueueId(finished.key);
        if finished.may_have_arrived {
            self.dedup.note_uncertain(queue);
        }
        match finished.end {
            End::Postponed { is_refusal } => {
                let why = if is_refusal { Unavailable::Refused } else { Unavailable::Down };
                self.dedup.park(now, queue, why, &self.order);
            }
            End::Cancelled => self.dedup.ended(now, queue, false, &self.order),
            End::Delivered | End::Refused(_) | End::GivenUp(_) | End::Skipped(_) => {
                self.dedup.ended(now, queue, true, &self.order);
            }
        }
    }

    /// Returns false if the attempt is no longer needed.
    pub(super) fn attempt(&mut self, mut attempt: Attempt) -> bool {
        let Some(handler) = self.handlers.for_event(&attempt.handler, &attempt.event) else {
            self.delivery.remove_handler(&attempt.handler);
            return true;
        };
        match self.outgoing(&attempt, &handler) {
            Ok(event) => {
                attempt.event = event;
                self.output(Output::Attempt { attempt, handler });
                true
            }
            Err(end) => {
                self.delivery.abandon(attempt.token, end);
                false
            }
        }
    }

    /// What the receiver gets now, or else how the delivery ends without a request.
    fn outgoing(&mut self, attempt: &Attempt, handler: &Handler) -> Result<Arc<Event>, End> {
        let queued = &attempt.event;
        let event = if let Some(farewell) = queued.farewell() {
            self.compose_farewell(attempt, handler, farewell)?
        } else if queued.group.is_some() {
            self.compose(QueueId(attempt.key)).ok_or(End::Cancelled)?
        } else if self.is_abandoned(attempt, handler) {
            return Err(End::GivenUp("its handler was deleted".to_owned()));
        } else {
            handler.outgoing(queued)
        };
        if event.body.level != Level::Ok {
            if self.has_lost_id(&attempt.handler, queued) {
                return Err(End::Skipped("its alert has ended".to_owned()));
            }
            return Ok(event);
        }

        if queued.farewell().is_some() {
            self.pass_incident_on(attempt, handler, &event);
        }
        let has_left = queued.farewell().is_some()
            || (queued.group.is_none() && queued.body.level != Level::Ok);
        let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
        let kept_open_by =
            |end: &Event| self.group_messages.kept_open_by(context, handler, end, has_left);
        let other = kept_open_by(&event).or_else(|| {
            // A receiver that sees no keys takes this for the end of the alert under its new key, too.
            let others = self.handlers.sending_like(handler).filter(|_| has_left);
            others
                .filter_map(|other| self.same_alert_in(&other.name().topic, handler, &event))
                .filter(|state| state.body.key() != event.body.key())
                .find_map(|state| kept_open_by(&state.at(Level::Ok)))
        });
        let other = other.or_else(|| self.still_reported_by(&attempt.handler, handler, &event));
        match other.or_else(|| self.overtaken_by(&attempt.handler, handler, queued)) {
            Some(other) => {
                self.leave_incident_to(&other, handler, &event);
                Err(End::Skipped(format!("the handler {other} still has the incident")))
            }
            None => Ok(event),
        }
    }

    /// The queue of the `holder` may have delivered nothing yet, and would then drop its recovery
    /// after a long outage. That recovery now has to stand in for this `end`.
    fn leave_incident_to(&mut self, holder: &HandlerName, sender: &Handler, end: &Event) {
        if let Some(state) = self.same_alert_in(&holder.topic, sender, end) {
            self.dedup.note_uncertain(QueueId::new(&state, &holder.handler));
        }
    }

    /// The handler with `notify` that goes on reporting an alert to the same receiver, if this `end`
    /// only says that the alert has left the `match` of `sender`, or its former key.
    fn still_reported_by(
        &self,
        name: &HandlerName,
        sender: &Handler,
        end: &Event,
    ) -> Option<HandlerName> {
        if sender.policy().is_none() || sender.has_groups() {
            return None;
        }
        let own = self.same_alert_in(&name.topic, sender, end)?;
        let has_new_key = own.body.key() != end.body.key();
        if own.body.level == Level::Ok || (has_new_key && own.body.source != end.body.source) {
            return None;
        }
        let key = own.body.key();
        self.handlers.sending_like(sender).filter(|other| !other.has_groups()).find_map(|other| {
            let holder = Some(other.name()).filter(|holder| has_new_key || holder != name)?;
            let state = self.states.last_event(&holder.topic, key)?;
            let group = GroupKey::new(&holder.topic, &holder.handler, key);
            let report = self.group_messages.reporter().report(group);
            // The message for the new key may be on its way, and arrive before this end.
            let queue =
                QueueId::new(&placeholder(&holder.topic, key, self.now.wall), &holder.handler);
            let is_told = report.is_some_and(|report| report.level() != Level::Ok)
                || (has_new_key && self.delivery.is_running(&holder, queue.0));
            (is_told && state.body.level != Level::Ok && other.takes(&state)).then_some(holder)
        })
    }

    /// Merges a position from a sync with `peer`.
    pub(crate) fn merge_position(&mut self, peer: MemberId, queue: QueueId, position: Position) {
        self.record_done(peer, queue, position);
        self.dedup.merge(self.now.elapsed, queue, position, &self.order);
    }

    /// Adds or replaces a handler. If it does not compile, the old one is still removed. Call
    /// [`Self::resume_edited`] afterwards.
    pub(super) fn put_handler(
        &mut self,
        name: &HandlerName,
        spec: HandlerSpec,
    ) -> Result<Arc<Handler>, String> {
        let handler = self.handlers.put(name, spec).map_err(|why| why.to_string())?;
        self.delivery.set_parallel(name, handler.parallel());
        self.delivery.forget_error(name);
        self.prepare_resumption(name, Resumption::Edited);
        self.states.show_topic(&name.topic);
        self.handlers_changed(&name.topic);
        Ok(handler)
    }

    /// Removes a handler along with its pending events.
    pub(crate) fn remove_handler(&mut self, name: &HandlerName) {
        self.handlers.remove(name);
        self.dedup.forget_handler(name);
        self.delivery.remove_handler(name);
        self.failing.remove_handler(name);
        self.waiting.remove_handler(name);
        self.handlers_changed(&name.topic);
    }
}
