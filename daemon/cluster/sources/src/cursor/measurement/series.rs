//! What polls have found of one series.

use model::{Duration, Point, Str, Tags, Time};

use crate::POLL_INTERVAL;
use crate::times::Times;

/// An overdue series is read at each poll for this long after it had new points. That includes a
/// writer that flushes once a minute.
const ACTIVE: Duration = Duration::from_secs(90);
/// Polls follow a clock that is set back by up to this much.
const MAX_STEP_BACK: Duration = Duration::from_secs(600);

pub(super) struct Series {
    pub(super) measurement: Str,
    pub(super) tags: Tags,
    /// The times of the points that were found. All times up to `known_from` count as found.
    pub(super) times: Times,
    pub(super) known_from: Time,
    /// The time of the newest point that was found, or at which the first read begins.
    pub(super) newest: Time,
    /// The next poll returns all points after this time, which is at most `newest`.
    pub(super) resume: Time,
    /// The points up to this time were stored before polling began.
    pub(super) earlier_until: Time,
    /// The number of fields in the last new point.
    pub(super) fields: usize,
    /// When there was last a sign of points that have to be read.
    pub(super) active_at: Time,
    /// When new points were last found, and how long after the previous ones.
    pub(super) reported: Option<(Time, Duration)>,
    /// True if the last new point was neither recent nor the newest.
    pub(super) is_set_back: bool,
    /// True until the first read, if that may go back further than `[task] catch-up`.
    pub(super) has_backlog: bool,
}

impl Series {
    /// A series of which no point after `resume` has been found.
    pub(super) fn new(point: &Point, resume: Time, now: Time) -> Self {
        Self {
            measurement: point.name.clone(),
            tags: point.tags.clone(),
            times: Times::default(),
            known_from: resume,
            newest: resume,
            resume,
            earlier_until: resume,
            fields: point.fields.len(),
            active_at: now,
            reported: None,
            is_set_back: false,
            has_backlog: false,
        }
    }

    pub(super) fn lacks(&self, time: Time) -> bool {
        self.known_from < time && !self.times.contains(time)
    }

    /// The number of points after `known_from`.
    pub(super) fn known_points(&self) -> usize {
        self.times.count(&(self.known_from..Time(i64::MAX))) as usize
    }

    /// True if the newest point was in the future when it was found.
    pub(super) fn is_ahead(&self) -> bool {
        self.reported.is_some_and(|(found, _)| found <= self.newest)
    }

    pub(super) fn is_active(&self, now: Time) -> bool {
        now.since(self.active_at) <= ACTIVE
    }

    /// True if the series has missed its latest report, or its new points keep being old.
    pub(super) fn may_be_set_back(&self, now: Time) -> bool {
        let is_missed = |(at, pause): (Time, Duration)| {
            pause.0 > 0 && now.since(at).0 > pause.0 + POLL_INTERVAL.0 / 2
        };
        let is_silent = self.active_at != now && self.reported.is_some_and(is_missed);
        self.is_active(now) && (self.is_set_back || is_silent)
    }

    pub(super) fn add(&mut self, point: &Point, now: Time) {
        self.times.insert(point.time);
        self.newest = self.newest.max(point.time);
        self.fields = point.fields.len();
        self.active_at = now;
    }

    /// Notes that a poll has found points that were stored since the previous one.
    pub(super) fn note_report(&mut self, now: Time) {
        self.reported = match self.reported {
            None => Some((now, Duration(0))),
            Some((last, _)) if last != now => Some((now, now.since(last))),
            same_poll => same_poll,
        };
    }

    /// Forgets the times that no poll reads again. A window goes back by `reach`.
    pub(super) fn forget_old(&mut self, now: Time, reach: Duration) {
        let oldest = self.resume.min(now).minus(reach.max(MAX_STEP_BACK));
        self.known_from = self.known_from.max(oldest);
        self.times.forget_before(self.known_from);
    }
}
