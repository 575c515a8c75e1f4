//! This member's knowledge about each other member: its queues, its digests, and if it is up and
//! ready.

use std::collections::BTreeMap;
use std::time::Duration;

use gossip::Status;
use model::{BootGeneration, MemberId, Str, Time};
use rand::seq::IndexedRandom as _;
use rpc::{Digests, Request, SharedTable};

use super::Member;
use super::calls::Purpose;
use super::dedup_frames::Outbox;
use super::sync::{Changes, SyncStatus};
use crate::events::Contact;
use crate::{Now, Slowness};

/// A peer counts as up for this long after responding to a call, even if gossip does not hear it.
/// UDP may be blocked.
const RESPONSE_TTL: Duration = Duration::from_secs(12);
/// Maximum number of silent peers pinged in one round.
const MAX_PINGS: usize = 8;
/// The gossip broadcast with which a member announces that it is ready.
pub(super) const READY: &[u8] = b"r";

#[derive(Debug, Default)]
pub(super) struct Peer {
    pub(super) outbox: Outbox,
    pub(super) changes: Changes,
    pub(super) sync: SyncStatus,
    /// True if its positions were pulled since either of the two members was last away.
    pub(super) positions_synced: bool,
    /// True if messages for the peer were dropped, until a sync tells it so. The peer may not have
    /// noticed that this member considered it down.
    pub(super) lacks_messages: bool,
    /// The version of its task list that this member has.
    pub(super) tasks_version: Option<(BootGeneration, u64)>,
    /// The digests it reported last.
    pub(super) digests: Option<Digests>,
    /// The boot generation in which it announced that it is ready.
    ready: Option<BootGeneration>,
    pub(super) release: Option<Str>,
    /// The time of its last response; `None` after a failed call.
    responded: Option<Duration>,
    /// The boot generation in which it refused a direct probe.
    pub(super) refused_probe: Option<BootGeneration>,
    /// The last reading of its wall clock, with the monotonic time of this member.
    clock: Option<Now>,
}

impl Peer {
    /// True if this member has no reason to think that it lacks any of the peer's reports.
    pub(super) fn is_in_contact(&self) -> bool {
        self.positions_synced && self.responded.is_some()
    }

    /// The time of the next frame or push.
    pub(super) fn due(&self) -> Option<Duration> {
        self.outbox.due().into_iter().chain(self.changes.due()).min()
    }
}

impl Member {
    /// The other members in the roster, ordered by id.
    pub(super) fn peer_ids(&self) -> Vec<MemberId> {
        self.gossip.roster().live_members().map(|(id, _)| *id).filter(|id| *id != self.id).collect()
    }

    /// True if gossip sees the member as alive.
    pub(super) fn is_active(&self, id: MemberId) -> bool {
        self.gossip.status(&id).is_some_and(Status::is_active)
    }

    /// True if gossip sees the member as alive, or it responds to calls.
    pub(super) fn is_up(&self, id: MemberId) -> bool {
        let responded = self.peers.get(&id).and_then(|peer| peer.responded);
        self.is_active(id)
            || self.events.order().slow.hears_late(id)
            || responded.is_some_and(|at| self.now.elapsed < at + RESPONSE_TTL)
    }

    /// True if there are other members, and none has synced with this one since either was away.
    /// Gossip proves nothing here, because its packets may have waited during a pause.
    pub fn is_out_of_touch(&self) -> bool {
        !self.peers.is_empty()
            && !self.peers.iter().any(|(id, peer)| peer.positions_synced && self.is_up(*id))
    }

    /// How well this member knows what the others have sent.
    pub(super) fn contact(&self) -> Contact {
        let is_reached = |(id, peer): &(&MemberId, &Peer)| {
            peer.is_in_contact() && self.is_up(**id) && !self.gossip.suspects(id)
        };
        let reached = 1 + self.peers.iter().filter(is_reached).count();
        let members = 1 + self.peers.len();
        if 2 * reached <= members {
            Contact::Minority
        } else if self.syncs.is_idle() {
            Contact::Current
        } else {
            Contact::Syncing
        }
    }

    pub(super) fn peer_is_ready(&self, id: MemberId, boot: Option<BootGeneration>) -> bool {
        boot.is_some() && self.peers.get(&id).is_some_and(|peer| peer.ready == boot)
    }

    /// Sends the frames and pushes that are due.
    pub(super) fn flush_peers(&mut self) {
        let is_due = |at: Option<Duration>| at.is_some_and(|at| at <= self.now.elapsed);
        let due = self.peers.iter().filter(|(_, peer)| is_due(peer.due()));
        let due =
            due.map(|(id, peer)| (*id, is_due(peer.changes.due()), is_due(peer.outbox.due())));
        for (id, is_push_due, is_frame_due) in due.collect::<Vec<_>>() {
            if is_push_due {
                self.send_push(id);
            }
            if is_frame_due {
                self.send_frame(id);
            }
        }
    }

    /// Keeps one peer for each other member in the roster.
    pub(super) fn update_peers(&mut self) {
        let ids = self.peer_ids();
        for (id, _) in self.peers.extract_if(.., |id, _| ids.binary_search(id).is_err()) {
            self.events.forget_tasks_of(id);
        }
        self.events.set_alone(ids.is_empty());
        if !ids.is_empty() {
            self.initialize();
        }
        for id in ids {
            self.peers.entry(id).or_default();
        }
        self.view_changed = true;
    }

    /// Passes on which members are up and ready, which decides the delivery order.
    pub(super) fn update_delivery_order(&mut self) {
        let mut members = BTreeMap::from([(self.id, self.membership.takes_part())]);
        for seen in self.gossip.members() {
            if seen.id != self.id && self.is_up(seen.id) && seen.status != Status::Leaving {
                members.insert(seen.id, self.peer_is_ready(seen.id, seen.boot));
            }
        }
        if self.events.set_members(members) {
            // The pending events may now go to another member.
            self.membership.extend_handover();
            if !self.peers.values().any(|peer| peer.positions_synced) {
                self.await_positions();
            }
        }
    }

    pub(super) fn set_slowness(&mut self, slowness: Slowness) {
        self.events.set_slowness(slowness);
        self.update_delivery_order();
        self.view_changed = true;
    }

    pub(super) fn note_response(&mut self, id: MemberId, responded: bool) {
        let was_up = self.is_up(id);
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.responded = responded.then_some(self.now.elapsed);
        }
        self.view_changed |= was_up != self.is_up(id);
    }

    pub(super) fn note_digests(&mut self, id: MemberId, digests: Digests) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        peer.digests = Some(digests);
        self.registers.note_peer_digest(id, digests.registers);
        if digests.ready {
            self.note_ready(id, digests.boot);
        }
    }

    pub(super) fn note_clock(&mut self, id: MemberId, wall: Time) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.clock = Some(Now { wall, ..self.now });
        }
    }

    /// The earliest time that the clock of any member shows, or `None` if there are other members
    /// and no reading of their clocks. Readings advance with the monotonic clock, so they stay
    /// right when this member's wall clock is set.
    pub(super) fn slowest_clock(&self) -> Option<Time> {
        if self.peers.is_empty() {
            return Some(self.now.wall);
        }
        let advanced = |reading: Now| {
            let age = self.now.elapsed.saturating_sub(reading.elapsed);
            reading.wall.plus(model::Duration(age.as_nanos() as i64))
        };
        let slowest_peer = self.peers.values().filter_map(|peer| peer.clock).map(advanced).min()?;
        Some(slowest_peer.min(self.now.wall))
    }

    pub(super) fn note_ready(&mut self, id: MemberId, boot: BootGeneration) {
        if let Some(peer) = self.peers.get_mut(&id) {
            self.view_changed |= peer.ready != Some(boot);
            peer.ready = Some(boot);
        }
    }

    /// Spreads that this member is ready, faster than gossip's next push/pull would.
    pub(super) fn broadcast_ready(&mut self) {
        // If gossip's queue of broadcasts is full, the digests carry the news.
        let _ = self.gossip.broadcast(READY);
    }

    /// A member came up or returned, so both sync whatever they missed.
    pub(super) fn peer_up(&mut self, id: MemberId) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.positions_synced = false;
        }
        self.push_row(id, SharedTable::Tasks, 0);
        self.queue_sync(id, true);
    }

    pub(super) fn peer_restarted(&mut self, id: MemberId) {
        // The old process may never respond, and the next frame and push would wait for it.
        self.calls
            .cancel(|to, why| to == Some(id) && matches!(why, Purpose::Frame | Purpose::Push));
        self.frame_ended(id, false);
        self.push_ended(id, false);
        if let Some(peer) = self.peers.get_mut(&id) {
            // A new process pulls all positions anyway.
            peer.lacks_messages = false;
        }
        self.peer_up(id);
    }

    pub(super) fn peer_down(&mut self, id: MemberId) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.digests = None;
            peer.positions_synced = false;
        }
        // Gossip may be wrong, and a peer that is still up would not know that it has missed
        // messages.
        if !self.is_up(id) {
            self.drop_messages(id);
        }
        self.ping(id);
    }

    /// Pings some of the members that gossip does not hear.
    pub(super) fn ping_silent(&mut self) {
        let mut silent = self.peer_ids();
        silent.retain(|id| !self.is_active(*id));
        if !silent.is_empty() {
            self.search_former_address();
            self.view_changed = true;
        }
        for id in silent.sample(&mut self.rng, MAX_PINGS) {
            self.ping(*id);
        }
    }

    /// Checks by RPC if a member is up, because calls may get through where UDP does not.
    pub(super) fn ping(&mut self, id: MemberId) {
        let request =
            Request::Sync { digests: self.digests(), pull_back: false, has_dropped: false };
        self.call(id, request, Purpose::Ping);
    }
}
