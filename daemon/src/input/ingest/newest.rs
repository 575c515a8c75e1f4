//! The times of the newest points that subscriptions have brought. Any newer point in InfluxDB was missed.

use std::collections::{BTreeMap, BTreeSet};

use model::line_protocol::Measurement;
use model::{Str, Time};
use parking_lot::Mutex;
use replica::Dbrp;

use super::name_quota::NameQuota;

/// Maximum number of times in the future that are remembered for a measurement.
const MAX_AHEAD: usize = 4096;

/// The same for all measurements together.
const MAX_ALL_AHEAD: usize = 32 * MAX_AHEAD;

#[derive(Default)]
pub(crate) struct NewestPoints(Mutex<Table>);

#[derive(Default)]
struct Table {
    by_name: BTreeMap<Dbrp, BTreeMap<Str, Newest>>,
    quota: NameQuota,
    /// The number of times in all [`Newest::ahead`].
    ahead: usize,
}

impl Table {
    fn update(&mut self, dbrp: &Dbrp, name: &Str, newest: Option<Time>, ahead: &[Time]) {
        let known = self.by_name.entry(dbrp.clone()).or_default().entry(name.clone()).or_default();
        self.ahead -= known.ahead.len();
        if self.ahead < MAX_ALL_AHEAD {
            known.ahead.extend(ahead);
        }
        known.advance(newest);
        self.ahead += known.ahead.len();
    }
}

#[derive(Default)]
struct Newest {
    /// Of those that were not in the future when they came.
    time: Option<Time>,
    /// The others, from a host whose clock is ahead. They must not hide the points of all other hosts.
    ahead: BTreeSet<Time>,
}

impl Newest {
    fn advance(&mut self, time: Option<Time>) {
        self.time = self.time.max(time);
        while self.ahead.len() > MAX_AHEAD
            || self.ahead.first().is_some_and(|it| Some(*it) <= self.time)
        {
            self.ahead.pop_first();
        }
    }
}

impl NewestPoints {
    /// Notes the measurements of a write.
    pub(super) fn note(&self, dbrp: &Dbrp, measurements: &[Measurement]) {
        let mut table = self.0.lock();
        for Measurement { name, newest, ahead, .. } in measurements {
            let is_known = table.by_name.get(dbrp).is_some_and(|known| known.contains_key(name));
            if is_known || table.quota.admit([&dbrp.0, &dbrp.1, name]) {
                table.update(dbrp, name, *newest, ahead);
            }
        }
    }

    /// Notes that the points up to this time are accounted for. A task reads this measurement, so
    /// there is always room for it.
    pub(crate) fn advance(&self, dbrp: &Dbrp, measurement: Option<&Str>, time: Time) {
        self.0.lock().update(dbrp, measurement.unwrap_or(&Str::default()), Some(time), &[]);
    }

    /// The newest time of a measurement, or of all.
    pub(crate) fn get(&self, dbrp: &Dbrp, measurement: Option<&Str>) -> Option<Time> {
        self.find(dbrp, measurement, |known| known.time)
    }

    /// True if a point with this time came when that was still in the future.
    pub(crate) fn came_early(&self, dbrp: &Dbrp, measurement: Option<&Str>, time: Time) -> bool {
        self.find(dbrp, measurement, |known| known.ahead.get(&time).copied()).is_some()
    }

    fn find(
        &self,
        dbrp: &Dbrp,
        measurement: Option<&Str>,
        read: impl Fn(&Newest) -> Option<Time>,
    ) -> Option<Time> {
        let all = self.0.lock();
        let known = all.by_name.get(dbrp)?;
        match measurement {
            Some(name) => read(known.get(name)?),
            None => known.values().filter_map(read).max(),
        }
    }
}
