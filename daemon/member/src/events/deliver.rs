//! Between de-duplication, which says whose turn it is, and delivery, which says when to try.

use std::sync::Arc;

use alert::{End, HandlerName};
use dedup::{Output as Deduped, QueueId};

use super::{Effect, Events};
use crate::persist::Record;

impl Events {
    /// Takes what de-duplication wants; whether it wanted anything.
    pub(super) fn pump_dedup(&mut self) -> bool {
        let mut any = false;
        while let Some(output) = self.dedup.poll_output() {
            any = true;
            match output {
                Deduped::Done(queue, position) => {
                    self.effects.push_back(Effect::Write(Record::Done(queue, position)));
                }
                Deduped::Send(to, message) => self.effects.push_back(Effect::Tell(to, message)),
                Deduped::Start { queue, handler, event, since } => {
                    let name = HandlerName { topic: event.topic.clone(), handler };
                    if self.handlers.has(&name) {
                        // One event of a queue at a time: its name is enough. There is no limit that it could exceed.
                        self.delivery.offer(self.now.elapsed, &name, queue.0, event, since);
                    } else {
                        self.dedup.ended(self.now.elapsed, queue, true, &self.lines);
                    }
                }
                Deduped::Stop { queue, topic, handler } => {
                    let name = HandlerName { topic, handler };
                    if !self.delivery.cancel(&name, queue.0) {
                        self.dedup.ended(self.now.elapsed, queue, false, &self.lines);
                    }
                }
            }
        }
        any
    }

    /// A handler has ended with an event.
    pub(super) fn finished(&mut self, finished: alert::Finished) {
        self.record_end(&finished);
        let over = finished.end != End::Cancelled;
        self.dedup.ended(self.now.elapsed, QueueId(finished.key), over, &self.lines);
    }

    pub(super) fn attempt(&mut self, attempt: alert::Attempt) {
        match self.handlers.get(&attempt.handler) {
            Some(handler) => {
                let handler = Arc::clone(handler);
                self.effects.push_back(Effect::Attempt(attempt, handler));
            }
            None => self.delivery.remove_handler(&attempt.handler),
        }
    }

    /// The handler is gone, and with it what waits for it.
    pub(super) fn forget_handler(&mut self, name: &HandlerName) {
        self.dedup.forget_handler(&name.topic, &name.handler);
        self.delivery.remove_handler(name);
    }
}
