//! The life cycle of a received alert: compares its leases with its state, and names the next step.
//!
//! ```text
//!            firing copy            resolve
//!     OK ────────────────▶ firing ───────────▶ recovering ──▶ OK, when the lease expires
//!                            │
//!                            └─ lease expires ─▶ stale ─────▶ OK, 15 minutes later
//! ```
//!
//! A firing copy leads from recovering and from stale back to firing.

use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Level};
use model::Time;
use rpc::{FiringCopy, LeaseStatus};

use super::lease::{DEFAULT_MINUTES, Lease};
use crate::{Instant, Now};

/// After a change of an alert's level or texts, its rows carry them for this long.
const NEWS_TIME: Duration = Duration::from_secs(10);

/// A member whose states may be out of date waits this long for a sync before it raises a level.
const SYNC_WAIT: Duration = Duration::from_secs(10);

/// What a member has heard about one received alert.
#[derive(Debug, Default)]
pub(super) struct Leases {
    /// At most one for each level, highest first.
    by_level: Vec<Lease>,
    /// No step is due before this time, unless a copy arrives.
    pub(super) check_at: Instant,
    news_until: Instant,
    /// Set while a rise waits for a sync: the end of that wait.
    rise_at: Option<Instant>,
    /// Its share of the memory limit, in bytes.
    pub(super) weight: usize,
}

/// What a member may conclude from its states, and from copies that haven't arrived.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Trust {
    pub(super) raises_at_once: bool,
    pub(super) marks_stale: bool,
    pub(super) ends_resolved: bool,
    pub(super) ends_stale: bool,
}

/// A change of level.
#[derive(Debug)]
pub(super) enum Change {
    /// `heard` is the time at which the copy arrived.
    Rise {
        copy: Arc<FiringCopy>,
        heard: Time,
    },
    /// Only a lower level is still firing. Its copy is missing if another member has raised it.
    Drop {
        level: Level,
        copy: Option<Arc<FiringCopy>>,
        at: Time,
    },
    Recover {
        at: Time,
    },
    Lapse,
}

/// What the state of a firing alert says beside its level and texts. A change of it is saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Marks {
    /// The highest level that hasn't been resolved.
    pub(super) true_level: Level,
    /// The highest one of them below the state's level.
    pub(super) lower_level: Level,
    pub(super) stale_since: Option<Time>,
    pub(super) valid_minutes: u32,
}

impl Marks {
    pub(super) fn from_state(state: &Body) -> Self {
        let reading = state.reading.as_deref();
        Self {
            true_level: state.true_level(),
            lower_level: reading.map_or(Level::Ok, |reading| reading.lower_level),
            stale_since: reading.and_then(|reading| reading.stale_since),
            valid_minutes: reading.map_or(0, |reading| reading.valid_minutes).max(DEFAULT_MINUTES),
        }
    }
}

impl Leases {
    pub(super) fn is_empty(&self) -> bool {
        self.by_level.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Lease> {
        self.by_level.iter()
    }

    pub(super) fn get(&self, level: Level) -> Option<&Lease> {
        self.by_level.iter().find(|lease| lease.level == level)
    }

    pub(super) fn get_or_add(&mut self, level: Level) -> &mut Lease {
        let at = self.by_level.partition_point(|lease| lease.level > level);
        if self.get(level).is_none() {
            self.by_level.reserve_exact(1);
            self.by_level.insert(at, Lease::new(level));
        }
        &mut self.by_level[at]
    }

    pub(super) fn note_news(&mut self, now: Instant) {
        self.news_until = now + NEWS_TIME;
    }

    /// True if another member may lack the level or the texts of the alert's state.
    pub(super) fn has_news(&self, now: Instant) -> bool {
        now < self.news_until
    }

    pub(super) fn assume_renewal(&mut self, now: Instant) {
        for lease in &mut self.by_level {
            lease.assume_renewal(now);
        }
        self.check_at = self.check_at.min(self.next_deadline(now));
    }

    /// Adapts the leases to a state, which may come from the disk, a user or another member.
    pub(super) fn follow(&mut self, now: Now, state: Option<&Body>) {
        let level = state.map_or(Level::Ok, |state| state.level);
        // A copy from before the state must not raise the alert again.
        let changed_at = state.map(|state| state.time).filter(|time| *time <= now.wall);
        let may_rise = |lease: &Lease| {
            lease.copy.is_some()
                && Instant::from(now) < lease.expires
                && changed_at < Some(lease.fired_until())
        };
        self.by_level.retain(|lease| lease.level <= level || may_rise(lease));

        let Some(state) = state.filter(|_| level != Level::Ok) else { return };
        let Marks { lower_level, valid_minutes, .. } = Marks::from_state(state);
        if self.get(level).is_none() {
            if lower_level != Level::Ok && self.get(lower_level).is_none() {
                let lower = self.get_or_add(lower_level);
                lower.valid_minutes = valid_minutes;
                lower.assume_renewal(now.into());
            }
            let lease = self.get_or_add(level);
            lease.valid_minutes = valid_minutes;
            lease.assume_renewal(now.into());
        }
        for lease in &mut self.by_level {
            if lease.level == level {
                lease.assume_status(now.into(), state.is_recovering());
            } else if lease.level < level && state.reading.is_some() {
                lease.assume_status(now.into(), lease.level > lower_level);
            }
        }
    }

    /// Call [`Self::follow`] first. A change ends the leases that it leaves behind.
    pub(super) fn change(
        &mut self,
        now: Now,
        state: Option<&Body>,
        trust: Trust,
    ) -> Option<Change> {
        let level = state.map_or(Level::Ok, |state| state.level);
        let rise_at = self.rise_at.take().unwrap_or(Instant::from(now) + SYNC_WAIT);
        let (highest, lower) = self.by_level.split_first_mut()?;
        if highest.level > level {
            // A member that has just come back may hear the sender before it hears the others.
            if !trust.raises_at_once && Instant::from(now) < rise_at {
                self.rise_at = Some(rise_at);
                return None;
            }
            return Some(Change::Rise { copy: highest.copy.take()?, heard: highest.stamp });
        }

        let is_watchdog = state.is_some_and(Body::is_watchdog);
        let is_over = |lease: &Lease| {
            // A Watchdog that has ended would no longer show that its sender is silent.
            let ends_stale = trust.ends_stale && !is_watchdog;
            let may_end = if lease.is_resolved() { trust.ends_resolved } else { ends_stale };
            may_end && lease.end() <= Instant::from(now)
        };
        if !is_over(highest) {
            self.by_level.retain(|lease| !is_over(lease));
            return None;
        }

        // The levels of one alert usually end within a minute of each other. The lower one isn't
        // announced for that minute, nor while it's stale.
        let is_resolved = highest.is_resolved();
        let ended_at = highest.fired_until();
        let at = if ended_at == Time(0) { now.wall } else { ended_at };
        let goes_on =
            |lease: &&mut Lease| !lease.is_resolved() && Instant::from(now) < lease.expiry();
        if let Some(next) = lower.iter_mut().find(goes_on) {
            let (level, copy) = (next.level, next.copy.take());
            self.by_level.retain(|lease| lease.level <= level);
            return Some(Change::Drop { level, copy, at });
        }
        if !lower.iter().all(is_over) {
            return None;
        }
        let at = lower.iter().map(|lease| lease.resolved_at).fold(at, Time::max);
        self.by_level.clear();
        Some(if is_resolved { Change::Recover { at } } else { Change::Lapse })
    }

    /// The marks that a firing state should have.
    pub(super) fn marks(&self, now: Now, state: &Body, trust: Trust) -> Marks {
        let old = Marks::from_state(state);
        let Some(own) = self.get(state.level) else { return old };
        let highest_unresolved = |is_wanted: fn(&Level, &Level) -> bool| {
            let unresolved = self.iter().filter(|lease| lease.status != LeaseStatus::Resolved);
            let mut levels = unresolved.map(|lease| lease.level);
            levels.find(|level| is_wanted(level, &state.level)).unwrap_or(Level::Ok)
        };
        let stale_since = if own.is_resolved() || Instant::from(now) < own.expires {
            None
        } else if trust.marks_stale && own.expiry() <= Instant::from(now) {
            let last_copy = if own.stamp == Time(0) { now.wall } else { own.stamp };
            old.stale_since.or(Some(last_copy))
        } else {
            old.stale_since
        };
        Marks {
            true_level: highest_unresolved(Level::le),
            lower_level: highest_unresolved(Level::lt),
            stale_since,
            valid_minutes: self
                .iter()
                .map(|lease| lease.valid_minutes)
                .fold(old.valid_minutes, u32::max),
        }
    }

    /// The next time at which a lease expires or ends, or `now` while a rise is waiting.
    pub(super) fn next_deadline(&self, now: Instant) -> Instant {
        if self.rise_at.is_some() {
            return now;
        }
        let deadlines = self.by_level.iter().flat_map(|lease| [lease.expiry(), lease.end()]);
        deadlines.filter(|at| now < *at).min().unwrap_or(Instant::NEVER)
    }
}
