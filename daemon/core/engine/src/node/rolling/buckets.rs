//! The values of one aggregate in one group, summarized in at most [`COUNT`] buckets of equal length.
//!
//! A result covers the bucket of its time and the 99 before, which is between 99% and 100% of the
//! period. Buckets are aligned to the epoch, and a result is always computed from all of them. So it
//! doesn't depend on when a member started, and no rounding error builds up.

use model::{Duration, Time};
use serde::{Deserialize, Serialize};
use tick::lambda::{Aggregate, Reduction, covers_most};

use crate::snapshot::codec::plain_codec;

/// The number of buckets in a period.
const COUNT: i64 = 100;

/// The number of buckets by which the lists grow.
const GROWTH: usize = 8;

/// Only buckets that have values take memory.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Buckets {
    /// The number of the last bucket. All others are less than [`COUNT`] before it.
    newest: i64,
    /// The lowest byte of each bucket's number, oldest first.
    numbers: Vec<u8>,
    /// For each bucket, the cells that [`cells_of`] returns.
    cells: Vec<f64>,
}

plain_codec!(Buckets => |buckets| {
    buckets.numbers.capacity() + buckets.cells.capacity() * size_of::<f64>()
});

pub(super) fn length(period: Duration) -> Duration {
    Duration((period.0 / COUNT).max(1))
}

/// The number of the bucket with this time, and how far the time is before its end, from -1 to 0.
/// A bucket includes its end.
fn place(time: Time, period: Duration) -> (i64, f64) {
    let length = length(period).0;
    let before = time.0.saturating_sub(1);
    let rest = before.rem_euclid(length) + 1 - length;
    (before.div_euclid(length), rest as f64 / length as f64)
}

/// The number of cells in a bucket.
fn width(reduction: Reduction) -> usize {
    match reduction {
        Reduction::Mean => 2,
        Reduction::Forecast => 5,
        _ => 1,
    }
}

/// The cells of a bucket with one value. Only the first [`width`] of them are used.
fn cells_of(value: f64, offset: f64) -> [f64; 5] {
    [value, 1.0, offset, offset * offset, offset * value]
}

impl Buckets {
    /// Returns false if the value is too old to count in any further result.
    #[inline]
    pub(super) fn add(&mut self, aggregate: &Aggregate, time: Time, value: f64) -> bool {
        let width = width(aggregate.reduction);
        let (number, offset) = place(time, aggregate.period);
        let cells = &cells_of(value, offset)[..width];
        if self.numbers.is_empty() || number > self.newest {
            let old = self.count_expired(number);
            self.numbers.drain(..old);
            self.cells.drain(..old * width);
            self.newest = number;
            self.insert(self.numbers.len(), number, cells);
            return true;
        }
        if self.newest.saturating_sub(number) >= COUNT {
            return false;
        }

        let later = self.numbers.iter().rev().take_while(|low| self.number(**low) >= number);
        let at = self.numbers.len() - later.count();
        if self.number(self.numbers[at]) != number {
            self.insert(at, number, cells);
            return true;
        }
        let own = &mut self.cells[at * width..][..width];
        match aggregate.reduction {
            Reduction::Min => own[0] = own[0].min(value),
            Reduction::Max => own[0] = own[0].max(value),
            _ => own.iter_mut().zip(cells).for_each(|(own, added)| *own += added),
        }
        true
    }

    fn insert(&mut self, at: usize, number: i64, cells: &[f64]) {
        if self.numbers.len() == self.numbers.capacity() {
            self.numbers.reserve_exact(GROWTH);
            self.cells.reserve_exact(GROWTH * cells.len());
        }
        self.numbers.insert(at, number as u8);
        self.cells.extend_from_slice(cells);
        self.cells[at * cells.len()..].rotate_right(cells.len());
    }

    fn number(&self, low: u8) -> i64 {
        self.newest.saturating_sub((self.newest as u8).wrapping_sub(low).into())
    }

    /// How many buckets are too old for a result in the bucket with this number.
    fn count_expired(&self, number: i64) -> usize {
        let is_expired = |low: &&u8| number.saturating_sub(self.number(**low)) >= COUNT;
        self.numbers.iter().take_while(is_expired).count()
    }

    /// The number of buckets that have values.
    pub(super) fn len(&self) -> usize {
        self.numbers.len()
    }

    pub(super) fn is_empty_at(&self, time: Time, period: Duration) -> bool {
        let (number, _) = place(time, period);
        self.numbers.is_empty() || number.saturating_sub(self.newest) >= COUNT
    }

    /// The result for the period that ends at this time. Without values, only totals have one.
    #[inline]
    pub(super) fn result(&self, aggregate: &Aggregate, time: Time) -> Option<f64> {
        let (number, offset) = place(time, aggregate.period);
        let first = if number == self.newest { 0 } else { self.count_expired(number) };
        let cells = &self.cells[first * width(aggregate.reduction)..];
        let result = match aggregate.reduction {
            Reduction::Sum | Reduction::Count | Reduction::Increase => {
                sums::<4>(cells).iter().sum()
            }
            Reduction::Mean => {
                let [sum, count] = sums(cells);
                sum / count
            }
            Reduction::Min => cells.iter().copied().reduce(f64::min)?,
            Reduction::Max => cells.iter().copied().reduce(f64::max)?,
            Reduction::Forecast => {
                let ahead = aggregate.ahead.0 as f64 / length(aggregate.period).0 as f64;
                self.forecast(first, number, offset + ahead)?
            }
        };
        result.is_finite().then_some(result)
    }

    /// The value of the least-squares line through the buckets from `first` on. Times are counted in
    /// buckets, from the end of the one with the number `origin`.
    fn forecast(&self, first: usize, origin: i64, at: f64) -> Option<f64> {
        let numbers = &self.numbers[first..];
        let span = self.newest - self.number(*numbers.first()?);
        // Each bucket counts for the average distance, so that a slow series can have enough.
        let step = span / (numbers.len() as i64 - 1).max(1);
        if !covers_most(Duration(span + step), Duration(COUNT)) {
            return None;
        }

        let mut totals = [0.0; 5];
        let (buckets, _) = self.cells.as_chunks::<5>();
        for (low, &[values, count, times, squares, products]) in
            numbers.iter().zip(&buckets[first..])
        {
            let shift = self.number(*low).saturating_sub(origin) as f64;
            let shifted = [
                values,
                count,
                times + count * shift,
                squares + 2.0 * shift * times + count * shift * shift,
                products + shift * values,
            ];
            totals.iter_mut().zip(shifted).for_each(|(total, part)| *total += part);
        }
        let [values, count, times, squares, products] = totals;
        let slope = (products - times * values / count) / (squares - times * times / count);
        Some(values / count + slope * (at - times / count))
    }

    pub(super) fn rewind(&mut self, by: Duration, period: Duration) {
        let buckets = by.0 / length(period).0;
        self.newest = self.newest.saturating_sub(buckets);
        self.numbers.iter_mut().for_each(|low| *low = low.wrapping_sub(buckets as u8));
    }
}

/// Adds up every `N`th cell. Independent sums are several times faster than a single one.
fn sums<const N: usize>(cells: &[f64]) -> [f64; N] {
    let mut sums = [0.0; N];
    let (chunks, rest) = cells.as_chunks::<N>();
    for chunk in chunks {
        sums = std::array::from_fn(|i| sums[i] + chunk[i]);
    }
    sums.iter_mut().zip(rest).for_each(|(sum, cell)| *sum += cell);
    sums
}
