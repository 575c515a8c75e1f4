//! Sends the newest event of an id again if this member may have delivered an older one after it.
//!
//! A delivery is remembered until all other members know of it. If one of them has sent a newer
//! event by then, the order at the receiver is unknown. That happens in a partition, and when a
//! request that was stuck in the network goes through after all.

use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, Level, Position};
use dedup::{Progress, QueueId};
use model::Str;

use super::Events;
use super::states::ok_without_texts;
use super::tasks::SPREAD_TIME;

/// Maximum number of deliveries that are remembered.
const MAX_DELIVERIES: usize = 10_000;

/// A member that hears its peer later than this gives up its comparisons, and counts as cut off.
const MAX_LAG: Duration = Duration::from_secs(30);

/// This member's last delivery from a queue.
#[derive(Debug)]
pub(super) struct RecentDelivery {
    event: Arc<Event>,
    handler: Str,
    /// An event that is reported after this time has arrived after this one.
    settled: Duration,
}

impl Events {
    pub(super) fn note_delivery(&mut self, event: &Arc<Event>, handler: &Str) {
        if self.alone_from.is_some() || !self.order.is_deduplicated(event) {
            return;
        }
        if self.recent.len() >= MAX_DELIVERIES {
            self.recent.pop_first();
        }
        let queue = QueueId::of(event, handler);
        // A member that has sent this event, too, may have sent the next one already.
        let is_duplicate = self.dedup.done(queue) == event.body.position;
        // A slow member keeps its turn if it has only one peer, and hears late what that has sent.
        let margin = if self.order.slow.has_one_peer() {
            MAX_LAG
        } else if is_duplicate {
            SPREAD_TIME
        } else {
            Duration::ZERO
        };
        let delivery = RecentDelivery {
            event: Arc::clone(event),
            handler: handler.clone(),
            settled: self.now.elapsed + margin,
        };
        self.recent.insert(queue, delivery);
    }

    /// A member that is in contact reports at once. So if this is news, it was sent last.
    pub(crate) fn forget_delivery_before(&mut self, progress: &Progress) {
        let is_settled = |delivery: &RecentDelivery| delivery.settled <= self.now.elapsed;
        if self.dedup.done(progress.queue) < progress.position
            && self.recent.get(&progress.queue).is_some_and(is_settled)
        {
            self.recent.remove(&progress.queue);
        }
    }

    /// All other members know of the deliveries before this time, and this one knows of theirs.
    /// A delivery that was overtaken is kept until the newer level is known.
    pub(crate) fn forget_deliveries_until(&mut self, time: Duration) {
        self.recent.retain(|queue, delivery| {
            time.min(self.now.elapsed) <= delivery.settled
                || self.dedup.done(*queue) > delivery.event.body.position
        });
    }

    pub(crate) fn resend_overtaken(&mut self, queues: impl RangeBounds<QueueId>) {
        let overtaken = self.recent.extract_if(queues, |queue, RecentDelivery { event, .. }| {
            let old = &event.body;
            let Some((newest, level)) = self.states.version(&event.topic, &old.id) else {
                return true;
            };
            // A repeat of the newest event differs from it only in its number.
            let repeats = newest..=Position { number: u32::MAX, ..newest };
            let is_replaced =
                newest > old.position || (newest == old.position && level != old.level);
            is_replaced && repeats.contains(&self.dedup.done(*queue))
        });
        for (_, RecentDelivery { event, handler, .. }) in overtaken.collect::<Vec<_>>() {
            if let Some(repeat) = self.repeat_after(&event, &handler) {
                self.enqueue(&Arc::new(repeat), vec![handler], None);
            }
        }
    }

    /// Each version of a task has its own queue, so the last event of one can arrive after a newer
    /// event of the next. Call this when an event has been delivered, and has left its queue.
    pub(super) fn resend_other_version(&mut self, old: &Event, handler: &Str) {
        let id = &old.body.id;
        let Some((position, level)) = self.states.version(&old.topic, id) else { return };
        if position <= old.body.position || level == old.body.level {
            return;
        }
        let Some(state) = self.topics.read().stored(&old.topic, id) else { return };
        let origin = &state.origin;
        let is_quiet = level == Level::Ok && origin.no_recoveries;
        if origin.source != old.body.source || origin.version == old.version || is_quiet {
            return;
        }
        let mut repeat = Event::of_state(old.topic.clone(), id.clone(), position, state);
        let queues = [old, &repeat].map(|event| QueueId::of(event, handler));
        let is_last = queues.iter().all(|queue| self.dedup.waiting_in(*queue).next().is_none());
        let done = self.dedup.done(queues[1]);
        if is_last && position <= done {
            repeat.previous = old.body.level;
            Arc::make_mut(&mut repeat.body).position = done.next(done.time);
            self.enqueue(&Arc::new(repeat), vec![handler.clone()], None);
        }
    }

    /// The state of an alert as an event, unless it has the level of the `old` one.
    fn repeat_after(&self, old: &Event, handler: &str) -> Option<Event> {
        let id = &old.body.id;
        let (position, level) = self.states.version(&old.topic, id)?;
        let forgotten = || (level == Level::Ok).then(|| ok_without_texts(position, old.origin()));
        let state = self.topics.read().stored(&old.topic, id).or_else(forgotten)?;
        let is_quiet = level == Level::Ok && state.origin.no_recoveries;
        let queue = QueueId::of(old, handler);
        let done = self.dedup.done(queue);
        let repeat = Event::of_state(old.topic.clone(), id.clone(), done.next(done.time), state);
        let is_needed =
            level != old.body.level && !is_quiet && QueueId::of(&repeat, handler) == queue;
        is_needed.then_some(Event { previous: old.body.level, ..repeat })
    }
}
