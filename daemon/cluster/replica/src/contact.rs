//! When this member last compared writes with others, and so up to which time its tasks may go on.
//!
//! A member that has no network gets neither points nor word that others got some. So its tasks
//! only go on while some other member answers, or after it has become clear that none does. Then
//! the member is *cut off*.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use member::{Callee, Slowness, StallDetector};
use model::MemberId;
use rpc::{Call, CompareRequest, LogPage, LogPosition};

use crate::Instant;
use crate::timing::{ARRIVAL_TIME, CALM, COMPARE_INTERVAL, GRACE, MAX_WAIT, NO_ANSWER, RETENTION};

/// This many late ticks mean that the member is short of CPU, and was not just paused.
const SLOW_TICKS: u32 = 3;

/// Says if a delivery may go on.
///
/// The network of a member that is cut off may return at any moment, and its pending alerts may be
/// false. So the member sends one only if the others still do not answer. Once it has reached a
/// receiver in that way, it evidently has a network, and only its retries wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clearance {
    Send,
    /// Ask again after the next comparison.
    Wait,
    /// Another member has answered, so the attempt fails.
    Abort,
}

#[derive(Debug)]
struct PeerContact {
    callee: Callee,
    is_slow: bool,
    /// True if the peer could use all of its InfluxDBs when it made its last page.
    has_influxdb: bool,
    /// How far this member has read the peer's log.
    read: Option<LogPosition>,
    /// The start of the comparison that is in progress.
    open: Option<Instant>,
    /// The start of the last comparison, if it failed.
    failed: Option<Instant>,
    /// Since when comparisons have been failing, or gossip has had the peer down.
    lost: Option<Instant>,
    /// The end of the last comparison that succeeded, or of a stall right after it.
    answered: Option<Instant>,
    /// When the peer made its last page, by this member's clock, and the peer's uptime then.
    made: Option<(Instant, Duration)>,
    /// The next comparison begins no earlier than this.
    rests_until: Instant,
}

impl PeerContact {
    fn new(callee: Callee) -> Self {
        Self {
            callee,
            is_slow: false,
            has_influxdb: false,
            read: None,
            open: None,
            failed: None,
            lost: None,
            answered: None,
            made: None,
            rests_until: Instant::START,
        }
    }

    fn answers(&self, now: Instant) -> bool {
        self.failed.is_none() && self.answered.is_some_and(|at| now <= at + GRACE)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CutOff {
    MayBeOffline,
    /// The member has reached a receiver, and still none of the others.
    HasNetwork,
}

/// A time in which the write log was not updated, because the process was paused or got no CPU.
#[derive(Clone, Debug)]
pub(crate) struct Stall {
    pub(crate) times: Range<Instant>,
    /// Another member ran all along, so its log says when the writes of that time came.
    pub(crate) is_witnessed: bool,
    /// The member is short of CPU, so more stalls are likely.
    pub(crate) is_overload: bool,
}

impl Stall {
    pub(crate) fn length(&self) -> Duration {
        self.times.end.since(self.times.start)
    }
}

/// Which other members answer this one.
#[derive(Debug, Default)]
pub struct Contact {
    peers: BTreeMap<MemberId, PeerContact>,
    pub(crate) stalls: StallDetector,
    last_tick: Option<Instant>,
    /// The number of recent ticks that were late, and the time of the last of them.
    late_ticks: u32,
    last_late_tick: Instant,
    /// Until this time, this member compares because it has got shared writes, and asks the others
    /// to compare, too.
    writing_until: Instant,
    /// Until this time, this member compares even if it gets no writes.
    requested_until: Instant,
    /// The start of the latest comparison that succeeded. While there is nothing to compare, the
    /// last tick.
    compared: Instant,
    /// A comparison that begins before this time covers only the inputs that came before its start,
    /// and not those of the following [`GRACE`].
    strict_until: Instant,
    cut_off: Option<CutOff>,
    /// The last time at which a peer answered that this member was removed.
    refused: Option<Instant>,
    /// The latest stall.
    pub(crate) stall: Option<Stall>,
    /// The last time at which the member ceased to be cut off.
    reconnected: Option<Instant>,
    /// Like `reconnected`, but not updated if the only peer has restarted meanwhile: then that peer
    /// was away, and not this member.
    pub(crate) returned: Option<Instant>,
}

impl Contact {
    /// Takes [`member::Member::others`]. Call it before carrying out the outputs of the member: a
    /// task that copied a state without knowing of its peers would consider itself alone.
    pub fn set_peers(&mut self, now: Instant, peers: Vec<Callee>) {
        if self.peers.is_empty() {
            self.compared = now;
        }
        self.peers.retain(|id, _| peers.iter().any(|peer| peer.member == *id));
        for callee in peers {
            if let Some(known) = self.peers.get_mut(&callee.member) {
                if known.callee.is_up != callee.is_up {
                    known.lost = (!callee.is_up).then(|| known.lost.unwrap_or(now));
                }
                known.callee = callee;
            } else {
                self.peers.insert(callee.member, PeerContact::new(callee));
            }
        }
        if self.peers.is_empty() {
            self.cut_off = None;
        }
    }

    /// True if the cluster has other members, whether or not they answer.
    pub fn has_peers(&self) -> bool {
        !self.peers.is_empty()
    }

    pub(crate) fn note_write(&mut self, now: Instant) {
        self.writing_until = now + RETENTION;
    }

    /// Makes everything that comes until that time wait for a comparison.
    pub(crate) fn be_strict_until(&mut self, end: Instant) {
        self.strict_until = self.strict_until.max(end);
    }

    /// Makes even an idle member compare for a while, to find out which members answer.
    pub fn compare_soon(&mut self, now: Instant) {
        self.requested_until = now + 2 * GRACE;
    }

    /// Notes that the process has not stalled, even if it is so busy that the next tick is late.
    pub fn note_running(&mut self, now: Instant) {
        let Some(Range { start: ran, .. }) = self.stalls.handle_run(now, Instant::START) else {
            return;
        };
        // A long stall that has only just ended is joined with this one, because tasks have had no
        // time to deal with it.
        let continues =
            |last: &Stall| last.length() >= NO_ANSWER && ran < last.times.end + ARRIVAL_TIME;
        let start = self.stall.take().filter(continues).map_or(ran, |last| last.times.start);
        self.stall =
            Some(Stall { times: start..now, is_witnessed: false, is_overload: self.is_slow() });
        self.be_strict_until(now + GRACE);
        if now.since(start) >= NO_ANSWER {
            // Even an idle member must find out if another one has witnessed the stall.
            self.compare_soon(now);
        }
        for peer in self.peers.values_mut() {
            peer.answered = peer.answers(ran).then_some(now);
            peer.failed = None;
            peer.lost = None;
        }
    }

    /// The end of the last stall, or the start of the process.
    pub(crate) fn resumed(&self) -> Instant {
        self.stall.as_ref().map_or(Instant::START, |stall| stall.times.end)
    }

    pub(crate) fn tick(&mut self, now: Instant) -> Vec<(Callee, CompareRequest)> {
        self.note_running(now);
        let previous_tick = self.last_tick.replace(now);
        if previous_tick.is_some_and(|last| last + 2 * COMPARE_INTERVAL < now) {
            self.late_ticks += 1;
            self.last_late_tick = now;
        } else if self.last_late_tick + CALM < now {
            self.late_ticks = 0;
        }

        // Idle members exchange nothing. But one that has lost the others keeps comparing, to find
        // out if it is cut off and when that ends.
        let is_writing = now < self.writing_until;
        let is_wanted = is_writing || now < self.requested_until;
        if !is_wanted && self.is_any_up() && self.is_in_contact() {
            self.compared = now;
            return Vec::new();
        }

        let idle =
            self.peers.values_mut().filter(|peer| peer.open.is_none() && peer.rests_until <= now);
        let begin = |peer: &mut PeerContact| {
            peer.open = Some(now);
            (peer.callee.clone(), CompareRequest { after: peer.read, is_writing })
        };
        idle.map(begin).collect()
    }

    /// The time limit for a comparison. A member must not take its own slowness for the silence of
    /// the others, as in Lifeguard (Dadgar et al., 2018).
    pub fn deadline(&self) -> Duration {
        MAX_WAIT.min(Call::Compare.deadline() + self.late_ticks * NO_ANSWER)
    }

    /// True if the member is short of CPU.
    pub fn is_slow(&self) -> bool {
        self.late_ticks >= SLOW_TICKS
    }

    /// The value of [`member::Input::Slow`]. Tell the member when it changes.
    pub fn slowness(&self) -> Slowness {
        let mut slowness = Slowness::default();
        let is_comparing = self.last_tick < Some(self.writing_until);
        if !is_comparing {
            return slowness;
        }

        for (id, peer) in &self.peers {
            if self.is_slow() && peer.callee.is_up && peer.failed.is_none() {
                slowness.heard_late.insert(*id);
            }
            if peer.is_slow {
                slowness.slow_peers.insert(*id);
            }
        }
        slowness
    }

    /// When a peer made a page, by this member's clock. It is computed from the peer's uptime in
    /// this page and in the previous one, so a slow response does not distort it.
    pub(crate) fn made(&self, now: Instant, id: MemberId, page: &LogPage) -> Instant {
        let is_same_process = self.read(id).is_some_and(|read| read.log == page.last.log);
        if !is_same_process {
            return now;
        }
        let last = self.peers.get(&id).and_then(|peer| peer.made);
        last.map_or(now, |(made, uptime)| now.min(made + page.uptime - uptime))
    }

    fn is_any_up(&self) -> bool {
        self.peers.values().any(|peer| peer.callee.is_up)
    }

    /// The peers that answer comparisons. Gossip may take longer to find that they are up. A stall
    /// of this member does not count against them.
    pub(crate) fn answering(&self) -> Vec<MemberId> {
        let answering = self.peers.iter().filter(|(_, peer)| peer.answers(self.stalls.last_run()));
        answering.map(|(id, _)| *id).collect()
    }

    /// True if this member has just ceased to be cut off, and some peers have yet to answer.
    pub(crate) fn is_reconnecting(&self, now: Instant) -> bool {
        self.returned.is_some_and(|at| now < at + NO_ANSWER)
            && self.peers.values().any(|peer| peer.failed.is_some())
    }

    fn is_in_contact(&self) -> bool {
        self.peers.values().any(|peer| peer.failed.is_none())
    }

    /// Ends the comparison with a peer, and returns its start.
    pub(crate) fn end_comparison(&mut self, now: Instant, id: MemberId) -> Option<Instant> {
        self.note_running(now);
        self.peers.get_mut(&id)?.open.take()
    }

    pub(crate) fn succeeded(&mut self, now: Instant, id: MemberId, began: Instant, page: &LogPage) {
        let made = self.made(now, id, page).max(began);
        let is_only_peer = self.peers.len() == 1;
        let Some(peer) = self.peers.get_mut(&id) else { return };
        peer.made = Some((made, page.uptime));
        peer.is_slow = page.is_slow;
        peer.has_influxdb = !page.influxdb_up_for.is_zero();
        // Slow members need their CPU for other things.
        peer.rests_until = now + now.since(began).min(GRACE);
        peer.failed = None;
        peer.answered = Some(now);
        self.compared = self.compared.max(began);

        if let Some(stall) = &mut self.stall {
            stall.is_witnessed |=
                made - page.running_for <= stall.times.start && stall.times.end <= made;
        }

        if self.cut_off.is_none() {
            return;
        }
        self.cut_off = None;
        self.reconnected = Some(now);
        let has_restarted = peer.read.is_some_and(|read| read.log != page.last.log);
        if !has_restarted || !is_only_peer {
            self.returned = Some(now);
        }
    }

    pub(crate) fn failed(&mut self, now: Instant, id: MemberId, began: Instant) {
        if began < self.resumed() {
            // The stall of this member may have caused the failure.
            return;
        }
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.failed = Some(began);
            peer.lost.get_or_insert(began);
        }
        let tried_since = self.compared.max(self.resumed());
        if !self.is_in_contact() && (!self.is_any_up() || tried_since + NO_ANSWER <= now) {
            self.cut_off.get_or_insert(CutOff::MayBeOffline);
        }
    }

    /// Ends a comparison that was refused because this member has been removed. The others are
    /// there, so tasks wait until the member has left. Waiting deliveries fail, because it cannot
    /// leave before they have ended.
    pub fn handle_removal(&mut self, now: Instant, from: MemberId) {
        self.end_comparison(now, from);
        self.refused = Some(now);
    }

    /// How far this member has read a peer's log.
    pub fn read(&self, id: MemberId) -> Option<LogPosition> {
        self.peers.get(&id)?.read
    }

    pub(crate) fn set_read(&mut self, id: MemberId, read: LogPosition) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.read = Some(read);
        }
    }

    /// True if the last comparison with that member failed.
    pub fn is_silent(&self, id: MemberId) -> bool {
        self.peers.get(&id).is_some_and(|peer| peer.failed.is_some())
    }

    /// The first time after this one at which a peer was lost that hasn't returned.
    pub(crate) fn first_lost_after(&self, time: Instant) -> Option<Instant> {
        self.peers.values().filter_map(|peer| peer.lost).filter(|lost| time < *lost).min()
    }

    /// True while no other member answers.
    pub fn is_cut_off(&self) -> bool {
        self.cut_off.is_some()
    }

    /// True if this member should leave writes to the others: it is cut off from at least two,
    /// which may still reach each other, and its own lack of CPU is not the reason.
    pub fn is_outnumbered(&self) -> bool {
        self.is_cut_off() && self.peers.len() >= 2 && !self.is_slow()
    }

    /// True if this member is cut off, and has not reached a receiver since. Deliveries then need
    /// new connections, because an open one would work unchecked when the network returns.
    pub fn may_be_offline(&self) -> bool {
        self.cut_off == Some(CutOff::MayBeOffline)
    }

    /// True if a member that gossip has down is still worth sending a write to. After this member
    /// has started or been without a network, gossip takes a while to find the others.
    pub fn may_be_up(&self, id: MemberId) -> bool {
        self.is_cut_off() || self.is_reconnecting(self.stalls.last_run()) || !self.is_silent(id)
    }

    /// True if some other member answers comparisons, even if gossip has it down.
    pub fn is_answered(&self) -> bool {
        !self.answering().is_empty()
    }

    /// True if InfluxDB worked for another member at the last comparison, and that member is still
    /// there.
    pub fn is_influxdb_up_elsewhere(&self) -> bool {
        self.peers
            .values()
            .any(|peer| peer.has_influxdb && (peer.callee.is_up || peer.failed.is_none()))
    }

    /// The last time at which this member ceased to be cut off.
    pub fn reconnected(&self) -> Option<Instant> {
        self.reconnected
    }

    /// Decides if a delivery that has failed before, and is `due`, may be tried again.
    pub fn clear_retry(&self, due: Instant) -> Clearance {
        self.clear(due, due)
    }

    /// Clears a delivery that began at `began` if the others did not answer after `ready`.
    fn clear(&self, began: Instant, ready: Instant) -> Clearance {
        let is_refused = self.is_cut_off() && self.refused > Some(began);
        if self.reconnected > Some(began) || is_refused {
            Clearance::Abort
        } else if self.is_cut_off() && self.may_run_until() <= ready {
            Clearance::Wait
        } else {
            Clearance::Send
        }
    }

    /// Decides if a connection to a receiver, opened between these two times, may be used.
    pub fn clear_connection(&mut self, began: Instant, connected: Instant) -> Clearance {
        let ready = if self.may_be_offline() { connected } else { Instant::START };
        let clearance = self.clear(began, ready);
        if clearance == Clearance::Send && self.is_cut_off() {
            self.cut_off = Some(CutOff::HasNetwork);
        }
        clearance
    }

    /// Tasks may handle the points and timeouts from before this time.
    pub(crate) fn may_run_until(&self) -> Instant {
        if !self.has_peers() {
            return Instant::NEVER;
        }
        let is_strict = self.compared <= self.strict_until;
        let valid_until = if is_strict { self.compared } else { self.compared + GRACE };
        if !self.is_cut_off() {
            return valid_until;
        }

        // The network may return at any moment, so tasks handle only what came before the last
        // failed comparisons.
        let tried = self.peers.values().map(|peer| peer.failed).min().flatten();
        valid_until.max(tried.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{callee, id};

    #[test]
    fn a_member_that_has_just_started_forwards_writes_until_a_comparison_fails() {
        let [first, second] = [1, 2].map(id);
        let now = Instant::START;
        let mut contact = Contact::default();
        assert!(contact.may_be_up(first), "before the peers are known");
        contact.set_peers(now, vec![callee(1, false), callee(2, false)]);
        assert!(contact.may_be_up(first), "before gossip has found them");
        contact.failed(now, first, now);
        assert!(!contact.may_be_up(first));
        assert!(contact.may_be_up(second));
    }
}
