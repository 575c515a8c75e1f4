//! The times of the newest points that subscriptions have brought. Any newer point in InfluxDB was missed.

use std::collections::{BTreeMap, BTreeSet};

use model::line_protocol::Measurement;
use model::{Str, Time};
use parking_lot::Mutex;
use replica::Dbrp;

use super::COUNTED;

/// Maximum number of times in the future that are remembered for a measurement.
const MAX_AHEAD: usize = 4096;

#[derive(Default)]
pub(crate) struct NewestPoints(Mutex<BTreeMap<Dbrp, BTreeMap<Str, Newest>>>);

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
        for Measurement { name, newest, ahead, .. } in measurements {
            self.update(dbrp, name, |known| {
                known.ahead.extend(ahead);
                known.advance(*newest);
            });
        }
    }

    /// Notes that the points up to this time are accounted for.
    pub(crate) fn advance(&self, dbrp: &Dbrp, measurement: Option<&Str>, time: Time) {
        self.update(dbrp, measurement.unwrap_or(&Str::default()), |known| {
            known.advance(Some(time));
        });
    }

    fn update(&self, dbrp: &Dbrp, measurement: &Str, update: impl FnOnce(&mut Newest)) {
        let mut all = self.0.lock();
        if all.len() < COUNTED || all.contains_key(dbrp) {
            let known = all.entry(dbrp.clone()).or_default();
            if known.len() < COUNTED || known.contains_key(measurement) {
                update(known.entry(measurement.clone()).or_default());
            }
        }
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
        let known = all.get(dbrp)?;
        match measurement {
            Some(name) => read(known.get(name)?),
            None => known.values().filter_map(read).max(),
        }
    }
}
