//! Housekeeping that runs on timers.

use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Member;

/// Time between pings to the members that gossip does not hear, and between comparisons of levels.
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// Time between reminders to removed members that may not know of their removal.
const REMIND_INTERVAL: Duration = Duration::from_mins(1);

/// The next time for each job.
#[derive(Debug, Default)]
pub(super) struct Periodic {
    ping: Duration,
    remind: Duration,
    /// `None` only during startup.
    full_sync: Option<Duration>,
    /// True if the ready broadcast must be repeated. One broadcast in a thousand misses a member,
    /// which would otherwise learn of it minutes later.
    pub(super) repeat_ready: bool,
}

impl Periodic {
    pub(super) fn timeout(&self) -> Duration {
        self.ping.min(self.remind).min(self.full_sync.unwrap_or_default())
    }
}

impl Member {
    pub(super) fn periodic_tick(&mut self) {
        let now = self.now.elapsed;
        if self.periodic.ping <= now {
            self.periodic.ping = now + PING_INTERVAL;
            self.ping_silent();
            self.events.drop_retired();
            self.events.forget_farewells();
            self.events.compare_levels();
            self.events.resend_overtaken(..);
            self.collect_acknowledgements();
            if self.periodic.repeat_ready && self.membership.is_ready() {
                self.broadcast_ready();
            }
            self.periodic.repeat_ready = false;
        }
        if self.periodic.remind <= now {
            self.periodic.remind = now + self.jittered(REMIND_INTERVAL);
            self.remind_removed();
        }
        if self.periodic.full_sync.is_none_or(|at| at <= now) {
            let next =
                now + self.jittered(self.config.full_sync_interval.max(Duration::from_secs(1)));
            let is_startup = self.periodic.full_sync.is_none();
            self.periodic.full_sync = Some(next);
            if !is_startup {
                self.full_sync();
            }
        }
    }

    /// Cleans up the registers, and syncs with a random member.
    fn full_sync(&mut self) {
        self.collect_silences();
        self.collect_tombstones();
        let mut active = self.peer_ids();
        active.retain(|id| self.is_active(*id));
        if let Some(peer) = active.choose(&mut self.rng) {
            self.queue_sync(*peer, true);
        }
    }

    /// Varies an interval by up to 10 %.
    fn jittered(&mut self, interval: Duration) -> Duration {
        interval.mul_f64(self.rng.random_range(0.9..1.1))
    }
}
