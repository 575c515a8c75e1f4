//! The level that each host's data has over time. Both replicas see the same data.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use alert::Level;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

pub(super) const HOSTS: usize = 8;

/// The levels of each host, by the time at which they begin. Neighbours differ.
pub(super) struct Conditions(Vec<BTreeMap<Duration, Level>>);

impl Conditions {
    /// Nothing changes after `end`.
    pub(super) fn random(rng: &mut StdRng, end: Duration) -> Self {
        let host = |_| {
            let mut levels = BTreeMap::from([(Duration::ZERO, Level::Ok)]);
            let mut level = Level::Ok;
            let mut at = Duration::from_secs(rng.random_range(60..1_200));
            while at < end {
                let mut others = vec![Level::Ok, Level::Warning, Level::Critical];
                others.retain(|other| *other != level);
                level = *others.choose(rng).expect("two are left");
                levels.insert(at, level);
                at += Duration::from_secs(rng.random_range(900..3_000));
            }
            levels
        };
        Self((0..HOSTS).map(host).collect())
    }

    /// The level of a host, and when that began.
    pub(super) fn at(&self, host: usize, time: Duration) -> (Level, Duration) {
        let (since, level) = self.0[host].range(..=time).next_back().expect("one begins at zero");
        (*level, *since)
    }

    /// All levels that a host has during a time.
    pub(super) fn during(&self, host: usize, time: Range<Duration>) -> impl Iterator<Item = Level> {
        let (first, _) = self.at(host, time.start);
        self.0[host].range(time).map(|(_, level)| *level).chain([first])
    }
}
