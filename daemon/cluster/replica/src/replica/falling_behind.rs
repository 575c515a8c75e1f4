//! Decides if a task is behind, or has to wait until that is known.

use std::cmp::Reverse;
use std::time::Duration;

use member::{Confirmation, Input};
use model::{Dbrp, Time};
use rpc::{Standing, StateRequest, WriteKind};

use super::{Event, Output, Phase, Replica};
use crate::Instant;
use crate::contact::Stall;
use crate::lag::Cause;
use crate::state_search::{Ask, Search};
use crate::timing::{ARRIVAL_TIME, GRACE, MAX_WAIT, NO_ANSWER, STALL_EXTRA_WAIT};
use crate::write_log::{Overdue, Trust, WriteLog};

impl Replica {
    /// Decides what the task may do next, by what its member knows about writes.
    pub fn check(&mut self, now: Instant, log: &WriteLog) {
        // The process may have stalled, and the log has not noticed yet. Until it has, it cannot
        // say which writes are missing. A task that is not live goes on to `ask`, or it would never
        // start in a process that keeps stalling.
        if log.contact.stalls.is_overdue(now) && self.is_live() {
            self.frontier.close();
            return;
        }

        if self.may_be_stored && log.is_stored(self.dbrps()) {
            self.may_be_stored = false;
            self.state.task.seen.is_fed_directly = false;
        }

        // Timers wait for a probe only if the task could read the points that it finds.
        let trust = if self.fills_gaps() { log.trust(self.dbrps()) } else { Trust::FULL };
        let polls = self.check_polls(now, log);
        self.frontier.reset(trust, polls, self.find_unwitnessed_stall(log));
        let isolation = self.find_isolation(now, log);
        self.state.task.set_isolation(isolation);

        self.inbox.sort(log);
        if let Some(overflow) = self.inbox.overflow
            && self.is_live()
            && self.delay(now) > MAX_WAIT
        {
            // The task has lost points anyway, and is so late that other members no longer wait for
            // it. Without the writes before that loss, it reaches the loss at once. The repair or
            // the report of the loss then covers those writes, too.
            self.inbox.drop_until(overflow.until);
        }

        // A copy can include writes that reach this member only later. They must not count twice.
        // A write that has begun is finished, because a state includes only whole writes. A task
        // that is not live keeps them all, because its next state may not include them.
        while self.is_live()
            && !self.inbox.has_begun()
            && let Some(next) = self.inbox.first()
            && log.known.is_before(next.fingerprint, &self.state.includes)
        {
            self.inbox.pop();
        }

        // A task falls behind only if there is something to repair it from: another member with the
        // same input, or InfluxDB.
        if self.is_live() && (self.is_compared(log) || self.has_gap(log) || self.reads_overflow()) {
            match self.cause(now, log) {
                Some(cause) => self.transition(Event::FellBehind(now, cause, log)),
                None => self.wait_for_comparison(log),
            }
        }

        if matches!(self.phase, Phase::Running) {
            self.check_first_writes(now, log);
        }

        // A member that is cut off may be the one without a network, and then its `deadman` alerts
        // are false. The member must be able to withdraw them.
        if log.contact.is_cut_off() && self.needs_confirmation() && !self.is_provisional {
            self.is_provisional = true;
            self.tell(|id| Input::TaskConfirmed(id, Confirmation::Pending));
        }

        if !self.is_live() {
            self.frontier.close();
            self.ask(now, log);
            return;
        }

        // The member has contact and the task goes on with its own state, so its events stand.
        if !log.contact.is_cut_off() {
            self.confirm(Confirmation::Confirmed);
        }
    }

    /// Makes the task wait for the writes that are logged but have not reached its inbox, which
    /// happens if the driver logs them on another thread. Call it after [`Replica::check`], with
    /// the number of the last write that has certainly been passed on.
    pub fn wait_for_writes_after(&mut self, number: u64, log: &WriteLog) {
        for (write, _) in log.own.after(number.max(self.inbox.last_write)) {
            if write.polled.is_some() {
                self.frontier.expect_poll();
            }
            if write.kind != WriteKind::Gap {
                self.frontier.stop_at(log.known.first_seen(*write));
            }
        }
    }

    /// Updates [`Replica::lacks_first_writes`].
    fn check_first_writes(&mut self, now: Instant, log: &WriteLog) {
        let lacks = !self.inbox.has_finished_any()
            && self.is_compared(log)
            && self.lacking(log).any(|write| write.since + GRACE < now);
        if self.lacks_first_writes != lacks {
            self.lacks_first_writes = lacks;
            self.report_progress();
        }
    }

    /// A stall that the clock has yet to pass, and during which no other member ran.
    fn find_unwitnessed_stall(&self, log: &WriteLog) -> Option<Stall> {
        let stall = log.contact.stall.as_ref()?;
        let must_be_skipped = Instant::from(self.clock) < stall.times.end
            && stall.length() >= NO_ANSWER
            && !(stall.is_witnessed && self.is_compared(log));
        must_be_skipped.then(|| stall.clone())
    }

    /// True if the task cannot make up for the last stall: InfluxDB has given up on the writes of
    /// that time, or queries were due in it.
    fn has_stalled(&self, log: &WriteLog) -> bool {
        let recent =
            log.contact.stall.as_ref().filter(|stall| stall.times.end > self.repaired_until);
        recent.is_some_and(|stall| self.compiled.is_batch() || stall.length() > MAX_WAIT)
    }

    /// True if the task has reached the writes that its queue dropped, and InfluxDB has them.
    fn reads_overflow(&self) -> bool {
        self.inbox.reached_overflow().is_some() && self.fills_gaps()
    }

    pub(super) fn dbrps(&self) -> &[Dbrp] {
        &self.compiled.settings.dbrps
    }

    /// False if no other member is known to have the same input.
    pub(super) fn is_compared(&self, log: &WriteLog) -> bool {
        let is_shared = !self.inbox.is_fed_locally() && log.is_shared(self.dbrps());
        log.contact.has_peers() && (self.compiled.is_batch() || is_shared)
    }

    /// True if InfluxDB has the points that the task misses while it runs.
    pub(super) fn fills_gaps(&self) -> bool {
        self.compiled.catch_up.0 > 0
            && !self.compiled.is_batch()
            && !self.state.task.seen.is_fed_directly
    }

    pub(super) fn has_gap(&self, log: &WriteLog) -> bool {
        self.lacking(log).any(|write| log.known.is_gap(write.fingerprint))
    }

    /// The writes that other members got, and that this task lacks.
    pub(super) fn lacking(&self, log: &WriteLog) -> impl Iterator<Item = Overdue> {
        self.dbrps().iter().flat_map(|dbrp| self.lacking_of(dbrp, log))
    }

    /// The writes to one database that this task lacks, oldest first.
    fn lacking_of(&self, dbrp: &Dbrp, log: &WriteLog) -> impl Iterator<Item = Overdue> {
        // Writes that were under way at the last repair count: other members will handle them.
        log.overdue(dbrp, self.repaired_until - GRACE).filter(|write| {
            !log.known.is_before(write.fingerprint, &self.state.includes)
                && (self.fills_gaps() || !log.known.is_gap(write.fingerprint))
        })
    }

    fn cause(&self, now: Instant, log: &WriteLog) -> Option<Cause> {
        let has_returned = log.contact.returned > Some(self.repaired_until);
        if log.contact.has_peers() && self.has_stalled(log) {
            Some(Cause::Stall)
        } else if log.contact.has_peers() && has_returned {
            Some(Cause::CutOff)
        } else if self.inbox.reached_overflow().is_some() {
            Some(Cause::DroppedPoints)
        } else {
            self.dbrps().iter().find_map(|dbrp| self.missed_write(now, dbrp, log))
        }
    }

    fn missed_write(&self, now: Instant, dbrp: &Dbrp, log: &WriteLog) -> Option<Cause> {
        let oldest =
            self.lacking_of(dbrp, log).next().filter(|write| log.is_missed(now, *write))?;
        let cause =
            if log.known.is_gap(oldest.fingerprint) { Cause::Gap } else { Cause::MissedWrite };
        Some(cause(dbrp.db.clone()))
    }

    pub(super) fn fall_behind(&mut self, now: Instant, cause: Cause, log: &WriteLog) -> Phase {
        // The search begins after the writes that were delayed have arrived, so that the copy
        // includes them.
        let are_writes_delayed = matches!(cause, Cause::Stall | Cause::CutOff);
        let begin = if are_writes_delayed { now + ARRIVAL_TIME } else { now };
        let extra = if matches!(cause, Cause::Stall) { STALL_EXTRA_WAIT } else { Duration::ZERO };

        // Members start a task at different moments, so the first one may lack a write that another
        // one has.
        let is_part_of_start = matches!(cause, Cause::MissedWrite(_))
            && self.loaded.is_some_and(|at| now <= at + GRACE + NO_ANSWER);
        if !is_part_of_start {
            self.lag.fell_behind(now, cause.clone());
            self.outputs.push_back(Output::FellBehind(cause));
        }

        let search = Search::repairing(begin, extra, log.last_shared(self.dbrps()));
        let gap_began = if self.has_gap(log) { log.gap_began(self.dbrps()) } else { None };
        Phase::Behind { search: search.into(), gap_began }
    }

    /// Makes all inputs wait that came after an overdue write, or after the last comparison has
    /// expired.
    fn wait_for_comparison(&mut self, log: &WriteLog) {
        if self.has_gap(log) {
            // The write that has ended a gap may seem older than the gap, if another member got it
            // first.
            self.frontier.close();
            return;
        }
        let overdue =
            self.dbrps().iter().filter_map(|dbrp| Some(self.lacking_of(dbrp, log).next()?.since));
        let first = overdue.fold(log.contact.may_run_until(), Instant::min);
        self.frontier.stop_at(first);
    }

    /// True if the events that the task raises now may be false, should its member be cut off.
    /// Those from a gap come from its own state and the points in InfluxDB, and no other member may
    /// ever raise them.
    fn needs_confirmation(&self) -> bool {
        match self.phase {
            Phase::Running => true,
            Phase::CatchingUp(_) => self.state.missed.is_none(),
            _ => false,
        }
    }

    pub(super) fn confirm(&mut self, confirmation: Confirmation) {
        if self.is_provisional {
            self.is_provisional = false;
            self.tell(|id| Input::TaskConfirmed(id, confirmation));
        }
    }

    fn ask(&mut self, now: Instant, log: &WriteLog) {
        let Some(search) = self.phase.search() else { return };
        let Some(asked) = search.ask(now) else { return };
        // The first member that answers again may not run the task.
        if log.contact.is_reconnecting(now) {
            search.expect_more_members();
        }

        // During the back-off between copies, the task asks for no state, but still learns if
        // another member runs it.
        let needs = (self.lag.copy_after <= now).then_some(search.needs);
        let deadline = search.deadline();
        let own = self.standing(now, log);
        // A task that has missed nothing must not trade its state for one with a shorter history.
        let is_whole =
            (self.is_behind() || self.phase.has_inherited()) && own.missed == 0 && !own.has_stalled;
        let request = StateRequest {
            task: self.compiled.settings.task_id.clone(),
            key: self.compiled.key,
            needs,
            read: None,
            since: is_whole.then_some(own.since),
        };
        self.outputs.push_back(Output::Ask(Ask { request, asked, deadline }));
    }

    pub(super) fn standing(&self, now: Instant, log: &WriteLog) -> Standing {
        let lacking = self.lacking(log);
        let is_starting = matches!(self.phase, Phase::Starting { .. });
        let was_cut_off = self.is_behind() && log.contact.returned > Some(self.repaired_until);
        let missed = lacking.filter(|write| self.is_behind() && write.since + GRACE < now).count();
        let has_lost = self.state.missed.is_some()
            || self.inbox.overflow.is_some()
            || self.lacks_polled_points();
        Standing {
            is_starting,
            missed: missed as u64 + u64::from(has_lost),
            has_stalled: self.is_behind() && self.has_stalled(log),
            got_apart: Reverse(if was_cut_off { log.got_while_cut_off(self.dbrps()) } else { 0 }),
            since: if self.has_state() || self.phase.has_inherited() {
                self.state.unbroken_since()
            } else {
                Time(i64::MAX)
            },
            member: self.compiled.member,
        }
    }
}
