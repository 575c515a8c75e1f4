//! Counts the points that have come, by measurement.

use std::collections::BTreeMap;

use model::Str;
use replica::{Dbrp, Instant};
use rustc_hash::FxHashMap;

use crate::name_quota::NameQuota;

/// Numbers of points by database, retention policy and measurement.
pub type PointCounts = BTreeMap<(Str, Str, Str), u64>;

#[derive(Default)]
pub(crate) struct Received {
    counts: FxHashMap<Dbrp, FxHashMap<Str, Count>>,
    quota: NameQuota,
}

#[derive(Default)]
struct Count {
    points: u64,
    last_push: Option<Instant>,
}

impl Count {
    fn add(&mut self, points: usize, pushed: Option<Instant>) {
        self.points += points as u64;
        self.last_push = self.last_push.max(pushed);
    }
}

impl Received {
    /// Adds the points of a write. Names that do not fit into the quota count as empty, except for
    /// those of a database that `is_wanted` by a task. `pushed` is `None` for polled points.
    pub(crate) fn add<'a>(
        &mut self,
        dbrp: &Dbrp,
        is_wanted: bool,
        pushed: Option<Instant>,
        points: impl Iterator<Item = (&'a Str, usize)>,
    ) {
        let (database, policy) = dbrp;
        let mut known = self.counts.get_mut(dbrp);
        for (measurement, number) in points {
            if let Some(count) = known.as_mut().and_then(|counts| counts.get_mut(measurement)) {
                count.add(number, pushed);
                continue;
            }
            let fits = self.quota.admit([database, policy, measurement]);
            let kept_dbrp = if fits || is_wanted { dbrp.clone() } else { Dbrp::default() };
            let kept_name = if fits { measurement.clone() } else { Str::default() };
            self.counts
                .entry(kept_dbrp)
                .or_default()
                .entry(kept_name)
                .or_default()
                .add(number, pushed);
            known = self.counts.get_mut(dbrp);
        }
    }

    /// When one of the selected measurements was last pushed.
    pub(crate) fn last_push(&self, dbrp: &Dbrp, selects: impl Fn(&Str) -> bool) -> Option<Instant> {
        let selected = self.counts.get(dbrp)?.iter().filter(|(name, _)| selects(name));
        selected.filter_map(|(_, count)| count.last_push).max()
    }

    pub(crate) fn has(&self, dbrp: &Dbrp, measurement: &Str) -> bool {
        self.counts.get(dbrp).is_some_and(|counts| counts.contains_key(measurement))
    }

    pub(crate) fn all(&self) -> PointCounts {
        let counts = self.counts.iter().flat_map(|((database, policy), counts)| {
            counts.iter().map(|(name, count)| {
                ((database.clone(), policy.clone(), name.clone()), count.points)
            })
        });
        counts.collect()
    }
}
