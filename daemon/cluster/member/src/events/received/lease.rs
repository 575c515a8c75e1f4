//! A lease: how long one level of a received alert lasts unless another copy of it arrives.

use std::sync::Arc;
use std::time::Duration;

use alert::Level;
use model::Time;
use rpc::{FiringCopy, LeaseRow, LeaseStatus};

use crate::{Instant, Now};

/// How long a copy without `endsAt` is valid. A member also waits this long for a firing copy
/// after a resolve, and at least this long after it has been away.
pub(super) const DEFAULT_MINUTES: u32 = 5;
const DEFAULT_VALIDITY: Duration = Duration::from_mins(DEFAULT_MINUTES as u64);

/// How long an alert stays stale. A restarted Prometheus may need its whole `for` to fire again.
const STALE_TIME: Duration = Duration::from_mins(15);

/// A resolve may seem to lie this far in the future, because of the sender's clock.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Lease {
    pub(super) level: Level,
    pub(super) status: LeaseStatus,
    /// See [`LeaseRow::stamp`]. Zero until this member has heard of a copy.
    pub(super) stamp: Time,
    /// When the last firing copy that this member knows of expires.
    pub(super) expires: Instant,
    /// When a copy that this member may have missed would expire. Other members aren't told.
    assumed_until: Instant,
    pub(super) valid_minutes: u32,
    pub(super) resolved_at: Time,
    /// The last firing copy, until the alert's state has its level and texts.
    pub(super) copy: Option<Arc<FiringCopy>>,
}

impl Lease {
    /// A lease that nothing has been heard about.
    pub(super) fn new(level: Level) -> Self {
        Self {
            level,
            status: LeaseStatus::Firing,
            stamp: Time(0),
            expires: Instant::START,
            assumed_until: Instant::START,
            valid_minutes: DEFAULT_MINUTES,
            resolved_at: Time(0),
            copy: None,
        }
    }

    pub(super) fn is_resolved(&self) -> bool {
        self.status != LeaseStatus::Firing
    }

    /// The last time at which the level is known to have fired. A repeated resolve doesn't move it.
    pub(super) fn fired_until(&self) -> Time {
        if self.is_resolved() { self.resolved_at } else { self.stamp }
    }

    /// When no firing copy can be valid any more.
    pub(super) fn expiry(&self) -> Instant {
        self.expires.max(self.assumed_until)
    }

    /// When the level ends.
    pub(super) fn end(&self) -> Instant {
        if self.is_resolved() { self.expiry() } else { self.expiry() + STALE_TIME }
    }

    /// True if a copy with this `endsAt` is a resolve. One that would expire at once, although the
    /// lease lasts far longer, comes from a sender whose clock is ahead.
    pub(super) fn is_ended_by(&self, now: Now, ends_at: Time) -> bool {
        let end = Instant::from_wall(ends_at, now);
        let is_soon = end <= Instant::from(now) + CLOCK_TOLERANCE;
        ends_at <= now.wall || (is_soon && end + Duration::from_mins(1) < self.expires)
    }

    pub(super) fn renew(&mut self, now: Now, ends_at: Option<Time>, copy: Arc<FiringCopy>) {
        let validity = ends_at.map_or(DEFAULT_VALIDITY, |end| end.since(now.wall).to_std());
        self.advance_stamp(now);
        self.status = LeaseStatus::Firing;
        self.expires = self.expires.max(Instant::from(now) + validity);
        self.assumed_until = Instant::START;
        // Rounding keeps the delays of requests from changing the number, which is saved.
        let minutes = u32::try_from(validity.as_secs() / 60).unwrap_or(u32::MAX / 2);
        self.valid_minutes = minutes.max(1).next_multiple_of(DEFAULT_MINUTES);
        self.copy = Some(copy);
    }

    pub(super) fn resolve(&mut self, now: Now, ends_at: Time) {
        self.advance_stamp(now);
        if self.resolved_at < ends_at {
            self.resolved_at = ends_at;
            self.status = LeaseStatus::Resolved;
        } else if self.status == LeaseStatus::Firing {
            self.status = LeaseStatus::Disputed;
        }
        self.limit_wait(now.into());
    }

    /// Assumes that a firing copy has just been missed.
    pub(super) fn assume_renewal(&mut self, now: Instant) {
        self.assumed_until = now + Duration::from_mins(self.valid_minutes.into());
        self.limit_wait(now);
    }

    /// Believes what the alert's state says about this level, unless this member has heard a copy.
    pub(super) fn assume_status(&mut self, now: Instant, is_resolved: bool) {
        if self.stamp == Time(0) && self.is_resolved() != is_resolved {
            self.status = if is_resolved { LeaseStatus::Resolved } else { LeaseStatus::Firing };
            self.assume_renewal(now);
        }
    }

    /// Takes the row of another member. Returns false if it's no news.
    pub(super) fn merge(&mut self, now: Instant, row: LeaseRow) -> bool {
        if row.stamp <= self.stamp {
            return false;
        }
        self.stamp = row.stamp;
        self.status = row.status;
        self.expires = self.expires.max(now + row.left.to_std());
        self.valid_minutes = row.valid_minutes;
        self.resolved_at = self.resolved_at.max(row.resolved_at);
        self.copy = row.copy.or_else(|| self.copy.take());
        if !self.is_resolved() {
            self.assumed_until = Instant::START;
        }
        self.limit_wait(now);
        true
    }

    /// Returns `None` if this member has heard nothing.
    pub(super) fn row(&self, now: Instant, key: u64) -> Option<LeaseRow> {
        let left = i64::try_from(self.expires.since(now).as_nanos()).unwrap_or(i64::MAX);
        (self.stamp > Time(0)).then(|| LeaseRow {
            key,
            level: self.level,
            stamp: self.stamp,
            status: self.status,
            left: model::Duration(left),
            valid_minutes: self.valid_minutes,
            resolved_at: self.resolved_at,
            copy: self.copy.clone(),
        })
    }

    fn advance_stamp(&mut self, now: Now) {
        self.stamp = now.wall.max(self.stamp.plus(model::Duration(1)));
    }

    /// Another replica that is still firing says so within [`DEFAULT_VALIDITY`] of a resolve.
    fn limit_wait(&mut self, now: Instant) {
        if self.is_resolved() {
            self.expires = self.expires.min(now + DEFAULT_VALIDITY);
            self.assumed_until = self.assumed_until.min(now + DEFAULT_VALIDITY);
        }
    }
}
