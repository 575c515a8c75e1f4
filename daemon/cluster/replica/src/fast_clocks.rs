//! Finds the hosts whose clocks are ahead, before a history is read.
//!
//! Their latest points are stored in the future, where a read up to the present would miss them.

use std::sync::Arc;

use engine::{MAX_AHEAD, SeriesKey, USUAL_AGE};
use model::{Duration, Point, Time};
use rustc_hash::FxHashMap;

use crate::Read;

/// A history isn't read further into the future than this.
const MAX_SKEW: Duration = Duration::from_secs(24 * 3_600);

pub(crate) struct FastClocks {
    now: Time,
    /// How far the newest point of each series is ahead.
    skews: FxHashMap<SeriesKey, Duration>,
    is_complete: bool,
}

impl FastClocks {
    pub(crate) fn new(now: Time) -> Self {
        Self { now, skews: FxHashMap::default(), is_complete: false }
    }

    /// The read that finds the clocks, unless that is done.
    pub(crate) fn search(&self) -> Option<Read> {
        let from = self.now.plus(USUAL_AGE);
        (!self.is_complete).then(|| Read { from, until: self.now.plus(MAX_SKEW) })
    }

    /// Takes a slice of the search.
    pub(crate) fn handle_points(&mut self, points: &[Arc<Point>]) {
        let skews =
            points.iter().map(|point| (SeriesKey::from_point(point), point.time.since(self.now)));
        self.skews.extend(skews.filter(|(_, skew)| (USUAL_AGE..=MAX_SKEW).contains(skew)));
    }

    /// Ends the search. Returns the largest skew, if there is any.
    pub(crate) fn complete(&mut self) -> Option<Duration> {
        self.is_complete = true;
        self.skews.values().copied().max()
    }

    /// The skew of a series, and the time from which it is part of a history that begins at `from`.
    pub(crate) fn part_of(&self, series: SeriesKey, from: Time) -> Option<(Time, Duration)> {
        let skew = *self.skews.get(&series)?;
        // A host that is only a little ahead shares its windows with the others, so it needs their
        // times too.
        Some((if skew > MAX_AHEAD { from.plus(skew) } else { from }, skew))
    }
}
