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
mod check;
mod levels;
mod serve;
mod step;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use engine::{Answer, ClockStep, Effect, FromAgent, Snapshot, SnapshotOrigin, Task, Token, World};
use member::{Confirmation, Input, Now};
use model::{MemberId, Point, Str, Time};
use rpc::{LogPosition, TaskProgress};

use self::catching_up::CatchingUp;
pub use self::serve::StateOffer;
use crate::backlog::Backlog;
use crate::catch_up::{CatchUp, Gap, Read};
use crate::lag::{Cause, Lag};
use crate::search::{Ask, Response, Search};
use crate::state::{State, TaskSpec};
use crate::write_log::{GRACE, Logged, WriteLog};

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
    Starting(Box<Search>),
    /// No member has one, so it waits for its state from the disk.
    Loading,
    /// It reads the past that its own state lacks from InfluxDB.
    CatchingUp(Box<CatchingUp>),
    Running,
    /// Its state may be wrong, and it looks for a member that has a better one.
    Behind(Box<Search>),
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
    /// Its latest search began by waiting for the writes that a stall had held up.
    has_awaited_backlog: bool,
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
    reported: TaskProgress,
    lag: Lag,
    backlog: Backlog,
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
        replica.outputs = VecDeque::new();
        replica
    }

    /// Starts a task that first looks for its state. It must get all writes after those in `log`.
    pub fn starting(spec: Arc<TaskSpec>, task: Task, now: Now, log: &WriteLog) -> Self {
        // A process that has just started has missed the writes that are still under way to the others.
        let search =
            Search::new(now.elapsed.max(BACKLOG_TIME), log.last_shared(&spec.settings.dbrps));
        Self::new(spec, State::empty(task, now.wall), Phase::Starting(search.into()), now)
    }

    /// Like [`Replica::starting`], for a task that has the state of its previous version. All members go on from
    /// the state of one, because they have changed versions between different points.
    pub fn succeeding(spec: Arc<TaskSpec>, state: State, now: Now, log: &WriteLog) -> Self {
        // One that was behind lets the others start first.
        let begin = if state.was_behind { now.elapsed + BACKLOG_TIME } else { now.elapsed };
        let search = Search::new(begin, log.last_shared(&spec.settings.dbrps));
        Self { has_inherited: true, ..Self::new(spec, state, Phase::Starting(search.into()), now) }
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
            has_awaited_backlog: false,
            cleared_until: Duration::ZERO,
            trusted_until: Duration::MAX,
            ran_until: now.wall,
            gap_began: None,
            better_source: None,
            loaded: None,
            dropped: None,
            is_unconfirmed: false,
            reported: TaskProgress::READY,
            lag: Lag::default(),
            backlog: Backlog::default(),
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
        // A task that catches up raises events that no other member has, so it comes first in their delivery order.
        let is_taking_over = self.is_quiet() && !self.is_catching_up();
        TaskProgress { is_warm, is_taking_over, ..TaskProgress::READY }
    }

    /// Returns `None` while it has no state, or still lacks its history.
    pub fn snapshot(&self, now: Time) -> Option<Snapshot> {
        self.has_state().then(|| self.state.snapshot(now)).flatten()
    }

    /// Queues points. Writes must come in the order of the log.
    pub fn handle_points(&mut self, points: Points) {
        self.last_write = self.last_write.max(points.write.number);
        self.is_fed_locally = Some(!points.write.is_shared() && self.is_fed_locally != Some(false));
        if self.may_have_backlog()
            && let Phase::Starting(search) | Phase::Behind(search) = &mut self.phase
        {
            search.note_write(points.write);
        }
        // Most tasks never have more than one write waiting.
        if self.inbox.capacity() == 0 {
            self.inbox.reserve_exact(1);
        }
        self.inbox.push_back(points);
    }

    /// Notes that points for this task were dropped. Their write must be in the log.
    pub fn handle_dropped(&mut self, now: Duration, log: &WriteLog) {
        self.dropped = Some(now);
        // Until then, a copy may lack them, too.
        self.lag.copy_after = self.lag.copy_after.max(now + GRACE);
        if let Phase::Starting(search) | Phase::Behind(search) = &mut self.phase {
            search.needs = log.last_shared(&self.spec.settings.dbrps);
        }
    }

    /// Queues the result of a request of a node.
    pub fn handle_answer(&mut self, now: Duration, token: Token, answer: Answer) {
        self.answers.push_back((now, token, answer));
    }

    /// The wall clock was set.
    pub fn handle_clock_step(&mut self, step: ClockStep) {
        self.state.task.handle_clock_step(step);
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
        let is_copied = matches!(response, Response::Copied(_));
        if !is_copied && self.restart_after_stall(now, log) {
            return;
        }
        let own = self.standing(now, log);
        let (Phase::Starting(search) | Phase::Behind(search)) = &mut self.phase else { return };
        let limits = (self.spec.patience, self.lag.copy_after);
        if search.goes_on(now, &response, own, &log.contact.answering(), limits) {
            return;
        }
        let copied_at = search.asked_at;
        let needs = search.needs;
        self.better_source = search.unanswered().filter(|_| !is_copied);
        if !is_copied && self.may_have_backlog() {
            self.sort_inbox();
        }
        match response {
            Response::Copied(state) => {
                self.adopt(now, *state, copied_at);
                self.skip_given_up(copied_at, needs, log);
            }
            _ if self.is_behind() => {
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

    fn may_have_backlog(&self) -> bool {
        self.is_behind() || self.has_awaited_backlog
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
        self.state = state;
        self.done = 0;
        self.answers.clear();
        self.outputs.push_back(Output::Copied);
        self.confirm(Confirmation::Replaced);
        self.run_from(copied_at);
    }

    /// Drops the writes that the source of a copy has gone on without. They are older than the copy. A source that has
    /// restarted may also include writes that its log lacks, but it has settled all those that the search `needs`.
    fn skip_given_up(&mut self, copied_at: Duration, needs: LogPosition, log: &WriteLog) {
        let Some(&source) = self.state.includes.first() else { return };
        let whole_log = [LogPosition { number: u64::MAX, ..source }];
        self.inbox.retain(|Points { write, bytes, .. }| {
            let is_settled = write.is_shared()
                && (write.number <= needs.number || log.first_seen(*write) + GRACE < copied_at);
            let is_given_up = is_settled && !log.is_before(write.fingerprint, &whole_log);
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
        self.phase = Phase::Running;
        self.settled = settled;
        self.state.was_behind = false;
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
            self.state.was_behind = true;
            if !self.spec.is_batch() {
                self.state.miss(&self.spec, self.ran_until, self.ran_until, SnapshotOrigin::Peer);
            }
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

    /// The size of the points that were handled or dropped since the last call.
    pub fn take_freed(&mut self) -> usize {
        std::mem::take(&mut self.freed)
    }

    /// The monotonic time at which to check and step again.
    pub fn poll_timeout(&self, now: Now) -> Option<Duration> {
        match &self.phase {
            Phase::Starting(search) | Phase::Behind(search) => search.next,
            Phase::CatchingUp(phase) => phase.begins.or(Some(phase.deadline)),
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
        let output = self.outputs.pop_front();
        if output.is_some() && self.outputs.is_empty() {
            // Most tasks have outputs only when they start.
            self.outputs.shrink_to_fit();
        }
        output.or_else(|| effect().map(Output::Effect))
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
