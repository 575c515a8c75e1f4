//! Answers another member that looks for the state of the task.

use engine::Snapshot;
use member::Now;
use model::{MemberId, Str};
use rpc::{LogPage, LogPosition, StateReply, StateRequest, TaskState};

use super::{Phase, Replica};
use crate::timing::{GRACE, NO_ANSWER};
use crate::{Instant, WriteLog};

/// Maximum number of logs that a state names besides that of its own member. Only those of the last
/// minute matter.
const MAX_INHERITED: usize = 8;

/// A state for another member. Any thread can encode it.
pub struct StateOffer {
    snapshot: Snapshot,
    includes: Vec<LogPosition>,
    page: LogPage,
}

impl StateOffer {
    /// `agents` are the snapshots of the task's user-defined functions. See also
    /// [`TaskState::offers`].
    pub fn encode(self, agents: Vec<(Str, bytes::Bytes)>, offers: Vec<bytes::Bytes>) -> StateReply {
        let Self { snapshot, includes, page } = self;
        let snapshot = snapshot.encode().into();
        StateReply::State(Box::new(TaskState { snapshot, agents, offers, includes, page }))
    }
}

impl Replica {
    /// True if the task has handled a part of a write. A copy includes only whole writes.
    pub fn is_within_write(&self) -> bool {
        self.inbox.has_begun()
    }

    /// Returns the state for member `from`. Check and step first. The task must have been given all
    /// writes up to `last`.
    ///
    /// # Errors
    /// The reply to send instead: [`StateReply::Absent`] if this member has no state of use,
    /// [`StateReply::NotReady`] if its task is starting or behind, and [`StateReply::Running`] if
    /// the state was not wanted or is not ready yet.
    pub fn serve(
        &mut self,
        now: Now,
        from: MemberId,
        request: &StateRequest,
        last: LogPosition,
        log: &WriteLog,
    ) -> Result<StateOffer, StateReply> {
        if request.key != self.compiled.key {
            return Err(StateReply::Absent);
        }
        if let Phase::Starting { search, .. } = &mut self.phase {
            search.note_caller(from);
        }

        let is_too_young = request.since.is_some_and(|since| since < self.state.unbroken_since());
        match self.phase {
            Phase::Stopping(_) | Phase::Cancelled { .. } => return Err(StateReply::Absent),
            // The caller has missed nothing, and has the longer history.
            Phase::Running if is_too_young => return Err(StateReply::Absent),
            Phase::Running if !self.is_lagging(now.into(), log) => {}
            // The caller should wait for this state, and not read the same points itself.
            Phase::CatchingUp(_) => return Err(StateReply::Running),
            // The caller compares the two standings to decide which task goes on.
            _ => return Err(StateReply::NotReady(self.standing(Instant::from(now), log))),
        }

        // A gap has a place in the log, so a copy would seem to include its points.
        let is_ready = self.inbox.is_in_order()
            && !self.has_gap(log)
            && !self.is_provisional
            && !self.is_ahead_of_log(Instant::from(now), last, log)
            && !self.holds_writes_missed_by(from, Instant::from(now), log);
        let is_served =
            request.needs.is_some_and(|needs| is_ready && self.has_all(from, needs, last, log));
        let has_past_points = self.state.task.lookback().0 == 0;
        let snapshot = (is_served && has_past_points).then(|| self.snapshot(now.wall)).flatten();

        Ok(StateOffer {
            snapshot: snapshot.ok_or(StateReply::Running)?,
            includes: self.includes(last),
            page: log.page(Instant::from(now), request.read, usize::MAX),
        })
    }

    /// True if the caller should ask the other members before it waits for this one.
    fn is_lagging(&self, now: Instant, log: &WriteLog) -> bool {
        self.inbox.overflow.is_some()
            || self.delay(now) > NO_ANSWER
            || self.lacking(log).any(|write| write.since + GRACE < now)
    }

    /// True if the state is a copy that includes writes which are still on their way to this task.
    /// The caller may not have heard from the source of that copy, and would handle them again.
    fn is_ahead_of_log(&self, now: Instant, last: LogPosition, log: &WriteLog) -> bool {
        let under_way = self.dbrps().iter().flat_map(|dbrp| log.overdue(dbrp, now - GRACE));
        under_way
            .map(|write| write.fingerprint)
            .chain(self.unhandled(last, log))
            .any(|fingerprint| log.known.is_before(fingerprint, &self.state.includes))
    }

    /// True if the task has yet to handle a write that another member lacks, and that is too old
    /// for that member to look for. Writes can wait that long for a poll, for example.
    fn holds_writes_missed_by(&self, member: MemberId, now: Instant, log: &WriteLog) -> bool {
        let read = log.contact.read(member);
        self.inbox.writes().any(|write| {
            write.is_shared()
                && log.known.first_seen(write) + GRACE < now
                && !log.known.is_before(write.fingerprint, read.as_slice())
        })
    }

    /// True if the state includes all writes that another member had logged by `needs`.
    fn has_all(
        &self,
        member: MemberId,
        needs: LogPosition,
        last: LogPosition,
        log: &WriteLog,
    ) -> bool {
        let is_read = |read: LogPosition| read.log == needs.log && read.number >= needs.number;
        let overdue = self.lacking(log).map(|write| write.fingerprint);
        let mut lacking = overdue.chain(self.unhandled(last, log));
        needs.number == 0
            || (log.contact.read(member).is_some_and(is_read)
                && !lacking.any(|write| log.known.is_before(write, &[needs])))
    }

    /// The writes that this member has logged, and the task has yet to handle. Another thread logs
    /// them, so those after `last` may not have reached its queue.
    fn unhandled(&self, last: LogPosition, log: &WriteLog) -> impl Iterator<Item = u64> {
        let under_way =
            log.own.after(last.number.max(self.inbox.last_write)).map(|(write, _)| *write);
        self.inbox.writes().chain(under_way).map(|write| write.fingerprint)
    }

    /// The value of [`TaskState::includes`].
    fn includes(&self, last: LogPosition) -> Vec<LogPosition> {
        let number = match self.inbox.writes().min_by_key(|write| write.number) {
            Some(next) => next.number.saturating_sub(1),
            None => last.number.max(self.inbox.last_write),
        };
        let inherited = self.state.includes.iter().filter(|position| position.log != last.log);
        let inherited = inherited.take(MAX_INHERITED).copied();
        std::iter::once(LogPosition { number, ..last }).chain(inherited).collect()
    }
}
