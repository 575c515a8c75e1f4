//! The next step of a queue: wait for this member's turn, start a delivery, or keep sending.

use std::time::Duration;

use model::MemberId;

use super::{Cluster, Dedup, Output, handler_name};
use crate::queue::{Next, QueueId, Sending};

/// A delivery that takes longer than this is reported to the others, and again every quarter of
/// `delay-per-member`.
const PROGRESS_AFTER: Duration = Duration::from_millis(100);

impl Dedup {
    /// Takes the next step for a queue, and sets its timer.
    pub(super) fn decide(&mut self, id: QueueId, cluster: &impl Cluster) {
        let now = self.now;
        let delay = self.config.delay_per_member;
        let me = self.config.me;
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let overtaking = queue.failures.overtaking.and_then(|at| {
            let next = cluster.next(queue.events.get(&at).into_iter())?;
            (next.not_before <= now && !next.is_skipped).then_some(next)
        });
        let Some(mut next) = overtaking.or_else(|| cluster.next(queue.events.values())) else {
            if queue.sending.is_none() {
                self.remove_queue(id);
            }
            return;
        };
        next.is_skipped |= self.done.has_same_change(id, &next.event);
        if queue.sending.is_none() {
            self.total_size
                .subtract(next.superseded.iter().filter_map(|at| queue.events.remove(at)));
        }
        let order = cluster.order(&next.event);
        let is_alone = order.iter().all(|member| *member == me);
        let wake_at = if queue.sending.is_some() {
            // Without another member to pass the queue to, keep retrying.
            if is_alone { None } else { self.keep_sending(id, &order) }
        } else if self.leaving {
            self.hand_over(id, &order);
            None
        } else {
            let has_turn = !queue.failures.is_parked() || next.is_skipped;
            let turn = queue.turn(me, &order, delay, next.not_before).filter(|_| has_turn);
            if turn.is_some() && next.is_skipped && next.not_before <= now {
                self.advance(id, next.event.body.position);
                self.send_progress(id, &cluster.audience(&next.event));
                self.decide(id, cluster);
                return;
            }
            if turn.is_some_and(|at| at <= now) {
                self.start(id, next);
                (!is_alone).then_some(now + PROGRESS_AFTER)
            } else {
                turn
            }
        };
        let offer_at = if is_alone { None } else { self.offer(id, &order) };
        self.set_timer(id, wake_at.into_iter().chain(offer_at).min());
    }

    /// Reports that the delivery is still in progress, and stops it after one delay. Returns the
    /// next time to check.
    fn keep_sending(&mut self, id: QueueId, order: &[MemberId]) -> Option<Duration> {
        let now = self.now;
        let delay = self.config.delay_per_member;
        let sending = self.queues.get_mut(&id)?.sending.as_mut()?;
        let stop_at = sending.since + delay;
        let mut progress_at = sending.progress_at;
        if progress_at <= now {
            progress_at = now + (delay / 4).max(PROGRESS_AFTER);
            sending.progress_at = progress_at;
            self.send_progress(id, order);
        }
        if stop_at <= now {
            self.stop(id);
            return Some(progress_at);
        }
        Some(progress_at.min(stop_at))
    }

    pub(super) fn start(&mut self, id: QueueId, next: Next) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Next { event, not_before, .. } = next;
        let position = event.body.position;
        // The time before the event was due does not count towards the delivery timeout.
        let since = queue.events[&position].since.max(not_before);
        queue.sending = Some(Sending {
            position,
            since: self.now,
            due_since: since,
            progress_at: self.now + PROGRESS_AFTER,
            is_stopping: false,
            keeps_turn: false,
        });
        queue.worker = Some(self.config.me);
        let handler = handler_name(queue);
        let may_retry = self.is_worth_retries(&self.queues[&id], &handler);
        self.outputs.push_back(Output::Start { queue: id, handler, event, since, may_retry });
    }
}
