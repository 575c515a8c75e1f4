//! The time of the newest point that subscriptions have brought, for each measurement.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Str, Time};
use parking_lot::Mutex;
use replica::Dbrp;

use super::COUNTED;

/// After this long, an older time replaces a newer one. A single point from the future must not count for ever.
const VALID: Duration = Duration::from_mins(5);

#[derive(Default)]
pub(crate) struct NewestPoints(Mutex<BTreeMap<Dbrp, BTreeMap<Str, Newest>>>);

#[derive(Clone, Copy)]
struct Newest {
    time: Time,
    noted: Duration,
}

impl NewestPoints {
    /// `now` is monotonic.
    pub(crate) fn note<'a>(
        &self,
        dbrp: &Dbrp,
        times: impl Iterator<Item = (&'a Str, Time)>,
        now: Duration,
    ) {
        let mut all = self.0.lock();
        if all.len() >= COUNTED && !all.contains_key(dbrp) {
            return;
        }
        let known = all.entry(dbrp.clone()).or_default();
        for (measurement, time) in times {
            let is_newer = |old: &Newest| old.time <= time || old.noted + VALID < now;
            if known.get(measurement).map_or(known.len() < COUNTED, is_newer) {
                known.insert(measurement.clone(), Newest { time, noted: now });
            }
        }
    }

    /// The newest time of a measurement, or of all.
    pub(crate) fn get(&self, dbrp: &Dbrp, measurement: Option<&Str>) -> Option<Time> {
        let all = self.0.lock();
        let known = all.get(dbrp)?;
        match measurement {
            Some(name) => known.get(name).map(|it| it.time),
            None => known.values().map(|it| it.time).max(),
        }
    }
}
