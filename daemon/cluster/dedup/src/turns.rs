//! The state machine. On each member, a queue is *idle* (no events), *waiting* for this member's
//! turn, *sending* its events, oldest first, or *parked* until its receiver is back.
//!
//! After every change, [`Dedup::decide`] applies the rule in [`Queue::turn`].

mod decide;
mod dropping;
mod inspect;
mod offers;
mod outages;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, HandlerName, Level, Position};
use model::{MemberId, Str};

use crate::message::{Message, Offerer, Progress};
use crate::positions::{MAX_DONE, Positions};
use crate::queue::{Next, Queue, QueueId, Waiting};
pub use dropping::DropReason;
pub use offers::OFFER_AFTER;
pub(crate) use outages::Failures;
use outages::Outage;
pub use outages::{Resumption, Unavailable};

/// Maximum number of waiting events. Beyond it, events are evicted and counted.
pub const MAX_WAITING: usize = 200_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    pub me: MemberId,
    /// `[alert] delay-per-member`.
    pub delay_per_member: Duration,
    /// `[alert] redundancy`: the number of members that are offered an event; 0 means all.
    pub redundancy: usize,
}

/// The facts about the cluster that decisions depend on.
pub trait Cluster {
    /// The members that may deliver this event, in the order of their turns.
    fn order(&self, event: &Event) -> Vec<MemberId>;

    /// The members that are told when this event is done: those in its order, and those that may
    /// have entered it without this member's knowledge.
    fn audience(&self, event: &Event) -> Vec<MemberId>;

    /// Chooses among the events of a queue, which are oldest first. Returns `None` if there are
    /// none.
    fn next<'a>(&self, waiting: impl Iterator<Item = &'a Waiting>) -> Option<Next>;
}

/// An effect for the caller to carry out.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Save that the queue is done up to this position, for [`Dedup::restore_done`].
    Done(QueueId, Position),
    /// Send the message to a member, and retry until it arrives.
    Send(MemberId, Message),
    /// Deliver the event, which has been waiting since `since`. Report the result with
    /// [`Dedup::ended`] or [`Dedup::park`]. Unless `may_retry`, make only one attempt.
    Start {
        queue: QueueId,
        handler: HandlerName,
        event: Arc<Event>,
        since: Duration,
        may_retry: bool,
    },
    /// Stop retrying. Report the result of the last attempt with [`Dedup::ended`].
    Stop { queue: QueueId, handler: HandlerName },
    /// This member will never send these events, which were the oldest of their queue.
    Dropped { queue: QueueId, handler: HandlerName, events: Vec<Arc<Event>>, reason: DropReason },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// `primary-handle-count`: events that this member finished as the first in their order.
    pub primary_handled: u64,
    /// `secondary-handle-count`: events that it finished in place of the first.
    pub secondary_handled: u64,
    /// `notification_dropped`: events that another member finished while this one was still sending
    /// them.
    pub notification_dropped: u64,
    /// Events that another member had finished before they were raised here.
    pub suppressed: u64,
    /// Queues passed to the next member because delivery failed for a whole delay.
    pub handed_on: u64,
    /// Events dropped because too many were waiting.
    pub overflowed: u64,
}

/// An event that waits for a handler.
#[derive(Clone, Debug)]
pub struct PendingEvent {
    pub event: Arc<Event>,
    pub handler: Str,
    /// The member that is sending it, as far as this one knows.
    pub worker: Option<MemberId>,
    /// When this member got it.
    pub since: Duration,
}

/// Ensures that each event is sent once. It is deterministic, so the simulator runs the same code
/// as the daemon.
#[derive(Debug)]
pub struct Dedup {
    config: Config,
    now: Duration,
    queues: BTreeMap<QueueId, Queue>,
    timers: BTreeSet<(Duration, QueueId)>,
    outages: BTreeMap<HandlerName, Outage>,
    done: Positions,
    total_size: TotalSize,
    max_bytes: usize,
    leaving: bool,
    outputs: VecDeque<Output>,
    counters: Counters,
}

/// The size of all queues together.
#[derive(Debug, Default)]
struct TotalSize {
    events: usize,
    bytes: usize,
}

impl TotalSize {
    fn subtract(&mut self, removed: impl IntoIterator<Item = Waiting>) {
        for waiting in removed {
            self.events -= 1;
            self.bytes -= waiting.event.weight();
        }
    }
}

impl Dedup {
    pub fn new(config: Config) -> Self {
        Self {
            config,
            now: Duration::ZERO,
            queues: BTreeMap::new(),
            timers: BTreeSet::new(),
            outages: BTreeMap::new(),
            done: Positions::new(MAX_DONE),
            total_size: TotalSize::default(),
            max_bytes: usize::MAX,
            leaving: false,
            outputs: VecDeque::new(),
            counters: Counters::default(),
        }
    }

    /// Bounds the size of the waiting events, and the number of positions.
    #[must_use]
    pub fn within(self, max_bytes: usize, positions: usize) -> Self {
        Self { max_bytes, done: Positions::new(positions), ..self }
    }

    /// Restores a position saved for [`Output::Done`]. Call it before adding events.
    pub fn restore_done(&mut self, queue: QueueId, position: Position) {
        self.done.advance(self.now, queue, position, None);
    }

    /// Queues an event that was raised here, or offered by another member. Returns true if it was
    /// added.
    pub fn add(
        &mut self,
        now: Duration,
        event: &Arc<Event>,
        handler: &Str,
        offerer: Option<Offerer>,
        cluster: &impl Cluster,
    ) -> bool {
        self.now = now;
        let from = offerer.map(|offerer| offerer.member);
        let id = QueueId::new(event, handler);
        let position = event.body.position;
        if position <= self.done.position(id) {
            self.counters.suppressed += u64::from(from.is_none());
            self.send_progress(id, from.as_slice());
            return false;
        }
        let known = self.queues.get(&id).filter(|queue| queue.events.contains_key(&position));
        let is_new = known.is_none();
        if known.is_some_and(|queue| queue.sending.is_some()) {
            self.send_progress(id, from.as_slice());
        } else if is_new {
            self.make_room(cluster);
            self.unpark_if_worse(id, event);
            self.total_size.events += 1;
            self.total_size.bytes += event.weight();
            let new = || Queue::new(event.topic.clone(), handler.clone(), now);
            let queue = self.queues.entry(id).or_insert_with(new);
            // A recovery is due at once although a silence holds the earlier events back. All
            // members then count their turns from here.
            if cluster.next(queue.events.values()).is_some_and(|next| next.not_before > now) {
                queue.last_activity = now;
            }
            queue.events.insert(position, Waiting { event: Arc::clone(event), since: now });
            // A successful retry of a later event would mark this one as done, too.
            if queue.sending.is_some_and(|sending| position < sending.position) {
                self.stop_and_keep_turn(id);
            }
        }
        if let Some(queue) = self.queues.get_mut(&id)
            && offerer.is_some_and(|offerer| offerer.is_sending)
            && queue.sending.is_none()
            && (is_new || queue.worker.is_none())
        {
            queue.worker = from;
            queue.last_activity = now;
        }
        self.decide(id, cluster);
        is_new
    }

    /// Handles another member's progress message.
    pub fn handle_progress(&mut self, now: Duration, progress: Progress, cluster: &impl Cluster) {
        let me = self.config.me;
        let Progress { queue: id, position, worker, is_passed_on, level } = progress;
        self.now = now;
        let is_news = self.done.position(id) < position;
        if is_passed_on && !is_news {
            return;
        }
        self.advance_with_level(id, position, level);
        let Some(queue) = self.queues.get_mut(&id) else { return };
        if is_news {
            let progress = Progress { is_passed_on: true, ..progress };
            // The members that were offered an event may be unable to hear the worker.
            let pass_on = |to: &MemberId| Output::Send(*to, Message::Progress(progress));
            self.outputs.extend(queue.offered.keys().map(pass_on));
        }
        queue.last_activity = now;
        if let Some(sending) = queue.sending {
            let is_done = sending.position <= position;
            self.counters.notification_dropped += u64::from(is_done && !sending.is_stopping);
            // If two members are sending, the one that comes first in the order continues.
            let first = queue
                .order(cluster)
                .into_iter()
                .find(|member| *member == me || Some(*member) == worker);
            if is_done || first.is_some_and(|first| first != me) {
                queue.worker = worker;
                self.stop(id);
            }
        } else {
            queue.worker = worker;
            if worker.is_none() {
                // The previous worker's queue is empty, so it lacks the events that still wait
                // here.
                queue.forget_offers(|_| true);
            }
        }
        self.decide(id, cluster);
    }

    /// Merges a position that comes without a worker. If it is news, another member has taken this
    /// one's turn.
    pub fn merge(&mut self, now: Duration, queue: QueueId, to: Position, cluster: &impl Cluster) {
        if to <= self.done.position(queue) {
            return;
        }
        let worker = self.queues.get(&queue).and_then(|queue| queue.worker);
        let worker = worker.filter(|worker| *worker != self.config.me);
        self.handle_progress(
            now,
            Progress { queue, position: to, worker, is_passed_on: false, level: None },
            cluster,
        );
    }

    /// Ends the delivery begun by [`Output::Start`]. `is_final` is true if the event was delivered,
    /// refused or given up, and false if the delivery was stopped and may be retried.
    pub fn ended(&mut self, now: Duration, id: QueueId, is_final: bool, cluster: &impl Cluster) {
        self.now = now;
        let me = self.config.me;
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Some(sending) = queue.sending.take() else { return };
        queue.last_activity = now;
        let has_overtaken = queue.failures.overtaking.take().is_some();
        if is_final && let Some(waiting) = queue.events.get(&sending.position) {
            let audience = cluster.audience(&waiting.event);
            let is_first = cluster.order(&waiting.event).first() == Some(&me);
            self.counters.primary_handled += u64::from(is_first);
            self.counters.secondary_handled += u64::from(!is_first);
            let overtaken = queue.events.range(..sending.position);
            if has_overtaken && let count @ 1.. = overtaken.count() {
                self.drop_oldest(id, count, DropReason::Outdated);
            }
            self.advance(id, sending.position);
            self.send_progress(id, &audience);
        } else if !is_final && queue.worker == Some(me) && !self.leaving && !sending.keeps_turn {
            // Pass the queue on, so that every member gets a turn while the receiver is
            // unreachable.
            self.counters.handed_on += 1;
            let order = queue.order(cluster);
            let after_me = order.iter().skip_while(|member| **member != me);
            queue.worker =
                after_me.chain(&order).copied().find(|member| *member != me).or(Some(me));
            self.send_progress(id, &order);
        }
        self.decide(id, cluster);
    }

    /// Call this when events may be due earlier than [`Cluster::next`] has said. The waits for a
    /// turn do not begin again.
    pub fn reschedule(&mut self, now: Duration, cluster: &impl Cluster) {
        self.now = now;
        for id in self.queues_where(|_| true) {
            self.decide(id, cluster);
        }
    }

    /// Reconsiders all queues, and offers their events again.
    pub fn cluster_changed(&mut self, now: Duration, cluster: &impl Cluster) {
        self.order_changed(now, |_| true, |_| true, cluster);
    }

    /// Reconsiders the queues of the events that match, because their delivery order may have
    /// changed. Their events are offered again only to the members that `may_lack` them: one join
    /// changes the order many times.
    pub fn order_changed(
        &mut self,
        now: Duration,
        matches: impl Fn(&Event) -> bool,
        may_lack: impl Fn(MemberId) -> bool,
        cluster: &impl Cluster,
    ) {
        self.now = now;
        for id in
            self.queues_where(|queue| queue.events.values().any(|waiting| matches(&waiting.event)))
        {
            let Some(queue) = self.queues.get_mut(&id) else { continue };
            queue.forget_offers(&may_lack);
            queue.handed_over = Position::FIRST;
            // If a member is gone, its successor sends at once, and the members after that give it
            // one delay to do so.
            queue.last_activity = now;
            self.decide(id, cluster);
        }
    }

    /// Call this at the time given by [`Dedup::poll_timeout`], and check [`Dedup::due_probe`].
    pub fn handle_timeout(&mut self, now: Duration, cluster: &impl Cluster) {
        self.now = now;
        while let Some(&(_, id)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.set_timer(id, None);
            self.decide(id, cluster);
        }
    }

    /// Prepares to leave: lets running requests finish, starts no new ones, and hands over the
    /// waiting events.
    pub fn leave(&mut self, now: Duration, cluster: &impl Cluster) {
        self.now = now;
        self.leaving = true;
        for id in self.queues_where(|_| true) {
            self.stop(id);
            self.decide(id, cluster);
        }
    }

    /// Undoes [`Dedup::leave`].
    pub fn stay(&mut self, now: Duration, cluster: &impl Cluster) {
        self.leaving = false;
        self.cluster_changed(now, cluster);
    }

    /// Drops the queues of a deleted handler.
    pub fn forget_handler(&mut self, name: &HandlerName) {
        for id in
            self.queues_where(|queue| queue.topic == name.topic && queue.handler == name.handler)
        {
            self.remove_queue(id);
        }
    }

    /// Stops retrying the events that are being sent, so that each waits for this member's turn
    /// again. No queue is passed on, because the next member may lack its events.
    pub fn stop_all(&mut self) {
        for id in self.queues_where(|queue| queue.sending.is_some()) {
            self.stop_and_keep_turn(id);
        }
    }

    /// Drops the waiting events that match, without marking them as done, and returns them.
    pub fn withdraw(
        &mut self,
        now: Duration,
        matches: impl Fn(&Event) -> bool,
        cluster: &impl Cluster,
    ) -> Vec<PendingEvent> {
        self.now = now;
        let mut withdrawn = Vec::new();
        for id in
            self.queues_where(|queue| queue.events.values().any(|waiting| matches(&waiting.event)))
        {
            self.stop(id);
            let Some(queue) = self.queues.get_mut(&id) else { continue };
            withdrawn.extend(pending_events(queue).filter(|pending| matches(&pending.event)));
            let removed = queue.events.extract_if(.., |_, waiting| matches(&waiting.event));
            self.total_size.subtract(removed.map(|(_, waiting)| waiting));
            self.decide(id, cluster);
        }
        withdrawn
    }

    /// Replaces a waiting event by an edited copy with the same position.
    pub fn replace(&mut self, now: Duration, id: QueueId, event: Event, cluster: &impl Cluster) {
        self.now = now;
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Some(waiting) = queue.events.get_mut(&event.body.position) else { return };
        // The copy may be due at once. All members then count their turns from here.
        if waiting.event.body.is_recovering() {
            queue.last_activity = now;
        }
        self.total_size.bytes = self.total_size.bytes - waiting.event.weight() + event.weight();
        waiting.event = Arc::new(event);
        self.decide(id, cluster);
    }

    /// Marks all events of one queue as done without sending them, and tells the other members.
    pub fn skip(&mut self, now: Duration, id: QueueId, cluster: &impl Cluster) {
        self.now = now;
        let Some(PendingEvent { event, .. }) = self.waiting_in(id).last() else { return };
        self.advance(id, event.body.position);
        self.send_progress(id, &cluster.audience(&event));
        self.decide(id, cluster);
    }

    /// Drops one event that isn't being sent. If it's the oldest of its queue, it counts as done.
    pub fn skip_event(&mut self, now: Duration, id: QueueId, at: Position, cluster: &impl Cluster) {
        self.now = now;
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Some(waiting) = queue.events.get(&at) else { return };
        if queue.sending.is_some_and(|sending| sending.position == at) {
            return;
        }
        if queue.events.keys().next() == Some(&at) {
            let audience = cluster.audience(&waiting.event);
            self.advance(id, at);
            self.send_progress(id, &audience);
        } else {
            self.total_size.subtract(queue.events.remove(&at));
        }
        self.decide(id, cluster);
    }

    /// Drops all events of one queue, without marking them as done.
    pub fn withdraw_queue(&mut self, now: Duration, id: QueueId, cluster: &impl Cluster) {
        self.now = now;
        self.stop(id);
        let Some(queue) = self.queues.get_mut(&id) else { return };
        self.total_size.subtract(std::mem::take(&mut queue.events).into_values());
        self.decide(id, cluster);
    }

    /// Announces all deliveries in progress to a member that may have just started.
    pub fn announce_deliveries(&mut self, to: MemberId) {
        for id in self.queues_where(|queue| queue.sending.is_some()) {
            self.send_progress(id, &[to]);
        }
    }

    /// Returns the next effect. Effects must be carried out in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.timers.first().map(|(at, _)| *at).into_iter().chain(self.next_probe()).min()
    }

    fn stop(&mut self, id: QueueId) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let Some(sending) = queue.sending.as_mut().filter(|sending| !sending.is_stopping) else {
            return;
        };
        sending.is_stopping = true;
        self.outputs.push_back(Output::Stop { queue: id, handler: handler_name(queue) });
    }

    fn stop_and_keep_turn(&mut self, id: QueueId) {
        self.stop(id);
        let sending = self.queues.get_mut(&id).and_then(|queue| queue.sending.as_mut());
        sending.expect("the queue is sending").keeps_turn = true;
    }

    /// Sends the position and the worker of a queue to the other members among `to`.
    fn send_progress(&mut self, id: QueueId, to: &[MemberId]) {
        for member in to.iter().filter(|member| **member != self.config.me) {
            let queue = self.queues.get(&id).filter(|queue| !queue.events.is_empty());
            let worker = queue.and_then(|queue| queue.worker);
            let position = self.done.position(id);
            let level = self.done.level(id);
            let progress = Progress { queue: id, position, worker, is_passed_on: false, level };
            self.outputs.push_back(Output::Send(*member, Message::Progress(progress)));
        }
    }

    /// Marks a queue as done up to a position, and drops the events up to there.
    fn advance(&mut self, id: QueueId, to: Position) {
        let waiting = self.queues.get(&id).and_then(|queue| queue.events.get(&to));
        // A farewell has the level of its alert, which isn't what the receiver gets.
        let waiting = waiting.filter(|waiting| waiting.event.farewell().is_none());
        self.advance_with_level(id, to, waiting.map(|waiting| waiting.event.body.level));
    }

    fn advance_with_level(&mut self, id: QueueId, to: Position, level: Option<Level>) {
        let has_moved = self.done.advance(self.now, id, to, level);
        if has_moved {
            self.outputs.push_back(Output::Done(id, to));
            self.unpark(id);
            let Some(queue) = self.queues.get_mut(&id) else { return };
            queue.failures = Failures::default();
            self.total_size
                .subtract(queue.events.extract_if(..=to, |_, _| true).map(|(_, done)| done));
        }
    }

    fn queues_where(&self, matches: impl Fn(&Queue) -> bool) -> Vec<QueueId> {
        self.queues.iter().filter(|(_, queue)| matches(queue)).map(|(id, _)| *id).collect()
    }

    fn remove_queue(&mut self, id: QueueId) {
        self.set_timer(id, None);
        self.unpark(id);
        if let Some(queue) = self.queues.remove(&id) {
            self.total_size.subtract(queue.events.into_values());
        }
    }

    fn set_timer(&mut self, id: QueueId, at: Option<Duration>) {
        let Some(queue) = self.queues.get_mut(&id).filter(|queue| queue.timer != at) else {
            return;
        };
        if let Some(old) = std::mem::replace(&mut queue.timer, at) {
            self.timers.remove(&(old, id));
        }
        self.timers.extend(at.map(|at| (at, id)));
    }
}

fn handler_name(queue: &Queue) -> HandlerName {
    HandlerName { topic: queue.topic.clone(), handler: queue.handler.clone() }
}

fn pending_events(queue: &Queue) -> impl DoubleEndedIterator<Item = PendingEvent> {
    queue.events.values().map(|waiting| PendingEvent {
        event: Arc::clone(&waiting.event),
        handler: queue.handler.clone(),
        worker: queue.worker,
        since: waiting.since,
    })
}
