//! When this member last compared writes with others, and so up to which time its tasks may go on.
//!
//! A member that has no network gets neither points nor word that others got some. So its tasks only go on while some
//! other member answers, or after it has become clear that none does. Then the member is *cut off*.

use std::collections::BTreeMap;
use std::time::Duration;

use model::MemberId;
use rpc::{CompareRequest, LogPosition};

/// Call [`crate::WriteLog::tick`] at this interval.
pub const COMPARE_INTERVAL: Duration = Duration::from_millis(250);
/// A comparison is good for this long. A process that does not run for longer has stalled.
const VALID: Duration = Duration::from_secs(1);
/// A member is cut off after its comparisons have failed for this long, or at once if all others are down.
const CUT_OFF_AFTER: Duration = Duration::from_secs(3);
/// When its network returns, a member reaches all others within this time after the first.
const RECONNECT_TIME: Duration = Duration::from_secs(3);
/// A member goes on comparing for this long after its last write, because the next one may be the one it misses.
const AFTER_WRITE: Duration = Duration::from_mins(1);
/// It compares for this long after it was asked to.
const ON_REQUEST: Duration = Duration::from_secs(2);

/// Another member of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    pub id: MemberId,
    pub is_up: bool,
}

/// Says if a delivery may go on.
///
/// The network of a member that is cut off may return at any moment, and its pending alerts may be false. So the member
/// sends one only if the others still do not answer. Once it has reached a receiver in that way, it evidently has a
/// network, and only its retries wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clearance {
    Send,
    /// Ask again after the next comparison.
    Wait,
    /// Another member has answered, so the attempt fails.
    Abort,
}

#[derive(Debug, Default)]
struct PeerContact {
    is_up: bool,
    /// How far this member has read the peer's log.
    read: Option<LogPosition>,
    /// The start of the comparison that is in progress.
    open: Option<Duration>,
    /// The start of the last comparison, if it failed.
    failed: Option<Duration>,
    /// The end of the last comparison that succeeded, or of a stall right after it.
    answered: Option<Duration>,
}

impl PeerContact {
    fn answers(&self, now: Duration) -> bool {
        self.failed.is_none() && self.answered.is_some_and(|at| now <= at + VALID)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CutOff {
    MayBeOffline,
    /// The member has reached a receiver, and still none of the others.
    HasNetwork,
}

#[derive(Debug, Default)]
pub(crate) struct Contact {
    peers: BTreeMap<MemberId, PeerContact>,
    /// The last time at which the process was known to run.
    running: Duration,
    /// Until then, this member asks the others to compare, too.
    writing_until: Duration,
    requested_until: Duration,
    /// The start of the latest comparison that succeeded. While there is nothing to compare, the last tick.
    compared: Duration,
    /// Whatever arrives from then on waits for a comparison that begins later.
    held_from: Duration,
    cut_off: Option<CutOff>,
    /// The last time at which a peer answered that this member was removed.
    refused: Option<Duration>,
    /// The end of the last stall.
    pub(crate) stalled: Option<Duration>,
    /// The last time at which the member ceased to be cut off.
    pub(crate) reconnected: Option<Duration>,
    /// The same, unless it was its only peer that was away, for a restart.
    pub(crate) returned: Option<Duration>,
}

impl Contact {
    pub(crate) fn set_peers(&mut self, now: Duration, peers: &[Peer]) {
        if self.peers.is_empty() {
            self.running = now;
            self.compared = now;
        }
        self.peers.retain(|id, _| peers.iter().any(|peer| peer.id == *id));
        for peer in peers {
            self.peers.entry(peer.id).or_default().is_up = peer.is_up;
        }
        if self.peers.is_empty() {
            self.cut_off = None;
        }
    }

    pub(crate) fn has_peers(&self) -> bool {
        !self.peers.is_empty()
    }

    pub(crate) fn note_write(&mut self, now: Duration) {
        self.writing_until = now + AFTER_WRITE;
    }

    pub(crate) fn hold_from(&mut self, now: Duration) {
        if self.held_from <= self.compared {
            self.held_from = now;
        }
    }

    pub(crate) fn request(&mut self, now: Duration) {
        self.requested_until = now + ON_REQUEST;
    }

    pub(crate) fn note_running(&mut self, now: Duration) {
        if now > self.running + VALID && self.has_peers() {
            self.stalled = Some(now);
            for peer in self.peers.values_mut() {
                peer.answered = peer.answers(self.running).then_some(now);
                peer.failed = None;
            }
        }
        self.running = self.running.max(now);
    }

    pub(crate) fn tick(&mut self, now: Duration) -> Vec<(MemberId, CompareRequest)> {
        self.note_running(now);
        let is_writing = now < self.writing_until;
        let is_wanted = is_writing || now < self.requested_until;
        if !is_wanted && self.is_any_up() && self.is_in_contact() {
            self.compared = now;
            return Vec::new();
        }
        let idle = self.peers.iter_mut().filter(|(_, peer)| peer.open.is_none());
        let begin = |(id, peer): (&MemberId, &mut PeerContact)| {
            peer.open = Some(now);
            (*id, CompareRequest { after: peer.read, is_writing })
        };
        idle.map(begin).collect()
    }

    fn is_any_up(&self) -> bool {
        self.peers.values().any(|peer| peer.is_up)
    }

    /// The peers that answer comparisons. Gossip may take longer to find that they are up. A stall of this member does
    /// not count against them.
    pub(crate) fn answering(&self) -> Vec<MemberId> {
        let answering = self.peers.iter().filter(|(_, peer)| peer.answers(self.running));
        answering.map(|(id, _)| *id).collect()
    }

    /// True if this member has just ceased to be cut off, and some peers have yet to answer.
    pub(crate) fn is_reconnecting(&self, now: Duration) -> bool {
        self.returned.is_some_and(|at| now < at + RECONNECT_TIME)
            && self.peers.values().any(|peer| peer.failed.is_some())
    }

    fn is_in_contact(&self) -> bool {
        self.peers.values().any(|peer| peer.failed.is_none())
    }

    /// Ends the comparison with a peer. Returns its start, unless a stall of this member has spoilt it.
    pub(crate) fn end_comparison(&mut self, now: Duration, id: MemberId) -> Option<Duration> {
        let began = self.peers.get_mut(&id)?.open.take()?;
        (now <= self.running + VALID && self.stalled <= Some(began)).then_some(began)
    }

    pub(crate) fn succeeded(&mut self, now: Duration, id: MemberId, began: Duration, log: u64) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        peer.failed = None;
        peer.answered = Some(now);
        self.compared = self.compared.max(began);
        if self.cut_off.take().is_none() {
            return;
        }
        self.reconnected = Some(now);
        let has_restarted = peer.read.is_some_and(|read| read.log != log);
        if !has_restarted || self.peers.len() > 1 {
            self.returned = Some(now);
        }
    }

    pub(crate) fn failed(&mut self, now: Duration, id: MemberId, began: Duration) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.failed = Some(began);
        }
        let tried_since = self.compared.max(self.stalled.unwrap_or_default());
        if !self.is_in_contact() && (!self.is_any_up() || tried_since + CUT_OFF_AFTER <= now) {
            self.cut_off.get_or_insert(CutOff::MayBeOffline);
        }
    }

    pub(crate) fn refused(&mut self, now: Duration) {
        self.refused = Some(now);
    }

    /// How far this member has read a peer's log.
    pub(crate) fn read(&self, id: MemberId) -> Option<LogPosition> {
        self.peers.get(&id)?.read
    }

    pub(crate) fn set_read(&mut self, id: MemberId, read: LogPosition) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.read = Some(read);
        }
    }

    pub(crate) fn is_silent(&self, id: MemberId) -> bool {
        self.peers.get(&id).is_some_and(|peer| peer.failed.is_some())
    }

    pub(crate) fn is_cut_off(&self) -> bool {
        self.cut_off.is_some()
    }

    pub(crate) fn may_be_offline(&self) -> bool {
        self.cut_off == Some(CutOff::MayBeOffline)
    }

    /// Clears a delivery that began at `began` if the others did not answer after `ready`.
    pub(crate) fn clear(&self, began: Duration, ready: Duration) -> Clearance {
        let is_refused = self.is_cut_off() && self.refused > Some(began);
        if self.reconnected > Some(began) || is_refused {
            Clearance::Abort
        } else if self.is_cut_off() && self.cleared_until() <= ready {
            Clearance::Wait
        } else {
            Clearance::Send
        }
    }

    pub(crate) fn clear_connection(&mut self, began: Duration, connected: Duration) -> Clearance {
        let ready = if self.may_be_offline() { connected } else { Duration::ZERO };
        let clearance = self.clear(began, ready);
        if clearance == Clearance::Send && self.is_cut_off() {
            self.cut_off = Some(CutOff::HasNetwork);
        }
        clearance
    }

    /// Tasks may handle the points and timeouts from before this time.
    pub(crate) fn cleared_until(&self) -> Duration {
        if !self.has_peers() {
            return Duration::MAX;
        }
        // The network may return at any moment, so only what came before the last failed comparisons is clear.
        let tried = self.peers.values().map(|peer| peer.failed).min().flatten();
        let mut valid_until = self.compared + VALID;
        if self.compared < self.held_from {
            valid_until = valid_until.min(self.held_from);
        }
        valid_until.max(tried.filter(|_| self.is_cut_off()).unwrap_or_default())
    }
}
