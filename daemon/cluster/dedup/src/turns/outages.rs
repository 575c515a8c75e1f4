//! Parks the queues whose receiver is unavailable, and probes it with one of them at a time.
//!
//! A parked queue has no turn and causes no messages. Each member parks a queue after its own
//! attempt, because the receiver may refuse only that member. The members share one schedule of
//! probes for each handler, by telling each other of their probes.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::{Event, HandlerName, Level, Position};
use model::MemberId;

use super::{Cluster, Dedup, Output, handler_name};
use crate::message::{Message, Probe};
use crate::queue::{Next, Queue, QueueId};

/// The time from a probe until that of the next member in the order.
const PROBE_INTERVAL: Duration = Duration::from_secs(50);
/// The other members follow within this time, in case that member has nothing to probe with.
const PROBE_SPREAD: Duration = Duration::from_secs(10);

/// The parked queues of one handler. It has at least one.
#[derive(Debug)]
pub(super) struct Outage {
    /// By [`Failures::place`]. The queue that was tried longest ago comes first.
    line: BTreeMap<u64, QueueId>,
    /// The queue that was parked last, until its first probe. It goes ahead of the line, so that
    /// alerts that are always refused don't delay one that has met a brief failure.
    newest: Option<QueueId>,
    /// True if the last probe went ahead of the line. The next one then doesn't.
    was_line_skipped: bool,
    next_probe: Duration,
    /// When this member last probed.
    own_probe: Option<Duration>,
    /// No parked queue has an earlier [`Failures::may_resume_at`].
    may_resume_at: Duration,
    /// True if the receiver has kept failing, and has accepted nothing since.
    is_down: bool,
}

/// What the failed attempts of this member mean for a queue. It's reset when an event is done.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    /// The place in the line of its handler, while the queue is parked.
    place: Option<u64>,
    /// Since when the first event that failed has been due.
    pub(super) since: Option<Duration>,
    /// True once the queue has waited for longer than the delivery timeout.
    pub(super) is_overdue: bool,
    /// Until this time, the delivery of another alert is no reason to try this one again.
    may_resume_at: Duration,
    /// An event that is tried next although it isn't the oldest.
    pub(super) overtaking: Option<Position>,
}

/// Why a queue is parked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unavailable {
    /// The receiver has responded with a refusal, which may concern only this event.
    Refused,
    /// Retries have failed for so long that other alerts need not be retried either.
    Down,
}

/// Why the parked queues of a handler are worth another attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resumption {
    /// The receiver has accepted an event of this queue from this member.
    Delivered(QueueId),
    /// Another member has finished an event that is parked here.
    DoneElsewhere,
    /// The handler has a new definition.
    Edited,
}

impl Failures {
    pub(super) fn is_parked(&self) -> bool {
        self.place.is_some()
    }
}

impl Outage {
    /// Adds a queue at the end of the line, and returns its place.
    fn append(&mut self, id: QueueId) -> u64 {
        let place = self.line.last_key_value().map_or(0, |(last, _)| last + 1);
        self.line.insert(place, id);
        place
    }
}

impl Dedup {
    /// Ends the delivery begun by [`Output::Start`], because the receiver is unavailable.
    pub fn park(&mut self, now: Duration, id: QueueId, why: Unavailable, cluster: &impl Cluster) {
        self.now = now;
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Some(sending) = queue.sending.take() else { return };
        if let Some(failed) = queue.events.get(&sending.position) {
            queue.failures.since.get_or_insert(sending.due_since);
            // A recovery that is always refused must not keep the next incident from the receiver.
            let newest = queue.events.values().next_back().map(|newest| &newest.event.body);
            let overtaking = newest.filter(|newest| {
                why == Unavailable::Refused
                    && !queue.failures.is_parked()
                    && queue.failures.overtaking.is_none()
                    && newest.level > failed.event.body.level
            });
            queue.failures.overtaking = overtaking.map(|newest| newest.position);
            if overtaking.is_none() {
                self.add_to_line(id, why);
            }
        }
        self.decide(id, cluster);
    }

    fn add_to_line(&mut self, id: QueueId, why: Unavailable) {
        let queue = self.queues.get_mut(&id).expect("its delivery has just ended");
        queue.worker.take_if(|worker| *worker == self.config.me);
        let outage = self.outages.entry(handler_name(queue)).or_insert_with(|| Outage {
            line: BTreeMap::new(),
            newest: None,
            was_line_skipped: false,
            next_probe: self.now + PROBE_INTERVAL,
            own_probe: None,
            may_resume_at: Duration::MAX,
            is_down: false,
        });
        outage.is_down = why == Unavailable::Down;
        if !queue.failures.is_parked() {
            queue.failures.place = Some(outage.append(id));
            outage.newest = Some(id);
            outage.may_resume_at = outage.may_resume_at.min(queue.failures.may_resume_at);
        }
    }

    /// Lets a queue wait for its turn again.
    pub(super) fn unpark(&mut self, id: QueueId) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Some(place) = queue.failures.place.take() else { return };
        let handler = handler_name(queue);
        let outage = self.outages.get_mut(&handler).expect("a parked queue is in a line");
        outage.line.remove(&place);
        outage.newest.take_if(|newest| *newest == id);
        if outage.line.is_empty() {
            self.outages.remove(&handler);
        }
    }

    /// Call this before an event is added. An alert that gets worse is tried at once, like a new
    /// one.
    pub(super) fn unpark_if_worse(&mut self, id: QueueId, event: &Event) {
        let Some(queue) = self.queues.get(&id).filter(|queue| queue.failures.is_parked()) else {
            return;
        };
        let Some((last, waiting)) = queue.events.last_key_value() else { return };
        let is_worse = *last < event.body.position && waiting.event.body.level < event.body.level;
        if !is_worse || queue.sending.is_some() || self.outages[&handler_name(queue)].is_down {
            return;
        }
        self.unpark(id);
        let queue = self.queues.get_mut(&id).expect("it was parked");
        queue.last_activity = self.now;
        queue.worker = None;
        // The earlier events of an overdue queue are stale now.
        queue.failures.overtaking = queue.failures.is_overdue.then_some(event.body.position);
    }

    /// False if a single failed attempt should park the queue.
    pub(super) fn is_worth_retries(&self, queue: &Queue, handler: &HandlerName) -> bool {
        !queue.failures.is_parked()
            && self.outages.get(handler).is_none_or(|outage| !outage.is_down)
    }

    /// The handler of a queue, if the queue is parked.
    pub fn parked_for(&self, id: QueueId) -> Option<HandlerName> {
        self.queues.get(&id).filter(|queue| queue.failures.is_parked()).map(handler_name)
    }

    /// The parked queues of a handler, except for a probe that is running.
    pub fn parked(&self, handler: &HandlerName) -> impl Iterator<Item = QueueId> {
        let line = self.outages.get(handler).into_iter().flat_map(|outage| outage.line.values());
        line.copied().filter(|id| self.queues[id].sending.is_none())
    }

    pub(super) fn next_probe(&self) -> Option<Duration> {
        self.outages.values().map(|outage| outage.next_probe).min()
    }

    /// A handler for which [`Dedup::probe`] must be called now.
    pub fn due_probe(&self, now: Duration) -> Option<HandlerName> {
        let due = self.outages.iter().find(|(_, outage)| outage.next_probe <= now);
        due.map(|(handler, _)| handler.clone())
    }

    /// Starts the delivery of the next parked queue that this member may send.
    pub fn probe(&mut self, now: Duration, handler: &HandlerName, cluster: &impl Cluster) {
        self.now = now;
        let me = self.config.me;
        let Some(outage) = self.outages.get_mut(handler) else { return };
        outage.next_probe = now + PROBE_INTERVAL;
        let newest = outage.newest.filter(|_| !outage.was_line_skipped);
        let mut candidates = newest.into_iter().chain(self.parked(handler));
        let chosen = candidates.find_map(|id| Some((id, self.probe_from(id, cluster)?)));
        drop(candidates);
        let Some((id, next)) = chosen else { return };

        let order = cluster.order(&next.event);
        self.note_probe(handler, id, me, &order);
        let HandlerName { topic, handler } = handler.clone();
        let probe = Probe { topic, handler, queue: id };
        let others = order.iter().filter(|member| **member != me);
        self.outputs.extend(others.map(|to| Output::Send(*to, Message::Probe(probe.clone()))));
        self.start(id, next);
        self.decide(id, cluster);
    }

    fn probe_from(&self, id: QueueId, cluster: &impl Cluster) -> Option<Next> {
        let queue = &self.queues[&id];
        if self.leaving || queue.sending.is_some() || self.is_sent_elsewhere(queue) {
            return None;
        }
        let next = cluster.next(queue.events.values())?;
        let is_due = next.not_before <= self.now && !next.is_skipped;
        (is_due && cluster.order(&next.event).contains(&self.config.me)).then_some(next)
    }

    fn is_sent_elsewhere(&self, queue: &Queue) -> bool {
        queue.worker.is_some_and(|worker| worker != self.config.me)
            && self.now < queue.last_activity + self.config.delay_per_member
    }

    /// Handles another member's probe, which takes the place of this member's next one.
    pub fn handle_probe(
        &mut self,
        now: Duration,
        from: MemberId,
        probe: &Probe,
        cluster: &impl Cluster,
    ) {
        self.now = now;
        if let Some(queue) = self.queues.get_mut(&probe.queue) {
            // This member may not have parked the queue yet, and be about to send it.
            queue.last_activity = now;
            self.decide(probe.queue, cluster);
        }
        let handler = probe.handler_name();
        let Some(outage) = self.outages.get(&handler) else { return };
        // Two members that have probed at the same time must agree on which one was last.
        let is_simultaneous = outage.own_probe.is_some_and(|at| now < at + PROBE_SPREAD);
        if is_simultaneous && self.config.me < from {
            return;
        }
        let queue = self.queues.get(&probe.queue);
        let first = outage.line.values().next().map(|id| &self.queues[id]);
        let order = queue.or(first).map_or_default(|queue| queue.order(cluster));
        self.note_probe(&handler, probe.queue, from, &order);
    }

    /// Moves the queue to the end of the line, and passes the turn to the member after `by`.
    fn note_probe(&mut self, handler: &HandlerName, id: QueueId, by: MemberId, order: &[MemberId]) {
        let me = self.config.me;
        let outage = self.outages.get_mut(handler).expect("only a parked queue is a probe");
        outage.was_line_skipped = outage.newest.take_if(|newest| *newest == id).is_some();
        if let Some(queue) = self.queues.get_mut(&id)
            && let Some(place) = queue.failures.place
            && outage.line.get(&place) == Some(&id)
        {
            outage.line.remove(&place);
            queue.failures.place = Some(outage.append(id));
        }

        let after_prober = order.iter().skip_while(|member| **member != by).skip(1);
        let ahead = after_prober.chain(order).position(|member| *member == me).unwrap_or_default();
        let step = PROBE_SPREAD / order.len().max(1) as u32;
        outage.next_probe = self.now + PROBE_INTERVAL + step * ahead as u32;
        if by == me {
            outage.own_probe = Some(self.now);
        }
    }

    /// Notes that the receiver may be back. Returns true if [`Dedup::resume`] has work to do.
    pub fn note_recovery(&mut self, now: Duration, handler: &HandlerName, why: Resumption) -> bool {
        let Some(outage) = self.outages.get_mut(handler) else { return false };
        outage.is_down = false;
        outage.may_resume_at <= now || self.resumes_all(why)
    }

    /// An alert that is always refused must not be tried again after each delivery of another one.
    fn resumes_all(&self, why: Resumption) -> bool {
        match why {
            Resumption::Delivered(id) => {
                self.queues.get(&id).is_some_and(|queue| queue.failures.is_parked())
            }
            Resumption::DoneElsewhere => false,
            Resumption::Edited => true,
        }
    }

    /// Unparks the queues of a handler. After a delivery, call this before [`Dedup::ended`]: the
    /// other members must learn that this one sends the queues before they learn of the delivery.
    pub fn resume(
        &mut self,
        now: Duration,
        handler: &HandlerName,
        why: Resumption,
        cluster: &impl Cluster,
    ) {
        self.now = now;
        let resumes_all = self.resumes_all(why);
        let may_resume_at = |id: &QueueId| self.queues[id].failures.may_resume_at;
        let (mut resumed, staying): (Vec<_>, Vec<_>) =
            self.parked(handler).partition(|id| resumes_all || may_resume_at(id) <= now);
        let next = staying.iter().map(may_resume_at).min();
        if let Some(outage) = self.outages.get_mut(handler) {
            outage.may_resume_at = next.unwrap_or(now + PROBE_INTERVAL);
        }

        resumed.sort_by_key(|id| self.queues[id].failures.since);
        for id in resumed {
            self.unpark(id);
            let is_sent_elsewhere = self.is_sent_elsewhere(&self.queues[&id]);
            let queue = self.queues.get_mut(&id).expect("it was parked");
            queue.failures.may_resume_at = now + PROBE_INTERVAL;
            if !is_sent_elsewhere {
                // The member that has succeeded may be sending this queue too, and not have said so.
                let is_second = why == Resumption::DoneElsewhere;
                queue.last_activity = now + self.config.delay_per_member * u32::from(is_second);
                queue.worker = None;
                // This member can reach the receiver, so it need not wait for those ahead of it.
                let order = queue.order(cluster);
                if matches!(why, Resumption::Delivered(_)) && order.contains(&self.config.me) {
                    queue.worker = Some(self.config.me);
                    self.send_progress(id, &order);
                }
            }
            self.decide(id, cluster);
        }
    }

    /// Notes that an attempt to send an event of this queue may have arrived, although it didn't
    /// count as delivered.
    pub fn note_uncertain(&mut self, id: QueueId) {
        if let Some(queue) = self.queues.get_mut(&id) {
            queue.may_be_open = true;
        }
    }

    /// See [`Dedup::note_uncertain`].
    pub fn is_uncertain(&self, id: QueueId) -> bool {
        self.queues.get(&id).is_some_and(|queue| queue.may_be_open)
    }

    /// True if the receiver may have an open incident for the alert of this queue.
    pub fn may_be_open(&self, id: QueueId) -> bool {
        let Some(queue) = self.queues.get(&id) else { return false };
        let continues =
            |event: &Event| event.previous != Level::Ok || event.body.level == Level::Ok;
        queue.may_be_open
            || queue.events.values().next().is_some_and(|first| continues(&first.event))
    }
}
