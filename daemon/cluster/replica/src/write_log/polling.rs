//! What tasks must know about a database that the member polls: how far the polls have come.
//!
//! Each member polls for itself, so polled points are logged as writes that no other member expects.
//! A polled database has no gaps, because each poll goes on where the last one ended.

use model::Dbrp;
use rpc::WriteKind;

use super::{Logged, Watch, WriteLog};
use crate::Instant;
use crate::timing::{MAX_WAIT, RETENTION};

/// The kind of points in a polled write. All kinds may include points that a task has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Polled {
    /// The points were stored before polling began. They only continue the series that a task
    /// knows, so that a new task sends nothing about the past.
    Earlier,
    /// The points are far behind the newest ones of their series, as after a clock was set back.
    /// No other poll has returned them.
    Behind,
    Current,
    /// The times of the points are still in the future.
    Ahead,
    /// Polling has stopped since the points were read, so tasks skip them.
    Discarded,
}

/// The outcome of a poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndedPoll {
    /// When the poll began. Unless it has failed, all points that were stored by then are logged.
    pub began: Instant,
    /// False if all points seem to be pushed as well.
    pub is_needed: bool,
}

#[derive(Debug, Default)]
pub(super) struct Polling {
    /// True while the polls only replace the writes that an isolated member can't get.
    replaces_forwarding: bool,
    last_poll: Option<EndedPoll>,
    /// When a poll last brought points.
    pub(super) last_points: Option<Instant>,
}

/// How far the databases of a task have been polled.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PollProgress {
    /// The start of the last poll. `None` while the task must wait for a poll with all its inputs.
    pub(crate) until: Option<Instant>,
    /// True if other points are pushed to the task, which should not wait for polls.
    pub(crate) has_pushes: bool,
    /// See [`EndedPoll::is_needed`].
    pub(crate) is_needed: bool,
}

impl PollProgress {
    pub(crate) const AWAITED: Self = Self { until: None, has_pushes: false, is_needed: true };

    /// The time up to which the clock of the task may run.
    pub(crate) fn clock_limit(self) -> Instant {
        match self.until {
            None => Instant::START,
            Some(until) if self.has_pushes => until + MAX_WAIT,
            Some(until) => until,
        }
    }
}

impl WriteLog {
    /// Marks a database as polled. Its tasks then wait for [`WriteLog::end_poll`], so the driver
    /// must either poll it or call [`WriteLog::stop_polling`].
    pub fn start_polling(&mut self, dbrp: &Dbrp) {
        self.ensure_polling(dbrp).replaces_forwarding = false;
    }

    fn ensure_polling(&mut self, dbrp: &Dbrp) -> &mut Polling {
        let index = self.index_of(dbrp);
        let database = &mut self.databases[index];
        database.watch = None;
        // All members read the same points, so one that was cut off can copy from the others.
        database.is_shared = true;
        self.polled.entry(dbrp.clone()).or_default()
    }

    /// Starts polling the databases whose writes other members would have forwarded.
    pub fn poll_forwarded(&mut self) {
        let forwarded = self.databases.iter().filter(|database| {
            database.watch.as_ref().is_some_and(|watch| watch.way == WriteKind::Cluster)
        });
        let dbrps: Vec<_> = forwarded.map(|database| database.dbrp.clone()).collect();
        for dbrp in &dbrps {
            self.ensure_polling(dbrp).replaces_forwarding = true;
        }
    }

    /// Carries out [`crate::Output::RelyOnForwarding`]: undoes [`WriteLog::poll_forwarded`], unless
    /// [`WriteLog::start_polling`] has asked for the polls as well.
    pub fn rely_on_forwarding(&mut self, now: Instant, dbrps: &[Dbrp]) {
        for dbrp in dbrps {
            if self.polled.get(dbrp).is_some_and(|polling| polling.replaces_forwarding) {
                self.stop_polling(dbrp);
                let index = self.index_of(dbrp);
                self.databases[index].watch = Some(Watch::new(now, WriteKind::Cluster));
            }
        }
    }

    /// True if one of these databases is polled for another reason than isolation.
    pub(crate) fn needs_polls(&self, dbrps: &[Dbrp]) -> bool {
        self.pollings(dbrps).any(|polling| !polling.replaces_forwarding)
    }

    pub fn is_polled(&self, dbrp: &Dbrp) -> bool {
        self.polled.contains_key(dbrp)
    }

    pub fn stop_polling(&mut self, dbrp: &Dbrp) {
        self.polled.remove(dbrp);
    }

    /// The databases that are polled.
    pub fn polled(&self) -> impl Iterator<Item = &Dbrp> {
        self.polled.keys()
    }

    /// Logs a part of a poll. Its points, and the parts of one kind, must be in order of time.
    pub fn add_polled(&mut self, now: Instant, dbrp: &Dbrp, mut polled: Polled) -> Logged {
        match self.polled.get_mut(dbrp) {
            Some(polling) => polling.last_points = Some(now),
            None => polled = Polled::Discarded,
        }
        self.add_read(now, dbrp, Some(polled))
    }

    /// Lets the clocks of tasks run up to the start of a poll. They also pass one that has failed,
    /// but their watermarks do not: a failed poll is an outage.
    pub fn end_poll(&mut self, dbrp: &Dbrp, poll: EndedPoll) {
        if let Some(polling) = self.polled.get_mut(dbrp) {
            polling.last_poll = Some(poll);
        }
    }

    /// Returns `None` unless one of these databases is polled.
    pub(crate) fn poll_progress(&self, now: Instant, dbrps: &[Dbrp]) -> Option<PollProgress> {
        let polls = || self.pollings(dbrps).map(|polling| polling.last_poll);
        let until = polls().map(|poll| Some(poll?.began)).min()?;
        let last_push = self.databases(dbrps).filter_map(|database| database.last_write).max();
        Some(PollProgress {
            until,
            has_pushes: last_push.is_some_and(|at| now < at + RETENTION),
            is_needed: polls().any(|poll| poll.is_none_or(|poll| poll.is_needed)),
        })
    }

    pub(super) fn pollings<'a>(&'a self, dbrps: &'a [Dbrp]) -> impl Iterator<Item = &'a Polling> {
        dbrps.iter().filter_map(|dbrp| self.polled.get(dbrp))
    }
}
