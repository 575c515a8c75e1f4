//! This member's alert events: topics and their states, handlers, tasks, turn-taking and delivery.
//!
//! [`Events`] is a state machine inside the member. After each change, call [`Events::pump`], then
//! [`Events::poll`] for the effects. It knows nothing about gossip, calls or disks.
//!
//! Each field of [`Events`] owns one kind of data, and keeps the invariants of that data.
//! [`Events`] only passes changes from one owner to the next; start with `raise.rs`, then
//! `deliver.rs`. The rest of the member can read the owners, but changes them only through
//! [`Events`].

mod availability;
mod backlog;
mod catch_up_wait;
mod copies;
mod corrections;
mod deliver;
mod delivery_order;
mod ending;
mod farewells;
mod former_queues;
mod forwarding;
mod group_messages;
mod handler_changes;
mod history_records;
mod inhibition_rules;
mod introductions;
mod journal;
mod local_tasks;
mod merge_states;
mod outages;
mod overtaken;
mod provisional;
mod raise;
mod received;
mod refresh;
mod reports;
mod retries;
mod rivals;
mod script_changes;
mod shared_ids;
mod slow_members;
pub(crate) mod state_index;
mod states;
mod task_edit;
mod task_endings;
mod tasks;
mod undecided;
mod unrouted;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use alert::{Event, GroupKey};
use dedup::{Cluster as _, Dedup, Message, PendingEvent};
use model::{MemberId, Str, Time};
use notify::{Delivery, DeliveryLimits, Handlers, Publisher, Silence};
use rpc::RowKey;

use crate::config::Config;
use crate::counters::EventCounters;
use crate::input::{Now, Slowness};
use crate::output::Output;
use crate::persist::Record;
use crate::view::SharedId;
use availability::Availability;
use corrections::Corrections;
use delivery_order::DeliveryOrder;
use farewells::Farewells;
pub(crate) use forwarding::Contact;
use forwarding::Forwarder;
use group_messages::GroupMessages;
use history_records::WaitingEvents;
use local_tasks::LocalTasks;
use overtaken::RecentDeliveries;
pub(crate) use received::{MAX_TOPICS, Reach};
use retries::FailingMessages;
use rivals::Rivals;
use script_changes::EditedScripts;
use shared_ids::SharedIds;
use states::States;
use undecided::Undecided;
use unrouted::UnroutedAlerts;

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most effects are writes")]
pub(crate) enum Effect {
    /// Append this to the journal.
    Write(Record),
    /// Send a de-duplication message to a member.
    Send(MemberId, Message),
    /// Push an event state to a member.
    PushState(MemberId, RowKey),
    /// Push the report of a group to all members.
    PushReport(GroupKey),
    /// Push the leases of these received alerts to a member.
    PushLeases(MemberId, Vec<u64>),
    /// The local tasks have changed.
    TasksChanged,
    /// Pass this on to the driver.
    Output(Output),
}

pub(crate) struct Events {
    me: MemberId,
    now: Now,
    started: Time,
    delivery_timeout: Duration,

    // Where events come from.
    tasks: LocalTasks,
    availability: Availability,
    corrections: Corrections,
    undecided: Undecided,
    rivals: Rivals,
    received: received::Table,

    // What an event changes, and which handlers get it.
    states: States,
    handlers: Handlers,
    publisher: Publisher,
    /// When to end the copies that a changed `publish` handler has left behind.
    copies_due: Option<Duration>,
    group_messages: GroupMessages,
    /// The topics whose handlers have changed while this member's states may have been outdated.
    unobserved: BTreeSet<Str>,
    edited_scripts: EditedScripts,

    // Which member sends an event, and when.
    order: DeliveryOrder,
    dedup: Dedup,
    delivery: Delivery,
    recent_deliveries: RecentDeliveries,
    failing: FailingMessages,
    waiting: WaitingEvents,
    forwarder: Forwarder,
    farewells: Farewells,

    // Mistakes in the definitions, which users see as problems.
    unrouted: UnroutedAlerts,
    shared_ids: SharedIds,

    effects: VecDeque<Effect>,
    counters: EventCounters,
}

impl Events {
    pub(crate) fn new(me: MemberId, config: &Config, now: Now) -> Self {
        Self {
            me,
            now,
            started: now.wall,
            delivery_timeout: config.delivery_timeout,
            tasks: LocalTasks::default(),
            availability: Availability::new(me, config.task_members > 0),
            corrections: Corrections::default(),
            undecided: Undecided::default(),
            rivals: Rivals::default(),
            received: received::Table::new(&config.limits),
            states: States::new(config),
            handlers: Handlers::default(),
            publisher: Publisher::default(),
            copies_due: None,
            group_messages: GroupMessages::new(config),
            unobserved: BTreeSet::new(),
            edited_scripts: EditedScripts::default(),
            order: DeliveryOrder::new(me, config.deduplicate_inline, now),
            dedup: new_dedup(me, config),
            delivery: new_delivery(config),
            recent_deliveries: RecentDeliveries::default(),
            failing: FailingMessages::default(),
            waiting: WaitingEvents::default(),
            forwarder: Forwarder::default(),
            farewells: Farewells::default(),
            unrouted: UnroutedAlerts::default(),
            shared_ids: SharedIds::default(),
            effects: VecDeque::new(),
            counters: EventCounters::default(),
        }
    }

    pub(crate) fn tasks(&self) -> &LocalTasks {
        &self.tasks
    }

    pub(crate) fn availability(&self) -> &Availability {
        &self.availability
    }

    pub(crate) fn states(&self) -> &States {
        &self.states
    }

    pub(crate) fn handlers(&self) -> &Handlers {
        &self.handlers
    }

    pub(crate) fn group_messages(&self) -> &GroupMessages {
        &self.group_messages
    }

    pub(crate) fn order(&self) -> &DeliveryOrder {
        &self.order
    }

    pub(crate) fn dedup(&self) -> &Dedup {
        &self.dedup
    }

    pub(crate) fn counters(&self) -> &EventCounters {
        &self.counters
    }

    pub(crate) fn unrouted_alerts(&self) -> impl Iterator<Item = &(Str, Str)> {
        self.unrouted.iter()
    }

    pub(crate) fn shared_ids(&self) -> Vec<SharedId> {
        self.shared_ids.list()
    }

    pub(crate) fn set_now(&mut self, now: Now) {
        self.now = now;
        self.order.set_now(now);
    }

    /// Runs de-duplication and delivery until both are idle. Returns true if either did anything.
    pub(crate) fn pump(&mut self) -> bool {
        if self.order.inhibition_rules.is_outdated() {
            self.reindex_inhibitions();
        }
        let mut was_busy = false;
        loop {
            if let Some(output) = self.dedup.poll_output() {
                self.handle_dedup_output(output);
            } else if let Some(event) = self.publisher.poll_event() {
                self.accept(event);
            } else if let Some(output) = self.group_messages.poll_output() {
                self.handle_reporter_output(output);
            } else if let Some(finished) = self.delivery.poll_finished() {
                self.delivery_finished(&finished);
            } else {
                break;
            }
            was_busy = true;
        }
        self.cancel_outdated_acknowledgements();
        while !self.order.is_held()
            && let Some(attempt) = self.delivery.poll_attempt()
        {
            let was_needed = self.attempt(attempt);
            // An attempt that is dropped leaves new work for the loop above.
            was_busy |= !was_needed;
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
        let report = if !self.order.may_report() {
            None
        } else if self.unobserved.is_empty() {
            self.group_messages.reporter().poll_timeout(self.now.wall)
        } else {
            Some(self.now.wall)
        };
        let report = report.map(|at| self.now.at(at).max(self.now.elapsed));
        let timeouts = [
            self.dedup.poll_timeout(),
            self.delivery.poll_timeout(),
            window,
            report,
            // Retries wait for the end of a hold, too.
            self.order.held_until(),
            self.corrections.due(),
            self.copies_due,
            self.undecided_timeout(),
            self.forwarding_timeout(),
            self.received_timeout(),
        ];
        timeouts.into_iter().flatten().min()
    }

    pub(crate) fn tick(&mut self) {
        let now = self.now.elapsed;
        if self.delivery.poll_timeout().is_some_and(|at| at <= now) {
            self.delivery.handle_timeout(now);
        }
        self.shared_ids.drop_outdated(&self.order);
        self.raise_decided();
        self.check_received();
        self.send_due_corrections();
        self.end_unpublished_copies();
        self.dedup.handle_timeout(now, &self.order);
        self.probe_receivers();
        self.publisher.handle_timeout(&mut self.handlers, self.now.wall);
        self.find_due_messages();
    }

    /// Sets or removes a silence.
    pub(crate) fn set_silence(&mut self, id: &Str, silence: Option<Silence>) {
        match silence {
            Some(silence) => self.order.silences.put(id, silence),
            None => self.order.silences.remove(id),
        }
        self.group_messages.silences_changed(self.now.wall);
        self.cluster_changed();
    }

    /// Sets the members that are up, including this one, and which of them are ready. Returns true
    /// if this is a change.
    pub(crate) fn set_members(&mut self, members: BTreeMap<MemberId, bool>) -> bool {
        let changed = self.order.set_members(members);
        if changed.is_empty() {
            return false;
        }
        self.rivals.set_peers_up(self.order.peers());
        self.order_changed(|id| changed.contains(&id));
        true
    }

    pub(crate) fn set_alone(&mut self, alone: bool) {
        self.order.set_alone(alone);
    }

    pub(crate) fn set_slowness(&mut self, slowness: Slowness) {
        self.order.slow.set(self.now.elapsed, slowness);
        if self.order.slow.gives_up_turn() {
            self.dedup.stop_all();
        }
        self.dedup.reschedule(self.now.elapsed, &self.order);
    }

    pub(crate) fn send_not_before(&mut self, at: Duration) {
        self.order.hold_until(at);
        self.order_changed(|_| false);
    }

    /// The positions of `peer` are synced, so this member may send as soon as the others know its
    /// place in the order. One of the two was away, so offers may have been lost.
    pub(crate) fn positions_synced(&mut self, peer: MemberId) {
        self.order.shorten_hold();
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
        if self.availability.spreads_tasks() {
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
        let is_late = |pending: &PendingEvent| {
            cutoff < pending.since && !self.tasks.is_left_behind(&pending.event.body.data.task)
        };
        let stays = |pending: &PendingEvent| {
            pending.event.group.is_none() && (is_local(&pending.event) || is_late(pending))
        };
        let local: Vec<PendingEvent> = old.waiting().filter(stays).collect();
        self.delivery = new_delivery(config);
        self.group_messages.forget_queues(self.now.wall);
        self.recent_deliveries = RecentDeliveries::default();
        for handler in self.handlers.iter() {
            self.delivery.set_parallel(&handler.name(), handler.parallel());
        }
        self.order.set_members([(self.me, true)].into());
        self.rivals.set_peers_up(self.order.peers());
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
