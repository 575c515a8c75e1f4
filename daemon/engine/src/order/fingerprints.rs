//! The fingerprints of a series' recent points, by which its repeats are recognised.

use std::collections::BTreeSet;

use model::{Duration, Time};
use smallvec::SmallVec;

use super::Stamp;
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder};

/// The most points of a series that each of the two lists remembers.
const MAX_POINTS: usize = 1 << 16;

/// The points that were the newest of their series when they came, oldest first.
///
/// That is true of nearly all points, so each takes only 8 bytes: its time in ticks, which wrap
/// around, and half of its fingerprint. With the default interval and lateness, all fit inline.
#[derive(Clone, Default)]
pub(super) struct InOrder(SmallVec<[(u32, u32); 4]>);

/// A tick is about a millisecond.
fn ticks(nanoseconds: i64) -> u32 {
    (nanoseconds >> 20) as u32
}

fn shorten(stamp: Stamp) -> (u32, u32) {
    (ticks(stamp.time.0), stamp.fingerprint as u32)
}

impl InOrder {
    /// Adds a point that is newer than `newest`, the time of the last one.
    #[inline]
    pub(super) fn push(&mut self, stamp: Stamp, newest: Time, lateness: Duration) {
        if stamp.time.since(newest) > lateness {
            self.0.clear();
        } else if self.0.len() == self.0.capacity() {
            self.make_room(stamp.time, lateness);
        }
        self.0.push(shorten(stamp));
    }

    #[inline(never)]
    fn make_room(&mut self, newest: Time, lateness: Duration) {
        let expired = self.count_before(newest.minus(lateness), newest);
        self.0.drain(..expired.max(self.0.len().saturating_sub(MAX_POINTS)));
        if self.0.spilled() {
            // Without spare room, each point would move the whole list.
            self.0.grow(2 * self.0.len());
        }
    }

    pub(super) fn contains(&self, stamp: Stamp, newest: Time) -> bool {
        let wanted = shorten(stamp);
        let (wanted_tick, _) = wanted;
        let later = &self.0[self.count_before(stamp.time, newest)..];
        later.iter().take_while(|(tick, _)| *tick == wanted_tick).any(|point| *point == wanted)
    }

    fn count_before(&self, time: Time, newest: Time) -> usize {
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
