//! The leases of all received alerts: their limits, their timer, and whether this member has been
//! in a position to hear their copies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::received::{ReceivedAlert, SharedTexts};
use model::Str;

use super::life_cycle::{Leases, Trust};
use crate::Instant;
use crate::limits::Limits;

/// Maximum number of topics that alerts are posted to.
pub(crate) const MAX_TOPICS: usize = 1_000;

/// The memory of a firing alert beside its texts, in bytes.
const ALERT_BYTES: usize = 1_000;

/// A member that was out of contact for longer than this may have missed copies.
const SHORT_ABSENCE: Duration = Duration::from_secs(10);

/// Prometheus repeats each alert at least every two minutes, if it evaluates rules every minute.
const SHORT_SILENCE: Duration = Duration::from_secs(150);

/// Maximum number of alerts that one timeout handles, so that other inputs get their turn.
const MAX_PER_CHECK: usize = 1_000;

/// The time between two checks: while alerts are left over, and at least otherwise.
const BUSY_INTERVAL: Duration = Duration::from_millis(50);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How many of the cluster's members this one is in contact with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Reach {
    #[default]
    Minority,
    /// This member is one of two, and can't tell a failed peer from its own isolation.
    OneOfTwo,
    Majority {
        is_syncing: bool,
    },
}

impl Reach {
    fn is_majority(self) -> bool {
        matches!(self, Self::Majority { .. })
    }
}

#[derive(Debug)]
pub(in crate::events) struct Table {
    /// By the row key of the alert's state. Each firing state of a received alert has an entry,
    /// unless it was published from another topic.
    alerts: BTreeMap<u64, Leases>,
    /// The sum of the alerts' weights.
    weight: usize,
    max_weight: usize,
    /// At most [`MAX_TOPICS`].
    topics: BTreeSet<Str>,
    pub(super) texts: SharedTexts,
    /// The keys in `alerts` of those named `Watchdog`.
    pub(super) watchdogs: BTreeSet<u64>,
    /// No alert's `check_at` is earlier.
    next_check: Instant,
    not_before: Instant,
    reach: Reach,
    /// True once this member has finished its syncs since it last lacked a majority.
    has_synced: bool,
    /// The last time at which this member had a majority.
    in_contact_at: Option<Instant>,
    /// The last time at which any copy arrived.
    heard_at: Option<Instant>,
}

impl Table {
    pub(in crate::events) fn new(limits: &Limits) -> Self {
        Self {
            alerts: BTreeMap::new(),
            weight: 0,
            max_weight: limits.received_bytes,
            topics: BTreeSet::new(),
            texts: SharedTexts::default(),
            watchdogs: BTreeSet::new(),
            next_check: Instant::NEVER,
            not_before: Instant::START,
            reach: Reach::default(),
            has_synced: false,
            in_contact_at: None,
            heard_at: None,
        }
    }

    pub(super) fn get(&self, key: u64) -> Option<&Leases> {
        self.alerts.get(&key)
    }

    pub(super) fn get_mut(&mut self, key: u64) -> Option<&mut Leases> {
        self.alerts.get_mut(&key)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &Leases)> {
        self.alerts.iter().map(|(key, leases)| (*key, leases))
    }

    /// The name of a topic that all its alerts share, or `None` if there are too many topics.
    pub(super) fn topic(&mut self, name: &Str) -> Option<Str> {
        if self.topics.len() < MAX_TOPICS && !self.topics.contains(name) {
            self.topics.insert(name.clone());
        }
        self.topics.get(name).cloned()
    }

    pub(super) fn has_room_for(&self, alert: &ReceivedAlert) -> bool {
        self.weight + ALERT_BYTES + alert.weight() <= self.max_weight
    }

    /// Adds an alert if it's new. Its weight follows its texts.
    pub(super) fn put(&mut self, key: u64, alert: &ReceivedAlert) -> &mut Leases {
        let leases = self.alerts.entry(key).or_default();
        let weight = ALERT_BYTES + alert.weight();
        self.weight = self.weight - leases.weight + weight;
        leases.weight = weight;
        leases
    }

    /// Sets the timer of an alert, or removes the alert if it has no leases.
    pub(super) fn schedule(&mut self, key: u64, at: impl FnOnce(&Leases) -> Instant) {
        let Some(leases) = self.alerts.get_mut(&key) else { return };
        if leases.is_empty() {
            self.weight -= leases.weight;
            self.alerts.remove(&key);
            self.watchdogs.remove(&key);
        } else {
            leases.check_at = at(leases);
            self.next_check = self.next_check.min(leases.check_at);
        }
    }

    pub(super) fn timeout(&self) -> Option<Duration> {
        let at = self.next_check.max(self.not_before);
        (at < Instant::NEVER).then(|| at.since(Instant::START))
    }

    /// The alerts whose timers have expired. The caller must [schedule](Self::schedule) them again.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<u64> {
        if now < self.next_check.max(self.not_before) {
            return Vec::new();
        }
        let mut due = Vec::new();
        self.next_check = Instant::NEVER;
        for (key, leases) in &self.alerts {
            if leases.check_at <= now && due.len() < MAX_PER_CHECK {
                due.push(*key);
            } else {
                self.next_check = self.next_check.min(leases.check_at);
            }
        }
        self.not_before = now + if self.next_check <= now { BUSY_INTERVAL } else { CHECK_INTERVAL };
        due
    }

    /// Call this at least every few seconds. A longer gap counts as an absence.
    pub(super) fn set_reach(&mut self, now: Instant, reach: Reach) {
        let old = std::mem::replace(&mut self.reach, reach);
        let Reach::Majority { is_syncing } = reach else {
            self.has_synced = false;
            return;
        };
        self.has_synced |= !is_syncing;
        if self.in_contact_at.is_none_or(|at| at + SHORT_ABSENCE < now) {
            self.assume_renewals(now);
        } else if !old.is_majority() {
            self.check_all(now);
        }
        self.in_contact_at = Some(now);
    }

    /// Call this before copies are handled.
    pub(super) fn note_heard(&mut self, now: Instant) {
        if !self.reach.is_majority() && self.heard_at.is_none_or(|at| at + SHORT_SILENCE < now) {
            self.assume_renewals(now);
        }
        self.heard_at = Some(now);
    }

    /// `has_heard` is true if a copy of the alert has just arrived, which shows that its sender
    /// reaches this member.
    pub(super) fn trust(&self, has_heard: bool) -> Trust {
        Trust {
            raises_at_once: self.has_synced,
            marks_stale: self.reach != Reach::Minority,
            ends_resolved: self.reach.is_majority() || has_heard,
            ends_stale: self.reach.is_majority(),
        }
    }

    fn assume_renewals(&mut self, now: Instant) {
        for leases in self.alerts.values_mut() {
            leases.assume_renewal(now);
            self.next_check = self.next_check.min(leases.check_at);
        }
    }

    /// Deadlines that have passed without a majority have no timer any more.
    fn check_all(&mut self, now: Instant) {
        let is_overdue = |leases: &&mut Leases| leases.iter().any(|lease| lease.expiry() <= now);
        for leases in self.alerts.values_mut().filter(is_overdue) {
            leases.check_at = now;
            self.next_check = now;
        }
    }
}
