//! The latest writes that a task has processed.
//!
//! All members get the same writes, but not at the same moment. A member that copies the state of a task
//! gets this list with it, and skips the writes that the state already includes.

use std::collections::VecDeque;
use std::hash::{Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::Duration;

use model::{Point, Value};
use rustc_hash::FxHasher;

/// A write reaches all members within this time, even one that is starting.
const MAX_AGE: Duration = Duration::from_secs(10);
const MAX_WRITES: usize = 1024;

/// A task whose last write is older than this counts as idle.
const IDLE: Duration = Duration::from_mins(1);

/// Fingerprints with their monotonic times, oldest first.
#[derive(Default)]
pub(crate) struct RecentWrites {
    writes: VecDeque<(u64, Duration)>,
    /// The number of writes at the front that came with a copied state.
    copied: usize,
}

impl RecentWrites {
    pub(crate) fn copied(fingerprints: &[u64], now: Duration) -> Self {
        let writes: VecDeque<_> =
            fingerprints.iter().take(MAX_WRITES).map(|it| (*it, now)).collect();
        Self { copied: writes.len(), writes }
    }

    /// True if the copied state includes these points. Each write is skipped only once.
    pub(super) fn skips(&mut self, points: &[Arc<Point>], now: Duration) -> bool {
        if self.copied == 0 {
            return false;
        }
        let write = fingerprint(points);
        let is_it = |(known, at): &(u64, Duration)| *known == write && now < *at + MAX_AGE;
        let Some(at) = self.writes.iter().take(self.copied).position(is_it) else { return false };
        self.copied -= 1;
        self.writes.swap(at, self.copied);
        true
    }

    pub(super) fn add(&mut self, points: &[Arc<Point>], now: Duration) {
        while self.writes.len() >= MAX_WRITES
            || self.writes.front().is_some_and(|(_, at)| *at + MAX_AGE <= now)
        {
            self.writes.pop_front();
            self.copied = self.copied.saturating_sub(1);
        }
        self.writes.push_back((fingerprint(points), now));
    }

    /// Empty for an idle task.
    pub(crate) fn fingerprints(&self, now: Duration) -> Vec<u64> {
        self.writes.iter().filter(|(_, at)| now < *at + IDLE).map(|(write, _)| *write).collect()
    }
}

/// Hashes only the length and both ends, because this runs for every write and task.
fn fingerprint(points: &[Arc<Point>]) -> u64 {
    let mut hasher = FxHasher::default();
    points.len().hash(&mut hasher);
    for point in points.first().into_iter().chain(points.iter().skip(1).next_back()) {
        (&point.name, &point.tags, point.time).hash(&mut hasher);
        for (_, value) in &point.fields {
            match value {
                Value::Str(text) => text.hash(&mut hasher),
                Value::Bool(flag) => flag.hash(&mut hasher),
                number => number.as_float().map(f64::to_bits).hash(&mut hasher),
            }
        }
    }
    hasher.finish()
}
