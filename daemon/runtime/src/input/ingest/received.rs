//! Counts the points that have come, by measurement.

use std::collections::BTreeMap;

use model::Str;
use replica::{Dbrp, Instant};
use rustc_hash::FxHashMap;

use super::name_quota::NameQuota;

/// Numbers of points by database, retention policy and measurement.
pub(super) type PointCounts = BTreeMap<(Str, Str, Str), u64>;

#[derive(Default)]
pub(super) struct Received {
    counts: FxHashMap<Dbrp, FxHashMap<Str, u64>>,
    quota: NameQuota,
    /// When each database in `counts` last got points that were not polled.
    last_pushes: FxHashMap<Dbrp, Instant>,
}

impl Received {
    /// Adds the points of a write. Names that do not fit into the quota count as empty, except for
    /// those of a database that `is_wanted` by a task.
    pub(super) fn add<'a>(
        &mut self,
        dbrp: &Dbrp,
        is_wanted: bool,
        points: impl Iterator<Item = (&'a Str, usize)>,
    ) {
        let (database, policy) = dbrp;
        let mut known = self.counts.get_mut(dbrp);
        for (measurement, number) in points {
            if let Some(count) = known.as_mut().and_then(|counts| counts.get_mut(measurement)) {
                *count += number as u64;
                continue;
            }
            let fits = self.quota.admit([database, policy, measurement]);
            let kept_dbrp = if fits || is_wanted { dbrp.clone() } else { Dbrp::default() };
            let kept_name = if fits { measurement.clone() } else { Str::default() };
            *self.counts.entry(kept_dbrp).or_default().entry(kept_name).or_default() +=
                number as u64;
            known = self.counts.get_mut(dbrp);
        }
    }

    /// Notes that the points that were just added have been pushed.
    pub(super) fn note_push(&mut self, dbrp: &Dbrp, now: Instant) {
        if let Some(last) = self.last_pushes.get_mut(dbrp) {
            *last = now;
        } else if self.counts.contains_key(dbrp) {
            self.last_pushes.insert(dbrp.clone(), now);
        }
    }

    pub(super) fn last_push(&self, dbrp: &Dbrp) -> Option<Instant> {
        self.last_pushes.get(dbrp).copied()
    }

    /// The numbers of points by measurement, or `None` if there were no points.
    pub(super) fn of(&self, dbrp: &Dbrp) -> Option<&FxHashMap<Str, u64>> {
        self.counts.get(dbrp)
    }

    pub(super) fn all(&self) -> PointCounts {
        let counts = self.counts.iter().flat_map(|((database, policy), counts)| {
            counts
                .iter()
                .map(|(name, count)| ((database.clone(), policy.clone(), name.clone()), *count))
        });
        counts.collect()
    }
}
