//! The search for a better state: asks the other members one after the other, in rounds.
//!
//! It ends with a copy from a member whose task is running, or when no member has a better state
//! than this one.

use std::time::Duration;

use model::MemberId;
use rpc::{LogPosition, Standing, StateRequest};

use crate::Instant;
use crate::state::State;
use crate::timing::{COMPARE_INTERVAL, GRACE, MAX_WAIT, MIN_ROUND_BACK_OFF, NO_ANSWER};
use crate::write_log::Logged;

/// Send `request` to the member that [`member::Member::next_source`] names, and pass the outcome to
/// [`crate::Replica::handle_response`].
#[derive(Clone, Debug)]
pub struct Ask {
    pub request: StateRequest,
    /// The members that were already asked in this round.
    pub asked: Vec<MemberId>,
    /// The time at which the search has spent its budget. An ask that is still open then may end as
    /// [`Response::Unknown`].
    pub deadline: Instant,
}

/// The outcome of an [`Ask`].
pub enum Response {
    /// This member does not know yet which others are up, or the ask has reached its deadline.
    Unknown,
    /// All members that are up have been asked.
    Nobody,
    /// The member has no state that this one can use.
    Absent(MemberId),
    /// The member runs the task, but did not answer.
    Failed(MemberId),
    /// The task is starting, behind or delayed there. Its [`Standing`] ranks it against this one.
    NotReady(Standing),
    /// The task is catching up there. Or it is running, but its state was not wanted, or lacks
    /// writes that are still under way.
    Running,
    /// The state of a member whose task is running.
    Copied(Box<State>),
}

#[derive(Debug)]
pub(crate) struct Search {
    /// The last write that this task has handled or dropped, or that came before the search. A copy
    /// must include it.
    pub(crate) needs: LogPosition,
    /// The time of the next ask; `None` while one is open.
    pub(crate) next: Option<Instant>,
    pub(crate) asked_at: Instant,
    asked: Vec<MemberId>,
    /// The members that have asked this one for the state during the search.
    callers: Vec<MemberId>,
    /// True if this round has found a member that may have a better state later.
    has_hope: bool,
    /// The shortest wait before the next round.
    back_off: Duration,
    /// The start of the wait for a state, from which the deadline counts.
    waiting_since: Option<Instant>,
    /// The time since which no member that may have a better state has answered.
    failing_since: Option<Instant>,
}

impl Search {
    pub(crate) fn new(begin: Instant, needs: LogPosition) -> Self {
        Self {
            needs,
            next: Some(begin),
            asked_at: begin,
            asked: Vec::new(),
            callers: Vec::new(),
            has_hope: false,
            back_off: Duration::ZERO,
            waiting_since: None,
            failing_since: None,
        }
    }

    /// The search of a task that is behind, and so has a state to go on with. Its budget also
    /// covers the first round, and is longer by `extra`.
    pub(crate) fn repairing(begin: Instant, extra: Duration, needs: LogPosition) -> Self {
        Self { waiting_since: Some(begin + extra), ..Self::new(begin, needs) }
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.waiting_since.map_or(Instant::NEVER, |since| since + MAX_WAIT)
    }

    /// Makes the copy include a write that was delayed, and arrives before the first ask.
    pub(crate) fn note_write(&mut self, write: Logged) {
        if write.is_shared() && self.next.is_some() && write.arrived < self.asked_at {
            self.needs.number = self.needs.number.max(write.number);
        }
    }

    /// Opens an ask if one is due. Returns the members to skip.
    pub(crate) fn ask(&mut self, now: Instant) -> Option<Vec<MemberId>> {
        self.next.take_if(|at| *at <= now)?;
        self.asked_at = now;
        Some(self.asked.clone())
    }

    /// Keeps the search from ending with this round, unless it finds a state.
    pub(crate) fn expect_more_members(&mut self) {
        self.has_hope = true;
    }

    /// Notes that a member looks for the state, too. It may have started the task after answering
    /// that it has none, and go on because it is the better one. So it is asked once more.
    pub(crate) fn note_caller(&mut self, member: MemberId) {
        if self.callers.contains(&member) {
            return;
        }
        self.callers.push(member);
        let is_ask_open = self.next.is_none();
        self.has_hope |= is_ask_open || self.asked.contains(&member);
    }

    /// Returns false if the search is over, with or without a copy. It waits for `peer_timeout` for
    /// members that are not `answering` comparisons, and takes no copy before `copy_after`.
    pub(crate) fn handle_response(
        &mut self,
        now: Instant,
        response: &Response,
        own: Standing,
        answering: &[MemberId],
        peer_timeout: Duration,
        copy_after: Instant,
    ) -> bool {
        // The arms that yield a member go on with this round. The others end the round or the
        // search.
        let member = match *response {
            Response::Absent(member) => member,
            // The lower standing is the better one, so that member will copy from this one.
            Response::NotReady(theirs) if own < theirs => theirs.member,
            // That member is better. It will go on or get a copy, and then has a state to offer.
            Response::NotReady(theirs) => {
                self.has_hope = true;
                self.failing_since = None;
                theirs.member
            }
            // The member answers comparisons again, so the call probably began while it was away.
            // It was unreachable and not busy, so it is asked again without a back-off.
            Response::Failed(member) if answering.contains(&member) => {
                self.back_off = Duration::ZERO;
                self.has_hope = true;
                self.failing_since = None;
                member
            }
            // The member may have the best state, so it is asked again, until no member that may be
            // better has answered for `peer_timeout`.
            Response::Failed(member) => {
                self.has_hope = true;
                self.failing_since.get_or_insert(self.asked_at);
                member
            }

            // This task did not ask for the state, because it is backing off between copies. That
            // wait must not use up the budget, so the search begins anew. It keeps asking
            // meanwhile, in case that member stops running the task.
            Response::Running if self.asked_at < copy_after => {
                *self = Self::new(copy_after.min(now + GRACE), self.needs);
                return true;
            }
            // The member will have a state when it has caught up, or has handled the writes that
            // this one has seen. The search waits for that until its deadline. It skips the rest of
            // the round, because a member that is not worth waiting for answers `NotReady`.
            Response::Running => {
                self.failing_since = None;
                return self.next_round(now, peer_timeout);
            }
            // This says nothing about the other members, so the search goes on until its deadline.
            Response::Unknown => return self.next_round(now, peer_timeout),
            Response::Nobody => {
                // A member can answer comparisons before gossip has it up, and has then not been
                // asked. If there is no such member, and none that may be better, the task goes on.
                let is_any_left = answering.iter().any(|member| !self.asked.contains(member));
                return (self.has_hope || is_any_left) && self.next_round(now, peer_timeout);
            }
            Response::Copied(_) => return false,
        };

        self.asked.push(member);
        self.next = Some(now);
        true
    }

    fn next_round(&mut self, now: Instant, peer_timeout: Duration) -> bool {
        let are_busy = !self.back_off.is_zero() && self.failing_since.is_none();
        self.back_off = (2 * self.back_off).clamp(MIN_ROUND_BACK_OFF, COMPARE_INTERVAL);
        let waited = now.since(*self.waiting_since.get_or_insert(now));
        // Members that answer and still have no state are busy, and each question costs them CPU.
        let rest = are_busy.then(|| waited.saturating_sub(GRACE) / 2);
        let wait = rest.unwrap_or_default().clamp(self.back_off, NO_ANSWER);
        self.next = Some(self.deadline().min(now + wait));

        self.has_hope = false;
        self.asked.clear();
        waited < MAX_WAIT && self.failing_since.is_none_or(|since| now < since + peer_timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repair_asks_busy_members_less_and_less_often_and_ends_on_time() {
        let mut search = Search::repairing(Instant::START, Duration::ZERO, LogPosition::default());
        let mut now = Instant::START + GRACE;
        let mut rounds = 0;
        while search.next_round(now, MAX_WAIT) {
            now = search.next.expect("it goes on");
            rounds += 1;
        }
        assert_eq!(now, Instant::START + MAX_WAIT);
        assert!(rounds < 30, "{rounds}");
    }
}
