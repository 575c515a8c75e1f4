//! Which member has got which write, and so which writes are overdue here.

use std::collections::{BTreeSet, VecDeque};

use rpc::{LogPosition, LoggedWrite, WriteKind};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::Logged;
use crate::Instant;
use crate::timing::COMPARE_INTERVAL;

/// A write that this member or another one has logged.
#[derive(Debug, Default)]
struct Known {
    database: usize,
    /// When it arrived at the first member.
    first_seen: Instant,
    /// When it first arrived here, if it has.
    arrived: Option<Instant>,
    /// See [`Overdue::since`]. It is set exactly while the write is in [`KnownWrites::overdue`].
    overdue_since: Option<Instant>,
    /// Another member got it by a subscription.
    is_subscribed_elsewhere: bool,
    /// See [`WriteKind::Gap`].
    is_gap: bool,
    /// Its places in the logs of other members.
    places: SmallVec<LogPosition, 2>,
}

/// A write that this member should have got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Overdue {
    database: usize,
    /// When it arrived at another member.
    pub(crate) since: Instant,
    pub(crate) fingerprint: u64,
}

/// The recent writes of all members. Databases are given by their index in the log.
#[derive(Debug, Default)]
pub(crate) struct KnownWrites {
    by_fingerprint: FxHashMap<u64, Known>,
    /// The keys of `by_fingerprint`, each with the time at which it was added.
    expiry: VecDeque<(Instant, u64)>,
    overdue: BTreeSet<Overdue>,
    /// The last time at which a write became overdue.
    pub(super) last_overdue: Option<Instant>,
    /// The last time at which a late write arrived here.
    pub(super) last_late: Option<Instant>,
    /// Counts the writes that turned out to be late only after they had arrived.
    pub(crate) revision: u64,
}

impl KnownWrites {
    /// Notes a write of this member.
    pub(super) fn add_own(&mut self, now: Instant, database: usize, fingerprint: u64) {
        let known = self.remember(now, database, fingerprint);
        known.arrived.get_or_insert(now);
        if let Some(since) = known.overdue_since.take() {
            self.overdue.remove(&Overdue { database, since, fingerprint });
            if since + COMPARE_INTERVAL < now {
                self.last_late = Some(now);
            }
        }
    }

    /// Notes a write that another member has `seen` at that time.
    pub(super) fn add_other(
        &mut self,
        now: Instant,
        seen: Instant,
        database: usize,
        write: LoggedWrite,
        place: LogPosition,
    ) {
        let known = self.remember(now, database, write.fingerprint);
        known.first_seen = known.first_seen.min(seen);
        known.places.push(place);
        known.is_subscribed_elsewhere |= write.kind == WriteKind::Subscription;
        known.is_gap = write.kind == WriteKind::Gap;
    }

    /// Notes a write that will never come.
    pub(super) fn add_lost(
        &mut self,
        now: Instant,
        database: usize,
        kind: WriteKind,
        fingerprint: u64,
    ) {
        self.remember(now, database, fingerprint).is_gap = kind == WriteKind::Gap;
        self.expect(now, fingerprint, now);
    }

    fn remember(&mut self, now: Instant, database: usize, fingerprint: u64) -> &mut Known {
        self.by_fingerprint.entry(fingerprint).or_insert_with(|| {
            self.expiry.push_back((now, fingerprint));
            Known { database, first_seen: now, ..Known::default() }
        })
    }

    /// Notes that this member should have had a write since that time.
    pub(super) fn expect(&mut self, now: Instant, fingerprint: u64, since: Instant) {
        let Some(known) = self.by_fingerprint.get_mut(&fingerprint) else { return };
        if let Some(arrived) = known.arrived {
            if since + COMPARE_INTERVAL < arrived {
                self.last_late = self.last_late.max(Some(arrived));
                self.revision += 1;
            }
        } else if known.overdue_since.is_none() {
            known.overdue_since = Some(since);
            self.overdue.insert(Overdue { database: known.database, since, fingerprint });
            self.last_overdue = Some(now);
        }
    }

    /// Expects the writes to a database that subscriptions have brought to other members so far.
    pub(super) fn expect_subscribed(&mut self, now: Instant, database: usize) {
        for (_, fingerprint) in self.expiry.clone() {
            let known = &self.by_fingerprint[&fingerprint];
            if known.database == database && known.is_subscribed_elsewhere {
                self.expect(now, fingerprint, known.first_seen);
            }
        }
    }

    /// Forgets the writes that became known before that time.
    pub(super) fn expire(&mut self, before: Instant, max_writes: usize) {
        while let Some(&(added, fingerprint)) = self.expiry.front()
            && (added < before || self.expiry.len() > max_writes)
        {
            self.expiry.pop_front();
            let known = self.by_fingerprint.remove(&fingerprint).expect("each key expires once");
            if let Some(since) = known.overdue_since {
                self.overdue.remove(&Overdue { database: known.database, since, fingerprint });
            }
        }
    }

    /// The writes to a database that have become overdue since that time, oldest first.
    pub(super) fn overdue(&self, database: usize, since: Instant) -> impl Iterator<Item = Overdue> {
        let later = self.overdue.range(Overdue { database, since, fingerprint: 0 }..);
        later.copied().take_while(move |write| write.database == database)
    }

    /// Of the writes to a database that are late and have not come, when the newest one arrived at
    /// another member.
    pub(super) fn last_missing(&self, now: Instant, database: usize) -> Option<Instant> {
        let bound = |since| Overdue { database, since, fingerprint: 0 };
        let mut late = self.overdue.range(bound(Instant::START)..bound(now - COMPARE_INTERVAL));
        late.next_back().map(|write| write.since)
    }

    /// When a write of this member arrived at the first member. A write with the same bytes as an
    /// earlier one keeps its own time, and so its place after the writes in between.
    pub(crate) fn first_seen(&self, write: Logged) -> Instant {
        let known = self.by_fingerprint.get(&write.fingerprint);
        let first = known.filter(|known| write.is_shared() && known.arrived == Some(write.arrived));
        first.map_or(write.arrived, |known| known.first_seen)
    }

    /// True if another member had logged the write by one of these positions.
    pub(crate) fn is_before(&self, fingerprint: u64, positions: &[LogPosition]) -> bool {
        let is_before = |place: &LogPosition| {
            positions.iter().any(|end| end.log == place.log && place.number <= end.number)
        };
        let has_place = |known: &Known| known.places.iter().any(is_before);
        !positions.is_empty() && self.by_fingerprint.get(&fingerprint).is_some_and(has_place)
    }

    /// True if this stands for the writes of a gap.
    pub(crate) fn is_gap(&self, fingerprint: u64) -> bool {
        self.by_fingerprint.get(&fingerprint).is_some_and(|known| known.is_gap)
    }
}
