//! This member's alert events: topics and their states, handlers, tasks, turn-taking and delivery.
//!
//! [`Events`] is a state machine inside the member. After each change, call [`Events::pump`], then
//! [`Events::poll`] for the effects. It knows nothing about gossip, calls or disks.

mod corrections;
mod deliver;
mod delivery_order;
mod ending;
mod history_records;
mod journal;
mod overtaken;
mod raise;
mod reports;
mod shared_ids;
mod slow_members;
pub(crate) mod states;
mod task_edit;
mod tasks;
mod unconfirmed;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use alert::{Event, GroupKey, SharedTopics, Topics};
use dedup::{Cluster as _, Dedup, Message, PendingEvent, QueueId};
use model::{MemberId, Str};
use notify::{
    Acknowledgements, Delivery, DeliveryLimits, Handlers, Inhibitions, Publisher, Reporter, Silence,
};
use rpc::RowKey;

use crate::config::Config;
use crate::counters::EventCounters;
use crate::input::{Now, Slowness};
use crate::output::Output;
use crate::persist::Record;
use corrections::Corrections;
use delivery_order::DeliveryOrder;
use overtaken::RecentDelivery;
use reports::DueMessages;
use shared_ids::SharedIds;
use states::States;

/// The longest time by which another member may be ahead in receiving the same points.
const DATA_LAG: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) enum Effect {
    /// Append this to the journal.
    Write(Record),
    /// Send a de-duplication message to a member.
    Send(MemberId, Message),
    /// Push an event state to a member.
    PushState(MemberId, RowKey),
    /// Push the report of a group to all members.
    PushReport(GroupKey),
    /// The local tasks have changed.
    TasksChanged,
    /// Pass this on to the driver.
    Output(Output),
}

pub(crate) struct Events {
    me: MemberId,
    now: Now,
    persist_topics: bool,
    pub(crate) topics: SharedTopics,
    pub(crate) states: States,
    pub(crate) handlers: Handlers,
    /// The local tasks, each with the topics of its inline handlers.
    tasks: BTreeMap<Str, Vec<Str>>,
    /// Those that were stopped but still have pending events. Until these are done, other members
    /// see them as running.
    stopped_tasks: BTreeSet<Str>,
    /// The shared tasks of the cluster that this member has left, until the daemon has stopped
    /// them. Their events are ignored, because that cluster sends them.
    pub(crate) left_behind: BTreeSet<Str>,
    /// True with `[cluster] task-members`.
    spreads_tasks: bool,
    /// The tasks that could not start, by member.
    failed: BTreeMap<MemberId, BTreeSet<Str>>,
    /// The members that want their tasks to be taken over.
    leaving: BTreeSet<MemberId>,
    is_handing_over: bool,
    is_disk_failing: bool,
    pub(crate) order: DeliveryOrder,
    pub(crate) dedup: Dedup,
    pub(crate) delivery: Delivery,
    /// The deliveries that some member may not know of.
    recent: BTreeMap<QueueId, RecentDelivery>,
    pub(crate) corrections: Option<Corrections>,
    publisher: Publisher,
    pub(crate) reporter: Reporter,
    pub(crate) inhibitions: Inhibitions,
    pub(crate) acknowledgements: Acknowledgements,
    due_messages: DueMessages,
    /// The topics and ids of the alerts that are on, and that no handler of their topic matched.
    pub(crate) unrouted: BTreeSet<(Str, Str)>,
    shared_ids: SharedIds,
    delay_per_member: Duration,
    /// Set if this is the only member. From that time on, no other member can have sent an event
    /// that is raised here.
    alone_from: Option<Duration>,
    effects: VecDeque<Effect>,
    pub(crate) counters: EventCounters,
}

impl Events {
    pub(crate) fn new(me: MemberId, config: &Config, now: Now) -> Self {
        Self {
            me,
            now,
            persist_topics: config.persist_topics,
            topics: SharedTopics::new(
                Topics::new(config.persist_topics).within(config.limits.topic_states),
            ),
            states: States::new(config.limits.ok_states),
            handlers: Handlers::default(),
            tasks: BTreeMap::new(),
            stopped_tasks: BTreeSet::new(),
            left_behind: BTreeSet::new(),
            spreads_tasks: config.task_members > 0,
            failed: BTreeMap::new(),
            leaving: BTreeSet::new(),
            is_handing_over: false,
            is_disk_failing: false,
            order: DeliveryOrder::new(me, config.deduplicate_inline, now),
            dedup: new_dedup(me, config),
            delivery: new_delivery(config),
            recent: BTreeMap::new(),
            corrections: None,
            publisher: Publisher::default(),
            reporter: Reporter::default(),
            inhibitions: Inhibitions::default(),
            acknowledgements: Acknowledgements::default(),
            due_messages: DueMessages::default(),
            unrouted: BTreeSet::new(),
            shared_ids: SharedIds::new(),
            delay_per_member: config.delay_per_member,
            alone_from: Some(Duration::ZERO),
            effects: VecDeque::new(),
            counters: EventCounters::default(),
        }
    }

    pub(crate) fn set_now(&mut self, now: Now) {
        self.now = now;
        self.order.now = now;
    }

    /// Runs de-duplication and delivery until both are idle. Returns true if either did anything.
    pub(crate) fn pump(&mut self) -> bool {
        let mut was_busy = false;
        loop {
            if let Some(output) = self.dedup.poll_output() {
                self.handle_dedup_output(output);
            } else if let Some(event) = self.publisher.poll_event() {
                self.accept(event);
            } else if let Some(output) = self.reporter.poll_output() {
                self.handle_reporter_output(output);
            } else if let Some(finished) = self.delivery.poll_finished() {
                self.delivery_finished(&finished);
            } else {
                break;
            }
            was_busy = true;
        }
        while self.order.not_before <= self.now.elapsed
            && let Some(attempt) = self.delivery.poll_attempt()
        {
            was_busy |= !self.attempt(attempt);
        }
        was_busy
    }

    pub(crate) fn poll(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// The time at which [`Events::tick`] is due.
    pub(crate) fn timeout(&self) -> Option<Duration> {
        let window = Publisher::poll_timeout(&self.handlers);
        let window = window.map(|at| self.now.at(at).max(self.now.elapsed));
        let report = self.reporter.poll_timeout(self.now.wall).filter(|_| self.order.may_report());
        let report = report.map(|at| self.now.at(at).max(self.now.elapsed));
        // Retries wait for this time, too.
        let held =
            Some(self.order.not_before).filter(|at| self.now.elapsed < *at && *at < Duration::MAX);
        let corrections = self.corrections.as_ref().map(|corrections| corrections.due);
        let timeouts = [
            self.dedup.poll_timeout(),
            self.delivery.poll_timeout(),
            window,
            report,
            held,
            corrections,
        ];
        timeouts.into_iter().flatten().min()
    }

    pub(crate) fn tick(&mut self) {
        let now = self.now.elapsed;
        if self.delivery.poll_timeout().is_some_and(|at| at <= now) {
            self.delivery.handle_timeout(now);
        }
        self.drop_outdated_shared_ids();
        self.send_due_corrections();
        self.dedup.handle_timeout(now, &self.order);
        self.publisher.handle_timeout(&mut self.handlers, self.now.wall);
        if self.order.may_report() {
            self.report(Reporter::handle_timeout);
        }
    }

    /// Sets or removes a silence.
    pub(crate) fn set_silence(&mut self, id: &Str, silence: Option<Silence>) {
        match silence {
            Some(silence) => self.order.silences.put(id, silence),
            None => self.order.silences.remove(id),
        }
        self.reporter.reconsider(self.now.wall);
        self.cluster_changed();
    }

    /// Sets the members that are up, including this one, and which of them are ready. Returns true
    /// if this is a change.
    pub(crate) fn set_members(&mut self, members: BTreeMap<MemberId, bool>) -> bool {
        assert!(members.contains_key(&self.me), "a member is in its own delivery order");
        if members == self.order.members {
            return false;
        }
        let before = std::mem::replace(&mut self.order.members, members.clone());
        self.order_changed(|id| before.get(&id) != members.get(&id));
        true
    }

    pub(crate) fn set_alone(&mut self, alone: bool) {
        let from = self.alone_from.unwrap_or(self.now.elapsed + DATA_LAG);
        self.alone_from = alone.then_some(from);
    }

    pub(crate) fn set_slowness(&mut self, slowness: Slowness) {
        self.order.slow.set(self.now.elapsed, slowness);
        if self.order.slow.gives_up_turn() {
            self.dedup.stop_all();
        }
        self.dedup.reschedule(self.now.elapsed, &self.order);
    }

    pub(crate) fn send_not_before(&mut self, at: Duration) {
        self.order.not_before = at;
        self.order_changed(|_| false);
    }

    /// The positions of `peer` are synced, so this member may send as soon as the others know its
    /// place in the order. One of the two was away, so offers may have been lost.
    pub(crate) fn positions_synced(&mut self, peer: MemberId) {
        self.order.not_before = self.spread_at().min(self.order.not_before);
        self.order_changed(|id| id == peer);
    }

    pub(crate) fn cluster_changed(&mut self) {
        self.order_changed(|_| true);
    }

    /// Starts all waits anew, and offers the waiting events again to the members that `may_lack`
    /// them.
    fn order_changed(&mut self, may_lack: impl Fn(MemberId) -> bool) {
        self.dedup.order_changed(self.now.elapsed, |_| true, may_lack, &self.order);
        self.placement_changed();
    }

    fn placement_changed(&mut self) {
        if self.spreads_tasks {
            self.output(Output::PlacementChanged);
        }
    }

    /// Lets running requests finish, starts no new ones, and hands over the pending events.
    pub(crate) fn leave(&mut self) {
        self.set_leaving(true);
        self.dedup.leave(self.now.elapsed, &self.order);
    }

    /// Undoes [`Events::leave`].
    pub(crate) fn stay(&mut self) {
        self.set_leaving(false);
        self.dedup.stay(self.now.elapsed, &self.order);
    }

    /// True if no request to a receiver is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.dedup.is_idle() && self.delivery.running() == 0
    }

    /// Drops the cluster's positions and pending events, except for the events that only this
    /// member can deliver, and those that its local tasks have raised after the `cutoff` of the
    /// handover.
    pub(crate) fn leave_cluster(&mut self, config: &Config, cutoff: Duration) {
        let old = std::mem::replace(&mut self.dedup, new_dedup(self.me, config));
        let is_local = |event: &Event| self.order.order(event).iter().all(|id| *id == self.me);
        let is_late = |it: &PendingEvent| {
            cutoff < it.since && !self.left_behind.contains(&it.event.body.data.task)
        };
        let stays =
            |it: &PendingEvent| it.event.group.is_none() && (is_local(&it.event) || is_late(it));
        let local: Vec<PendingEvent> = old.waiting().filter(stays).collect();
        self.delivery = new_delivery(config);
        self.forget_due_messages();
        self.recent.clear();
        for handler in self.handlers.iter() {
            self.delivery.set_parallel(&handler.name(), handler.parallel());
        }
        self.order.members = [(self.me, true)].into();
        self.set_leaving(false);
        self.effects.push_back(Effect::Write(Record::Forget));
        for PendingEvent { event, handler, .. } in local {
            self.enqueue(&event, vec![handler], None);
        }
    }

    fn output(&mut self, output: Output) {
        self.effects.push_back(Effect::Output(output));
    }
}

fn new_dedup(me: MemberId, config: &Config) -> Dedup {
    let Config { delay_per_member, redundancy, .. } = *config;
    Dedup::new(dedup::Config { me, delay_per_member, redundancy })
        .within(config.limits.waiting_bytes, config.limits.positions)
}

fn new_delivery(config: &Config) -> Delivery {
    let limits = DeliveryLimits { timeout: config.delivery_timeout, ..DeliveryLimits::default() };
    Delivery::new(limits, config.seed ^ 0x0073_656e_6473)
}
