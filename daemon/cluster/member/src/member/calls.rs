//! Outgoing calls: tracks the purpose of each, and dispatches its result.

use std::collections::BTreeMap;

use model::{BootGeneration, MemberId, Str};
use rpc::{Answer, Header, Refusal, Reply, Request};

use super::Member;
use crate::input::{CallError, CallId, Unanswered};
use crate::output::Output;

pub(super) type CallResult = Result<Answer, CallError>;

/// The reason for a call or probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Sends de-duplication messages.
    Frame,
    /// Pushes changed rows.
    Push,
    /// Runs a step of a sync.
    Sync,
    /// Checks if a peer is reachable, and if it still has this member in its roster.
    Ping,
    /// Sends roster entries. If they are lost, gossip spreads them later.
    Roster,
    /// Runs a step of the current `member add`.
    Add,
    /// Drains the target of the current `member remove`.
    Drain,
    /// Notifies a member of its removal. `readd` is true if a user wants to add it again.
    NotifyRemoved { readd: bool },
    /// Announces that this member has removed itself.
    AnnounceRemoval,
    /// Checks if the process with this boot generation is gone.
    DirectProbe(BootGeneration),
}

/// The calls and probes in flight.
#[derive(Debug, Default)]
pub(super) struct Calls {
    /// The number of the latest [`CallId`].
    last: u64,
    open: BTreeMap<CallId, OpenCall>,
}

#[derive(Debug)]
struct OpenCall {
    /// `None` if only the address of the callee is known.
    to: Option<MemberId>,
    purpose: Purpose,
}

impl Calls {
    pub(super) fn open(&mut self, to: Option<MemberId>, purpose: Purpose) -> CallId {
        self.last += 1;
        self.open.insert(CallId(self.last), OpenCall { to, purpose });
        CallId(self.last)
    }

    pub(super) fn any(&self, matches: impl Fn(Option<MemberId>, Purpose) -> bool) -> bool {
        self.open.values().any(|call| matches(call.to, call.purpose))
    }

    /// Ignores the results of the matching calls.
    pub(super) fn cancel(&mut self, matches: impl Fn(Option<MemberId>, Purpose) -> bool) {
        self.open.retain(|_, call| !matches(call.to, call.purpose));
    }
}

impl Member {
    /// Calls a current or removed member. If its address is unknown, the call fails before this
    /// returns.
    pub(super) fn call(&mut self, to: MemberId, request: Request, purpose: Purpose) {
        if let Some(entry) = self.gossip.roster().get(&to) {
            self.call_address(entry.addresses.rpc.clone(), Some(to), request, purpose);
            return;
        }
        let id = self.calls.open(Some(to), purpose);
        self.call_ended(id, Err(CallError::Unreachable("it is not in the member list".into())));
    }

    /// Calls an address. With `member`, any other member at that address refuses the call.
    pub(super) fn call_address(
        &mut self,
        to: Str,
        member: Option<MemberId>,
        request: Request,
        purpose: Purpose,
    ) {
        self.counters.calls_out += 1;
        let id = self.calls.open(member, purpose);
        let header = self.header(member);
        let deadline = request.call().deadline();
        self.send(Output::Call { id, to, header, request: Box::new(request), deadline });
    }

    pub(super) fn header(&self, to: Option<MemberId>) -> Header {
        Header { from: self.id, boot: self.boot(), cluster: self.cluster(), to }
    }

    pub(super) fn call_ended(&mut self, id: CallId, result: CallResult) {
        let Some(OpenCall { to, purpose }) = self.calls.open.remove(&id) else { return };
        if let Some(member) = to
            && let Purpose::NotifyRemoved { readd } = purpose
        {
            self.removal_notified(member, readd, &result);
            return;
        }
        self.counters.calls_failed += u64::from(result.is_err());
        let succeeded = matches!(result, Ok(Ok(_)));
        let is_gone = match to {
            Some(peer) => self.note_result(peer, purpose, &result),
            None => false,
        };
        // A member that is being removed chooses another successor only when the peer is known to
        // be down.
        let gives_up = is_gone && !self.membership.is_handing_over();
        match (purpose, to) {
            (Purpose::Frame, Some(peer)) if gives_up || !self.is_up(peer) => {
                self.drop_messages(peer);
            }
            (Purpose::Frame, Some(peer)) => self.frame_ended(peer, succeeded),
            (Purpose::Push, Some(peer)) => self.push_ended(peer, succeeded),
            (Purpose::Sync, _) => self.sync_step_ended(result),
            (Purpose::Ping, Some(peer)) => {
                if let Ok(Ok(Reply::Digests(digests))) = result {
                    self.sync_if_different(peer, digests);
                }
            }
            (Purpose::Add, _) => self.add_call_ended(result),
            (Purpose::Drain, Some(target)) => self.set_tombstone(target, succeeded),
            (Purpose::AnnounceRemoval, _) => self.removal_announced(succeeded),
            _ => {}
        }
    }

    /// Learns from a result whether the peer is up. Returns true if it is certainly not at that
    /// address.
    fn note_result(&mut self, peer: MemberId, purpose: Purpose, result: &CallResult) -> bool {
        use Refusal::{OtherCluster, OtherMember, Unauthenticated, Version};
        let refusal = result.as_ref().ok().and_then(|answer| answer.as_ref().err());
        if let Some(refusal) = refusal {
            self.handle_refusal(peer, purpose, refusal);
        }
        let is_foreign = matches!(
            refusal,
            Some(OtherCluster { .. } | OtherMember { .. } | Unauthenticated | Version { .. })
        );
        self.note_response(peer, result.is_ok() && !is_foreign);
        let is_unreachable = matches!(result, Err(CallError::Unreachable(_)));
        if is_unreachable {
            self.direct_probe(peer);
        }
        // Between members that are short of CPU, a handshake can time out.
        is_foreign || (is_unreachable && !self.events.order().slow.hears_late(peer))
    }

    pub(super) fn probe_ended(&mut self, id: CallId, result: Result<(), Unanswered>) {
        let Some(OpenCall { to, purpose }) = self.calls.open.remove(&id) else { return };
        if purpose == Purpose::Add {
            self.add_probe_ended(result.map_err(Unanswered::why));
        } else if let Purpose::DirectProbe(boot) = purpose
            && let Some(peer) = to
            && let Err(why) = result
        {
            self.direct_probe_failed(peer, boot, &why);
        }
    }
}
