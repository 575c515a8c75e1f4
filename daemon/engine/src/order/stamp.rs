//! What a stage knows about a point: its series, its time, and a fingerprint of its fields.

use std::hash::Hasher as _;

use model::{Batch, Duration, Point, Time, Value};
use rustc_hash::{FxHashMap, FxHasher};

use crate::seen::SeriesKey;
use crate::snapshot::codec::codec;

/// The number of points for which [`Occurrences`] keeps room between two writes.
const KEPT_CAPACITY: usize = 64;

#[derive(Clone, Copy)]
pub(crate) struct Stamp {
    pub(super) series: SeriesKey,
    pub(super) time: Time,
    /// Equal for a point and its repeats. Only points that were written have one.
    pub(super) fingerprint: u64,
}

codec!(Stamp { series, time, fingerprint });

impl Stamp {
    /// For a point as it was written. Nodes may since have made it look like another one.
    #[inline]
    pub(crate) fn of_written(point: &Point) -> Self {
        let series = SeriesKey::of(point);
        let mut hasher = FxHasher::with_seed(series.bits() as usize);
        hasher.write_u64(mix(point.time.0.cast_unsigned()));
        for (name, value) in &point.fields {
            hasher.write(name.as_bytes());
            match value {
                Value::Float(number) => hasher.write_u64(mix(number.to_bits())),
                Value::Int(number) | Value::Duration(Duration(number)) => {
                    hasher.write_u64(mix(number.cast_unsigned()));
                }
                Value::Str(text) => hasher.write(text.as_bytes()),
                Value::Bool(flag) => hasher.write_u8(u8::from(*flag)),
                Value::Nil => {}
            }
        }
        Self { series, time: point.time, fingerprint: hasher.finish() }
    }

    /// For a result of earlier nodes, which have moved its time forward by up to `lead`.
    pub(crate) fn of_computed(point: &Point, lead: Duration) -> Self {
        Self { series: SeriesKey::of(point), time: point.time.minus(lead), fingerprint: 0 }
    }

    /// The batches of a group count as one series.
    pub(crate) fn of_batch(batch: &Batch, lead: Duration) -> Self {
        let series = SeriesKey::from_bits(batch.group.key_hash());
        Self { series, time: batch.tmax.minus(lead), fingerprint: 0 }
    }

    pub(super) fn of_signal(time: Time) -> Self {
        Self { series: SeriesKey::from_bits(0), time, fingerprint: 0 }
    }
}

/// Spreads a difference over all bits. Round floats differ only in the highest ones.
fn mix(bits: u64) -> u64 {
    let product = u128::from(bits) * 0x9e37_79b9_7f4a_7c15;
    (product >> 64) as u64 ^ product as u64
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

    /// Adds the number of identical points so far to the fingerprint. A point that `is_newest` in
    /// its group has had none.
    #[inline]
    pub(super) fn number(&mut self, stamp: &mut Stamp, is_newest: bool) {
        if is_newest {
            self.uncounted.push(stamp.fingerprint);
            return;
        }
        self.counts.extend(self.uncounted.drain(..).map(|fingerprint| (fingerprint, 1)));
        let count = self.counts.entry(stamp.fingerprint).or_default();
        stamp.fingerprint = stamp.fingerprint.wrapping_add(mix(*count));
        *count += 1;
    }
}
