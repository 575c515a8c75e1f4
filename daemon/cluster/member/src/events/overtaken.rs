//! Sends the newest event of an id again if this member may have delivered an older one after it.
//!
//! A delivery is remembered until all other members know of it. If one of them has sent a newer
//! event by then, the order at the receiver is unknown. That happens in a partition, and when a
//! request that was stuck in the network goes through after all.

use std::collections::BTreeMap;
use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, Forced, HandlerName, Level, Position};
use dedup::{Dedup, Progress, QueueId};
use model::Str;
use notify::End;
use rpc::StateVersion;

use super::Events;
use super::delivery_order::SPREAD_TIME;
use super::states::{States, ok_without_texts};

/// Maximum number of deliveries that are remembered.
const MAX_DELIVERIES: usize = 10_000;

/// The longest delay with which a slow member hears its peer. Beyond it, the member gives up its
/// comparisons, and counts as cut off.
const MAX_LAG: Duration = Duration::from_secs(30);

/// This member's last delivery from each queue, while some member may not know of it.
#[derive(Debug, Default)]
pub(super) struct RecentDeliveries {
    /// At most [`MAX_DELIVERIES`].
    by_queue: BTreeMap<QueueId, RecentDelivery>,
}

#[derive(Debug)]
struct RecentDelivery {
    event: Arc<Event>,
    handler: Str,
    /// An event that another member reports after this time has reached the receiver after `event`.
    settled: Duration,
}

impl RecentDeliveries {
    fn insert(&mut self, queue: QueueId, delivery: RecentDelivery) {
        if self.by_queue.len() >= MAX_DELIVERIES {
            self.by_queue.pop_first();
        }
        self.by_queue.insert(queue, delivery);
    }

    /// Call this when this member has sent a farewell from the queue.
    pub(super) fn forget(&mut self, queue: QueueId) {
        self.by_queue.remove(&queue);
    }

    fn forget_if_settled(&mut self, now: Duration, queue: QueueId) {
        if self.by_queue.get(&queue).is_some_and(|delivery| delivery.settled <= now) {
            self.by_queue.remove(&queue);
        }
    }

    /// Keeps a delivery that was overtaken, until the newer level is known.
    fn forget_settled_before(&mut self, time: Duration, dedup: &Dedup) {
        self.by_queue.retain(|queue, delivery| {
            time <= delivery.settled || dedup.done(*queue) > delivery.event.body.position
        });
    }

    /// Removes and returns the deliveries whose id has a newer state that was sent, or no state.
    fn take_overtaken(
        &mut self,
        queues: impl RangeBounds<QueueId>,
        states: &States,
        dedup: &Dedup,
    ) -> Vec<RecentDelivery> {
        let overtaken = self.by_queue.extract_if(queues, |queue, RecentDelivery { event, .. }| {
            let Some(newest) = states.version(&event.topic, event.body.key()) else { return true };
            // A repeat of the newest event differs from it only in its number.
            let repeats = newest.position..=Position { number: u32::MAX, ..newest.position };
            let done = dedup.done(*queue);
            // A former queue never gets as far as the state.
            let is_former = || {
                let state = states.last_event(&event.topic, event.body.key());
                state.is_some_and(|state| state.version != event.version)
            };
            (repeats.contains(&done) && states.supersedes(event))
                || (event.body.position < done && is_former())
        });
        overtaken.map(|(_, delivery)| delivery).collect()
    }
}

impl Events {
    pub(super) fn note_delivery(&mut self, event: &Arc<Event>, handler: &Str) {
        if self.order.is_alone() || !self.order.is_deduplicated(event) {
            return;
        }
        let queue = QueueId::new(event, handler);
        // A member that has sent this event, too, may have sent the next one already.
        let is_duplicate = self.dedup.done(queue) == event.body.position;
        // Several members may be working off the backlog of a receiver that has returned.
        let mut waiting = self.dedup.waiting_in(queue);
        let is_backlog = self.dedup.is_uncertain(queue)
            || waiting.next().is_some_and(|one| one.since + MAX_LAG <= self.now.elapsed);
        // A slow member keeps its turn if it has only one peer, and hears late what that peer has
        // sent.
        let margin = if self.order.slow.has_one_peer() {
            MAX_LAG
        } else if is_duplicate || is_backlog {
            SPREAD_TIME
        } else {
            Duration::ZERO
        };
        let delivery = RecentDelivery {
            event: Arc::clone(event),
            handler: handler.clone(),
            settled: self.now.elapsed + margin,
        };
        self.recent_deliveries.insert(queue, delivery);
    }

    /// Handles the report of a peer that is in contact. Such a peer reports at once, so an event
    /// that is news here has reached the receiver after this member's delivery.
    pub(crate) fn forget_delivery_before(&mut self, progress: &Progress) {
        if self.dedup.done(progress.queue) < progress.position {
            self.recent_deliveries.forget_if_settled(self.now.elapsed, progress.queue);
        }
    }

    /// Call this when all other members know of the deliveries before this time, and this member
    /// knows of theirs.
    pub(crate) fn forget_deliveries_until(&mut self, time: Duration) {
        self.recent_deliveries.forget_settled_before(time.min(self.now.elapsed), &self.dedup);
    }

    pub(crate) fn resend_overtaken(&mut self, queues: impl RangeBounds<QueueId>) {
        let overtaken = self.recent_deliveries.take_overtaken(queues, &self.states, &self.dedup);
        for RecentDelivery { event, handler, .. } in overtaken {
            if self.is_from_former_version(&event) {
                let name = HandlerName { topic: event.topic.clone(), handler };
                self.repair_after(&name, &event, &End::Delivered);
            } else if let Some(repeat) = self.repeat_after(&event, &handler) {
                self.enqueue(&Arc::new(repeat), vec![handler], None);
            }
        }
    }

    /// True if an edit of its task has given the alert of an event another queue.
    pub(super) fn is_from_former_version(&self, event: &Event) -> bool {
        let state = self.states.topics().alert(&event.topic, event.body.key());
        state.is_some_and(|state| state.origin.version != event.version)
            || self.firing_topics(event).iter().any(|topic| *topic != event.topic)
    }

    /// The state of an alert as an event, unless it has the level of the `old` one.
    fn repeat_after(&self, old: &Event, handler: &str) -> Option<Event> {
        let id = old.body.key();
        let StateVersion { position, level, .. } = self.states.version(&old.topic, id)?;
        let forgotten = || (level == Level::Ok).then(|| ok_without_texts(position, old.origin()));
        let state = self.states.topics().stored(&old.topic, id).or_else(forgotten)?;
        let is_quiet = level == Level::Ok && state.origin.no_recoveries;
        let queue = QueueId::new(old, handler);
        let done = self.dedup.done(queue);
        let repeat = Event::from_state(old.topic.clone(), id.clone(), done.next(done.time), state);
        let is_needed =
            level != old.body.level && !is_quiet && QueueId::new(&repeat, handler) == queue;
        // If its task is gone, only the old event has the handler.
        let carried =
            old.forced.as_ref().filter(|old| level == Level::Ok && !old.inline.is_empty());
        let forced = carried.map(|old| Forced { inline: old.inline.clone(), ..Forced::default() });
        is_needed.then_some(Event { previous: old.body.level, forced, ..repeat })
    }
}
