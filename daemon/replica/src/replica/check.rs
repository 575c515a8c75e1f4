//! Decides if a task is behind, or has to wait until that is known.

use std::cmp::Reverse;
use std::time::Duration;

use member::{Confirmation, Input};
use model::{Str, Time};
use rpc::{Standing, StateRequest};

use super::{BACKLOG_TIME, Output, Phase, Replica};
use crate::lag::Cause;
use crate::search::{Ask, Search};
use crate::write_log::{Dbrp, GRACE, WriteLog};

impl Replica {
    /// Decides what the task may do next, by what its member knows about writes.
    pub fn check(&mut self, now: Duration, log: &WriteLog) {
        self.cleared_until = Duration::MAX;
        self.trusted_until =
            if self.fills_gaps() { log.trusted_until(self.dbrps()) } else { Duration::MAX };
        if !self.is_quiet() && (self.is_compared(log) || self.has_gap(log)) {
            match (self.cause(now, log), &self.phase) {
                (Some(_), Phase::Stopping { how, .. }) => self.give_up(*how),
                (Some(cause), _) => self.fall_behind(now, cause, log),
                (None, _) => self.wait_for_comparison(log),
            }
        }
        if log.is_cut_off() && self.needs_confirmation() && !self.is_unconfirmed {
            self.is_unconfirmed = true;
            self.tell(|id| Input::TaskConfirmed(id, Confirmation::Pending));
        }
        if self.is_quiet() {
            self.cleared_until = Duration::ZERO;
            return self.ask(now, log);
        }
        if !log.is_cut_off() {
            self.confirm(Confirmation::Confirmed);
        }
        while let Some(next) = self.inbox.front().filter(|_| self.done == 0)
            && log.is_before(next.write.fingerprint, &self.state.includes)
        {
            self.pop_points();
        }
    }

    pub(super) fn dbrps(&self) -> &[Dbrp] {
        &self.spec.settings.dbrps
    }

    /// False if no other member is known to have the same input.
    fn is_compared(&self, log: &WriteLog) -> bool {
        let is_shared = self.is_fed_locally != Some(true) && log.is_shared(self.dbrps());
        log.contact.has_peers() && (self.spec.is_batch() || is_shared)
    }

    /// True if InfluxDB has the points that the task misses while it runs.
    fn fills_gaps(&self) -> bool {
        self.spec.catch_up.0 > 0 && !self.spec.is_batch() && !self.state.task.seen.is_fed_directly
    }

    fn has_gap(&self, log: &WriteLog) -> bool {
        self.lacking(log).flat_map(|(_, all)| all).any(|(_, it)| log.is_gap(it))
    }

    /// The writes that other members got, and that this task lacks, with the time since when.
    pub(super) fn lacking<'a>(
        &'a self,
        log: &'a WriteLog,
    ) -> impl Iterator<Item = (&'a Str, impl Iterator<Item = (Duration, u64)>)> {
        let fills_gaps = self.fills_gaps();
        let lacks = move |(_, write): &(Duration, u64)| {
            !log.is_before(*write, &self.state.includes) && (fills_gaps || !log.is_gap(*write))
        };
        // The writes that were still under way when the task settled count: other members will handle them.
        let overdue = log.overdue(self.dbrps(), self.settled.saturating_sub(GRACE));
        overdue.map(move |((database, _), writes)| (database, writes.filter(lacks)))
    }

    fn cause(&self, now: Duration, log: &WriteLog) -> Option<Cause> {
        let is_recent = |at: Option<Duration>| at.is_some_and(|at| at > self.settled);
        let missed = || {
            let mut oldest = self.lacking(log).filter_map(|(db, mut all)| Some((db, all.next()?)));
            let (db, (_, write)) = oldest.find(|(_, (since, _))| *since + GRACE < now)?;
            Some(if log.is_gap(write) { Cause::Gap } else { Cause::MissedWrite }(db.clone()))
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

    fn fall_behind(&mut self, now: Duration, cause: Cause, log: &WriteLog) {
        let has_backlog = matches!(cause, Cause::Stall | Cause::CutOff);
        self.has_awaited_backlog = cause == Cause::Stall;
        let begin = if has_backlog { now + BACKLOG_TIME } else { now };
        self.phase = Phase::Behind(Search::new(begin, log.last_shared(self.dbrps())).into());
        self.gap_began = log.gap_began(self.dbrps()).filter(|_| self.has_gap(log));
        // Members start a task at different moments, so the first one may lack a write that another one has.
        let is_part_of_start = matches!(cause, Cause::MissedWrite(_))
            && self.loaded.is_some_and(|at| now <= at + 2 * GRACE);
        if !is_part_of_start {
            self.lag.fell_behind(now, cause.clone());
            self.outputs.push_back(Output::FellBehind(cause));
        }
        self.report_progress();
    }

    /// Holds whatever came after a write that is overdue, or after the last comparison has expired.
    fn wait_for_comparison(&mut self, log: &WriteLog) {
        let overdue = self.lacking(log).filter_map(|(_, mut all)| Some(all.next()?.0));
        self.cleared_until = overdue.fold(log.contact.cleared_until(), Duration::min);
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
    pub(super) fn restart_after_stall(&mut self, now: Duration, log: &WriteLog) -> bool {
        let has_stalled = log.contact.stalled > Some(self.settled) && self.is_compared(log);
        let (Phase::Starting(search) | Phase::Behind(search)) = &mut self.phase else {
            return false;
        };
        if !has_stalled || self.has_awaited_backlog {
            return false;
        }
        **search = Search::new(now + BACKLOG_TIME, log.last_shared(&self.spec.settings.dbrps));
        self.has_awaited_backlog = true;
        true
    }

    fn ask(&mut self, now: Duration, log: &WriteLog) {
        if matches!(&self.phase, Phase::Starting(it) | Phase::Behind(it) if it.next.is_some()) {
            self.restart_after_stall(now, log);
        }
        let (Phase::Starting(search) | Phase::Behind(search)) = &mut self.phase else { return };
        let Some(asked) = search.ask(now) else { return };
        if log.contact.is_reconnecting(now) {
            search.expect_more_members();
        }
        let needs = (self.lag.copy_after <= now).then_some(search.needs);
        let own = self.standing(now, log);
        let is_whole =
            (self.is_behind() || self.has_inherited) && own.missed == 0 && !own.has_stalled;
        let request = StateRequest {
            task: self.spec.settings.task_id.clone(),
            key: self.spec.key,
            needs,
            read: None,
            since: is_whole.then_some(own.since),
        };
        self.outputs.push_back(Output::Ask(Ask { request, asked }));
    }

    pub(super) fn standing(&self, now: Duration, log: &WriteLog) -> Standing {
        let lacking = self.lacking(log).flat_map(|(_, all)| all);
        let is_recent = |at: Option<Duration>| at.is_some_and(|at| at > self.settled);
        let is_starting = matches!(self.phase, Phase::Starting(_));
        let was_cut_off = self.is_behind() && is_recent(log.contact.returned);
        let missed = lacking.filter(|(since, _)| self.is_behind() && *since + GRACE < now).count();
        Standing {
            is_starting,
            missed: missed as u64
                + u64::from(self.state.was_behind || self.is_behind() && is_recent(self.dropped)),
            has_stalled: self.is_behind() && is_recent(log.contact.stalled),
            got_apart: Reverse(if was_cut_off { log.got_while_cut_off(self.dbrps()) } else { 0 }),
            since: if self.has_state() || self.has_inherited {
                self.state.gap.1
            } else {
                Time(i64::MAX)
            },
            member: self.spec.member,
        }
    }
}
