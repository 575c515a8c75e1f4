//! What a stage knows about a point: its series, its time, and a fingerprint of its fields.

use model::{Batch, Duration, Point, Time};
use rustc_hash::FxHashMap;

use crate::last_seen::SeriesKey;
use crate::snapshot::codec::codec;

/// The number of points for which [`Occurrences`] keeps room between two writes.
const KEPT_CAPACITY: usize = 64;

#[derive(Clone, Copy)]
pub(crate) struct Stamp {
    pub(super) series: SeriesKey,
    pub(crate) time: Time,
    /// Equal for a point and its repeats. Only points that were written have one.
    pub(super) fingerprint: u64,
}

codec!(Stamp { series, time, fingerprint });

impl Stamp {
    /// For a point as it was written. Nodes may since have made it look like another one.
    #[inline]
    pub(crate) fn for_written(point: &Point) -> Self {
        Self {
            series: SeriesKey::from_point(point),
            time: point.time,
            fingerprint: point.fingerprint(),
        }
    }

    /// For a result of earlier nodes, which have moved its time forward by up to `lead`.
    pub(crate) fn for_computed(point: &Point, lead: Duration) -> Self {
        Self { series: SeriesKey::from_point(point), time: point.time.minus(lead), fingerprint: 0 }
    }

    /// The batches of a group count as one series.
    pub(crate) fn for_batch(batch: &Batch, lead: Duration) -> Self {
        let series = SeriesKey::from_bits(batch.group.key_hash());
        Self { series, time: batch.tmax.minus(lead), fingerprint: 0 }
    }

    pub(super) fn for_signal(time: Time) -> Self {
        Self { series: SeriesKey::from_bits(0), time, fingerprint: 0 }
    }
}

/// Numbers the identical points of one write. They are separate events, such as lines of a log.
#[derive(Default)]
pub(super) struct Occurrences {
    counts: FxHashMap<u64, u64>,
    /// Fingerprints that occurred once, and are not in `counts` yet.
    uncounted: Vec<u64>,
}

impl Occurrences {
    pub(super) fn clear(&mut self) {
        self.counts.clear();
        self.counts.shrink_to(KEPT_CAPACITY);
        self.uncounted.clear();
        self.uncounted.shrink_to(KEPT_CAPACITY);
    }

    /// Notes a point that is newer than all others of its series, and so the first of its kind.
    #[inline]
    pub(super) fn add_first(&mut self, stamp: Stamp) {
        self.uncounted.push(stamp.fingerprint);
    }

    /// Adds the number of identical points so far to the fingerprint.
    pub(super) fn number(&mut self, stamp: &mut Stamp) {
        self.counts.extend(self.uncounted.drain(..).map(|fingerprint| (fingerprint, 1)));
        let count = self.counts.entry(stamp.fingerprint).or_default();
        stamp.fingerprint = stamp.fingerprint.wrapping_add(*count);
        *count += 1;
    }
}
