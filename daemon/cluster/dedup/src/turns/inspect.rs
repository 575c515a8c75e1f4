//! What is done and what is waiting.

use alert::{Event, Level, Position};

use super::{Counters, Dedup, PendingEvent, pending_events};
use crate::queue::QueueId;

impl Dedup {
    /// The position up to which a queue is done.
    pub fn done(&self, queue: QueueId) -> Position {
        self.done.position(queue)
    }

    /// The level of the event at [`Dedup::done`], if it's known.
    pub fn done_level(&self, queue: QueueId) -> Option<Level> {
        self.done.level(queue)
    }

    /// All known positions, ordered by queue, starting at `from`.
    pub fn done_from(&self, from: QueueId) -> impl Iterator<Item = (QueueId, Position)> {
        self.done.starting_at(from)
    }

    pub fn done_count(&self) -> usize {
        self.done.len()
    }

    pub fn is_done(&self, event: &Event, handler: &str) -> bool {
        event.body.position <= self.done(QueueId::new(event, handler))
    }

    pub fn is_waiting(&self, event: &Event, handler: &str) -> bool {
        let queue = self.queues.get(&QueueId::new(event, handler));
        queue.is_some_and(|queue| queue.events.contains_key(&event.body.position))
    }

    /// The waiting events of one queue, oldest first.
    pub fn waiting_in(&self, queue: QueueId) -> impl DoubleEndedIterator<Item = PendingEvent> {
        self.queues.get(&queue).into_iter().flat_map(pending_events)
    }

    pub fn waiting(&self) -> impl Iterator<Item = PendingEvent> {
        self.queues.values().flat_map(pending_events)
    }

    pub fn waiting_count(&self) -> usize {
        self.total_size.events
    }

    /// True if any event of the topic is waiting.
    pub fn is_busy(&self, topic: &str) -> bool {
        self.queues.values().any(|queue| *queue.topic == *topic)
    }

    /// True if no delivery is in progress on this member.
    pub fn is_idle(&self) -> bool {
        self.queues.values().all(|queue| queue.sending.is_none())
    }

    pub fn counters(&self) -> &Counters {
        &self.counters
    }
}
