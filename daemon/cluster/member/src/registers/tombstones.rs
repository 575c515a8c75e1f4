//! How long the table remembers a deletion.
//!
//! A member that is restored from a disk snapshot has the registers of that time, and only their
//! tombstones keep them from spreading again. So the tombstones of definitions are *archived* after
//! a day, instead of expiring. The archive has a size limit of its own, so that it never takes room
//! from new definitions.

use std::time::Duration;

use model::Time;
use rpc::{RegisterKey, RegisterState};

/// Every tombstone is current for this long.
const CURRENT_FOR: Duration = Duration::from_hours(24);
/// An archived tombstone expires at this age.
const ARCHIVED_UNTIL: Duration = Duration::from_hours(90 * 24);
/// Maximum size of the archive on the wire. Beyond it, the oldest tombstones expire early.
const MAX_ARCHIVE_BYTES: usize = 2 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Age {
    /// A value, a recent tombstone, or a tombstone that never expires.
    Current,
    /// A tombstone that is synced like any other row, but doesn't count towards the table's limits.
    Archived,
    /// A tombstone that is dropped once all members have it.
    Expired,
}

/// The wall times that separate the ages. Members with the same table and time agree on them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Horizons {
    /// Tombstones written after this time are current.
    current: i64,
    /// Tombstones written until this time have left the archive.
    archive: i64,
}

impl Horizons {
    /// Everything is current.
    pub(super) const NONE: Self = Self { current: i64::MIN, archive: i64::MIN };

    pub(super) fn new<'a>(
        wall: Time,
        registers: impl Iterator<Item = (&'a RegisterKey, &'a RegisterState)>,
    ) -> Self {
        let before = |age: Duration| wall.0.saturating_sub(age.as_nanos() as i64);
        let by_time = Self { current: before(CURRENT_FOR), archive: before(ARCHIVED_UNTIL) };

        let mut archived: Vec<(i64, usize)> = registers
            .filter(|(key, state)| by_time.age(key, state) == Age::Archived)
            .map(|(key, state)| (state.written, wire_size(key, state)))
            .collect();
        archived.sort_unstable();
        let mut total = 0;
        for (written, bytes) in archived.into_iter().rev() {
            total += bytes;
            if total > MAX_ARCHIVE_BYTES {
                return Self { archive: written, ..by_time };
            }
        }
        by_time
    }

    pub(super) fn age(self, key: &RegisterKey, state: &RegisterState) -> Age {
        // Without its tombstone, a file would be loaded again.
        let had_file = || state.past_writes.iter().any(|past| past.file.is_some());
        if state.value.is_some() || state.written > self.current || had_file() {
            return Age::Current;
        }
        match key {
            RegisterKey::Deletion { .. } => Age::Current,
            // These are numerous, and end by themselves if they come back.
            RegisterKey::Silence { .. } | RegisterKey::Acknowledgement { .. } => Age::Expired,
            _ if state.written > self.archive => Age::Archived,
            _ => Age::Expired,
        }
    }
}

/// An estimate that is the same in all releases.
fn wire_size(key: &RegisterKey, state: &RegisterState) -> usize {
    super::size(key, state.value.as_ref()) + 64 + 40 * state.past_writes.len()
}
