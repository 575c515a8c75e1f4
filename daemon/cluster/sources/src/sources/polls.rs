//! When polling starts and stops, when each poll is due, and what its failure means.
//!
//! [`WriteLog`] has the list of polled databases, because tasks wait for their polls. The
//! [`Cursor`] decides what a poll reads.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use engine::{Outage, TaskInput};
use member::{Instant, Now};
use model::{Dbrp, Duration, Point, Str, Time};
use replica::{EndedPoll, MAX_WAIT, Polled, WriteLog};

use super::{Notice, Output, Sources};
use crate::cursor::Cursor;
use crate::ledger::Origin;
use crate::received::Transport;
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
/// Polling ends when no series has depended on it for this long. A check starts it again.
const GRACE: Duration = Duration::from_secs(60);

/// What a [`PollError`] applies to: a whole database, or one of its measurements.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PollTarget {
    pub dbrp: Dbrp,
    pub measurement: Option<Str>,
}

impl PollTarget {
    /// True if a task with this input lacks points while the polls of this target fail.
    pub fn affects(&self, input: &TaskInput) -> bool {
        let TaskInput::Writes(dbrps) = input else { return false };
        let measurement = self.measurement.as_ref();
        dbrps.iter().any(|(dbrp, read)| *dbrp == self.dbrp && affects(measurement, read))
    }
}

impl fmt::Display for PollTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(measurement) = &self.measurement {
            write!(f, "measurement {measurement:?} in ")?;
        }
        let Dbrp { db: database, rp: policy } = &self.dbrp;
        write!(f, "{database}.{policy}")
    }
}

/// True if a failure of one measurement, or of all, affects a task that reads these.
fn affects(failed: Option<&Str>, read: &[Option<Str>]) -> bool {
    failed.is_none() || read.iter().any(|name| name.is_none() || name.as_ref() == failed)
}

/// The state of a polled database.
pub(super) struct Polling {
    phase: Phase,
    /// When the previous poll began. The clocks of tasks stand there.
    last_poll: Instant,
    /// Some series depends on polls until this time.
    needed_until: Time,
    /// The number of polls in a row that took longer than the interval.
    slow_polls: u32,
    /// See [`Poll::has_existed`].
    has_existed: bool,
    /// True once the first poll has ended.
    has_polled: bool,
    /// Why polls fail or cannot keep up, by measurement. `None` stands for the whole database.
    pub(super) errors: BTreeMap<Option<Str>, PollError>,
    /// The latest time in which polls failed or were overdue, with the same keys.
    failures: BTreeMap<Option<Str>, FailedPolls>,
    /// The points that a check has found missing. The next poll reads their series.
    pub(super) unread: Vec<Arc<Point>>,
}

struct FailedPolls {
    outage: Outage,
    /// When the last of them began.
    last: Instant,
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
    fn new(now: Now, cursor: Cursor, due: Instant) -> Self {
        Self {
            phase: Phase::Waiting { cursor, due },
            last_poll: now.into(),
            needed_until: now.wall.plus(GRACE),
            slow_polls: 0,
            has_existed: false,
            has_polled: false,
            errors: BTreeMap::new(),
            failures: BTreeMap::new(),
            unread: Vec::new(),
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

    /// True if a poll that began after this time has ended.
    pub(super) fn has_polled_since(&self, time: Instant) -> bool {
        self.has_polled && time <= self.last_poll
    }

    /// The latest outages of a task that reads these measurements, unless it has copied a complete
    /// state since.
    pub(super) fn outages<'a>(
        &'a self,
        measurements: &'a [Option<Str>],
        copied_at: Option<Instant>,
    ) -> impl Iterator<Item = Outage> + 'a {
        let failures = self.failures.iter().filter(move |(name, failed)| {
            affects(name.as_ref(), measurements) && copied_at < Some(failed.last)
        });
        failures.map(|(_, failed)| failed.outage.clone())
    }

    /// Records that the poll that `began` then is overdue or has failed, for one measurement or all.
    fn note_failure(&mut self, measurement: Option<Str>, began: Now, why: &PollError) {
        let previous = self.failures.remove(&measurement).map(|failed| failed.outage);
        let outage = previous.filter(|outage| outage.end.is_none()).unwrap_or_else(|| {
            let why = match &measurement {
                Some(name) => format!("can't read measurement {name:?}: {why}"),
                None => why.to_string(),
            };
            let since = self.last_poll.with_wall(began).wall;
            Outage { is_partial: measurement.is_some(), ..Outage::begin(since, why.into()) }
        });
        self.failures.insert(measurement, FailedPolls { outage, last: began.into() });
    }

    /// Records that a poll can read the database, although perhaps not all of its measurements.
    fn note_progress(&mut self, now: Time, poll: &Poll) {
        let failed = poll.cursor.failed();
        for (name, failure) in &mut self.failures {
            if !failed.iter().any(|(failed, _)| Some(failed) == name.as_ref()) {
                failure.outage.end.get_or_insert(now);
            }
        }
        for (name, error) in failed {
            self.note_failure(Some(name.clone()), poll.began, error);
        }
    }

    /// Updates everything with the outcome of a poll, and schedules the next one.
    /// `is_needed` is true if a series depends on polls.
    fn end_poll(&mut self, now: Now, PollOutcome { poll, result }: PollOutcome, is_needed: bool) {
        let began = poll.began.wall;
        let is_slow = Instant::from(now).since(poll.began.into()) > POLL_INTERVAL.to_std();
        self.slow_polls = if is_slow { self.slow_polls + 1 } else { 0 };
        let failed = poll.cursor.failed().iter();
        self.errors = failed.map(|(name, error)| (Some(name.clone()), error.clone())).collect();
        if let Err(error) = result {
            self.note_failure(None, poll.began, &error);
            self.errors.insert(None, error);
        }

        // While polls fail, the series that are not pushed only seem to have ended.
        if is_needed || !self.errors.is_empty() {
            self.needed_until = began.plus(GRACE);
        }
        if self.slow_polls >= SLOW_POLLS && self.errors.is_empty() {
            self.errors.insert(None, PollError::TooSlow);
        }
        self.has_existed = poll.has_existed;
        self.has_polled = true;
        self.last_poll = poll.began.into();

        self.phase = Phase::Waiting { cursor: poll.cursor, due: next_due(began, now) };
    }
}

/// The first time after `previous` at which all members poll.
fn next_due(previous: Time, now: Now) -> Instant {
    let next = previous.minus(OFFSET).truncate(POLL_INTERVAL).plus(POLL_INTERVAL).plus(OFFSET);
    Instant::from(now) + next.since(now.wall).clamp(Duration(0), POLL_INTERVAL).to_std()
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

    /// The databases and measurements whose polls fail or cannot keep up.
    pub fn poll_errors(&self) -> BTreeMap<PollTarget, PollError> {
        let errors = self.pollings().flat_map(|(dbrp, polling)| {
            polling.errors.iter().map(|(measurement, error)| {
                (PollTarget { dbrp: dbrp.clone(), measurement: measurement.clone() }, error.clone())
            })
        });
        errors.collect()
    }

    pub(super) fn update_polling(&mut self, now: Now, limits: PollLimits, log: &mut WriteLog) {
        // A member that has just started cannot know yet if there are writers.
        if now.elapsed >= IN_BUFFER {
            for dbrp in self.databases.keys().filter(|dbrp| self.needs_polling(now.into(), dbrp)) {
                log.start_polling(dbrp);
            }
        }

        // The log ends the polls of a member that is no longer isolated.
        for (dbrp, database) in &mut self.databases {
            if !log.is_polled(dbrp) && database.polling.take().is_some() {
                self.outputs.push_back(Output::Notice(Notice::PollingEnded(dbrp.clone())));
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
                self.start_polling(now, &dbrp, limits, log);
            }
            self.start_poll(now, &dbrp, log);
        }
    }

    fn start_polling(&mut self, now: Now, dbrp: &Dbrp, limits: PollLimits, log: &WriteLog) {
        // Tasks lack the points since they started, or since the pushes stopped.
        let last_push = self.last_push(dbrp).map(|at| at.with_wall(now).wall);
        let database = self.databases.get_mut(dbrp).expect("only wanted databases are polled");
        let since = last_push.map_or(database.wanted_since, |at| at.max(database.wanted_since));
        let cursor = Cursor::new(since.max(now.wall.minus(MAX_LATE_START)), limits);

        // A poll of its own would give this member out-of-order points in another order than the
        // others, and deduplication would confuse their events. Pushed points must not wait for it.
        let joins_others = log.contact.has_peers() && last_push.is_none();
        let due = if joins_others { next_due(now.wall, now) } else { now.into() };
        database.polling = Some(Polling::new(now, cursor, due));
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
        // InfluxDB can list a new database just before its first push. Timers must not keep waiting
        // for the polls that this has started.
        let was_premature = polling.has_polled
            && polling.errors.is_empty()
            && self.has_just_appeared(now.into(), dbrp)
            && self.databases[dbrp].checking.ledger.are_all_pushed();
        if is_pushed && (was_premature || polling.needed_until <= now.wall) {
            self.stop_polling(dbrp, log);
            self.notify(Notice::PollingEnded(dbrp.clone()));
            return;
        }

        let server = self.servers_of(dbrp).swap_remove(0);
        let database = &self.databases[dbrp];
        let wanted = Some(database.measurements.clone());
        let checked_from = database.checking.covers_from();
        let Some(polling) = self.polling_mut(dbrp) else { return };
        let reading = Phase::Reading { began: now.into(), has_parts: false };
        let Phase::Waiting { mut cursor, .. } = std::mem::replace(&mut polling.phase, reading)
        else {
            unreachable!("a poll is due only while none is in progress");
        };
        cursor.follow_checks(now.wall, checked_from, &std::mem::take(&mut polling.unread));
        let has_existed = polling.has_existed;
        let poll =
            Poll { dbrp: dbrp.clone(), server, began: now, cursor, wanted, has_existed, is_pushed };
        self.outputs.push_back(Output::Poll(Box::new(poll)));
    }

    /// Records a part of a poll, and returns the writes to pass to tasks, in order. Returns `None`
    /// if polling has stopped, so that the poll should end.
    pub fn handle_found(
        &mut self,
        now: Time,
        poll: &Poll,
        found: Found,
    ) -> Option<Vec<(Polled, Vec<Arc<Point>>)>> {
        let polling = self.polling_mut(&poll.dbrp).filter(|polling| polling.is_reading(poll))?;
        let Phase::Reading { has_parts, .. } = &mut polling.phase else { return None };
        let is_first_part = !std::mem::replace(has_parts, true);

        // After a long pause, nobody knows when the points of a slow clock were stored.
        if is_first_part && Instant::from(poll.began).since(polling.last_poll) > MAX_WAIT {
            polling.note_failure(None, poll.began, &PollError::TooSlow);
        }
        polling.note_progress(now, poll);

        for (measurement, (count, newest)) in &found.new {
            let counts = std::iter::once((measurement, *count));
            self.received.add(&poll.dbrp, true, poll.began.into(), Transport::Poll, counts);
            self.newest.note_polled(&poll.dbrp, measurement, *newest, now);
        }

        let mut writes = Vec::from(found.into_writes());
        for (kind, points) in &mut writes {
            // Tasks can't tell if they have had a point that is far behind its series.
            let ledger = &self.databases[&poll.dbrp].checking.ledger;
            points.retain(|point| {
                !ledger.has_other_time(point) && (*kind != Polled::Behind || !ledger.has(point))
            });
            let origin = if *kind == Polled::Earlier { Origin::Reread } else { Origin::Read };
            self.record(poll.began.wall, &poll.dbrp, origin, points);
        }
        writes.retain(|(_, points)| !points.is_empty());
        Some(writes)
    }

    /// Handles the end of an [`Output::Poll`].
    pub fn handle_poll(&mut self, now: Now, outcome: PollOutcome, log: &mut WriteLog) {
        let dbrp = outcome.poll.dbrp.clone();
        let began = outcome.poll.began;
        let Some(database) = self.databases.get_mut(&dbrp) else { return };
        let polling = database.polling.as_mut().filter(|polling| polling.is_reading(&outcome.poll));
        let Some(polling) = polling else { return };

        let old_errors = std::mem::take(&mut polling.errors);
        // A database that is merely quiet still depends on polls. Otherwise a member that restarts
        // with wrong credentials would neither poll nor notice what it misses.
        let is_needed = !outcome.poll.is_pushed || database.checking.ledger.needs_polls(began.wall);
        polling.end_poll(now, outcome, is_needed);
        let is_needed = began.wall < polling.needed_until;
        log.end_poll(&dbrp, EndedPoll { began: began.into(), is_needed });

        let mut new_errors = polling.errors.clone();
        new_errors.retain(|measurement, _| !old_errors.contains_key(measurement));
        for (measurement, error) in new_errors {
            self.notify(Notice::PollingFailed(
                PollTarget { dbrp: dbrp.clone(), measurement },
                error,
            ));
        }
    }
}
