//! Drops the events that have waited too long, or that take too much memory.
//!
//! A dropped event isn't done: no position moves, and no other member hears of it. Another member
//! may have opened the incident, and must then keep its end.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, Level};

use super::{Cluster, Dedup, MAX_WAITING, Output, handler_name};
use crate::queue::{Queue, QueueId, Waiting};

/// An eviction frees one in this many parts of the limit, because it has to look at all queues.
const EVICTED_PART: usize = 32;

/// Why events were dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// They were out of date before the receiver accepted them.
    Outdated,
    /// Too many events were waiting.
    Evicted,
    /// This member doesn't have their handler.
    Unsendable,
}

impl Dedup {
    /// Reduces a queue that has been failing for `timeout` to what the receiver still needs: the
    /// newest event of an alert that is firing, or the end of an incident that may be open there.
    /// `has_ended` tells whether the alert has ended after an event, which the handler need not get.
    pub fn expire(
        &mut self,
        now: Duration,
        id: QueueId,
        timeout: Duration,
        has_ended: impl Fn(&Event) -> bool,
        cluster: &impl Cluster,
    ) {
        self.now = now;
        let may_be_open = self.may_be_open(id);
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Some(Waiting { event: newest, .. }) = queue.events.values().next_back() else { return };
        if queue.failures.since.is_none_or(|since| now < since + timeout) {
            return;
        }
        queue.failures.is_overdue = true;
        let is_needed =
            if newest.body.level == Level::Ok { may_be_open } else { !has_ended(newest) };
        let count = queue.events.len() - usize::from(is_needed);
        if count > 0 {
            self.drop_oldest(id, count, DropReason::Outdated);
            self.decide(id, cluster);
        }
    }

    /// Ends the delivery begun by [`Output::Start`], and leaves its event to the other members.
    pub fn drop_unsendable(&mut self, now: Duration, id: QueueId, cluster: &impl Cluster) {
        self.now = now;
        let Some(queue) = self.queues.get(&id) else { return };
        let sent = queue.sending.map(|sending| queue.events.range(..=sending.position).count());
        if let Some(count @ 1..) = sent {
            self.drop_oldest(id, count, DropReason::Unsendable);
        }
        self.decide(id, cluster);
    }

    /// True once [`Dedup::expire`] has found that a queue has been failing for the whole timeout.
    pub fn is_overdue(&self, id: QueueId) -> bool {
        self.queues.get(&id).is_some_and(|queue| queue.failures.is_overdue)
    }

    /// Makes room for another event, at the expense of the handler that has the most. That handler
    /// first loses the events that have a successor, and then its oldest alerts.
    pub(super) fn make_room(&mut self, cluster: &impl Cluster) {
        let lacks_bytes = self.total_size.bytes >= self.max_bytes;
        if !lacks_bytes && self.total_size.events < MAX_WAITING {
            return;
        }
        let cost = |waiting: &Waiting| if lacks_bytes { waiting.event.weight() } else { 1 };
        let used = |dedup: &Self| {
            if lacks_bytes { dedup.total_size.bytes } else { dedup.total_size.events }
        };
        let limit = if lacks_bytes { self.max_bytes } else { MAX_WAITING };
        let target = limit - limit.div_ceil(EVICTED_PART);

        for queues in self.queues_by_handler(cost) {
            for spared in [1, 0] {
                for &id in &queues {
                    let mut excess = used(self).saturating_sub(target);
                    if excess == 0 {
                        return;
                    }
                    let Some(queue) = self.queues.get(&id) else { continue };
                    let evictable =
                        queue.events.values().take(queue.events.len().saturating_sub(spared));
                    let is_in_excess = |waiting: &&Waiting| {
                        let is_in_excess = excess > 0;
                        excess = excess.saturating_sub(cost(waiting));
                        is_in_excess
                    };
                    let count = evictable.take_while(is_in_excess).count();
                    if count > 0 {
                        self.counters.overflowed += count as u64;
                        self.drop_oldest(id, count, DropReason::Evicted);
                        self.decide(id, cluster);
                    }
                }
            }
        }
    }

    /// The queues of each handler, oldest first. The handler with the highest cost comes first.
    fn queues_by_handler(&self, cost: impl Fn(&Waiting) -> usize) -> Vec<Vec<QueueId>> {
        let mut handlers: BTreeMap<_, (usize, Vec<_>)> = BTreeMap::new();
        for (id, Queue { topic, handler, events, .. }) in &self.queues {
            let (total, queues) = handlers.entry((topic, handler)).or_default();
            *total += events.values().map(&cost).sum::<usize>();
            queues.extend(events.values().next().map(|oldest| (oldest.since, *id)));
        }
        let mut handlers: Vec<_> = handlers.into_values().collect();
        handlers.sort_by_key(|(total, _)| Reverse(*total));
        let oldest_first = |(_, mut queues): (usize, Vec<(Duration, QueueId)>)| {
            queues.sort_unstable();
            queues.into_iter().map(|(_, id)| id).collect()
        };
        handlers.into_iter().map(oldest_first).collect()
    }

    /// Drops at least one event. The queue remembers what the receiver knew before them.
    pub(super) fn drop_oldest(&mut self, id: QueueId, count: usize, reason: DropReason) {
        let may_be_open = self.may_be_open(id);
        let queue = self.queues.get_mut(&id).expect("it has events");
        let dropped: Vec<_> = std::iter::from_fn(|| queue.events.pop_first())
            .take(count)
            .map(|(_, waiting)| waiting)
            .collect();
        let is_sending_dropped = queue.sending.is_some_and(|sending| {
            dropped.iter().any(|waiting| waiting.event.body.position == sending.position)
        });
        queue.may_be_open = may_be_open || is_sending_dropped;
        if let Some(next) = queue.events.values_mut().next()
            && next.event.body.level != Level::Ok
        {
            Arc::make_mut(&mut next.event).previous = dropped[0].event.previous;
        }

        let handler = handler_name(queue);
        let events = dropped.iter().map(|waiting| Arc::clone(&waiting.event)).collect();
        self.outputs.push_back(Output::Dropped { queue: id, handler, events, reason });
        self.total_size.subtract(dropped);
        if is_sending_dropped {
            self.stop(id);
        }
    }
}
