//! Push/pull over TCP: exchanges liveness, the roster and the member's digests in both directions.
//!
//! The request carries a digest of the roster. If it differs, the reply carries the whole roster.
//! If the digests still differ after merging that, a second request pushes the whole roster.

use std::net::SocketAddr;
use std::time::Duration;

use foca::{Member, State};
use model::MemberId;
use model::wire::encode;

use super::inbound::NOTICE_INTERVAL;
use super::wire::{Notice, PushPull};
use super::{DIGESTS_LIMIT, Gossip, SYNC_LIMIT};
use crate::identity::Identity;
use crate::output::Output;
use crate::packet::{PacketKind, Refusal};
use crate::roster::Entry;

impl Gossip {
    /// Returns the reply to a push/pull request, or `None` if the stream should just be closed.
    /// Request and reply are at most [`SYNC_LIMIT`] bytes long.
    pub fn handle_sync(
        &mut self,
        now: Duration,
        from: SocketAddr,
        bytes: &[u8],
    ) -> Option<Vec<u8>> {
        match self.read_request(now, from, bytes) {
            Ok(reply) => Some(reply),
            Err(refusal) => {
                self.refuse(now, from, refusal);
                None
            }
        }
    }

    fn read_request(
        &mut self,
        now: Duration,
        from: SocketAddr,
        bytes: &[u8],
    ) -> Result<Vec<u8>, Refusal> {
        let packet = self.open(bytes, SYNC_LIMIT, &[PacketKind::SyncRequest])?;
        let sender = packet.sender;
        let is_stranger = match self.check_sender(&packet) {
            Ok(()) => false,
            Err(Refusal::UnknownSender) => true,
            Err(refusal) => {
                let notice = Notice::for_refusal(refusal).ok_or(refusal)?;
                self.refuse(now, from, refusal);
                return Ok(self.envelope.wrap(PacketKind::Notice, &encode(&(sender, notice))));
            }
        };
        let PushPull { roster_digest, entries, members, digests } = self.body(&packet)?;
        // A sender that is not in the roster must introduce itself with its entry.
        if is_stranger && !entries.iter().any(|(id, entry)| *id == sender && !entry.removed) {
            return Err(Refusal::UnknownSender);
        }
        self.merge_roster(now, entries);
        if is_stranger {
            self.check_sender(&packet)?;
        }
        let differs = roster_digest != self.roster.digest();
        let reply = self.push_pull(sender, if differs { self.roster.to_records() } else { vec![] });
        let reply = self.envelope.wrap(PacketKind::SyncReply, &reply);
        self.apply_peer_state(now, sender, members, digests);
        Ok(reply)
    }

    /// Reads the reply to an [`Output::Sync`].
    pub fn handle_sync_reply(&mut self, now: Duration, from: SocketAddr, bytes: &[u8]) {
        if let Err(refusal) = self.read_reply(now, bytes) {
            self.refuse(now, from, refusal);
        }
    }

    fn read_reply(&mut self, now: Duration, bytes: &[u8]) -> Result<(), Refusal> {
        let packet = self.open(bytes, SYNC_LIMIT, &[PacketKind::SyncReply, PacketKind::Notice])?;
        if packet.kind == PacketKind::Notice {
            return self.read_notice(now, &packet);
        }
        self.check_sender(&packet)?;
        let PushPull { roster_digest, entries, members, digests } = self.body(&packet)?;
        self.merge_roster(now, entries);
        self.apply_peer_state(now, packet.sender, members, digests);
        if roster_digest != self.roster.digest() {
            self.sync_roster(now, packet.sender);
        }
        Ok(())
    }

    /// Reports that an [`Output::Sync`] got no reply.
    pub fn handle_sync_failed(&mut self) {
        self.counters.syncs_failed += 1;
    }

    /// Starts an unscheduled push/pull with the whole roster. The rate limit also ends the exchange
    /// between two rosters that cannot become equal because one of them is full.
    pub(super) fn sync_roster(&mut self, now: Duration, with: MemberId) {
        if self.synced.get(&with).is_none_or(|at| now >= *at + NOTICE_INTERVAL) {
            self.synced.insert(with, now);
            self.request_sync(with, self.roster.to_records());
        }
    }

    pub(super) fn request_sync(&mut self, to: MemberId, entries: Vec<(MemberId, Entry)>) {
        if let Some(destination) = self.destination(&to) {
            self.send(destination, PacketKind::SyncRequest, &self.push_pull(to, entries));
        }
    }

    /// Encodes the body of a request or a reply.
    fn push_pull(&self, to: MemberId, entries: Vec<(MemberId, Entry)>) -> Vec<u8> {
        let others = self.detector.iter_membership_state().cloned();
        let mut members: Vec<_> =
            others.filter(|member| member.id().id != self.config.member).collect();
        members.push(Member::alive(*self.detector.identity()));
        members.sort_by_key(|member| *member.id());
        let roster_digest = self.roster.digest();
        let digests = self.digests.clone();
        encode(&(to, PushPull { roster_digest, entries, members, digests }))
    }

    fn apply_peer_state(
        &mut self,
        now: Duration,
        peer: MemberId,
        members: Vec<Member<Identity>>,
        digests: Vec<u8>,
    ) {
        let own = members.iter().map(Member::id).filter(|own| own.id == self.config.member);
        self.adopt_boot_above(own.map(|own| own.boot).max().unwrap_or_default());
        let updates: Vec<_> =
            members.into_iter().filter_map(|member| self.local_update(member)).collect();
        self.detect(now, |detector, effects| {
            detector.apply_many(updates.into_iter(), true, effects)
        });
        self.retune();
        if !self.is_active(&peer) {
            // The peer is running, so one side wrongly has the other as down. After an announce,
            // that member renews its identity.
            self.announce(now, peer);
        }
        if digests.len() > DIGESTS_LIMIT {
            self.counters.dropped_too_long += 1;
        } else if !digests.is_empty() {
            self.outputs.push_back(Output::Digests { from: peer, bytes: digests });
        }
    }

    /// Turns a peer's view of a member into an update for the local detector. A push/pull never
    /// declares a member down: one that is down there and active here becomes a suspect, so it can
    /// refute. If the peer has this member as down, the detector renews its identity.
    fn local_update(&self, member: Member<Identity>) -> Option<Member<Identity>> {
        let identity = *member.id();
        if identity.id == self.config.member {
            return (identity == *self.detector.identity()).then_some(member);
        }
        self.roster.live(&identity.id)?;
        if member.state() != State::Down {
            return Some(member);
        }
        let suspect = Member::new(identity, member.incarnation(), State::Suspect);
        self.is_active(&identity.id).then_some(suspect)
    }
}
