//! Read-only access to a member.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

use alert::{CurrentAlert, Event, HandlerName, HandlerSpec, TopicReader, Topics};
use dedup::{Cluster as _, Offer, PendingEvent};
use gossip::Key;
use model::{BootGeneration, ClusterId, MemberId, Str};
use notify::Handler;
use rpc::{ClusterState, RegisterKey};

use super::Member;
use crate::counters::Counters;
use crate::persist::WriteNumber;
use crate::registers::{self, Registers};
use crate::view::{
    Callee, ClusterView, Cut, MemberView, OlderMember, PeerSync, Readiness, ReplicationView,
    SharedId, TaskRun, TaskView, TopicView,
};

/// Maximum number of conflicts in a [`ClusterView`].
const MAX_CONFLICTS: usize = 100;

impl Member {
    pub fn id(&self) -> MemberId {
        self.id
    }

    pub fn boot(&self) -> BootGeneration {
        self.membership.identity.boot
    }

    pub fn cluster(&self) -> ClusterId {
        self.membership.identity.cluster
    }

    /// The position of the last event with this id in a topic. It is known even for an OK event
    /// from before a restart, which the topic has forgotten. An ending that a change of
    /// the task has caused doesn't count.
    pub fn last_position(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<alert::Position> {
        self.events.states().position_of_rule(topic, id, rule)
    }

    /// True unless a member that is up lacks the [behaviour](rpc::TaskList::BEHAVIOUR) of this
    /// release.
    pub fn all_are_upgraded(&self) -> bool {
        self.events.all_are_upgraded()
    }

    /// The members that haven't announced the behaviour of this release. Those that are down count
    /// too, because they get all shared definitions when they return.
    pub fn older_members(&self) -> Vec<OlderMember> {
        let others = self.gossip.roster().live_members().filter(|(id, _)| **id != self.id);
        let older = others.filter_map(|(id, entry)| {
            let behaviour = self.events.behaviour_of(*id);
            let api = entry.addresses.api.clone();
            (behaviour < Some(rpc::TaskList::BEHAVIOUR))
                .then_some(OlderMember { api, is_certain: behaviour.is_some() })
        });
        older.collect()
    }

    /// The advertised RPC address.
    pub fn rpc_address(&self) -> &Str {
        &self.config.addresses.rpc
    }

    /// The cluster's generated key.
    pub fn key(&self) -> &Key {
        &self.membership.identity.key
    }

    /// True if this member was ever removed from a cluster.
    pub fn was_removed(&self) -> bool {
        self.membership.identity.epoch > 0
    }

    /// True if it has started from a backup, and has neither been confirmed nor been added to a
    /// cluster. It must have no effect on the outside, because the original may still run.
    pub fn is_unconfirmed(&self) -> bool {
        self.membership.identity.is_unconfirmed()
    }

    /// True if it was removed, and since then has neither been added nor been put to use by itself,
    /// or if it [is emptied](Self::is_emptied). Points that are meant for a cluster would be lost
    /// here.
    ///
    /// A removal drops all shared tasks, so any that it has now were defined on purpose. Tasks from
    /// a load directory prove nothing. Unless it `shares_definitions`, it cannot tell them apart.
    pub fn is_out_of_service(&self, shares_definitions: bool) -> bool {
        let has_left = self.was_removed() && self.state() == ClusterState::Uninitialized;
        let has_task = || {
            if shares_definitions {
                registers::has_task(self.registers.iter())
            } else {
                self.events.tasks().runs_own_task()
            }
        };
        let is_used = || self.readiness() != Readiness::Joining && has_task();
        self.membership.is_removed() || (has_left && !is_used()) || self.is_emptied()
    }

    /// True if it has started from a backup, and has not been added to a cluster since.
    pub fn is_restored(&self) -> bool {
        self.membership.identity.restored_from.is_some()
    }

    pub fn state(&self) -> ClusterState {
        self.membership.identity.state
    }

    /// True if others may join this member. False while it waits to join a cluster itself, and
    /// after a removal.
    pub fn has_cluster(&self) -> bool {
        self.state() == ClusterState::Initialized
            || !(self.readiness() == Readiness::Joining || self.was_removed())
    }

    pub fn readiness(&self) -> Readiness {
        self.membership.readiness()
    }

    pub fn last_write(&self) -> WriteNumber {
        self.gate.last_write()
    }

    /// The number of outputs that wait for a write.
    pub fn waiting(&self) -> usize {
        self.gate.held_count()
    }

    /// True if all writes are durable.
    pub fn is_settled(&self) -> bool {
        self.gate.is_settled()
    }

    pub fn topics(&self) -> impl Deref<Target = Topics> {
        self.events.states().topics()
    }

    /// Reads event states from other threads.
    pub fn topic_reader(&self) -> TopicReader {
        self.events.states().topic_reader()
    }

    /// Returns a compiled topic handler or inline handler.
    pub fn handler(&self, name: &HandlerName) -> Option<&Arc<Handler>> {
        self.events.handlers().get(name)
    }

    /// The compiled handlers of a topic, ordered by id.
    pub fn handlers_of(&self, topic: &str) -> impl Iterator<Item = &Arc<Handler>> {
        self.events.handlers().for_topic(topic)
    }

    /// The definitions of all topic handlers, ordered by topic and id.
    pub fn topic_handlers(&self) -> Vec<Arc<HandlerSpec>> {
        self.registers.handlers().filter_map(parse_handler).collect()
    }

    pub fn topic_handler(&self, topic: &str, id: &str) -> Option<Arc<HandlerSpec>> {
        parse_handler(self.registers.value(&RegisterKey::handler(topic, id))?)
    }

    /// The number of topic handlers.
    pub fn handler_count(&self) -> usize {
        self.registers.handlers().count()
    }

    /// The events that wait for their handlers on this member.
    pub fn pending(&self) -> impl Iterator<Item = PendingEvent> + '_ {
        self.events.dedup().waiting()
    }

    /// The pending events of a task, for a member that copies its state. Those of each queue are in
    /// order.
    pub fn waiting_offers(&self, task: &str) -> impl Iterator<Item = Offer> {
        let task_events =
            self.pending().filter(move |pending| *pending.event.body.data.task == *task);
        task_events.map(|PendingEvent { event, handler, worker, .. }| Offer {
            event,
            handler,
            is_sending: worker == Some(self.id),
        })
    }

    pub fn pending_count(&self) -> usize {
        self.events.dedup().waiting_count()
    }

    /// True if no other member comes after this one in the event's delivery order.
    pub fn is_last_in_order(&self, event: &Event) -> bool {
        self.events.order().order(event).last().is_none_or(|last| *last == self.id)
    }

    /// The number of queues with a known position.
    pub fn done_count(&self) -> usize {
        self.events.dedup().done_count()
    }

    /// The number of event ids with a known state.
    pub fn state_count(&self) -> usize {
        self.events.states().index().len()
    }

    /// The digests of the roster and of the shared tables.
    pub fn agreement(&self) -> (u128, rpc::Digests) {
        (self.gossip.roster().digest(), self.digests())
    }

    /// All silences, including expired ones, ordered by id.
    pub fn silences(&self) -> impl Iterator<Item = &notify::Silence> {
        self.events.order().silences.iter()
    }

    /// The silences, for finding those that match an alert.
    pub fn silence_index(&self) -> &notify::Silences {
        &self.events.order().silences
    }

    pub fn inhibition_rules(&self) -> &notify::InhibitionRules {
        &self.events.order().inhibition_rules
    }

    pub fn acknowledgements(&self) -> &notify::Acknowledgements {
        self.events.group_messages().acknowledgements()
    }

    /// See [`notify::Reporter::group_alerts`].
    pub fn group_alerts(&self, id: &str) -> Option<(Str, BTreeSet<Str>)> {
        self.events.group_messages().reporter().group_alerts(id)
    }

    /// Why a handler with `notify` has not reported the current level of the alert with this
    /// [key](alert::join_key) yet.
    pub fn wait_reason(&self, handler: &HandlerName, key: &Str) -> Option<notify::WaitReason> {
        self.events.wait_reason(handler, key)
    }

    /// The firing alerts that none of the handlers of their topic matched: the topic and
    /// the [key](alert::join_key) of each.
    pub fn unrouted_alerts(&self) -> impl Iterator<Item = &(Str, Str)> {
        self.events.unrouted_alerts()
    }

    /// The pairs of running tasks that have raised the same alert id for one receiver.
    pub fn shared_ids(&self) -> Vec<SharedId> {
        self.events.shared_ids()
    }

    /// True if this member comes first among the ready ones for a job that one member does for all.
    pub fn is_first_for(&self, job: &str) -> bool {
        self.events.order().first_ready(job) == Some(self.id)
    }

    pub fn roster(&self) -> &gossip::Roster {
        self.gossip.roster()
    }

    /// The other members, for calls that the daemon makes itself.
    pub fn others(&self) -> Vec<Callee> {
        let others = self.gossip.roster().live_members().filter(|(id, _)| **id != self.id);
        let callee = |(id, entry): (&MemberId, &gossip::Entry)| Callee {
            member: *id,
            address: entry.addresses.rpc.clone(),
            header: self.header(Some(*id)),
            is_up: self.is_up(*id),
        };
        others.map(callee).collect()
    }

    /// The alerts that are not OK and match, one for each of their topics, also if their task is
    /// stopped.
    pub fn firing_alerts(&self, matches: impl Fn(&CurrentAlert) -> bool) -> Vec<CurrentAlert> {
        self.events.states().firing_alerts(matches)
    }

    pub fn registers(&self) -> &Registers {
        &self.registers
    }

    /// The delivery counters of each handler.
    pub fn deliveries(&self) -> impl Iterator<Item = (&HandlerName, notify::DeliveryCounters)> {
        self.events.delivery_counters()
    }

    /// True if the task runs on that member, as far as this one knows.
    pub fn runs_on(&self, task: &str, member: MemberId) -> bool {
        self.events.order().task(member, task).is_some()
    }

    /// The API addresses of the members that are up and run the task, sorted.
    pub fn addresses_running(&self, task: &str) -> BTreeSet<Str> {
        let runs = self.events.order().instances(task);
        let members = runs.filter(|(_, run)| !run.progress.is_stopped).map(|(id, _)| id);
        let up = members.filter(|id| **id == self.id || self.is_up(**id));
        up.filter_map(|id| Some(self.roster().live(id)?.addresses.api.clone())).collect()
    }

    /// True if this is the member that writes the task's output points.
    pub fn writes_points_of(&self, task: &str) -> bool {
        self.readiness() != Readiness::Joining
            && self.events.order().writer_of(task).is_none_or(|writer| writer == self.id)
    }

    pub fn counters(&self) -> Counters {
        Counters {
            unremembered: self.events.states().topics().overflowed(),
            forgotten: self.events.states().forgotten(),
            events: self.events.counters().clone(),
            gossip: self.gossip.counters().clone(),
            dedup: self.events.dedup().counters().clone(),
            ..self.counters.clone()
        }
    }

    pub fn cluster_view(&self) -> ClusterView {
        let now = self.now.elapsed;
        let own = self.digests();
        let ready = self.membership.is_ready();
        let members = self.gossip.members().into_iter().map(|seen| {
            let is_me = seen.id == self.id;
            let peer = self.peers.get(&seen.id);
            let sync = peer.and_then(|peer| {
                let equal = peer.digests.is_some_and(|theirs| peer.sync.is_healthy(&own, &theirs));
                Some(PeerSync { ago: now.saturating_sub(peer.sync.ended?), equal })
            });
            let release = peer.and_then(|peer| peer.release.clone());
            MemberView {
                id: seen.id,
                addresses: seen.entry.addresses,
                roles: seen.entry.roles,
                location: seen.entry.location,
                status: seen.status,
                since: now.saturating_sub(seen.since),
                release: if is_me { Some(self.config.release.clone()) } else { release },
                ready: if is_me { ready } else { self.peer_is_ready(seen.id, seen.boot) },
                boot: if is_me { Some(self.boot()) } else { seen.boot },
                unheard: self.gossip.is_unheard(now, &seen.id),
                sync,
            }
        });
        ClusterView {
            state: self.state(),
            cluster: self.cluster(),
            member: self.id,
            release: self.config.release.clone(),
            ready: ready && !self.is_emptied(),
            now: self.now.wall,
            members: members.collect(),
            conflicts: self.registers.conflicts().take(MAX_CONFLICTS).collect(),
        }
    }

    /// Returns up to `limit` topics: first those with pending events, then the rest, each group
    /// ordered by name.
    pub fn topics_view(&self, limit: usize) -> Cut<TopicView> {
        let mut pending: BTreeMap<Str, usize> = BTreeMap::new();
        for waiting in self.pending() {
            *pending.entry(waiting.event.topic.clone()).or_default() += 1;
        }
        let topics = self.topics();
        let idle: BTreeSet<&Str> = topics.names().filter(|t| !pending.contains_key(*t)).collect();
        let total = pending.len() + idle.len();
        let view = |topic: &Str| {
            let mut owners = self.events.order().for_topic(topic);
            if self.config.redundancy > 0 {
                owners.truncate(self.config.redundancy);
            }
            TopicView {
                topic: topic.clone(),
                owners,
                pending: pending.get(topic).map_or(0, |n| *n),
            }
        };
        Cut { shown: pending.keys().chain(idle).take(limit).map(view).collect(), total }
    }

    /// Returns up to `limit` of the tasks that run on any member, ordered by id.
    pub fn tasks_view(&self, limit: usize) -> Cut<TaskView> {
        let order = self.events.order();
        let shown = order.task_ids().take(limit).map(|id| {
            let runs = order
                .instances(id)
                .map(|(id, task)| TaskRun { member: *id, ready: task.progress.is_ready() });
            TaskView { id: id.clone(), runs: runs.collect() }
        });
        Cut { shown: shown.collect(), total: order.task_ids().len() }
    }

    pub fn replication_view(&self) -> ReplicationView {
        let Counters { syncs, syncs_failed, conflicts, .. } = self.counters;
        let registers = self.registers.iter().len();
        let states = self.state_count();
        let done = self.done_count();
        let pending = self.pending_count();
        ReplicationView { registers, states, done, pending, syncs, syncs_failed, conflicts }
    }
}

fn parse_handler(json: &Str) -> Option<Arc<HandlerSpec>> {
    HandlerSpec::from_json(json.as_bytes()).ok().map(Arc::new)
}
