//! Decides if a task is behind, or has to wait until that is known.

use std::cmp::Reverse;

use member::{Confirmation, Input};
use model::Time;
use rpc::{Standing, StateRequest};

use super::{Event, Output, Phase, Replica};
use crate::Instant;
use crate::lag::Cause;
use crate::search::{Ask, Search};
use crate::timing::{GRACE, HELD_UP};
use crate::write_log::{Dbrp, Overdue, WriteLog};

impl Replica {
    /// Decides what the task may do next, by what its member knows about writes.
    pub fn check(&mut self, now: Instant, log: &WriteLog) {
        self.cleared_until = Instant::NEVER;
        self.trusted_until =
            if self.fills_gaps() { log.trusted_until(self.dbrps()) } else { Instant::NEVER };
        if !self.is_quiet() && (self.is_compared(log) || self.has_gap(log)) {
            match self.cause(now, log) {
                Some(cause) => self.transition(Event::FellBehind(now, cause, log)),
                None => self.wait_for_comparison(log),
            }
        }
        if log.contact.is_cut_off() && self.needs_confirmation() && !self.is_unconfirmed {
            self.is_unconfirmed = true;
            self.tell(|id| Input::TaskConfirmed(id, Confirmation::Pending));
        }
        if self.is_quiet() {
            self.cleared_until = Instant::START;
            return self.ask(now, log);
        }
        if !log.contact.is_cut_off() {
            self.confirm(Confirmation::Confirmed);
        }
        while let Some(next) = self.inbox.first().filter(|_| !self.inbox.has_begun())
            && log.known.is_before(next.fingerprint, &self.state.includes)
        {
            self.inbox.pop();
        }
    }

    pub(super) fn dbrps(&self) -> &[Dbrp] {
        &self.spec.settings.dbrps
    }

    /// False if no other member is known to have the same input.
    fn is_compared(&self, log: &WriteLog) -> bool {
        let is_shared = !self.inbox.is_fed_locally() && log.is_shared(self.dbrps());
        log.contact.has_peers() && (self.spec.is_batch() || is_shared)
    }

    /// True if InfluxDB has the points that the task misses while it runs.
    fn fills_gaps(&self) -> bool {
        self.spec.catch_up.0 > 0 && !self.spec.is_batch() && !self.state.task.seen.is_fed_directly
    }

    fn has_gap(&self, log: &WriteLog) -> bool {
        self.lacking(log).any(|write| log.known.is_gap(write.fingerprint))
    }

    /// The writes that other members got, and that this task lacks.
    pub(super) fn lacking(&self, log: &WriteLog) -> impl Iterator<Item = Overdue> {
        self.dbrps().iter().flat_map(|dbrp| self.lacking_of(dbrp, log))
    }

    /// The same for one database, oldest first.
    fn lacking_of(&self, dbrp: &Dbrp, log: &WriteLog) -> impl Iterator<Item = Overdue> {
        // Writes that were under way when the task settled count: other members will handle them.
        log.overdue(dbrp, self.settled - GRACE).filter(|write| {
            !log.known.is_before(write.fingerprint, &self.state.includes)
                && (self.fills_gaps() || !log.known.is_gap(write.fingerprint))
        })
    }

    fn cause(&self, now: Instant, log: &WriteLog) -> Option<Cause> {
        let is_recent = |at: Option<Instant>| at.is_some_and(|at| at > self.settled);
        let missed = || {
            self.dbrps().iter().find_map(|dbrp| {
                let oldest =
                    self.lacking_of(dbrp, log).next().filter(|write| write.since + GRACE < now)?;
                let cause = if log.known.is_gap(oldest.fingerprint) {
                    Cause::Gap
                } else {
                    Cause::MissedWrite
                };
                Some(cause(dbrp.0.clone()))
            })
        };
        if !log.contact.has_peers() {
            return missed();
        }
        let is_back = |member| log.contact.answering().contains(&member);
        let has_returned =
            is_recent(log.contact.returned) || self.better_source.is_some_and(is_back);
        (is_recent(log.contact.stalled).then_some(Cause::Stall))
            .or_else(|| has_returned.then_some(Cause::CutOff))
            .or_else(|| is_recent(self.dropped).then_some(Cause::DroppedPoints))
            .or_else(missed)
    }

    pub(super) fn fall_behind(&mut self, now: Instant, cause: Cause, log: &WriteLog) -> Phase {
        let has_backlog = matches!(cause, Cause::Stall | Cause::CutOff);
        self.has_awaited_backlog = cause == Cause::Stall;
        let begin = if has_backlog { now + HELD_UP } else { now };
        // Members start a task at different moments, so the first one may lack a write that another one has.
        let is_part_of_start = matches!(cause, Cause::MissedWrite(_))
            && self.loaded.is_some_and(|at| now <= at + 2 * GRACE);
        if !is_part_of_start {
            self.lag.fell_behind(now, cause.clone());
            self.outputs.push_back(Output::FellBehind(cause));
        }
        Phase::Behind {
            search: Search::new(begin, log.last_shared(self.dbrps())).into(),
            gap_began: log.gap_began(self.dbrps()).filter(|_| self.has_gap(log)),
        }
    }

    /// Holds whatever came after a write that is overdue, or after the last comparison has expired.
    fn wait_for_comparison(&mut self, log: &WriteLog) {
        let overdue =
            self.dbrps().iter().filter_map(|dbrp| Some(self.lacking_of(dbrp, log).next()?.since));
        self.cleared_until = overdue.fold(log.contact.cleared_until(), Instant::min);
    }

    /// True if the events that the task raises now may be false, should its member be cut off. Those from a gap come
    /// from its own state and the points in InfluxDB, and no other member may ever raise them.
    fn needs_confirmation(&self) -> bool {
        match self.phase {
            Phase::Running => true,
            Phase::CatchingUp(_) => self.state.missed.is_none(),
            _ => false,
        }
    }

    pub(super) fn confirm(&mut self, confirmation: Confirmation) {
        if std::mem::take(&mut self.is_unconfirmed) {
            self.tell(|id| Input::TaskConfirmed(id, confirmation));
        }
    }

    /// Begins the search again if the process has stalled during it, so that it waits for the writes that were held up.
    /// This happens only once, because a process that keeps stalling must go on, too. No ask may be open.
    pub(super) fn restart_after_stall(&mut self, now: Instant, log: &WriteLog) -> bool {
        let has_stalled = log.contact.stalled > Some(self.settled) && self.is_compared(log);
        let Some(search) = self.phase.search() else {
            return false;
        };
        if !has_stalled || self.has_awaited_backlog {
            return false;
        }
        *search = Search::new(now + HELD_UP, log.last_shared(&self.spec.settings.dbrps));
        self.has_awaited_backlog = true;
        true
    }

    fn ask(&mut self, now: Instant, log: &WriteLog) {
        if self.phase.search().is_some_and(|search| search.next.is_some()) {
            self.restart_after_stall(now, log);
        }
        let Some(search) = self.phase.search() else { return };
        let Some(asked) = search.ask(now) else { return };
        if log.contact.is_reconnecting(now) {
            search.expect_more_members();
        }
        let needs = (self.lag.copy_after <= now).then_some(search.needs);
        let own = self.standing(now, log);
        let is_whole =
            (self.is_behind() || self.phase.has_inherited()) && own.missed == 0 && !own.has_stalled;
        let request = StateRequest {
            task: self.spec.settings.task_id.clone(),
            key: self.spec.key,
            needs,
            read: None,
            since: is_whole.then_some(own.since),
        };
        self.outputs.push_back(Output::Ask(Ask { request, asked }));
    }

    pub(super) fn standing(&self, now: Instant, log: &WriteLog) -> Standing {
        let lacking = self.lacking(log);
        let is_recent = |at: Option<Instant>| at.is_some_and(|at| at > self.settled);
        let is_starting = matches!(self.phase, Phase::Starting { .. });
        let was_cut_off = self.is_behind() && is_recent(log.contact.returned);
        let missed = lacking.filter(|write| self.is_behind() && write.since + GRACE < now).count();
        Standing {
            is_starting,
            missed: missed as u64
                + u64::from(self.state.was_behind || self.is_behind() && is_recent(self.dropped)),
            has_stalled: self.is_behind() && is_recent(log.contact.stalled),
            got_apart: Reverse(if was_cut_off { log.got_while_cut_off(self.dbrps()) } else { 0 }),
            since: if self.has_state() || self.phase.has_inherited() {
                self.state.gap.1
            } else {
                Time(i64::MAX)
            },
            member: self.spec.member,
        }
    }
}
