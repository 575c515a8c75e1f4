//! The times of the newest points that have come for all members. Any newer point in InfluxDB was
//! missed. They also tell which measurements *lag*: their points keep arriving late.

use std::collections::BTreeSet;

use engine::{READ_OVERLAP, Source, USUAL_AGE};
use model::line_protocol::Measurement;
use model::{Dbrp, Duration, Str, Time};
use rustc_hash::FxHashMap;

use crate::name_quota::NameQuota;

/// Maximum number of times in the future that are remembered for a measurement.
const MAX_AHEAD: usize = 4096;

/// The same for all measurements together.
const MAX_ALL_AHEAD: usize = 32 * MAX_AHEAD;

/// Late points must have kept arriving for this long, so that one import is no lag.
const MIN_LATE_RUN: Duration = Duration::from_secs(10);

/// The newest point of each measurement.
#[derive(Default)]
pub struct NewestPoints {
    by_name: FxHashMap<Dbrp, FxHashMap<Str, Newest>>,
    quota: NameQuota,
    /// The number of times in all [`Newest::ahead`].
    ahead: usize,
}

#[derive(Default)]
struct Newest {
    /// The newest time of the points that were not in the future when they came.
    time: Option<Time>,
    /// The times of the other points, from hosts whose clocks are ahead. They must not hide the
    /// points of all other hosts.
    ahead: BTreeSet<Time>,
    /// False if only probes and polls have found its points.
    has_come: bool,
    /// The consecutive writes that have each brought newer points, and only late ones.
    late: Option<Source>,
}

impl Newest {
    /// Notes the newest time in a write. Call it before [`Newest::advance`].
    fn note_age(&mut self, time: Option<Time>, now: Time) {
        let Some(time) = time.filter(|time| Some(*time) > self.time) else { return };
        if now.since(time) > USUAL_AGE {
            self.late.get_or_insert_with(|| Source::new(time, now)).add(time, now, USUAL_AGE);
        } else {
            self.late = None;
        }
    }

    /// The age of the newest point, if the measurement lags. One that has stopped does not.
    fn lag(&self, now: Time) -> Option<Duration> {
        let late = self.late?;
        let has_stopped = now > late.arrived().minus(late.offset()).plus(READ_OVERLAP);
        let lags = late.has_lasted(MIN_LATE_RUN) && !has_stopped;
        if lags { self.time.map(|time| now.since(time)) } else { None }
    }

    /// `all_ahead` is [`NewestPoints::ahead`].
    fn advance(&mut self, time: Option<Time>, ahead: &[Time], all_ahead: &mut usize) {
        self.time = self.time.max(time);
        *all_ahead -= self.ahead.len();
        if *all_ahead < MAX_ALL_AHEAD {
            self.ahead.extend(ahead);
        }
        while self.ahead.len() > MAX_AHEAD
            || self.ahead.first().is_some_and(|first| Some(*first) <= self.time)
        {
            self.ahead.pop_first();
        }
        *all_ahead += self.ahead.len();
    }
}

impl NewestPoints {
    /// Notes the measurements of a write.
    pub(crate) fn note(&mut self, dbrp: &Dbrp, measurements: &[Measurement], now: Time) {
        let Dbrp { db: database, rp: policy } = dbrp;
        let mut by_measurement = self.by_name.get_mut(dbrp);
        for Measurement { name, newest, ahead, .. } in measurements {
            let is_known = by_measurement.as_ref().is_some_and(|known| known.contains_key(name));
            if !is_known && self.quota.admit([database, policy, name]) {
                let known = self.by_name.entry(dbrp.clone()).or_default();
                known.insert(name.clone(), Newest::default());
                by_measurement = Some(known);
            }
            if let Some(known) = by_measurement.as_mut().and_then(|known| known.get_mut(name)) {
                known.note_age(*newest, now);
                known.advance(*newest, ahead, &mut self.ahead);
                known.has_come = true;
            }
        }
    }

    /// Notes the newest point of a measurement that a poll has found.
    pub(crate) fn note_polled(&mut self, dbrp: &Dbrp, measurement: &Str, time: Time, now: Time) {
        let by_measurement = self.by_name.entry(dbrp.clone()).or_default();
        let known = by_measurement.entry(measurement.clone()).or_default();
        known.note_age(Some(time), now);
        known.advance(Some(time), &[], &mut self.ahead);
    }

    /// The measurements that writes have brought, sorted.
    pub fn measurements(&self, dbrp: &Dbrp) -> Vec<Str> {
        let all = self.by_name.get(dbrp).into_iter().flatten();
        let mut names: Vec<_> =
            all.filter(|(_, known)| known.has_come).map(|(name, _)| name.clone()).collect();
        names.sort();
        names
    }

    /// The lag of a measurement, or the longest of all. Zero if there is none.
    pub fn lag(&self, dbrp: &Dbrp, measurement: Option<&Str>, now: Time) -> Duration {
        self.find(dbrp, measurement, |known| known.lag(now)).unwrap_or_default()
    }

    /// Notes that the points up to this time are accounted for. A task reads this measurement, so
    /// there is always room for it.
    pub(crate) fn advance(&mut self, dbrp: &Dbrp, measurement: Option<&Str>, time: Time) {
        let by_measurement = self.by_name.entry(dbrp.clone()).or_default();
        let known = by_measurement.entry(measurement.cloned().unwrap_or_default()).or_default();
        known.advance(Some(time), &[], &mut self.ahead);
    }

    /// The newest time of a measurement, or of all.
    pub fn get(&self, dbrp: &Dbrp, measurement: Option<&Str>) -> Option<Time> {
        self.find(dbrp, measurement, |known| known.time)
    }

    /// The times of the points that were still in the future when they arrived.
    pub(crate) fn early(&self, dbrp: &Dbrp, measurement: Option<&Str>) -> BTreeSet<Time> {
        let all = self.by_name.get(dbrp).into_iter().flatten();
        let selected = all.filter(|(name, _)| measurement.is_none_or(|wanted| wanted == *name));
        selected.flat_map(|(_, known)| known.ahead.iter().copied()).collect()
    }

    fn find<T: Ord>(
        &self,
        dbrp: &Dbrp,
        measurement: Option<&Str>,
        read: impl Fn(&Newest) -> Option<T>,
    ) -> Option<T> {
        let known = self.by_name.get(dbrp)?;
        match measurement {
            Some(name) => read(known.get(name)?),
            None => known.values().filter_map(read).max(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measurement_lags_while_its_points_keep_arriving_late() {
        let at = |second| Time(0).plus(Duration::from_secs(second));
        // The arrival and the newest time of each write, and the lag at second 2000.
        for (writes, lag) in [
            (vec![(1600, 1000), (1900, 1300)], Some(700)),
            (vec![(1600, 1000), (1900, 1300), (1950, 5)], Some(700)),
            (vec![(1900, 1000), (1901, 1300)], None),
            (vec![(700, 100), (1000, 400)], None),
            (vec![(1000, 995), (1300, 1295)], None),
            (vec![(1600, 1000), (1900, 1300), (1901, 1900)], None),
        ] {
            let mut newest = Newest::default();
            for (arrival, time) in &writes {
                newest.note_age(Some(at(*time)), at(*arrival));
                newest.advance(Some(at(*time)), &[], &mut 0);
            }
            assert_eq!(newest.lag(at(2000)), lag.map(Duration::from_secs), "{writes:?}");
        }
    }
}
