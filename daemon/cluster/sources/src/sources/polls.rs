//! When polling starts and stops, when each poll is due, and what its failure means.
//!
//! [`WriteLog`] has the list of polled databases, because tasks wait for their polls. The
//! [`Cursor`] decides what a poll reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::{Outage, SeriesKey};
use member::{Instant, Now};
use model::{Duration, Point, Time};
use replica::{Dbrp, MAX_WAIT, PollReport, WriteLog};

use super::{Notice, Output, Sources};
use crate::cursor::{Cursor, Push, Pushes};
use crate::{Found, POLL_INTERVAL, Poll, PollError, PollLimits, PollOutcome};

/// Without a subscription, a stored point is pushed within this time. Each output of Telegraf
/// flushes at its own moment, by default every 10 seconds.
pub(super) const IN_BUFFER: std::time::Duration = std::time::Duration::from_secs(12);
/// The first poll makes up for at most this time. A task that is younger than the others gets those
/// points, too, and should not alert on the past.
const MAX_LATE_START: Duration = Duration::from_secs(600);
/// Polls begin this long after a multiple of [`POLL_INTERVAL`]. So all members find the same points
/// at the same time, and not just when Telegraf collects them.
const OFFSET: Duration = Duration::from_secs(5);
/// Polling cannot keep up if this many polls in a row take longer than [`POLL_INTERVAL`].
const SLOW_POLLS: u32 = 3;
/// A series counts as pushed for this long after its last push, and as depending on polls for this
/// long after its next point was due.
const GRACE: Duration = Duration::from_secs(60);
/// A writer that has not stopped pushes at least this often.
const PUSH_INTERVAL: Duration = Duration::from_secs(20);
/// Polling ends when no series has depended on it for this long.
const HANDOVER: Duration = Duration::from_secs(300);

/// The state of a polled database.
pub(super) struct Polling {
    phase: Phase,
    /// When the previous poll began. The clocks of tasks stand there.
    last_poll: Time,
    /// Some series depends on polls until this time.
    needed_until: Time,
    /// The number of polls in a row that took longer than the interval.
    slow_polls: u32,
    /// See [`Poll::has_existed`].
    has_existed: bool,
    /// True once the first poll has ended.
    has_polled: bool,
    /// Set while polls fail or cannot keep up.
    pub(super) error: Option<PollError>,
    /// The latest time in which polls failed or were overdue.
    pub(super) outage: Option<Outage>,
    /// The series that were pushed recently. Each poll removes old entries.
    pushes: Pushes,
}

enum Phase {
    Waiting {
        cursor: Cursor,
        due: Instant,
    },
    /// The [`Poll`] that began then has the cursor.
    Reading {
        began: Instant,
        has_parts: bool,
    },
}

impl Polling {
    fn new(now: Now, cursor: Cursor) -> Self {
        Self {
            phase: Phase::Waiting { cursor, due: now.into() },
            last_poll: now.wall,
            needed_until: now.wall.plus(GRACE),
            slow_polls: 0,
            has_existed: false,
            has_polled: false,
            error: None,
            outage: None,
            pushes: Pushes::default(),
        }
    }

    pub(super) fn next_poll(&self) -> Option<Instant> {
        match self.phase {
            Phase::Waiting { due, .. } => Some(due),
            Phase::Reading { .. } => None,
        }
    }

    /// False for a poll that began before polling was stopped and started again.
    fn is_reading(&self, poll: &Poll) -> bool {
        matches!(self.phase, Phase::Reading { began, .. } if began == poll.began.into())
    }

    pub(super) fn note_pushed(&mut self, arrived: Time, points: &[Arc<Point>]) {
        for point in points {
            let first = Push { newest: point.time, arrived, is_unordered: false };
            let push = self.pushes.entry(SeriesKey::from_point(point)).or_insert(first);
            push.is_unordered |= point.time < push.newest;
            push.newest = push.newest.max(point.time);
            push.arrived = arrived;
        }
    }

    /// A task skips the pushed points that are older than a polled one. So a series that is not in
    /// order, such as an access log, is left to its writer for as long as that pushes it.
    fn leave_unordered(&self, now: Time, points: &mut Vec<Arc<Point>>) {
        if self.pushes.is_empty() {
            return;
        }
        let is_left = |push: &Push| push.is_unordered && now.since(push.arrived) < PUSH_INTERVAL;
        points.retain(|point| !self.pushes.get(&SeriesKey::from_point(point)).is_some_and(is_left));
    }

    /// Records that the poll that `began` then has failed, or is overdue.
    fn begin_outage(&mut self, began: Time, why: &PollError) {
        // The last poll is in the future if the clock was set back since.
        let since =
            if self.last_poll <= began { self.last_poll } else { began.minus(POLL_INTERVAL) };
        if self.outage.as_ref().is_none_or(|outage| outage.end.is_some()) {
            self.outage = Some(Outage::begin(since, why.to_string().into()));
        }
    }

    /// Updates everything with the outcome of a poll, and schedules the next one.
    fn end_poll(&mut self, now: Now, PollOutcome { poll, result }: PollOutcome) {
        let began = poll.began.wall;
        let is_slow = now.wall.since(began) > POLL_INTERVAL;
        self.slow_polls = if is_slow { self.slow_polls + 1 } else { 0 };
        let due = match &result {
            Ok(due) => *due,
            Err(error) => {
                self.begin_outage(began, error);
                // The series that are not pushed only seem to have ended.
                Some(began)
            }
        };
        if let Some(due) = due {
            self.needed_until = self.needed_until.max(due.plus(GRACE));
        }
        self.error = result.err().or((self.slow_polls >= SLOW_POLLS).then_some(PollError::TooSlow));
        self.pushes.retain(|_, push| began.since(push.arrived) < GRACE);
        self.has_existed = poll.has_existed;
        self.has_polled = true;
        self.last_poll = began;

        let next = began.minus(OFFSET).truncate(POLL_INTERVAL).plus(POLL_INTERVAL).plus(OFFSET);
        let wait = next.since(now.wall).clamp(Duration(0), POLL_INTERVAL).to_std();
        self.phase = Phase::Waiting { cursor: poll.cursor, due: Instant::from(now) + wait };
    }
}

impl Sources {
    pub(super) fn polling(&self, dbrp: &Dbrp) -> Option<&Polling> {
        self.databases.get(dbrp)?.polling.as_ref()
    }

    pub(super) fn polling_mut(&mut self, dbrp: &Dbrp) -> Option<&mut Polling> {
        self.databases.get_mut(dbrp)?.polling.as_mut()
    }

    pub(super) fn pollings(&self) -> impl Iterator<Item = (&Dbrp, &Polling)> {
        let databases = self.databases.iter();
        databases.filter_map(|(dbrp, database)| Some((dbrp, database.polling.as_ref()?)))
    }

    /// The number of databases whose first poll has ended.
    pub fn polled_count(&self) -> usize {
        self.pollings().filter(|(_, polling)| polling.has_polled).count()
    }

    /// The databases whose polls fail or cannot keep up.
    pub fn poll_errors(&self) -> BTreeMap<Dbrp, PollError> {
        let pollings = self.pollings();
        pollings
            .filter_map(|(dbrp, polling)| Some((dbrp.clone(), polling.error.clone()?)))
            .collect()
    }

    pub(super) fn update_polling(&mut self, now: Now, limits: PollLimits, log: &mut WriteLog) {
        // A member that has just started cannot know yet if there are writers.
        if now.elapsed >= IN_BUFFER {
            for dbrp in self.databases.keys().filter(|dbrp| self.needs_polling(now.into(), dbrp)) {
                log.start_polling(dbrp);
            }
        }

        let polled: Vec<_> = log.polled().cloned().collect();
        for dbrp in polled {
            // A task that resumes polling asks for all its databases, whatever their source.
            let is_useless = !self.databases.contains_key(&dbrp)
                || self.is_subscribed(&dbrp)
                || self.servers_of(&dbrp).is_empty();
            if is_useless {
                self.stop_polling(&dbrp, log);
                continue;
            }
            if self.polling(&dbrp).is_none() {
                self.start_polling(now, &dbrp, limits);
            }
            self.start_poll(now, &dbrp, log);
        }
    }

    fn start_polling(&mut self, now: Now, dbrp: &Dbrp, limits: PollLimits) {
        // Tasks lack the points since they started, or since the pushes stopped.
        let last_push = self.last_push(dbrp).map(|at| at.with_wall(now).wall);
        let database = self.databases.get_mut(dbrp).expect("only wanted databases are polled");
        let since = last_push.map_or(database.wanted_since, |at| at.max(database.wanted_since));
        let cursor = Cursor::new(since.max(now.wall.minus(MAX_LATE_START)), limits);
        database.polling = Some(Polling::new(now, cursor));
        self.notify(Notice::PollingStarted(dbrp.clone()));
    }

    fn stop_polling(&mut self, dbrp: &Dbrp, log: &mut WriteLog) {
        log.stop_polling(dbrp);
        if let Some(database) = self.databases.get_mut(dbrp) {
            database.polling = None;
        }
    }

    /// Starts the next poll if it is due, or stops polling if all series are pushed.
    fn start_poll(&mut self, now: Now, dbrp: &Dbrp, log: &mut WriteLog) {
        let Some(polling) = self.polling(dbrp) else { return };
        if polling.next_poll().is_none_or(|due| Instant::from(now) < due) {
            return;
        }
        let is_pushed = self.is_pushed(now.into(), dbrp);
        if is_pushed && polling.needed_until.plus(HANDOVER) <= now.wall {
            self.stop_polling(dbrp, log);
            self.notify(Notice::PollingEnded(dbrp.clone()));
            return;
        }

        let server = self.servers_of(dbrp).swap_remove(0);
        let wanted = Some(self.databases[dbrp].measurements.clone());
        let Some(polling) = self.polling_mut(dbrp) else { return };
        let reading = Phase::Reading { began: now.into(), has_parts: false };
        let Phase::Waiting { cursor, .. } = std::mem::replace(&mut polling.phase, reading) else {
            unreachable!("a poll is due only while none is in progress");
        };
        let has_existed = polling.has_existed;
        let poll =
            Poll { dbrp: dbrp.clone(), server, began: now, cursor, wanted, has_existed, is_pushed };
        self.outputs.push_back(Output::Poll(Box::new(poll)));
    }

    /// Records a part of a poll, and returns the points to pass to tasks. Returns `None` if polling
    /// has stopped, so that the poll should end.
    pub fn handle_found(&mut self, now: Time, poll: &mut Poll, mut found: Found) -> Option<Found> {
        let polling = self.polling_mut(&poll.dbrp).filter(|polling| polling.is_reading(poll))?;
        let Phase::Reading { has_parts, .. } = &mut polling.phase else { return None };
        let is_first_part = !std::mem::replace(has_parts, true);

        // After a long pause, nobody knows when the points of a slow clock were stored.
        if is_first_part && poll.began.wall.since(polling.last_poll).to_std() > MAX_WAIT {
            polling.begin_outage(poll.began.wall, &PollError::TooSlow);
        }
        if let Some(outage) = &mut polling.outage {
            outage.end.get_or_insert(now);
        }
        polling.leave_unordered(poll.began.wall, &mut found.current);
        poll.cursor.note_pushes(&polling.pushes);

        for (measurement, (count, newest)) in &found.new {
            self.received.add(&poll.dbrp, true, None, std::iter::once((measurement, *count)));
            self.newest.note_polled(&poll.dbrp, measurement, *newest, now);
        }
        Some(found)
    }

    /// Handles the end of an [`Output::Poll`].
    pub fn handle_poll(&mut self, now: Now, outcome: PollOutcome, log: &mut WriteLog) {
        let dbrp = outcome.poll.dbrp.clone();
        let began = outcome.poll.began;
        let polling = self.polling_mut(&dbrp).filter(|polling| polling.is_reading(&outcome.poll));
        let Some(polling) = polling else { return };

        let had_error = polling.error.is_some();
        polling.end_poll(now, outcome);
        let is_needed = began.wall < polling.needed_until;
        log.end_poll(&dbrp, PollReport { began: began.into(), is_needed });

        if !had_error && let Some(error) = polling.error.clone() {
            self.notify(Notice::PollingFailed(dbrp, error));
        }
    }
}
