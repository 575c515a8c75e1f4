//! Timed work: the detector's timers, reconnects, push/pulls and housekeeping.

use std::time::Duration;

use model::MemberId;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::inbound::NOTICE_INTERVAL;
use super::{Gossip, Phase};
use crate::output::Output;
use crate::timers::TimerTask;
use crate::timing_by_size::push_pull_period;

const RECONNECT_INTERVAL: Duration = Duration::from_secs(5);
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_secs(1);
/// The first push/pull starts within this time, so that a restart does not wait a whole interval.
const FIRST_PUSH_PULL_MILLIS: u64 = 500;
/// Members to announce to after a start or a partition. The response of one names all others.
pub(super) const RECONNECTS: usize = 3;
/// Push/pull periods vary by this much in either direction.
const JITTER_PERCENT: u32 = 10;

impl Gossip {
    /// Runs the timers that are due. Pass in all waiting packets first.
    pub fn handle_timeout(&mut self, now: Duration) {
        while self.phase != Phase::Stopped
            && let Some(task) = self.timers.pop(now)
        {
            match task {
                TimerTask::Detector(timer) => {
                    self.detect(now, |detector, effects| detector.handle_timer(timer, effects));
                }
                TimerTask::Reconnect => {
                    self.timers.submit(now + RECONNECT_INTERVAL, task);
                    self.reconnect(now, 1);
                }
                TimerTask::PushPull => {
                    let period = push_pull_period(self.roster.size(), self.config.sync_interval());
                    let percent =
                        self.rng.random_range(100 - JITTER_PERCENT..=100 + JITTER_PERCENT);
                    self.timers.submit(now + period * percent / 100, task);
                    self.sync_with_random_member();
                }
                TimerTask::Housekeeping => {
                    self.timers.submit(now + HOUSEKEEPING_INTERVAL, task);
                    self.housekeeping(now);
                }
            }
        }
    }

    /// Sends the first announces and starts the timers, after a start or in a new cluster.
    pub(super) fn begin(&mut self, now: Duration) {
        self.reconnect(now, RECONNECTS);
        let first = Duration::from_millis(self.rng.random_range(0..FIRST_PUSH_PULL_MILLIS));
        self.timers.submit(now + RECONNECT_INTERVAL, TimerTask::Reconnect);
        self.timers.submit(now + first, TimerTask::PushPull);
        self.timers.submit(now + HOUSEKEEPING_INTERVAL, TimerTask::Housekeeping);
    }

    /// Returns the other members of the roster: the active ones, and the rest.
    fn peers(&self) -> (Vec<MemberId>, Vec<MemberId>) {
        let ids = self.roster.live_members().map(|(id, _)| *id);
        ids.filter(|id| *id != self.config.member).partition(|id| self.is_active(id))
    }

    /// Announces this member to `count` random members that are not active. The detector does not
    /// do this reliably: without active members it cancels all its timers, and it never looks for a
    /// member that it has not heard from.
    pub(super) fn reconnect(&mut self, now: Duration, count: usize) {
        let (_, mut missing) = self.peers();
        missing.shuffle(&mut self.rng);
        for id in missing.into_iter().take(count) {
            self.announce(now, id);
        }
    }

    fn sync_with_random_member(&mut self) {
        let (active, missing) = self.peers();
        let candidates = if active.is_empty() { missing } else { active };
        if let Some(id) = candidates.choose(&mut self.rng) {
            self.request_sync(*id, self.roster.records([self.config.member]));
        }
    }

    fn housekeeping(&mut self, now: Duration) {
        self.scan_suspects();
        self.declare_removed_down(now);
        self.retune();
        let has_dropped_any = self.roster.collect_tombstones();
        if has_dropped_any {
            self.outputs.push_back(Output::RosterChanged);
        }
        self.noticed.retain(|_, at| now < *at + NOTICE_INTERVAL);
        self.synced.retain(|_, at| now < *at + NOTICE_INTERVAL);
        self.envelope.retain(|id| self.roster.live(id).is_some());
        self.broadcasts.retain(|id| self.roster.live(id).is_some());
    }
}
