//! A task on one member: its inputs and outputs. [`phase`] shows its life.

mod catching_up;
mod falling_behind;
mod levels;
mod phase;
mod polled_points;
mod recovered_points;
mod serve_state;
mod source;
mod step;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use engine::{Answer, ClockStep, Effect, FromAgent, Snapshot, Task, TaskInput, Token, World};
use member::{Input, Now};
use model::{Str, Time};
use rpc::TaskProgress;

use self::phase::{Event, Phase};
pub use self::serve_state::StateOffer;
pub use self::source::SourceStatus;
use crate::catch_up::{CatchUp, Gap, Read};
use crate::frontier::Frontier;
use crate::inbox::{Inbox, Points};
use crate::lag::{Cause, Lag};
use crate::state::{CompiledTask, State};
use crate::state_search::{Ask, Response, Search};
use crate::timing::{ARRIVAL_TIME, COMPARE_INTERVAL};
use crate::{Instant, WriteLog};

/// How a task stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The task handles its queued points, and its nodes emit their buffered data.
    Remove,
    /// The task handles its queued points, and its nodes keep their buffered data. For a move, or a
    /// restart of the member.
    Suspend,
    /// The task's state and its queued points are left for the next start, which may be that of
    /// another version.
    Restart,
}

/// An effect for the driver to carry out, in order.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "an output is only kept until it is carried out")]
pub enum Output {
    Effect(Effect),
    /// Pass this to the member.
    Tell(Input),
    Ask(Ask),
    /// Build the state from the disk, if there is one, for [`Replica::handle_loaded`].
    Load,
    /// Read from InfluxDB, for [`Replica::handle_slice`].
    Read(Read),
    /// Call [`WriteLog::request_probe`] with the databases of the task.
    Probe,
    /// Call [`WriteLog::start_polling`] for the databases of the task.
    StartPolling,
    /// Call [`WriteLog::rely_on_forwarding`] with the databases of the task.
    RelyOnForwarding,
    /// The task goes on without these points.
    Gap(Gap),
    FellBehind(Cause),
    /// The task has another state now. Ignore the responses to its earlier requests.
    Copied,
    /// The task is live, and writers have had the time to return after its start. This follows
    /// all effects of catching up, and [`Input::TaskCaughtUp`] must reach the member after them.
    CaughtUp,
}

/// A task on one member, as a state machine without I/O.
///
/// After any input, and at [`Replica::poll_timeout`]: call [`Replica::handle_status`] and
/// [`Replica::check`], then [`Replica::step`] until it returns false, and carry out all of
/// [`Replica::poll_output`] after each. Also do so when an outage begins or ends, whenever
/// [`WriteLog::needs_checks`], and once after that. Unless the task is running, its points,
/// timeouts and responses wait.
pub struct Replica {
    compiled: Arc<CompiledTask>,
    input: TaskInput,
    state: State,
    phase: Phase,
    inbox: Inbox,
    /// The responses to requests of nodes, each with the time of its arrival.
    answers: VecDeque<(Instant, Token, Answer)>,
    /// Writes that were missed before this time need no repair, or cannot get one.
    repaired_until: Instant,
    frontier: Frontier,
    /// The task's own time. It has handled the writes and timers until then, and none after.
    clock: Now,
    /// True if InfluxDB was not known to have the last write, but may turn out to have it. That is
    /// so for the first pushed writes, until InfluxDB has listed their measurements.
    may_be_stored: bool,
    /// See [`Replica::copied_at`].
    copied_at: Option<Instant>,
    /// When the task went on without a copy at its start.
    loaded: Option<Instant>,
    /// True if the task has run while its member was cut off, and has not compared its writes
    /// since.
    is_provisional: bool,
    /// True while the task can't handle its first write, because earlier ones reached only other
    /// members. It will probably need another copy, so its predecessor must keep running.
    lacks_first_writes: bool,
    /// The progress that the member was last told.
    reported: TaskProgress,
    /// True once [`Output::CaughtUp`] has been returned.
    has_caught_up: bool,
    lag: Lag,
    outputs: VecDeque<Output>,
}

impl Replica {
    /// Starts a task that goes on at once, because no other member can have a better state than the
    /// `stored` one.
    pub fn running(
        compiled: Arc<CompiledTask>,
        task: Task,
        stored: Option<State>,
        now: Now,
    ) -> Self {
        let is_blank = stored.is_none();
        let state = stored.unwrap_or_else(|| State::empty(task, &compiled, now.wall));
        let mut replica = Self::new(compiled, state, Phase::Loading, now);
        replica.transition(Event::Loaded { now, is_blank });
        // The member does not know of the task yet, so it needs no report of its progress.
        replica.outputs.retain(|output| matches!(output, Output::StartPolling));
        replica.outputs.shrink_to_fit();
        replica
    }

    /// Starts a task that first looks for its state. It must get all writes after those in `log`.
    pub fn starting(compiled: Arc<CompiledTask>, task: Task, now: Now, log: &WriteLog) -> Self {
        // A process that has just started has missed the writes that are still under way to the
        // others.
        let search = Search::new(
            Instant::from(now).max(Instant::START + ARRIVAL_TIME),
            log.last_shared(&compiled.settings.dbrps),
        );
        let phase = Phase::Starting { search: search.into(), has_inherited: false };
        let state = State::empty(task, &compiled, now.wall);
        Self::new(compiled, state, phase, now)
    }

    /// Like [`Replica::starting`], for a task that has the state of its previous version. All
    /// members go on from the state of one, because they have changed versions between different
    /// points.
    pub fn succeeding(compiled: Arc<CompiledTask>, state: State, now: Now, log: &WriteLog) -> Self {
        let search = Search::new(now.into(), log.last_shared(&compiled.settings.dbrps));
        Self::new(
            compiled,
            state,
            Phase::Starting { search: search.into(), has_inherited: true },
            now,
        )
    }

    fn new(compiled: Arc<CompiledTask>, state: State, phase: Phase, now: Now) -> Self {
        let mut replica = Self {
            input: compiled.plan.input(&compiled.settings),
            compiled,
            state,
            phase,
            inbox: Inbox::default(),
            answers: VecDeque::new(),
            repaired_until: Instant::from(now),
            frontier: Frontier::CLOSED,
            clock: now,
            may_be_stored: false,
            copied_at: None,
            loaded: None,
            is_provisional: false,
            lacks_first_writes: false,
            reported: TaskProgress::READY,
            has_caught_up: false,
            lag: Lag::default(),
            outputs: VecDeque::new(),
        };
        replica.reported = replica.progress();
        replica
    }

    pub fn compiled(&self) -> &Arc<CompiledTask> {
        &self.compiled
    }

    pub fn task(&self) -> &Task {
        &self.state.task
    }

    pub fn lag(&self) -> &Lag {
        &self.lag
    }

    pub fn has_state(&self) -> bool {
        !matches!(self.phase, Phase::Starting { .. } | Phase::Loading | Phase::Cancelled { .. })
    }

    pub fn is_behind(&self) -> bool {
        matches!(self.phase, Phase::Behind { .. })
    }

    /// A task is *live* while it handles the points that arrive. It is not live while it is
    /// starting, behind or catching up.
    pub fn is_live(&self) -> bool {
        matches!(self.phase, Phase::Running | Phase::Stopping(_))
    }

    pub fn is_catching_up(&self) -> bool {
        matches!(self.phase, Phase::CatchingUp(_))
    }

    /// The age of the oldest write that waits for the task.
    pub fn delay(&self, now: Instant) -> Duration {
        now.since(self.inbox.first_time().unwrap_or(now))
    }

    /// True if [`Replica::step`] has work to do, now or once the task may go on.
    pub fn has_input(&self) -> bool {
        let is_busy = match &self.phase {
            Phase::CatchingUp(phase) if phase.waiting_since.is_some() => false,
            Phase::CatchingUp(phase) => phase.stage.as_ref().is_none_or(CatchUp::is_busy),
            Phase::Stopping(Stop::Remove) => true,
            _ => false,
        };
        is_busy || !self.inbox.is_empty() || !self.answers.is_empty()
    }

    /// True if it has stopped, and can be dropped.
    pub fn is_finished(&self) -> bool {
        match self.phase {
            Phase::Cancelled { .. } => true,
            Phase::Stopping(_) => self.state.task.is_finished(),
            _ => false,
        }
    }

    /// How far the task is with its start. It is *warm* once its nodes have all the history that
    /// they need, such as full windows.
    pub fn progress(&self) -> TaskProgress {
        let is_warm = self.has_state() && !self.state.task.is_warming_up();
        // A task that catches up raises events that no other member has, so it comes first in their
        // delivery order.
        let is_taking_over = self.lacks_first_writes || !(self.is_live() || self.is_catching_up());
        TaskProgress { is_warm, is_taking_over, ..TaskProgress::READY }
    }

    /// Returns `None` while it has no state, not even that of its previous version.
    pub fn snapshot(&self, now: Time) -> Option<Snapshot> {
        let is_current = self.inbox.is_empty() && self.is_live() && !self.frontier.is_polled();
        let taken = if is_current { now } else { self.clock.wall.min(now) };
        let has_state = self.has_state() || self.phase.has_inherited();
        has_state.then(|| self.state.snapshot(taken, now))
    }

    /// Queues points. Writes must come in the order of the log.
    pub fn handle_points(&mut self, mut points: Points) {
        self.state.task.prepare_write(self.clock.wall, &mut points.points);
        if let Phase::Behind { search, .. } = &mut self.phase {
            search.note_write(points.write);
        }
        self.inbox.push(points);
    }

    /// Notes that points for this task were dropped. Their write must be in the log.
    pub fn handle_dropped(&mut self, now: Instant, log: &WriteLog) {
        self.inbox.note_overflow(now, log.last_shared(self.dbrps()).number);
    }

    /// Queues the result of a request of a node.
    pub fn handle_answer(&mut self, now: Instant, token: Token, answer: Answer) {
        self.answers.push_back((now, token, answer));
    }

    /// The wall clock was set.
    pub fn handle_clock_step(&mut self, step: ClockStep) {
        self.clock.wall = self.clock.wall.plus(step.by);
        self.state.task.handle_clock_step(step);
    }

    /// See [`Task::forget_group`].
    pub fn forget_group(
        &mut self,
        now: Time,
        node: &str,
        group: &str,
        alert: &str,
        world: &dyn World,
    ) {
        self.state.task.forget_group(now, node, group, alert, world);
    }

    /// Passes an agent's messages to its node. Call it after [`Replica::step`], unless the task is
    /// starting or behind.
    pub fn handle_agent(&mut self, node: &str, said: Vec<FromAgent>, world: &dyn World) {
        self.state.task.handle_agent(self.clock.wall, node, said, world);
        self.report_warm();
    }

    /// Handles the outcome of an [`Output::Ask`]. Merge the page of a copy into the log first.
    pub fn handle_response(&mut self, clocks: Now, response: Response, log: &WriteLog) {
        let now = Instant::from(clocks);
        let is_copied = matches!(response, Response::Copied(_));
        let own = self.standing(now, log);
        let Some(search) = self.phase.search() else { return };
        let answering = log.contact.answering();
        let goes_on = search.handle_response(
            now,
            &response,
            own,
            &answering,
            self.compiled.peer_timeout,
            self.lag.copy_after,
        );
        if goes_on {
            return;
        }

        if is_copied && self.is_behind() {
            self.lag.copied(now);
        }
        self.transition(match response {
            Response::Copied(state) => Event::Copied(clocks, state, log),
            _ => Event::NoCopy(clocks, log),
        });
    }

    /// Handles the outcome of an [`Output::Load`].
    pub fn handle_loaded(&mut self, now: Now, stored: Option<State>) {
        if matches!(self.phase, Phase::Loading) {
            let is_blank = stored.is_none();
            if let Some(state) = stored {
                self.state = state;
            }
            self.loaded = Some(now.into());
            self.transition(Event::Loaded { now, is_blank });
        }
    }

    /// Begins to stop. Go on until [`Replica::is_finished`].
    pub fn stop(&mut self, how: Stop) {
        self.transition(Event::Stop(how));
    }

    /// Returns the state and the points that a task has left when it stopped.
    pub fn into_parts(mut self) -> (Option<State>, VecDeque<Points>) {
        if self.inbox.overflow.is_some() {
            self.leave_repair();
        }
        let has_state = self.has_state() || self.phase.has_inherited();
        (has_state.then_some(self.state), self.inbox.into_writes())
    }

    /// The size of the points that were handled or dropped since the last call.
    pub fn take_freed(&mut self) -> usize {
        std::mem::take(&mut self.inbox.freed)
    }

    /// The monotonic time at which to check and step again.
    pub fn poll_timeout(&self, now: Now) -> Option<Instant> {
        match &self.phase {
            Phase::Starting { search, .. } | Phase::Behind { search, .. } => search.next,
            Phase::CatchingUp(phase) => Some(match phase.waiting_since {
                Some(since) => {
                    let again = Instant::from(now).next_multiple(COMPARE_INTERVAL);
                    self.ready_to_read(since).min(again)
                }
                None => phase.deadline,
            }),
            _ => self.next_timeout(now),
        }
    }

    /// Returns the next effect. A change of progress comes before the events that follow from it.
    pub fn poll_output(&mut self) -> Option<Output> {
        let stage = match &mut self.phase {
            Phase::CatchingUp(phase) => phase.stage.as_mut(),
            _ => None,
        };
        let effect = || {
            let stage_effect = stage.and_then(|stage| stage.task(&mut self.state).poll_effect());
            stage_effect.or_else(|| self.state.task.poll_effect())
        };
        let output = self.outputs.pop_front();
        if output.is_some() && self.outputs.is_empty() {
            // Most tasks have outputs only when they start.
            self.outputs.shrink_to_fit();
        }
        output.or_else(|| effect().map(Output::Effect)).or_else(|| self.poll_caught_up())
    }

    fn poll_caught_up(&mut self) -> Option<Output> {
        // Until the writers are back, their buffers may hold the end of an incident.
        let has_all_points =
            self.frontier.writers_back().is_some_and(|back| back <= self.clock.into());
        if self.has_caught_up || !has_all_points || !matches!(self.phase, Phase::Running) {
            return None;
        }
        self.has_caught_up = true;
        Some(Output::CaughtUp)
    }

    fn report_warm(&mut self) {
        if !self.reported.is_warm && matches!(self.phase, Phase::Running) {
            self.report_progress();
        }
    }

    fn report_progress(&mut self) {
        let progress = self.progress();
        if self.reported != progress {
            self.reported = progress;
            self.tell(|id| Input::TaskProgressed(id, progress));
        }
    }

    fn tell(&mut self, input: impl FnOnce(Str) -> Input) {
        self.outputs.push_back(Output::Tell(input(self.compiled.settings.task_id.clone())));
    }
}
