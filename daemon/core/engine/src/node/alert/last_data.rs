//! The last data of an alert. It provides the measurement and tags if the alert ends without data,
//! and tells since when data is missing.

use model::{Duration, Str, Tags, Time};

use crate::message::PointView;
use crate::snapshot::codec::codec;

/// An alert has no data once it has missed this many of its steps, and [`MIN_SILENCE`] has passed.
pub(super) const MISSED_STEPS: i64 = 3;
const MIN_SILENCE: Duration = Duration::from_secs(300);

#[derive(Clone)]
pub(super) struct LastData {
    /// Measurement.
    pub(super) name: Str,
    pub(super) tags: Tags,
    pub(super) time: Time,
    /// The wall-clock time at which the data reached the node, if that is known.
    arrived: Option<Time>,
    /// The event time between the data and the data before it.
    step: Duration,
}

codec!(LastData { name, tags, time, arrived, step });

impl LastData {
    pub(super) fn new(PointView { name, tags, time, .. }: PointView<'_>, now: Time) -> Self {
        Self { name: name.clone(), tags: tags.clone(), time, arrived: Some(now), step: Duration(0) }
    }

    pub(super) fn update(&mut self, point: PointView<'_>, now: Time) {
        if point.time > self.time {
            self.step = point.time.since(self.time);
        }
        if !self.tags.is_equal(point.tags) {
            self.tags = point.tags.clone();
        }
        self.time = point.time;
        self.arrived = Some(now);
    }

    /// For an alert that was read from its topics without any data.
    pub(super) fn forget_arrival(&mut self) {
        self.arrived = None;
    }

    /// True if the data arrived longer ago than this, and than [`MIN_SILENCE`].
    pub(super) fn is_older_than(&self, age: Duration, now: Time) -> bool {
        self.arrived.is_some_and(|arrived| now.since(arrived) > age.max(MIN_SILENCE))
    }

    /// How long the alert can be without data before that is overdue. Zero after its first data.
    pub(super) fn usual_silence(&self) -> Duration {
        Duration(self.step.0.saturating_mul(MISSED_STEPS))
    }

    /// True unless the data is known to have arrived within this time.
    pub(super) fn has_aged(&self, age: Duration, now: Time) -> bool {
        self.arrived.is_none_or(|arrived| now.since(arrived) >= age)
    }

    /// The time at which the last data arrived, if the next data is overdue.
    pub(super) fn no_data_since(&self, now: Time) -> Option<Time> {
        if self.is_older_than(self.usual_silence(), now) { self.arrived } else { None }
    }
}
