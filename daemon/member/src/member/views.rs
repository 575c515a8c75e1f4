//! What a member tells of itself; nothing here changes anything.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Event, Handler, HandlerName, Topics};
use dedup::Cluster as _;
use gossip::Key;
use model::{BootGeneration, ClusterId, MemberId, Str, Time};
use rpc::ClusterState;

use super::Member;
use crate::counters::Counters;
use crate::persist::WriteNumber;
use crate::specs::MAX_CONFLICTS;
use crate::view::{
    Callee, ClusterView, Cut, MemberView, PeerSync, Readiness, ReplicationView, TopicView,
};

impl Member {
    /// This member's id.
    pub fn id(&self) -> MemberId {
        self.id
    }

    /// The boot generation of this start.
    pub fn boot(&self) -> BootGeneration {
        self.membership.own().boot
    }

    /// The cluster it is in.
    pub fn cluster(&self) -> ClusterId {
        self.membership.own().cluster
    }

    /// Where others reach its RPC port.
    pub fn rpc_address(&self) -> &Str {
        &self.config.addresses.rpc
    }

    /// The cluster's own key.
    pub fn key(&self) -> &Key {
        &self.membership.own().key
    }

    /// Whether it was removed from a cluster at any time.
    pub fn was_removed(&self) -> bool {
        self.membership.own().epoch > 0
    }

    /// Whether that is a cluster that `member add` made.
    pub fn state(&self) -> ClusterState {
        self.membership.own().state
    }

    /// Whether others may join it: it does not wait to join others itself, and was not removed from them.
    pub fn has_cluster(&self) -> bool {
        self.state() == ClusterState::Initialized
            || !(self.readiness() == Readiness::Joining || self.was_removed())
    }

    /// Whether it takes its full part.
    pub fn readiness(&self) -> Readiness {
        self.membership.readiness()
    }

    /// The last write so far: an answer that must not run ahead of the disk waits for it, see
    /// [`crate::Command::Barrier`].
    pub fn last_write(&self) -> WriteNumber {
        self.gate.last()
    }

    /// Outputs that wait for a write.
    pub fn waiting(&self) -> usize {
        self.gate.held()
    }

    /// True when all that was written is durable.
    pub fn is_settled(&self) -> bool {
        self.gate.is_settled()
    }

    /// Topics with their event states.
    pub fn topics(&self) -> &Topics {
        &self.events.topics
    }

    /// A compiled handler, replicated or of a script.
    pub fn handler(&self, name: &HandlerName) -> Option<&Arc<Handler>> {
        self.events.handlers.get(name)
    }

    /// The handlers of a topic, replicated or of a script: those that send something out, then the others.
    pub fn handlers_of(&self, topic: &str) -> impl Iterator<Item = &Arc<Handler>> {
        self.events.handlers.of_topic(topic)
    }

    /// Events that wait here for their handlers.
    pub fn pending(&self) -> impl Iterator<Item = dedup::Status> + '_ {
        self.events.dedup.waiting()
    }

    /// How many there are.
    pub fn pending_count(&self) -> usize {
        self.events.dedup.waiting_count()
    }

    /// Whether no other member is to try after this one to hand an event over.
    pub fn is_last_in_line(&self, event: &Event) -> bool {
        self.events.lines.line(event).last().is_none_or(|last| *last == self.id)
    }

    /// Queues (event ids by handler) of which it is known how far they are done.
    pub fn done_count(&self) -> usize {
        self.events.dedup.done_count()
    }

    /// Event ids whose state is known.
    pub fn state_count(&self) -> usize {
        self.events.states.len()
    }

    /// Number of topic handlers.
    pub fn handler_count(&self) -> usize {
        self.specs.handlers().count()
    }

    /// Digests of everything replicated; equal on members that agree.
    pub fn agreement(&self) -> (u128, rpc::Digests) {
        (self.gossip.roster().digest(), self.digests())
    }

    /// The silences, by id; those that are over among them.
    pub fn silences(&self) -> impl Iterator<Item = &alert::Silence> {
        self.events.lines.silences.iter()
    }

    /// Until when no handler gets an event.
    pub fn silenced_until(&self, event: &Event) -> Option<Time> {
        self.events.lines.silenced_until(event)
    }

    /// The roster.
    pub fn roster(&self) -> &gossip::Roster {
        self.gossip.roster()
    }

    /// The other members, for calls that do not concern the machine.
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

    /// The replicated map of handlers, topic deletions, and shared tasks and templates.
    pub fn specs(&self) -> &crate::specs::Specs {
        &self.specs
    }

    /// Pending events and what became of others, per handler.
    pub fn deliveries(&self) -> impl Iterator<Item = (&HandlerName, alert::DeliveryCounters)> {
        self.events.delivery.counters()
    }

    /// What was counted since the start.
    pub fn counters(&self) -> Counters {
        Counters {
            unremembered: self.events.topics.overflowed(),
            forgotten: self.events.topics.forgotten() + self.events.states.forgotten(),
            events: self.events.counters.clone(),
            gossip: self.gossip.counters().clone(),
            dedup: self.events.dedup.counters().clone(),
            ..self.counters.clone()
        }
    }

    /// What `GET /kapacitor/v1/cluster` shows.
    pub fn cluster_view(&self) -> ClusterView {
        let now = self.now.elapsed;
        let own = self.digests();
        let members = self.gossip.members().into_iter().map(|seen| {
            let me = seen.id == self.id;
            let peer = self.peers.get(&seen.id);
            let boot = if me { Some(self.boot()) } else { seen.boot };
            let sync = peer.and_then(|peer| {
                let equal = peer.is_equal(&own);
                Some(PeerSync { ago: now.saturating_sub(peer.synced?), equal })
            });
            MemberView {
                id: seen.id,
                addresses: seen.entry.addresses,
                roles: seen.entry.roles,
                status: seen.status,
                since: now.saturating_sub(seen.since),
                release: if me {
                    Some(self.config.release.clone())
                } else {
                    peer.and_then(|peer| peer.release.clone())
                },
                ready: if me {
                    self.membership.is_ready()
                } else {
                    self.peer_is_ready(seen.id, boot)
                },
                boot,
                unheard: self.gossip.is_unheard(now, &seen.id),
                sync,
            }
        });
        ClusterView {
            state: self.state(),
            cluster: self.cluster(),
            member: self.id,
            release: self.config.release.clone(),
            ready: self.membership.is_ready(),
            now: self.now.wall,
            members: members.collect(),
            conflicts: self.specs.conflicts().take(MAX_CONFLICTS).collect(),
        }
    }

    /// Topics with their owners: those with pending events first, then by name; at most `limit`.
    pub fn topics_view(&self, limit: usize) -> Cut<TopicView> {
        let mut pending: BTreeMap<Str, usize> = BTreeMap::new();
        for waiting in self.events.dedup.waiting() {
            *pending.entry(waiting.event.topic.clone()).or_default() += 1;
        }
        let mut names: BTreeSet<&str> = pending.keys().map(|topic| &**topic).collect();
        names.extend(self.events.topics.names().map(|topic| &**topic));
        let total = names.len();
        let waits = |topic: &str| pending.get(topic).copied().unwrap_or_default();
        let (busy, idle): (Vec<&str>, Vec<&str>) =
            names.into_iter().partition(|topic| waits(topic) > 0);
        let most = if self.config.redundancy == 0 { usize::MAX } else { self.config.redundancy };
        let view = |topic: &str| {
            let mut owners = self.events.lines.of_topic(topic);
            owners.truncate(most);
            TopicView { topic: topic.into(), owners, pending: waits(topic) }
        };
        Cut { shown: busy.into_iter().chain(idle).take(limit).map(view).collect(), total }
    }

    /// How what is replicated stands here.
    pub fn replication_view(&self) -> ReplicationView {
        ReplicationView {
            specs: self.specs.entries(),
            states: self.events.states.len(),
            done: self.events.dedup.done_count(),
            pending: self.events.dedup.waiting_count(),
            syncs: self.counters.syncs,
            syncs_failed: self.counters.syncs_failed,
            conflicts: self.counters.conflicts,
        }
    }
}
