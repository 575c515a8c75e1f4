//! Connects de-duplication, which decides which member sends, with delivery, which decides when to retry.

use alert::{HandlerName, HandlerSpec, Position};
use dedup::{Message, QueueId};
use model::MemberId;
use notify::{Attempt, End, Finished};

use super::{Effect, Events};
use crate::output::Output;
use crate::persist::Record;

impl Events {
    pub(super) fn handle_dedup_output(&mut self, output: dedup::Output) {
        let now = self.now.elapsed;
        match output {
            dedup::Output::Done(queue, position) => {
                self.effects.push_back(Effect::Write(Record::Done(queue, position)));
            }
            dedup::Output::Send(_, Message::Offer(offer))
                if self.order.unconfirmed.contains(&offer.event) => {}
            dedup::Output::Send(to, message) => self.effects.push_back(Effect::Send(to, message)),
            dedup::Output::Start { queue, handler, event, since } => {
                if self.handlers.for_event(&handler, &event).is_some() {
                    // A queue sends one event at a time, so its id is a unique key.
                    self.delivery.offer(now, &handler, queue.0, event, since);
                } else {
                    self.dedup.ended(now, queue, true, &self.order);
                }
            }
            dedup::Output::Stop { queue, handler } => {
                if !self.delivery.cancel(&handler, queue.0) {
                    self.dedup.ended(now, queue, false, &self.order);
                }
            }
        }
    }

    pub(super) fn delivery_finished(&mut self, finished: &Finished) {
        self.record_finished(finished);
        let Finished { event, handler, key, end, .. } = finished;
        if *end == End::Delivered {
            self.confirm_delivered(event);
            self.restore_if_withdrawn(event);
            self.note_if_late(event, &handler.handler);
        }
        self.dedup.ended(self.now.elapsed, QueueId(*key), *end != End::Cancelled, &self.order);
        self.resend_if_overtaken(&event.topic, &event.body.id);
    }

    pub(super) fn attempt(&mut self, attempt: Attempt) {
        match self.handlers.for_event(&attempt.handler, &attempt.event) {
            Some(handler) => self.output(Output::Attempt { attempt, handler }),
            None => self.delivery.remove_handler(&attempt.handler),
        }
    }

    /// Merges a position from a sync with `peer`.
    pub(crate) fn merge_position(&mut self, peer: MemberId, queue: QueueId, position: Position) {
        self.record_done(peer, queue, position);
        self.dedup.merge(self.now.elapsed, queue, position, &self.order);
    }

    /// Adds or replaces a handler. If it does not compile, the old one is still removed.
    pub(crate) fn put_handler(
        &mut self,
        name: &HandlerName,
        spec: HandlerSpec,
    ) -> Result<(), String> {
        let handler = self.handlers.put(name, spec).map_err(|why| why.to_string())?;
        self.delivery.set_parallel(name, handler.parallel());
        self.topics.write().touch(&name.topic);
        Ok(())
    }

    /// Removes a handler along with its pending events.
    pub(crate) fn remove_handler(&mut self, name: &HandlerName) {
        self.handlers.remove(name);
        self.dedup.forget_handler(name);
        self.delivery.remove_handler(name);
    }
}
