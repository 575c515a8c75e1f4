//! The sync procedure, which is the same for all shared tables: compare digests, then pull the
//! tables that differ. `SYNC.md` explains it.
//!
//! This file runs syncs, one at a time. `pull.rs` finds the rows that differ, `push.rs` spreads
//! changes as they happen, and `tables.rs` is the only part that knows what the rows are.

mod pull;
mod push;
mod tables;

use std::collections::VecDeque;
use std::time::Duration;

use model::MemberId;
use rpc::{Digests, PullPage, Reply, Request, RowKey, SharedTable};

use super::Member;
use super::calls::{CallResult, Purpose};
use crate::output::Severity;
pub(super) use push::Changes;
use tables::{TABLES, difference};

/// The size at which a pull response or a push is full. The last row may exceed it.
const PAGE_BYTES: usize = 1 << 20;
/// After a sync with a peer, differing digests do not trigger another one for this long.
const MIN_SYNC_INTERVAL: Duration = Duration::from_secs(5);
/// The wait after a failed sync.
const RETRY: Duration = Duration::from_secs(2);
/// The wait after a failed sync while this member is not ready. A new member may call before its
/// roster entry has spread.
const FIRST_RETRY: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct Syncs {
    /// The peers to sync with, each at most once, and if they should pull back.
    queue: VecDeque<(MemberId, bool)>,
    current: Option<Job>,
    /// After a failure, the next sync starts no earlier than this.
    pub(super) retry_at: Option<Duration>,
}

impl Syncs {
    /// True if no sync is running or queued.
    pub(super) fn is_idle(&self) -> bool {
        self.current.is_none() && self.queue.is_empty()
    }

    fn add(&mut self, peer: MemberId, pull_back: bool) {
        match self.queue.iter_mut().find(|(id, _)| *id == peer) {
            Some((_, queued)) => *queued |= pull_back,
            None => self.queue.push_back((peer, pull_back)),
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Job {
    peer: MemberId,
    pull_back: bool,
    /// True if this sync tells the peer that messages for it were dropped.
    has_dropped: bool,
    /// The peer's digests, once it has sent them.
    theirs: Digests,
    /// The difference between the digests at the start.
    difference: [u64; 4],
    /// The tables that are not synced yet. The first one is being pulled.
    tables: &'static [SharedTable],
}

/// The outcome of the syncs with one peer.
#[derive(Debug, Default)]
pub(super) struct SyncStatus {
    /// The end of the last successful sync.
    pub(super) ended: Option<Duration>,
    /// The difference that this sync started with.
    difference: [u64; 4],
    /// True if the last sync failed, or found the same difference as the one before. Incoming
    /// events also cause differences, but a new one each time.
    is_stuck: bool,
}

impl SyncStatus {
    fn succeeded(&mut self, now: Duration, difference: [u64; 4]) {
        let is_stuck = difference != [0; 4] && difference == self.difference;
        *self = Self { ended: Some(now), difference, is_stuck };
    }

    /// False if the digests differ and syncs do not help.
    pub(super) fn is_healthy(&self, own: &Digests, theirs: &Digests) -> bool {
        !self.is_stuck || difference(own, theirs) == [0; 4]
    }
}

impl Member {
    /// Queues a sync that pulls from `peer`. With `pull_back`, the peer also pulls from this
    /// member.
    pub(super) fn queue_sync(&mut self, peer: MemberId, pull_back: bool) {
        self.syncs.add(peer, pull_back);
        self.start_next_sync();
    }

    pub(super) fn sync_with_all(&mut self) {
        for peer in self.peer_ids() {
            self.queue_sync(peer, true);
        }
    }

    /// Handles digests that arrived by gossip or with a ping.
    pub(super) fn sync_if_different(&mut self, peer: MemberId, theirs: Digests) {
        self.note_digests(peer, theirs);
        let ended = self.peers.get(&peer).and_then(|peer| peer.sync.ended);
        if ended.is_none_or(|at| at + MIN_SYNC_INTERVAL <= self.now.elapsed)
            && self.needs_any(peer, &theirs)
        {
            self.queue_sync(peer, false);
        }
    }

    pub(super) fn serve_sync(&mut self, peer: MemberId, theirs: Digests, pull_back: bool) -> Reply {
        self.note_digests(peer, theirs);
        if pull_back && self.needs_any(peer, &theirs) {
            self.queue_sync(peer, false);
        }
        Reply::Digests(self.digests())
    }

    fn needs_any(&self, peer: MemberId, theirs: &Digests) -> bool {
        TABLES.iter().any(|table| self.needs_pull(*table, peer, theirs))
    }

    pub(super) fn start_next_sync(&mut self) {
        self.syncs.retry_at.take_if(|at| *at <= self.now.elapsed);
        self.prefer_peers_that_are_up();
        while self.syncs.current.is_none()
            && self.syncs.retry_at.is_none()
            && let Some((peer, pull_back)) = self.syncs.queue.pop_front()
        {
            if peer != self.id && self.gossip.roster().live(&peer).is_some() {
                let has_dropped = match self.peers.get_mut(&peer) {
                    Some(peer) => std::mem::take(&mut peer.lacks_messages),
                    None => false,
                };
                self.syncs.current = Some(Job {
                    peer,
                    pull_back,
                    has_dropped,
                    theirs: Digests::default(),
                    difference: [0; 4],
                    tables: TABLES,
                });
                let request = Request::Sync { digests: self.digests(), pull_back, has_dropped };
                self.call(peer, request, Purpose::Sync);
            }
        }
    }

    /// Syncs run one at a time, and alerts wait for the first one. A peer that may never answer must
    /// not hold up one that is known to be up.
    fn prefer_peers_that_are_up(&mut self) {
        let Some(place) = self.syncs.queue.iter().position(|(id, _)| self.is_up(*id)) else {
            return;
        };
        self.syncs.queue.rotate_left(place);

        let Some(job) = self.syncs.current.filter(|job| !self.is_up(job.peer)) else { return };
        self.syncs.current = None;
        self.calls.cancel(|_, purpose| purpose == Purpose::Sync);
        if let Some(peer) = self.peers.get_mut(&job.peer) {
            peer.lacks_messages |= job.has_dropped;
        }
        self.syncs.add(job.peer, job.pull_back);
    }

    pub(super) fn sync_step_ended(&mut self, result: CallResult) {
        let Some(job) = self.syncs.current else { return };
        match result {
            Ok(Ok(Reply::Digests(theirs))) => {
                self.note_digests(job.peer, theirs);
                let difference = difference(&self.digests(), &theirs);
                self.pull_next_table(Job { theirs, difference, ..job });
            }
            Ok(Ok(Reply::Page(page))) => {
                let PullPage { rows, next } = *page;
                self.merge_page(job.peer, job.tables[0], rows, next.is_none());
                match next {
                    Some(from) => self.pull(job, from),
                    None => self.pull_next_table(Job { tables: &job.tables[1..], ..job }),
                }
            }
            _ => self.sync_failed(job),
        }
    }

    fn pull_next_table(&mut self, job: Job) {
        match job.tables.iter().position(|table| self.needs_pull(*table, job.peer, &job.theirs)) {
            Some(next) => self.pull(Job { tables: &job.tables[next..], ..job }, 0),
            None => self.sync_succeeded(job),
        }
    }

    fn pull(&mut self, job: Job, from: RowKey) {
        self.syncs.current = Some(job);
        let table = job.tables[0];
        let ranges = pull::summarize(self.row_hashes(table, job.peer, from));
        self.call(job.peer, Request::Pull(rpc::Pull { table, from, ranges }), Purpose::Sync);
    }

    fn sync_succeeded(&mut self, job: Job) {
        self.syncs.current = None;
        self.counters.syncs += 1;
        if let Some(peer) = self.peers.get_mut(&job.peer) {
            peer.sync.succeeded(self.now.elapsed, job.difference);
        }
        self.events.resend_overtaken(..);
        self.forget_known_deliveries();
        self.become_ready(true);
        self.start_next_sync();
    }

    fn sync_failed(&mut self, job: Job) {
        self.syncs.current = None;
        self.counters.syncs_failed += 1;
        self.log_member(Severity::Debug, "a sync failed", job.peer);
        if let Some(peer) = self.peers.get_mut(&job.peer) {
            peer.sync.is_stuck = true;
            peer.lacks_messages |= job.has_dropped;
        }
        let wait = if self.membership.is_ready() { RETRY } else { FIRST_RETRY };
        self.syncs.retry_at = Some(self.now.elapsed + wait);
        // A peer that is down gets its sync when it comes up.
        if self.is_active(job.peer) {
            self.queue_sync(job.peer, job.pull_back);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_stuck_when_a_sync_changes_nothing_but_not_while_events_arrive() {
        let digests = |registers| Digests { registers, ..Digests::default() };
        let mut status = SyncStatus::default();
        for (own, theirs, healthy) in
            [(1, 1, true), (1, 2, true), (3, 4, true), (3, 4, false), (5, 5, true), (3, 4, true)]
        {
            let own = digests(own);
            let theirs = digests(theirs);
            status.succeeded(Duration::ZERO, difference(&own, &theirs));
            assert_eq!(status.is_healthy(&own, &theirs), healthy, "{own:?} {theirs:?}");
        }
    }
}
