//! Incoming calls and packets: authorization and dispatch.

use std::net::SocketAddr;

use rpc::{Answer, ClusterState, Frame, Header, HelloReply, Refusal, Reply, Request};

use super::Member;
use crate::input::InboundId;
use crate::output::Output;

impl Member {
    pub(super) fn handle_datagram(&mut self, from: SocketAddr, bytes: &[u8]) {
        let undecrypted = self.gossip.counters().dropped_key;
        self.gossip.handle_datagram(self.now.elapsed, from, bytes);
        if self.gossip.counters().dropped_key > undecrypted {
            self.membership.stray_traffic.gossip = Some(self.now.elapsed);
        }
    }

    pub(super) fn handle_request(&mut self, id: InboundId, header: &Header, request: Request) {
        // Members ping a silent peer with this call. Some others also go to a removed member.
        if matches!(request, Request::Sync { .. }) && header.to.is_some_and(|to| to != self.id) {
            self.membership.stray_traffic.call = Some(self.now.elapsed);
        }

        // These responses promise nothing about the disk. The sender of a frame keeps its events
        // until they are done.
        let is_immediate = match &request {
            Request::Frame(frame) => !frame.is_handover,
            // A slow disk must not delay the next push. A sync restores states and tasks after a
            // crash.
            Request::Push(rows) => rows.registers.is_empty(),
            // A disk that hangs must not look like a closed port.
            Request::Hello => self.gate.has_started(),
            Request::Write(_) | Request::Ask(_) | Request::State(_) | Request::Compare(_) => true,
            _ => false,
        };
        let answer = match self.authorize(header, &request) {
            Ok(()) => self.serve(id, header, request),
            Err(refusal) => Some(Err(refusal)),
        };
        let is_refused = matches!(answer, Some(Err(_)));
        self.counters.calls_in += u64::from(!is_refused);
        self.counters.calls_refused += u64::from(is_refused);
        match answer {
            Some(answer) if is_immediate => self.outputs.push_back(Output::Answer { id, answer }),
            Some(answer) => self.after_writes(Output::Answer { id, answer }),
            None => {}
        }
    }

    /// Applies the checks listed under "Authorization" in RPC.md, in that order.
    fn authorize(&self, header: &Header, request: &Request) -> Result<(), Refusal> {
        use Request::{AddMe, Drain, Hello, Join, Roster, TakeKey};

        // The caller means a member that used to have this address.
        if header.to.is_some_and(|to| to != self.id) {
            return Err(Refusal::OtherMember { id: self.id });
        }

        // The responses to these calls confirm changes that must be on the disk first.
        if let Some(why) = &self.disk_error
            && matches!(request, Join(_) | TakeKey(_) | Roster(_) | Drain)
        {
            return Err(Refusal::Disk(why.as_str().into()));
        }

        // These calls are part of joining, so the two members need not be in one cluster yet.
        if matches!(request, Hello | Join(_) | AddMe(_) | TakeKey(_)) {
            return Ok(());
        }
        if header.cluster != self.cluster() {
            return Err(Refusal::OtherCluster { cluster: self.cluster() });
        }

        let tombstone = self.gossip.roster().removed(&header.from);
        let is_allowed = match request {
            _ if self.gossip.roster().live(&header.from).is_some() => true,
            // The caller was added, or added again, and this member has not heard about it yet.
            Roster(entries) => entries.iter().any(|(id, entry)| {
                *id == header.from && !entry.removed && entry.epoch > tombstone.unwrap_or(0)
            }),
            // A removed member may still hand over its pending events.
            Request::Frame(Frame { is_handover, .. }) => *is_handover && tombstone.is_some(),
            _ => false,
        };

        // A removed caller learns of its removal from this refusal.
        match tombstone {
            _ if is_allowed => Ok(()),
            Some(epoch) => Err(Refusal::Removed { epoch }),
            None => Err(Refusal::UnknownCaller),
        }
    }

    /// Returns `None` if the response follows later.
    fn serve(&mut self, id: InboundId, header: &Header, request: Request) -> Option<Answer> {
        let from = header.from;
        Some(match request {
            Request::Hello => Ok(Reply::Hello(Box::new(self.hello()))),
            Request::Join(join) => self.serve_join(*join),
            Request::TakeKey(key) => self.serve_key(key),
            Request::Roster(entries) => self.serve_roster(header, entries),
            Request::Drain => return self.serve_drain(id),
            Request::Frame(frame) => {
                for message in frame.messages {
                    self.handle_message(from, message);
                }
                Ok(Reply::Ok)
            }
            Request::Sync { digests, pull_back, has_dropped } => {
                if has_dropped && let Some(peer) = self.peers.get_mut(&from) {
                    peer.positions_synced = false;
                }
                Ok(self.serve_sync(from, digests, pull_back || has_dropped))
            }
            Request::Pull(pull) => Ok(Reply::Page(Box::new(self.serve_pull(from, &pull)))),
            Request::Push(rows) => {
                self.merge_rows(from, *rows);
                Ok(Reply::Ok)
            }
            // The daemon serves these once the caller is authorized.
            Request::AddMe(_)
            | Request::Write(_)
            | Request::Ask(_)
            | Request::State(_)
            | Request::Compare(_) => Ok(Reply::Ok),
        })
    }

    fn hello(&self) -> HelloReply {
        let hello = gossip::Hello {
            member: self.id,
            boot: self.boot(),
            cluster: self.cluster(),
            initialized: self.state() == ClusterState::Initialized,
            addresses: self.config.addresses.clone(),
            roles: self.config.roles.clone(),
            protocols: model::wire::PROTOCOLS,
            location: self.config.location.clone(),
        };
        let epoch = self.membership.identity.epoch.max(self.own_epoch());
        HelloReply { hello, release: self.config.release.clone(), epoch }
    }
}
