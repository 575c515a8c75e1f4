//! The last point that a task has had of each series.
//!
//! InfluxDB does not know when a point arrived. So points that are read from it overlap with those that came live,
//! and this tells them apart.

use std::hash::Hasher as _;
use std::num::NonZeroU64;

use model::{Duration, Point, Time};
use rustc_hash::{FxHashMap, FxHasher};
use serde::{Deserialize, Serialize};

use crate::snapshot::codec::{codec, plain_codec};
use crate::task::MAX_AHEAD;

/// How late a point may reach InfluxDB and still be found there.
pub const MAX_LATENESS: Duration = Duration::from_secs(300);

/// InfluxDB gives up on sending a write after half this time.
const IN_TRANSIT: Duration = Duration::from_secs(60);

/// Identifies the database, measurement and tags of a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SeriesKey(NonZeroU64);

plain_codec!(SeriesKey);

impl SeriesKey {
    pub fn of(point: &Point) -> Self {
        let mut hasher = FxHasher::default();
        for name in [&point.database, &point.retention_policy, &point.name] {
            hasher.write(name.as_bytes());
        }
        for (key, value) in &point.tags {
            hasher.write(key.as_bytes());
            hasher.write(value.as_bytes());
        }
        Self::from_bits(hasher.finish())
    }

    pub(crate) fn from_bits(bits: u64) -> Self {
        Self(NonZeroU64::new(bits).unwrap_or(NonZeroU64::MIN))
    }

    pub(crate) fn bits(self) -> u64 {
        self.0.get()
    }
}

/// Part of the state of a task. Its driver keeps it up to date.
#[derive(Clone, Default)]
pub struct Seen {
    /// Its last points did not come from a subscription, so InfluxDB cannot fill its gaps.
    pub is_fed_directly: bool,
    last: FxHashMap<SeriesKey, Time>,
    /// The size of `last` after old series were last dropped.
    kept: usize,
    read: Option<Box<ReadPoints>>,
}

codec!(Seen { is_fed_directly, last, kept, read });

/// The points that were read from InfluxDB, and may still arrive live.
#[derive(Clone, Default)]
struct ReadPoints {
    /// The first and last time of each series.
    times: FxHashMap<SeriesKey, (Time, Time)>,
    /// When the last read ended.
    ended: Option<Time>,
}

codec!(ReadPoints { times, ended });

impl Seen {
    /// The time of the newest point of a series, if that is recent.
    pub fn last(&self, series: SeriesKey) -> Option<Time> {
        self.last.get(&series).copied()
    }

    /// Records a point of a subscription.
    pub fn add(&mut self, series: SeriesKey, time: Time, now: Time) {
        if time > now.plus(MAX_AHEAD) {
            return;
        }
        let last = self.last.entry(series).or_insert(time);
        *last = time.max(*last);
        if self.last.len() > 2 * self.kept {
            let oldest = now.minus(MAX_LATENESS).minus(MAX_LATENESS);
            self.last.retain(|_, last| *last >= oldest);
            self.kept = self.last.len();
        }
    }

    /// Records a point that was read from InfluxDB.
    pub fn add_read(&mut self, series: SeriesKey, time: Time, now: Time) {
        self.add(series, time, now);
        let read = self.read.get_or_insert_default();
        let (_, last) = read.times.entry(series).or_insert((time, time));
        *last = time.max(*last);
    }

    pub fn end_read(&mut self, now: Time) {
        if let Some(read) = &mut self.read {
            read.ended = Some(now);
        }
    }

    /// True if a point that was read from InfluxDB may still arrive live.
    pub fn expects_copies(&mut self, now: Time) -> bool {
        self.read.take_if(|read| read.ended.is_some_and(|at| now > at.plus(IN_TRANSIT)));
        self.read.is_some()
    }

    /// True if the task has had this live point from InfluxDB.
    pub fn was_read(&self, series: SeriesKey, time: Time) -> bool {
        let times = self.read.as_ref().and_then(|read| read.times.get(&series));
        times.is_some_and(|(first, last)| (*first..=*last).contains(&time))
    }
}
