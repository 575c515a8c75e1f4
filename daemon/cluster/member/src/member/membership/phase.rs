//! The phases of a member: starting, ready, leaving its cluster, shutting down. `MEMBERSHIP.md` has
//! a diagram.

use std::time::Duration;

use gossip::Roster;
use rpc::{Call, ClusterState, Reply, RosterEntries};

use super::Change;
use crate::Instant;
use crate::input::InboundId;
use crate::member::calls::Purpose;
use crate::member::{Member, Syncs};
use crate::output::Severity::{Error, Info, Warn};
use crate::output::{Done, Output};
use crate::persist::WriteNumber;

/// A member becomes ready after this time even if no sync has succeeded.
const READY_WAIT: Duration = Duration::from_secs(10);
/// After a start or a pause, a member sends no alerts until it has synced positions. It waits no
/// longer than this, unless it has just started and a peer is up.
const POSITIONS_WAIT: Duration = Duration::from_secs(2);
/// A stall that is shorter than this cannot make gossip declare the member down.
const HARMLESS_STALL: Duration = Duration::from_secs(3);
/// A drained member resumes work if it is not removed within this time.
pub(super) const RESUME_AFTER: Duration = Duration::from_mins(1);
/// A removed member tries for this long to hand over its events, and then drops them.
const HAND_OVER_WAIT: Duration = Duration::from_mins(10);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Has seeds or has started from a backup, but has no cluster yet. It holds back its alerts,
    /// because the cluster may have sent them.
    Joining,
    /// Has started in a cluster, and waits for its first sync.
    Syncing {
        until: Duration,
        /// When it stops holding back its alerts if no peer is up.
        alone_from: Duration,
    },
    /// Fully working. `synced` is false if no sync succeeded in time.
    Ready { synced: bool },
    /// About to be removed. The `drain` calls in `callers` wait for the handover.
    Draining { until: Duration, callers: Vec<InboundId>, handed_over: bool },
    /// Removed. It hands over its events, then resets.
    Removed { until: Duration },
    /// Shutting down, and handing over its events.
    Stopping,
    /// Ready for the process to exit.
    Stopped,
}

impl Phase {
    pub(super) fn deadline(&self) -> Option<Duration> {
        match self {
            Self::Syncing { until, .. }
            | Self::Draining { until, .. }
            | Self::Removed { until } => Some(*until),
            _ => None,
        }
    }
}

/// The moment up to which a leaving member hands everything over. It cannot wait until nothing is
/// left to send, because events may keep coming.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cutoff {
    time: Duration,
    write: WriteNumber,
}

impl Member {
    /// Creates the cluster that this member was waiting to join, because no seed has one.
    pub(in crate::member) fn begin_cluster(&mut self) {
        if self.membership.phase == Phase::Joining {
            self.log(Info, "created a cluster", &[]);
            self.membership.phase = Phase::Ready { synced: true };
            self.membership.identity.has_begun = true;
            self.cluster_changed();
            self.events.send_not_before(Duration::ZERO);
            self.view_changed = true;
        }
    }

    /// Lets a member that has started from a backup work as a cluster of its own.
    pub(in crate::member) fn confirm(&mut self) -> Done {
        if !self.is_unconfirmed() {
            return Done::Unchanged;
        }
        self.begin_cluster();
        Done::Ok
    }

    /// Starts in a cluster whose members may have changed in the meantime.
    pub(in crate::member) fn start_in_cluster(&mut self) {
        self.membership.roster_wait = Some(self.now.elapsed + READY_WAIT);
        self.start_syncing();
    }

    /// Holds back alerts until a peer has reported which ones are done.
    pub(super) fn start_syncing(&mut self) {
        let now = self.now.elapsed;
        self.membership.entered = Some(now);
        // No call goes out before the first write is durable, so the wait starts only then.
        let can_call = self.gate.has_started();
        let alone_from = if can_call { now + POSITIONS_WAIT } else { Duration::MAX };
        self.membership.phase = Phase::Syncing { until: now + READY_WAIT, alone_from };
        self.await_positions();
        self.view_changed = true;
        self.sync_with_all();
    }

    /// Sets for how long a member that has just started holds back its alerts. A peer that is up has
    /// probably sent the pending ones, and doesn't wait for this member to send new ones.
    pub(in crate::member) fn await_positions(&mut self) {
        let Phase::Syncing { until, alone_from } = self.membership.phase else { return };
        let is_any_up = self.events.order().peers().next().is_some();
        self.events.send_not_before(if is_any_up { until.max(alone_from) } else { alone_from });
    }

    /// Syncs after a long stall, because other members may have sent the alerts that this one is
    /// about to send.
    pub(in crate::member) fn sync_if_stalled(&mut self) {
        let now = Instant::from(self.now);
        // Finding the next timeout is too slow to do it for every input.
        let timeout = if self.stalls.is_overdue(now) { self.next_timeout() } else { None };
        let due = timeout.map_or(now, |timeout| Instant::START + timeout);
        let Some(stall) = self.stalls.handle_run(now, due) else { return };
        let harmless = self.config.delay_per_member.min(HARMLESS_STALL);
        if stall.start + harmless <= stall.end && !self.peers.is_empty() {
            self.log(Warn, "this member was paused", &[]);
            self.sync_after_absence();
        }
    }

    /// Syncs when this member is no longer cut off, because other members may have sent its alerts.
    pub(in crate::member) fn set_cut_off(&mut self, is_cut_off: bool) {
        let has_changed = self.events.set_cut_off(is_cut_off);
        if has_changed && !is_cut_off && self.membership.is_ready() {
            self.sync_after_absence();
        }
    }

    fn sync_after_absence(&mut self) {
        self.begin_wait_for_positions();
        for peer in self.peers.values_mut() {
            peer.positions_synced = false;
        }
        // Responses from before the absence are outdated.
        self.calls.cancel(|_, purpose| purpose == Purpose::Sync);
        self.syncs = Syncs::default();
        self.sync_with_all();
    }

    fn begin_wait_for_positions(&mut self) {
        let end = self.now.elapsed + POSITIONS_WAIT;
        if let Phase::Syncing { alone_from, .. } = &mut self.membership.phase {
            *alone_from = end;
            self.await_positions();
        } else {
            self.events.send_not_before(end);
        }
    }

    pub(in crate::member) fn committed(&mut self, number: WriteNumber) {
        if !self.gate.has_started() && !self.peer_ids().is_empty() {
            self.begin_wait_for_positions();
        }
        self.gate.commit(number);
        if let Some((_, boot)) = self.membership.adopting.take_if(|(write, _)| *write <= number) {
            self.gossip.boot_persisted(self.now.elapsed, boot);
            self.view_changed = true;
        }
    }

    /// Ends the wait for the first sync. `synced` is false if it timed out.
    pub(in crate::member) fn become_ready(&mut self, synced: bool) {
        match &mut self.membership.phase {
            Phase::Ready { synced: before } => {
                *before |= synced;
                return;
            }
            Phase::Syncing { .. } if synced => self.log(Info, "ready", &[]),
            Phase::Syncing { .. } => {
                self.log(Warn, "ready, although no sync finished in time", &[]);
            }
            _ => return,
        }
        self.announce_ready(synced);
    }

    /// Announces that this member is ready, and holds back alerts until the others know.
    fn announce_ready(&mut self, synced: bool) {
        self.membership.phase = Phase::Ready { synced };
        self.events.send_not_before(self.events.order().spread_at());
        self.view_changed = true;
        self.broadcast_ready();
        self.periodic.repeat_ready = true;
    }

    pub(super) fn phase_timed_out(&mut self) {
        match (&self.membership.phase, self.membership.step()) {
            (Phase::Draining { .. }, Some(Change::DrainSelf)) => self.announce_removal(),
            (Phase::Draining { .. }, _) => self.resume(),
            (Phase::Removed { .. }, _) => {
                let lost = self.pending_count();
                self.log(
                    Error,
                    "gave up handing over events after being removed",
                    &[("events", &lost)],
                );
                self.reset();
            }
            _ => self.become_ready(false),
        }
    }

    /// Stops sending alerts, and hands over the pending ones. Without a `caller`, this member is
    /// removing itself.
    pub(super) fn drain(&mut self, caller: Option<InboundId>) {
        self.membership.extend_handover();
        if let Phase::Draining { callers, .. } = &mut self.membership.phase {
            callers.extend(caller);
            return;
        }
        let wait = if caller.is_some() { RESUME_AFTER } else { Call::Drain.deadline() };
        let until = self.now.elapsed + wait;
        let callers = Vec::from_iter(caller);
        self.membership.phase = Phase::Draining { until, callers, handed_over: false };
        self.log(Info, "draining", &[]);
        self.events.leave();
    }

    /// Returns to work after a drain that was not followed by a removal.
    pub(super) fn resume(&mut self) {
        self.log(Warn, "this member was drained but not removed; resuming work", &[]);
        self.events.stay();
        self.announce_ready(true);
    }

    /// Starts the handover after a removal. `entries` tell this member which members remain.
    pub(in crate::member) fn become_removed(&mut self, mut entries: RosterEntries) {
        if self.membership.is_stopping() || matches!(self.membership.phase, Phase::Removed { .. }) {
            return;
        }
        let tombstone =
            entries.extract_if(.., |(id, _)| *id == self.id).map(|(_, entry)| entry.epoch).max();
        let epoch = tombstone.unwrap_or(0).max(self.own_epoch().saturating_add(1));
        self.membership.identity.epoch = self.membership.identity.epoch.max(epoch);
        self.gossip.merge_roster(self.now.elapsed, entries);
        self.log(Warn, "this member was removed from its cluster", &[]);
        self.membership.phase = Phase::Removed { until: self.now.elapsed + HAND_OVER_WAIT };
        self.membership.extend_handover();
        self.events.leave();
    }

    /// Shuts down. Other members take over the pending events, which also stay on disk.
    pub(in crate::member) fn stop(&mut self) {
        if !self.membership.is_stopping() {
            self.membership.phase = Phase::Stopping;
            self.membership.extend_handover();
            self.events.leave();
        }
    }

    /// True once the other members have all that this one had when it finished its own work.
    fn has_handed_over(&mut self) -> bool {
        let phase = &self.membership.phase;
        let has_work = !self.events.is_idle()
            || (matches!(phase, Phase::Draining { handed_over: false, .. })
                && self.placement().is_needed());
        if has_work {
            self.membership.extend_handover();
            return false;
        }
        // The others refuse the pushes of a removed member.
        let is_removed = matches!(phase, Phase::Removed { .. });
        let now = Cutoff { time: self.now.elapsed, write: self.gate.last_write() };
        let Cutoff { time, write } = *self.membership.cutoff.get_or_insert(now);
        self.gate.is_durable(write)
            && self.peers.values().all(|peer| {
                peer.outbox.has_sent_until(time)
                    && (is_removed || peer.changes.has_sent_until(time))
            })
    }

    /// Takes the next step if this member is leaving and has handed everything over. Returns true
    /// if it did.
    pub(in crate::member) fn advance_leaving(&mut self) -> bool {
        let is_done = self.membership.is_leaving() && self.has_handed_over();
        match &mut self.membership.phase {
            Phase::Draining { callers, handed_over, .. }
                if is_done && (!*handed_over || !callers.is_empty()) =>
            {
                *handed_over = true;
                self.outputs.extend(
                    callers.drain(..).map(|id| Output::Answer { id, answer: Ok(Reply::Ok) }),
                );
                self.view_changed = true;
                if matches!(self.membership.step(), Some(Change::DrainSelf)) {
                    self.announce_removal();
                }
            }
            Phase::Removed { .. } if is_done => return self.reset(),
            Phase::Stopping if is_done => {
                self.membership.phase = Phase::Stopped;
                self.gossip.leave(self.now.elapsed);
                self.gossip.stop(self.now.elapsed);
                while let Some(output) = self.gossip.poll_output() {
                    if let gossip::Output::Datagram { to, bytes } = output {
                        self.outputs.push_back(Output::Datagram { to, bytes });
                    }
                }
                self.outputs.push_back(Output::Stopped);
            }
            _ => return false,
        }
        true
    }

    /// Becomes a standalone member with a new cluster id. It drops the cluster's registers, and
    /// keeps its local tasks. Returns false if the daemon has not supplied the new id yet.
    fn reset(&mut self) -> bool {
        let Some(next) = self.membership.next_cluster.take() else { return false };
        self.outputs.push_back(Output::NeedCluster);
        self.forget_registers();
        let cutoff = self.membership.cutoff.take().map_or(self.now.elapsed, |cutoff| cutoff.time);
        self.events.leave_cluster(&self.config, cutoff);
        self.calls.cancel(|_, _| true);
        self.syncs = Syncs::default();
        let result = match self.membership.step() {
            Some(Change::DrainSelf | Change::AnnounceSelf) => {
                Ok(Done::Removed { handed_over: true })
            }
            _ => Err(self.membership.leaving_error()),
        };
        self.membership.phase = Phase::Ready { synced: true };
        if self.config.has_seeds {
            // This member may still get points, and would repeat the alerts of its former cluster.
            self.membership.phase = Phase::Joining;
            self.events.send_not_before(Duration::MAX);
        }
        self.membership.identity.has_begun = false;
        self.switch_cluster(next.id, next.key, ClusterState::Uninitialized, Roster::new());
        self.finish_change(result);
        true
    }
}
