//! The life of a task on one member.
//!
//! ```text
//! Starting ──copy────────────────────────────▶ Running ──may have missed points──▶ Behind
//!    │                                          ▲   ▲─────────────copy───────────────┤
//!    └─no copy─▶ Loading ──────▶ Catching up ───┘                                    │
//!                                    ▲────────────────no member is better────────────┘
//! any phase ─▶ Stopping
//! ```

mod catching_up;
mod serve;

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use engine::{
    Answer, ClockStep, Effect, FromAgent, SeriesKey, Snapshot, SnapshotOrigin, Task, Token, World,
};
use member::{Confirmation, Input, Now};
use model::{MemberId, Point, Str, Time};
use rpc::{LogPosition, Standing, StateRequest, TaskProgress, WriteKind};

use self::catching_up::CatchingUp;
pub use self::serve::StateOffer;
use crate::catch_up::{CatchUp, Gap, Read};
use crate::lag::{Cause, Lag};
use crate::search::{Ask, Response, Search};
use crate::state::{State, TaskSpec};
use crate::write_log::{Dbrp, GRACE, Logged, WriteLog};

/// After a stall or an absence, the writes that were held up arrive within this time. A copy waits for them.
const BACKLOG_TIME: Duration = Duration::from_millis(500);

/// The part of a write that a task reads.
#[derive(Clone, Debug)]
pub struct Points {
    pub write: Logged,
    pub points: Arc<[Arc<Point>]>,
    /// Their size, which [`Replica::take_freed`] reports when they are done.
    pub bytes: usize,
}

/// How a task stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// It handles its queued points, and its nodes emit their buffered data.
    Remove,
    /// It handles its queued points, and its nodes keep their buffered data. For a move, or a restart of the member.
    Suspend,
    /// Its state and its queued points are left for the next start, which may be that of another version.
    Restart,
}

/// An effect for the driver to carry out, in order.
#[derive(Debug)]
pub enum Output {
    Effect(Effect),
    /// Pass this to the member.
    Tell(Input),
    Ask(Ask),
    /// Build the state from the disk, if there is one, for [`Replica::handle_loaded`].
    Load,
    /// Read from InfluxDB, for [`Replica::handle_slice`].
    Read(Read),
    /// The task goes on without these points.
    Gap(Gap),
    FellBehind(Cause),
    /// The task has another state now. Ignore the responses to its earlier requests.
    Copied,
}

enum Phase {
    /// It has no state, and looks for a member that has one.
    Starting(Search),
    /// No member has one, so it waits for its state from the disk.
    Loading,
    /// It reads the past that its own state lacks from InfluxDB.
    CatchingUp(Box<CatchingUp>),
    Running,
    /// Its state may be wrong, and it looks for a member that has a better one.
    Behind(Search),
    /// `has_state` is false if it was starting.
    Stopping {
        how: Stop,
        has_state: bool,
    },
}

/// A task on one member, as a state machine without I/O.
///
/// After any input, and at [`Replica::poll_timeout`]: call [`Replica::check`], then [`Replica::step`] until it returns
/// false, and carry out all of [`Replica::poll_output`] after each. Also do so whenever [`WriteLog::is_in_doubt`], and
/// once after that. Unless the task is running, its points, timeouts and responses wait.
pub struct Replica {
    spec: Arc<TaskSpec>,
    state: State,
    /// Even while it is starting, `state` is that of its previous version.
    has_inherited: bool,
    phase: Phase,
    inbox: VecDeque<Points>,
    /// The number of points of the first write that are done.
    done: usize,
    answers: VecDeque<(Duration, Token, Answer)>,
    /// The number of the last write that came here.
    last_write: u64,
    /// All its points were written to this member only; `None` before the first.
    is_fed_locally: Option<bool>,
    /// The writes up to this number are no longer queued in the order of the log.
    sorted_until: u64,
    /// Whatever went wrong until this time no longer matters, or cannot be repaired.
    settled: Duration,
    /// Only points, timeouts and responses from before this time may be handled.
    cleared_until: Duration,
    /// Timeouts from this time on wait until InfluxDB has confirmed that no writes are missing.
    trusted_until: Duration,
    /// When it last ran without being held.
    ran_until: Time,
    /// When the gap began that it has fallen behind for.
    gap_began: Option<Duration>,
    /// It has gone on without the state of this member, which did not answer or was not known to be better.
    better_source: Option<MemberId>,
    /// When it went on without a copy at its start.
    loaded: Option<Duration>,
    /// When its queue last overflowed.
    dropped: Option<Duration>,
    /// It has run while its member was cut off, and has not compared its writes since.
    is_unconfirmed: bool,
    /// The topics may have levels that the state does not know. This takes time, so it is left to the next step.
    rechecks_levels: bool,
    reported: TaskProgress,
    lag: Lag,
    freed: usize,
    outputs: VecDeque<Output>,
}

impl Replica {
    /// Starts a task that goes on at once, because no other member can have a better state than the `stored` one.
    pub fn running(spec: Arc<TaskSpec>, task: Task, stored: Option<State>, now: Now) -> Self {
        let state = stored.unwrap_or_else(|| State::empty(task, now.wall));
        let mut replica = Self::new(spec, state, Phase::Loading, now);
        replica.go_on(now.elapsed);
        // Nobody knows of the task yet.
        replica.outputs.clear();
        replica
    }

    /// Starts a task that first looks for its state. It must get all writes after those in `log`.
    pub fn starting(spec: Arc<TaskSpec>, task: Task, now: Now, log: &WriteLog) -> Self {
        // A process that has just started has missed the writes that are still under way to the others.
        let search =
            Search::new(now.elapsed.max(BACKLOG_TIME), log.last_shared(&spec.settings.dbrps));
        Self::new(spec, State::empty(task, now.wall), Phase::Starting(search), now)
    }

    /// Like [`Replica::starting`], for a task that has the state of its previous version. All members go on from
    /// the state of one, because they have changed versions between different points.
    pub fn succeeding(spec: Arc<TaskSpec>, state: State, now: Now, log: &WriteLog) -> Self {
        let search = Search::new(now.elapsed, log.last_shared(&spec.settings.dbrps));
        Self { has_inherited: true, ..Self::new(spec, state, Phase::Starting(search), now) }
    }

    fn new(spec: Arc<TaskSpec>, state: State, phase: Phase, now: Now) -> Self {
        let mut replica = Self {
            spec,
            state,
            has_inherited: false,
            phase,
            inbox: VecDeque::new(),
            done: 0,
            answers: VecDeque::new(),
            last_write: 0,
            is_fed_locally: None,
            sorted_until: 0,
            settled: now.elapsed,
            cleared_until: Duration::ZERO,
            trusted_until: Duration::MAX,
            ran_until: now.wall,
            gap_began: None,
            better_source: None,
            loaded: None,
            dropped: None,
            is_unconfirmed: false,
            rechecks_levels: false,
            reported: TaskProgress::READY,
            lag: Lag::default(),
            freed: 0,
            outputs: VecDeque::new(),
        };
        replica.reported = replica.progress();
        replica
    }

    pub fn spec(&self) -> &Arc<TaskSpec> {
        &self.spec
    }

    pub fn task(&self) -> &Task {
        &self.state.task
    }

    pub fn lag(&self) -> &Lag {
        &self.lag
    }

    pub fn has_state(&self) -> bool {
        !matches!(
            self.phase,
            Phase::Starting(_) | Phase::Loading | Phase::Stopping { has_state: false, .. }
        )
    }

    pub fn is_behind(&self) -> bool {
        matches!(self.phase, Phase::Behind(_))
    }

    /// True while the task computes nothing, because it is starting or behind, or only its past.
    pub fn is_quiet(&self) -> bool {
        !self.has_state() || self.is_behind() || self.is_catching_up()
    }

    pub fn is_catching_up(&self) -> bool {
        matches!(self.phase, Phase::CatchingUp(_))
    }

    /// True if its points have to wait for something other than the task itself.
    pub fn is_held(&self, now: Duration) -> bool {
        self.cleared_until <= now
    }

    /// True if [`Replica::step`] has work to do, now or when the task is no longer held.
    pub fn has_input(&self) -> bool {
        let is_busy = match &self.phase {
            Phase::CatchingUp(phase) => phase.stage.as_ref().is_none_or(CatchUp::is_busy),
            _ => false,
        };
        is_busy || !self.inbox.is_empty() || !self.answers.is_empty()
    }

    /// True if it has stopped, and can be dropped.
    pub fn is_finished(&self) -> bool {
        match self.phase {
            Phase::Stopping { has_state, .. } => !has_state || self.state.task.is_finished(),
            _ => false,
        }
    }

    pub fn progress(&self) -> TaskProgress {
        let is_warm = self.has_state() && !self.state.task.is_warming_up();
        TaskProgress { is_warm, is_taking_over: self.is_quiet(), ..TaskProgress::READY }
    }

    /// Returns `None` while it has no state, or still lacks its history.
    pub fn snapshot(&self, now: Time) -> Option<Snapshot> {
        self.has_state().then(|| self.state.snapshot(now)).flatten()
    }

    /// Queues points. Writes must come in the order of the log.
    pub fn handle_points(&mut self, points: Points) {
        self.last_write = self.last_write.max(points.write.number);
        self.is_fed_locally = Some(!points.write.is_shared() && self.is_fed_locally != Some(false));
        self.inbox.push_back(points);
    }

    /// Notes that points for this task were dropped.
    pub fn handle_dropped(&mut self, now: Duration) {
        self.dropped = Some(now);
        // Until then, a copy may lack them, too.
        self.lag.copy_after = self.lag.copy_after.max(now + GRACE);
    }

    /// Queues the result of a request of a node.
    pub fn handle_answer(&mut self, now: Duration, token: Token, answer: Answer) {
        self.answers.push_back((now, token, answer));
    }

    /// The wall clock was set.
    pub fn handle_clock_step(&mut self, step: ClockStep) {
        self.state.task.handle_clock_step(step);
    }

    /// See [`member::Output::LevelsChanged`].
    pub fn handle_levels_changed(&mut self) {
        self.rechecks_levels = true;
    }

    /// See [`Task::forget_group`].
    pub fn forget_group(&mut self, now: Time, node: &str, group: &str, world: &dyn World) {
        self.state.task.forget_group(now, node, group, world);
    }

    /// Passes an agent's messages to its node. Leave them with the agent while the task [`Replica::is_held`].
    pub fn handle_agent(&mut self, now: Time, node: &str, said: Vec<FromAgent>, world: &dyn World) {
        self.state.task.handle_agent(now, node, said, world);
        self.report_warm();
    }

    /// Handles the outcome of an [`Output::Ask`]. Merge the page of a copy into the log first.
    pub fn handle_response(&mut self, both: Now, response: Response, log: &WriteLog) {
        let now = both.elapsed;
        let own = self.standing(now, log);
        let (Phase::Starting(search) | Phase::Behind(search)) = &mut self.phase else { return };
        let limits = (self.spec.patience, self.lag.copy_after);
        if search.goes_on(now, &response, own, &log.contact.answering(now), limits) {
            return;
        }
        let copied_at = search.asked_at;
        self.better_source =
            search.unanswered().filter(|_| !matches!(response, Response::Copied(_)));
        match response {
            Response::Copied(state) => {
                self.adopt(now, *state, copied_at);
                self.skip_given_up(copied_at, log);
            }
            _ if self.is_behind() => {
                self.sort_inbox();
                if self.lacking(log).any(|(_, mut writes)| writes.next().is_some()) {
                    self.note_missed(both);
                }
                self.go_on(now);
            }
            _ if self.has_inherited => {
                self.loaded = Some(now);
                self.go_on(now);
            }
            _ => {
                self.phase = Phase::Loading;
                self.outputs.push_back(Output::Load);
            }
        }
    }

    fn note_missed(&mut self, now: Now) {
        let ago = |at: Duration| model::Duration(now.elapsed.saturating_sub(at).as_nanos() as i64);
        let began = self.gap_began.map_or(self.ran_until, |at| now.wall.minus(ago(at)));
        if !self.spec.is_batch() {
            let since = began.min(self.ran_until);
            self.state.miss(&self.spec, since, self.ran_until, SnapshotOrigin::Peer);
        }
    }

    /// Writes that were held up arrive in any order.
    fn sort_inbox(&mut self) {
        let untouched = &mut self.inbox.make_contiguous()[usize::from(self.done > 0)..];
        untouched.sort_by_key(|it| it.points.first().map(|point| point.time));
        self.sorted_until = self.last_write;
    }

    fn adopt(&mut self, now: Duration, state: State, copied_at: Duration) {
        if self.is_behind() {
            self.lag.copied(now);
        }
        (self.state, self.done) = (state, 0);
        self.answers.clear();
        self.outputs.push_back(Output::Copied);
        self.confirm(Confirmation::Replaced);
        self.run_from(copied_at);
    }

    /// Drops the writes that the source of a copy has gone on without. They are older than the copy.
    fn skip_given_up(&mut self, copied_at: Duration, log: &WriteLog) {
        let Some(&source) = self.state.includes.first() else { return };
        let whole_log = [LogPosition { number: u64::MAX, ..source }];
        self.inbox.retain(|Points { write, bytes, .. }| {
            let is_overdue = write.is_shared() && log.first_seen(*write) + GRACE < copied_at;
            let is_given_up = is_overdue && !log.is_before(write.fingerprint, &whole_log);
            self.freed += if is_given_up { *bytes } else { 0 };
            !is_given_up
        });
    }

    /// Handles the outcome of an [`Output::Load`].
    pub fn handle_loaded(&mut self, now: Duration, stored: Option<State>) {
        if matches!(self.phase, Phase::Loading) {
            if let Some(state) = stored {
                self.state = state;
            }
            self.loaded = Some(now);
            self.go_on(now);
        }
    }

    fn run_from(&mut self, settled: Duration) {
        (self.phase, self.settled) = (Phase::Running, settled);
        self.rechecks_levels = true;
        self.report_progress();
    }

    /// Begins to stop. Go on until [`Replica::is_finished`].
    pub fn stop(&mut self, how: Stop) {
        if self.is_quiet() {
            self.give_up(how);
        }
        self.phase = Phase::Stopping { how, has_state: self.has_state() };
    }

    /// A task that stops gets no better state. So nothing will confirm the events from the time when its member was
    /// cut off, and its points would meet a state that is wrong or missing.
    fn give_up(&mut self, how: Stop) {
        self.confirm(Confirmation::Replaced);
        if self.is_behind() {
            // The next version prefers the state of another member then.
            self.state.gap.1 = self.ran_until;
        }
        if how != Stop::Restart {
            self.done = 0;
            self.freed += self.inbox.drain(..).map(|points| points.bytes).sum::<usize>();
        }
    }

    /// Returns the state and the points that a task has left when it stopped.
    pub fn into_parts(mut self) -> (Option<State>, VecDeque<Points>) {
        if let Some(first) = self.inbox.front_mut() {
            first.points = first.points[self.done..].into();
        }
        ((self.has_state() || self.has_inherited).then_some(self.state), self.inbox)
    }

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
        if self.is_quiet() {
            self.cleared_until = Duration::ZERO;
            return self.ask(now, log);
        }
        if !log.is_cut_off() {
            self.confirm(Confirmation::Confirmed);
        } else if matches!(self.phase, Phase::Running) && !self.is_unconfirmed {
            self.is_unconfirmed = true;
            self.tell(|id| Input::TaskConfirmed(id, Confirmation::Pending));
        }
        while let Some(next) = self.inbox.front().filter(|_| self.done == 0)
            && log.is_before(next.write.fingerprint, &self.state.includes)
        {
            self.pop_points();
        }
    }

    fn dbrps(&self) -> &[Dbrp] {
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
        self.fills_gaps()
            && self.lacking(log).flat_map(|(_, all)| all).any(|(_, it)| log.is_gap(it))
    }

    /// The writes that other members got, and that this task lacks, with the time since when.
    fn lacking<'a>(
        &'a self,
        log: &'a WriteLog,
    ) -> impl Iterator<Item = (&'a Str, impl Iterator<Item = (Duration, u64)>)> {
        let lacks =
            move |(_, write): &(Duration, u64)| !log.is_before(*write, &self.state.includes);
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
        let is_back = |member| log.contact.answering(now).contains(&member);
        let has_returned =
            is_recent(log.contact.returned) || self.better_source.is_some_and(is_back);
        (is_recent(log.contact.stalled).then_some(Cause::Stall))
            .or_else(|| has_returned.then_some(Cause::CutOff))
            .or_else(|| is_recent(self.dropped).then_some(Cause::DroppedPoints))
            .or_else(missed)
    }

    fn fall_behind(&mut self, now: Duration, cause: Cause, log: &WriteLog) {
        let has_backlog = matches!(cause, Cause::Stall | Cause::CutOff);
        let begin = if has_backlog { now + BACKLOG_TIME } else { now };
        self.phase = Phase::Behind(Search::new(begin, log.last_shared(self.dbrps())));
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

    fn confirm(&mut self, confirmation: Confirmation) {
        if std::mem::take(&mut self.is_unconfirmed) {
            self.tell(|id| Input::TaskConfirmed(id, confirmation));
        }
    }

    fn ask(&mut self, now: Duration, log: &WriteLog) {
        let (Phase::Starting(search) | Phase::Behind(search)) = &mut self.phase else { return };
        let Some(asked) = search.ask(now) else { return };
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

    fn standing(&self, now: Duration, log: &WriteLog) -> Standing {
        let lacking = self.lacking(log).flat_map(|(_, all)| all);
        let is_recent = |at: Option<Duration>| at.is_some_and(|at| at > self.settled);
        let is_starting = matches!(self.phase, Phase::Starting(_));
        let was_cut_off = self.is_behind() && is_recent(log.contact.returned);
        let missed = lacking.filter(|(since, _)| self.is_behind() && *since + GRACE < now).count();
        Standing {
            is_starting,
            missed: missed as u64 + u64::from(self.is_behind() && is_recent(self.dropped)),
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

    /// Handles the oldest response, timeout or points, but at most `limit` points. Returns false if none may be handled.
    pub fn step(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        if self.is_catching_up() {
            return self.catch_up(now, limit, world);
        }
        if !self.is_held(now.elapsed) {
            self.ran_until = now.wall;
        }
        if std::mem::take(&mut self.rechecks_levels) {
            self.state.task.recheck_levels();
        }
        let has_stepped = self.answer(now, world)
            || self.time_out(now, world)
            || (self.state.task.wants_points() && self.take_points(now, limit, world));
        match self.phase {
            Phase::Stopping { has_state: false, .. } => {}
            Phase::Stopping { how: Stop::Restart, .. } => self.state.task.suspend(now.wall, world),
            _ if !self.inbox.is_empty() => {}
            Phase::Stopping { how: Stop::Remove, .. } => self.state.task.stop(now.wall, world),
            Phase::Stopping { how: Stop::Suspend, .. } => self.state.task.suspend(now.wall, world),
            _ => {}
        }
        self.report_warm();
        has_stepped
    }

    fn answer(&mut self, now: Now, world: &dyn World) -> bool {
        let next = self.answers.pop_front_if(|(at, ..)| *at < self.cleared_until);
        let Some((_, token, answer)) = next else { return false };
        self.state.task.handle_answer(now.wall, token, answer, world);
        true
    }

    /// A timeout waits for the points that arrived before it. Otherwise a `deadman` would not count them.
    fn time_out(&mut self, now: Now, world: &dyn World) -> bool {
        let is_due = self.next_timeout(now).is_some_and(|at| at <= now.elapsed);
        if is_due {
            self.state.task.handle_timeout(now.wall, world);
        }
        is_due
    }

    fn next_timeout(&self, now: Now) -> Option<Duration> {
        // A task that is stopping may have dropped its points.
        let is_running = matches!(self.phase, Phase::Running);
        let at = now.at(self.state.task.poll_timeout().filter(|_| is_running)?);
        let is_first = self.inbox.front().is_none_or(|points| at <= points.write.arrived);
        (is_first && at.min(now.elapsed) < self.cleared_until.min(self.trusted_until)).then_some(at)
    }

    fn take_points(&mut self, now: Now, limit: usize, world: &dyn World) -> bool {
        let is_restarting = matches!(self.phase, Phase::Stopping { how: Stop::Restart, .. });
        let is_clear = |next: &&Points| next.write.arrived < self.cleared_until;
        let Some(next) = self.inbox.front().filter(is_clear) else { return false };
        if limit == 0 || is_restarting {
            return false;
        }
        let rest = &next.points[self.done..];
        let (task, points) = (&mut self.state.task, &rest[..rest.len().min(limit)]);
        task.seen.is_fed_directly = next.write.kind != WriteKind::Subscription;
        self.done += if self.spec.catch_up.0 == 0 || task.seen.is_fed_directly {
            task.handle_points(now.wall, points, world)
        } else {
            handle_subscribed(task, now.wall, points, world)
        };
        if self.done == next.points.len() {
            self.pop_points();
        }
        true
    }

    fn pop_points(&mut self) {
        self.freed += self.inbox.pop_front().map_or(0, |points| points.bytes);
        self.done = 0;
    }

    /// The size of the points that were handled or dropped since the last call.
    pub fn take_freed(&mut self) -> usize {
        std::mem::take(&mut self.freed)
    }

    /// The monotonic time at which to check and step again.
    pub fn poll_timeout(&self, now: Now) -> Option<Duration> {
        match &self.phase {
            Phase::Starting(search) | Phase::Behind(search) => search.next,
            Phase::CatchingUp(phase) => Some(phase.deadline),
            _ => self.next_timeout(now),
        }
    }

    /// The member learns of a change of progress before it gets the events that follow it.
    pub fn poll_output(&mut self) -> Option<Output> {
        let stage = match &mut self.phase {
            Phase::CatchingUp(phase) => phase.stage.as_mut(),
            _ => None,
        };
        let effect = || {
            let of_stage = stage.and_then(|stage| stage.task(&mut self.state).poll_effect());
            of_stage.or_else(|| self.state.task.poll_effect())
        };
        self.outputs.pop_front().or_else(|| effect().map(Output::Effect))
    }

    fn report_warm(&mut self) {
        if !self.reported.is_warm && matches!(self.phase, Phase::Running) {
            self.report_progress();
        }
    }

    fn report_progress(&mut self) {
        let progress = self.progress();
        if std::mem::replace(&mut self.reported, progress) != progress {
            self.tell(|id| Input::TaskProgressed(id, progress));
        }
    }

    fn tell(&mut self, input: impl FnOnce(Str) -> Input) {
        self.outputs.push_back(Output::Tell(input(self.spec.settings.task_id.clone())));
    }
}

/// Handles the first points of a subscription's write, except those that were read from InfluxDB. Returns how many are done.
fn handle_subscribed(
    task: &mut Task,
    now: Time,
    mut points: &[Arc<Point>],
    world: &dyn World,
) -> usize {
    let mut skipped = 0;
    if task.seen.expects_copies(now) {
        let was_read = |point: &&Arc<Point>| task.seen.was_read(SeriesKey::of(point), point.time);
        skipped = points.iter().take_while(was_read).count();
        points = &points[skipped..];
        points = &points[..points.iter().take_while(|point| !was_read(point)).count()];
    }
    let done = task.handle_points(now, points, world);
    for point in &points[..done] {
        task.seen.add(SeriesKey::of(point), point.time, now);
    }
    skipped + done
}
