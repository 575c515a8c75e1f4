//! Finds the few points of a column that decide a function which sorts or selects.
//!
//! A sliding window visits each point many times, and comparing integers is much faster than an
//! [`Accumulator`](super::reduce::Accumulator). An accumulator still computes the result from these
//! few points, so ties are broken in one place.

use super::reduce::{Aggregate, percentile_rank};
use crate::column::Column;

/// A function and some points that give the same result as another function over the whole column.
pub(super) struct Shortlist {
    pub(super) function: Aggregate,
    /// Sorted. An index may be repeated.
    pub(super) indexes: Vec<usize>,
}

/// Returns `None` if the function needs all points.
pub(super) fn build(function: Aggregate, column: &Column) -> Option<Shortlist> {
    // The time of a result depends on whether there is only one point.
    let keys = || column.sort_keys().filter(|keys| keys.len() > 1);
    let indexes = match function {
        Aggregate::Select(_) => vec![column.best()?],
        Aggregate::Spread => extremes(&keys()?)?,
        Aggregate::Bottom(count) => smallest(&keys()?, count)?,
        Aggregate::Top(count) => greatest(keys()?, count)?,
        Aggregate::Median => middle(&keys()?)?,
        Aggregate::Mode => most_frequent(&keys()?)?,
        Aggregate::Percentile(percent) => {
            let keys = keys()?;
            let index = at_rank(&keys, percentile_rank(keys.len(), percent)?)?;
            return Some(Shortlist {
                function: Aggregate::Percentile(100.0),
                indexes: vec![index],
            });
        }
        _ => return None,
    };
    Some(Shortlist { function, indexes })
}

fn positions(keys: &[i64], matches: impl Fn(i64) -> bool) -> impl Iterator<Item = usize> {
    keys.iter().enumerate().filter(move |(_, key)| matches(**key)).map(|(index, _)| index)
}

/// The key that has this index in sorted order.
fn nth_key(keys: &[i64], rank: usize) -> Option<i64> {
    if rank >= keys.len() {
        return None;
    }
    let mut reordered = keys.to_vec();
    let (_, key, _) = reordered.select_nth_unstable(rank);
    Some(*key)
}

/// The smallest key and the greatest one.
fn extremes(keys: &[i64]) -> Option<Vec<usize>> {
    let low = keys.iter().copied().min()?;
    let high = keys.iter().copied().max()?;
    pair(keys, low, high)
}

/// The first index of each of two keys.
fn pair(keys: &[i64], a: i64, b: i64) -> Option<Vec<usize>> {
    let find = |wanted| keys.iter().position(|key| *key == wanted);
    let mut indexes = vec![find(a)?, find(b)?];
    indexes.sort_unstable();
    Some(indexes)
}

/// The `count` smallest keys, and all that are equal to one of them.
fn smallest(keys: &[i64], count: usize) -> Option<Vec<usize>> {
    let limit = nth_key(keys, count.checked_sub(1)?)?;
    Some(positions(keys, |key| key <= limit).collect())
}

fn greatest(mut keys: Vec<i64>, count: usize) -> Option<Vec<usize>> {
    for key in &mut keys {
        *key = !*key;
    }
    smallest(&keys, count)
}

/// The index of the key with this rank. Equal keys rank in order of arrival.
fn at_rank(keys: &[i64], rank: usize) -> Option<usize> {
    let wanted = nth_key(keys, rank)?;
    let below = keys.iter().filter(|key| **key < wanted).count();
    positions(keys, |key| key == wanted).nth(rank - below)
}

/// The two keys in the middle, or the middle one three times.
fn middle(keys: &[i64]) -> Option<Vec<usize>> {
    let mut reordered = keys.to_vec();
    let (_, low, above) = reordered.select_nth_unstable((keys.len() - 1) / 2);
    if keys.len().is_multiple_of(2) {
        pair(keys, *low, above.iter().copied().min()?)
    } else {
        Some(vec![keys.iter().position(|key| key == low)?; 3])
    }
}

/// The keys that occur most often. If all are different, the smallest one wins.
fn most_frequent(keys: &[i64]) -> Option<Vec<usize>> {
    let mut sorted = keys.to_vec();
    sorted.sort_unstable();
    let runs = || sorted.chunk_by(i64::eq);
    let longest = runs().map(<[_]>::len).max()?;
    if longest == 1 {
        return pair(keys, sorted[0], sorted[1]);
    }
    let modes: Vec<i64> = runs().filter(|run| run.len() == longest).map(|run| run[0]).collect();
    Some(positions(keys, |key| modes.binary_search(&key).is_ok()).collect())
}
