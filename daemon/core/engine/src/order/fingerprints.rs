//! The fingerprints of a series' recent points, by which its repeats are recognised.

use std::collections::BTreeSet;
use std::ops::Range;

use model::{Duration, Time};
use smallvec::SmallVec;

use super::Stamp;
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder};

/// The most points that each of the two lists holds, even in a flood. Otherwise their series trims
/// them earlier.
pub(super) const MAX_POINTS: usize = 1 << 18;

/// No point is kept for this long, so ticks are never compared across their wrap.
const MAX_AGE: Duration = Duration::from_secs(24 * 3_600);

/// The times of a list, oldest first.
pub(super) trait Times:
    DoubleEndedIterator<Item = Time> + ExactSizeIterator + Clone
{
}

impl<T: DoubleEndedIterator<Item = Time> + ExactSizeIterator + Clone> Times for T {}

/// The number of points that [`InOrder`] keeps without an allocation.
const INLINE: usize = 4;

/// The points that were the newest of their series when they came, oldest first.
///
/// That is true of nearly all points, so each takes only 8 bytes: its time in ticks, which wrap
/// around, and half of its fingerprint. With the default interval and lateness, all fit inline.
#[derive(Clone, Default)]
pub(super) struct InOrder(SmallVec<(u32, u32), INLINE>);

/// A tick is about a millisecond.
const TICK_BITS: u32 = 20;

fn ticks(nanoseconds: i64) -> u32 {
    (nanoseconds >> TICK_BITS) as u32
}

fn shorten(stamp: Stamp) -> (u32, u32) {
    (ticks(stamp.time.0), stamp.fingerprint as u32)
}

/// All methods need the `newest` time of the series, because ticks only tell an age.
impl InOrder {
    /// Adds a point that is newer than all others.
    #[inline]
    pub(super) fn push(&mut self, stamp: Stamp) {
        self.0.push(shorten(stamp));
    }

    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.0.len() == self.0.capacity()
    }

    #[inline]
    pub(super) fn is_inline(&self) -> bool {
        !self.0.spilled()
    }

    /// Leaves as much room as there are points. Without it, each point would move the whole list.
    pub(super) fn make_room(&mut self) {
        if self.0.spilled() {
            self.0.drain(..self.0.len().saturating_sub(MAX_POINTS));
            self.0.grow(2 * self.0.len());
        }
    }

    pub(super) fn remove(&mut self, times: Range<Time>, newest: Time) {
        if !times.is_empty() {
            self.0.drain(
                self.count_before(times.start, newest)..self.count_before(times.end, newest),
            );
        }
    }

    pub(super) fn forget_before(&mut self, oldest: Time, newest: Time) {
        self.0.drain(..self.count_before(oldest, newest));
        if self.0.len() <= INLINE {
            self.0.shrink_to_fit();
        }
    }

    /// The times of the points, to a tick.
    pub(super) fn times(&self, newest: Time) -> impl Times {
        let age = move |tick: u32| i64::from(ticks(newest.0).wrapping_sub(tick)) << TICK_BITS;
        self.0.iter().map(move |(tick, _)| newest.minus(Duration(age(*tick))))
    }

    pub(super) fn contains(&self, stamp: Stamp, newest: Time) -> bool {
        let wanted = shorten(stamp);
        let (wanted_tick, _) = wanted;
        let later = &self.0[self.count_before(stamp.time, newest)..];
        later.iter().take_while(|(tick, _)| *tick == wanted_tick).any(|point| *point == wanted)
    }

    fn count_before(&self, time: Time, newest: Time) -> usize {
        if newest.since(time) > MAX_AGE {
            return 0;
        }
        let age = |tick: u32| ticks(newest.0).wrapping_sub(tick);
        self.0.partition_point(|(tick, _)| age(*tick) > age(ticks(time.0)))
    }
}

impl Codec for InOrder {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.list(self.0.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(|points| Self(points.into()))
    }

    fn heap_bytes(&self) -> usize {
        if self.0.spilled() { self.0.capacity() * size_of::<(u32, u32)>() } else { 0 }
    }
}

/// The other points: those that were late, or shared their time with an earlier one.
#[derive(Clone, Default)]
pub(super) struct OutOfOrder(BTreeSet<(Time, u64)>);

impl OutOfOrder {
    /// Returns false if the point is known.
    pub(super) fn insert(&mut self, stamp: Stamp) -> bool {
        let is_new = self.0.insert((stamp.time, stamp.fingerprint));
        if self.0.len() > MAX_POINTS {
            self.0.pop_first();
        }
        is_new
    }

    pub(super) fn forget_before(&mut self, oldest: Time) {
        while self.0.first().is_some_and(|(time, _)| *time < oldest) {
            self.0.pop_first();
        }
    }

    /// Removes the points within `times` that are `is_removed`.
    pub(super) fn remove(&mut self, times: Range<Time>, is_removed: impl Fn(Time) -> bool) {
        if !times.is_empty() {
            let range = (times.start, 0)..(times.end, 0);
            self.0.extract_if(range, |(time, _)| is_removed(*time)).for_each(drop);
        }
    }

    pub(super) fn times(&self) -> impl Times {
        self.0.iter().map(|(time, _)| *time)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Codec for OutOfOrder {
    fn encode(&self, to: &mut Encoder<'_>) {
        to.list(self.0.iter());
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        from.list().map(|points| Self(BTreeSet::from_iter(points)))
    }

    fn heap_bytes(&self) -> usize {
        // A node of the tree has room for 11 entries and holds about 6.
        self.0.len().div_ceil(6) * 11 * size_of::<(Time, u64)>()
    }
}
