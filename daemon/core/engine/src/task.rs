//! A running task.
//!
//! Inputs: [`Task::handle_points`], [`Task::handle_batch`], [`Task::handle_result`],
//! [`Task::handle_answer`], [`Task::handle_agent`], [`Task::handle_timeout`],
//! [`Task::handle_clock_step`], [`Task::stop`] and [`Task::suspend`]. After each, call
//! [`Task::poll_effect`] until it returns `None`, then check [`Task::poll_timeout`]. All other
//! methods are read-only.

mod backlog;
mod clock_step;
mod compare_levels;
mod data_flow;
mod dot;
mod dropped;
mod explain;
mod failure;
mod forget;
mod inherit_state;
mod last_values;
mod lookback;
mod outage;
mod outline;
mod settings;
mod shedding;
mod snapshot;
mod stats;
mod stored;
mod time_slice;
mod unseen_names;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration as Elapsed;

use alert::Position;
use model::{Batch, Dbrp, Duration, Fields, Group, Point, Str, Time};

use self::backlog::Backlog;
pub use self::clock_step::ClockStep;
pub use self::compare_levels::Agreement;
pub use self::data_flow::LastData;
pub use self::dropped::{DropReason, Dropped, DroppedSeries};
pub(crate) use self::explain::StateVisitor;
pub use self::explain::{ActiveAlert, GroupState, RollingValue};
pub(crate) use self::failure::FailedMessages;
pub use self::failure::{Failure, NodeError};
pub(crate) use self::forget::NoTopics;
pub use self::last_values::{LAST_POINTS, MAX_VALUE_AGE};
pub use self::outage::Outage;
pub use self::outline::{NodeActivity, NodeOutline};
pub use self::settings::{NoSideloads, Settings, Sideload, Sideloads};
pub use self::shedding::Shed;
use self::stats::Throughput;
pub use self::stats::{EdgeStats, NodeStats, TaskStats};
pub(crate) use self::time_slice::TimeSlice;
pub(crate) use self::unseen_names::UnseenNames;
use crate::effect::{Answer, Effect, Token};
use crate::graph::{Graph, Slot};
use crate::last_seen::Seen;
use crate::memory_budget::Account;
use crate::message::GroupedPoint;
use crate::node::alert::AlertNode;
use crate::node::ensure;
use crate::node::query::PastResult;
use crate::order::{Policy, Role, Stage};
use crate::plan::Plan;
use crate::timers::Basis;
use crate::udf::FromAgent;

/// One in this many points is timed through all nodes, for `avg_exec_time_ns`.
const TIMED_EVERY: u64 = 256;

/// Messages that may wait in a task's inboxes before it stops accepting points. The original's
/// edges hold as many.
const MAX_WAITING: usize = 1_000;

/// How far ahead of the clock a point's time is still trusted. A later time, from a host with a
/// wrong clock, would stall windows and joins until that time.
pub const MAX_AHEAD: Duration = Duration::from_secs(600);

/// Where a task gets its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskInput {
    /// The writes to these databases and retention policies.
    Writes(Vec<(Dbrp, ReadMeasurements)>),
    /// Queries to the InfluxDBs with these names; empty for the default one.
    Queries(Vec<Str>),
}

/// The measurements that a task reads in one database. `None` stands for all of them.
type ReadMeasurements = Vec<Option<Str>>;

/// Read-only access to state outside a running task. The methods must not block.
pub trait World {
    /// The state of an event in a topic, even if it is only stored and not in memory. With a
    /// `rule`, the ID is a default one, and the states of other rules don't count.
    fn topic_state(
        &self,
        _topic: &str,
        _id: &str,
        _rule: Option<&alert::DefaultId>,
    ) -> Option<alert::EventState> {
        None
    }

    /// The position of the last event with this id in a topic, even if that was a recovery before a
    /// restart. A world that knows only its time returns the last position with that time.
    fn last_position(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<Position> {
        let state = self.topic_state(topic, id, rule)?;
        Some(Position { number: u32::MAX, ..Position::at(state.time) })
    }

    /// True if the alert with this id is the one to tell `audience` about the current outage. Ask
    /// only in order to raise it.
    fn claim_outage_alert(&self, _audience: &Str, _id: &Str) -> bool {
        true
    }

    /// True if a writer has sent points with these tags since this time, which were refused because
    /// it lacks permission.
    fn has_refused_points(&self, _input: &TaskInput, _tags: &model::Tags, _since: Time) -> bool {
        false
    }

    /// True if one of these databases has had a write since this time, whether or not the task
    /// wants its points. A world that does not see all writes assumes so.
    fn has_write_since(&self, _dbrps: &[Dbrp], _since: Time) -> bool {
        true
    }

    /// Receives each point that the alert node with this id judges, so that a preview can plot it.
    fn note_judged(&self, _node: usize, _group: &Group, _time: Time, _fields: &Fields) {}

    /// Receives the last values of an alert that has recovered, which the task then forgets.
    fn note_recovered(&self, _task: &Str, _id: &Str, _values: &dyn Fn() -> crate::JudgedValues) {}

    /// A monotonic clock for statistics and time slices. No result depends on it.
    fn clock(&self) -> Elapsed {
        Elapsed::ZERO
    }
}

/// A task as a state machine. The module documentation gives the order of calls.
pub struct Task {
    plan: Plan,
    dbrps: Arc<[Dbrp]>,
    graph: Graph,
    account: Account,
    pub seen: Seen,
    /// `None` unless the task scales something.
    backlog: Option<Box<Backlog>>,
    /// The group of points before `from` has grouped them.
    ungrouped: Group,
    throughput: Throughput,
    points: u64,
    /// The wall-clock time at which the task got its first point.
    first_input: Option<Time>,
    /// The ids of the nodes that lack their history, each with the time at which its input began.
    input_since: BTreeMap<usize, Time>,
    /// After [`Task::stop`]: the id of the next node to finish.
    finishing: Option<usize>,
    /// The task stops because of [`Task::suspend`].
    is_suspending: bool,
    /// False if the lateness is zero. That of a batch task is `[task] lateness`.
    has_lateness: bool,
}

impl Task {
    /// Starts a plan.
    ///
    /// # Errors
    /// If the plan does nothing, has two `httpOut` nodes with one name, joins nodes that do not
    /// fit, or has a node that cannot start with `settings`. The error is shown to the user as it
    /// is.
    pub fn start(plan: &Plan, settings: &Settings) -> Result<Self, String> {
        ensure(plan.nodes.len() > 1, "task does nothing")?;
        let mut seen = BTreeSet::new();
        if let Some(name) = plan.http_outs().into_iter().find(|name| !seen.insert(name.clone())) {
            return Err(format!(
                "http: multiple registrations for /tasks/{}/{name}",
                settings.task_id
            ));
        }
        plan.check_edges()?;
        // The times of a replay are unrelated to the clock.
        let lead = if settings.replay.is_none() { MAX_AHEAD } else { Duration(i64::MAX) };
        let mut slots = Vec::with_capacity(plan.nodes.len());
        let mut stages = start_stages(plan, settings, lead);
        for node in plan.ordered() {
            let stages = std::mem::take(&mut stages[node.id]);
            slots.push(Slot::new(node, node.start(settings, plan)?, stages, lead));
        }
        slots.sort_by_key(|slot| slot.info.id);
        for (slot, gets_silence) in slots.iter_mut().zip(plan.gets_silence()) {
            slot.info.gets_silence = gets_silence;
            slot.info.lacks_last_values = plan.needs_last_values(slot.info.id, settings);
        }
        Ok(Self {
            plan: plan.clone(),
            dbrps: settings.dbrps.clone(),
            seen: Seen::new(settings.lateness),
            graph: Graph::new(slots, plan, settings),
            account: Account::open(settings.budget.clone()),
            backlog: plan.kubernetes().next().map(|_| Box::default()),
            ungrouped: Group::none(),
            throughput: Throughput::default(),
            points: 0,
            first_input: None,
            input_since: BTreeMap::new(),
            finishing: None,
            is_suspending: false,
            has_lateness: plan.own_lateness().unwrap_or(settings.lateness).0 > 0,
        })
    }

    /// Merges the lines of a write that are parts of one point. Returns `None` if there are none,
    /// or the task has no lateness, or older members run it too.
    pub fn merge_parts(&mut self, now: Time, points: &[Arc<Point>]) -> Option<Vec<Arc<Point>>> {
        let frontier = &self.graph.context.frontier;
        if frontier.lateness().0 == 0 || !frontier.is_shared() {
            return None;
        }
        let merged = crate::split_points::merge(points)?;
        self.preview(now, points);
        Some(merged)
    }

    /// [Merges](Task::merge_parts) the points of a write, and sorts them by time if the task goes
    /// by their times. Points with equal times keep their order.
    pub fn prepare_write(&mut self, now: Time, points: &mut Arc<[Arc<Point>]>) {
        if let Some(merged) = self.merge_parts(now, points) {
            *points = merged.into();
        }
        if self.graph.has_stages && !points.is_sorted_by_key(|point| point.time) {
            Arc::make_mut(points).sort_by_key(|point| point.time);
        }
    }

    /// Runs the points of one write through the task. They must be those that the
    /// [`crate::Index`] selected for this task, after [`Task::prepare_write`]. `now` is the wall
    /// clock.
    ///
    /// Returns how many points were processed. That is fewer than given if the time slice ran out.
    pub fn handle_points(&mut self, now: Time, points: &[Arc<Point>], world: &dyn World) -> usize {
        self.begin_write();
        self.continue_write(now, points, world)
    }

    /// Begins another write. Identical points in one write are separate events, but those of a
    /// later write are repeats.
    pub fn begin_write(&mut self) {
        self.graph.slots.iter_mut().flat_map(Slot::stages_mut).for_each(Stage::begin_write);
    }

    /// Like [`Task::handle_points`], for a part of the write that has begun.
    pub fn continue_write(&mut self, now: Time, points: &[Arc<Point>], world: &dyn World) -> usize {
        if self.finishing.is_some() {
            return points.len();
        }
        self.graph.begin_call(now);
        self.mind_budget(now, world);
        self.first_input.get_or_insert(now);
        self.preview(now, points);
        let mut slice = TimeSlice::begin(world);
        let mut done = 0;
        for point in points {
            if slice.is_over(world) {
                break;
            }
            done += 1;
            self.points += 1;
            self.graph.context.timed = self.points.is_multiple_of(TIMED_EVERY);
            if let Some(backlog) = &mut self.backlog {
                self.graph.context.marks.is_backlog = backlog.includes(now, point.time);
            }
            let point = GroupedPoint { point: point.clone(), group: self.ungrouped.clone() };
            self.graph.point(&point, world);
        }
        self.graph.context.marks.is_backlog = false;
        self.throughput.count(now, done as u64);
        done
    }

    /// Takes live points that the task has already had from InfluxDB. They change no result, but
    /// show a `deadman` that their writer is alive.
    pub fn handle_copies(&mut self, now: Time, points: &[Arc<Point>], world: &dyn World) {
        if self.finishing.is_some() || !self.graph.has_watchers() {
            return;
        }
        self.graph.begin_call(now);
        for point in points {
            let point = GroupedPoint { point: point.clone(), group: self.ungrouped.clone() };
            self.graph.copy(&point, world);
        }
    }

    /// Shows the task points that it will have got by `now`, so that it knows which of them are
    /// parts of one point. Only a caller that passes them one by one needs this.
    pub fn preview(&mut self, now: Time, points: &[Arc<Point>]) {
        self.graph.context.split.learn(points, &self.plan, now);
    }

    /// The number of `query` nodes.
    pub fn queries(&self) -> usize {
        self.sources().count()
    }

    /// Passes a recorded batch to a `query` node in a replay ([`Settings::replay`]). `query` is its
    /// index in [`Plan::past_queries`].
    pub fn handle_batch(&mut self, now: Time, query: usize, batch: &Batch, world: &dyn World) {
        if self.finishing.is_some() {
            return;
        }
        let Some(id) = self.sources().nth(query) else { return };
        self.throughput.count(now, batch.points.len() as u64);
        self.graph.begin_call(now);
        let (node, mut out) = self.graph.node(id, world);
        node.batch(batch, &mut out);
    }

    /// Passes a whole result to a `query` node in a replay, even an empty one. The node treats it
    /// like a live one, so it may make a request, which needs its answer before the next result.
    pub fn handle_result(&mut self, now: Time, result: PastResult, world: &dyn World) {
        let PastResult { query, at, series } = result;
        let Some(id) = self.sources().nth(query).filter(|_| self.finishing.is_none()) else {
            return;
        };
        self.throughput.count(now, series.iter().map(|series| series.points.len() as u64).sum());
        self.graph.begin_call(now);
        let (node, mut out) = self.graph.node(id, world);
        node.past_result(at, series, &mut out);
    }

    fn sources(&self) -> impl Iterator<Item = usize> {
        self.graph.slots.iter().filter(|slot| slot.node.is_source()).map(|slot| slot.info.id)
    }

    /// Passes the result of a request to the node that waits for it. Unknown tokens are ignored.
    pub fn handle_answer(&mut self, now: Time, token: Token, answer: Answer, world: &dyn World) {
        self.graph.begin_call(now);
        self.mind_budget(now, world);
        self.graph.answer(token, answer, world);
        self.continue_finishing(world);
    }

    /// Passes an agent's messages to its node, in order.
    pub fn handle_agent(
        &mut self,
        now: Time,
        node: &str,
        messages: Vec<FromAgent>,
        world: &dyn World,
    ) {
        let Some(id) = self.plan.nodes.iter().position(|planned| *planned.name == *node) else {
            return;
        };
        self.graph.begin_call(now);
        let (node, mut out) = self.graph.node(id, world);
        for message in messages {
            node.agent_message(message, &mut out);
        }
        self.continue_finishing(world);
    }

    /// Call this when the time from [`Task::poll_timeout`] has passed. That time stays the same if
    /// the task yields before it is done.
    pub fn handle_timeout(&mut self, now: Time, world: &dyn World) {
        self.handle_timeouts_until(now, now, world);
    }

    /// Like [`Task::handle_timeout`], but leaves the timers after `until`, because points that
    /// arrived then are still waiting.
    pub fn handle_timeouts_until(&mut self, until: Time, now: Time, world: &dyn World) {
        self.graph.begin_call(now);
        for id in 0..self.graph.slots.len() {
            let is_done = self.graph.release(id, until, world);
            if !is_done {
                return;
            }
            if self.graph.wake_time(&self.graph.slots[id]).is_some_and(|at| at <= until) {
                let (node, mut out) = self.graph.node(id, world);
                node.wake(&mut out);
                self.forget_expired(id, world);
            }
        }
        self.graph.fire_timers(until, world);
    }

    /// The wall-clock time at which to call [`Task::handle_timeout`].
    pub fn poll_timeout(&self) -> Option<Time> {
        let timers = self.graph.slots.iter().filter_map(|slot| self.graph.wake_time(slot));
        let groups = self.graph.next_timer().map(|timer| timer.due);
        timers.chain(groups).chain(self.next_release()).min()
    }

    /// True if a timer that is due at this time may report a new silence: a group has become idle,
    /// or `stats` has counted fewer points than in its last interval, or none for one of its groups.
    pub fn suspects_silence(&self, time: Time) -> bool {
        let timer = self.graph.next_timer();
        timer.is_some_and(|timer| timer.due <= time && timer.basis == Basis::Silence)
            || self.due_nodes(time).any(|slot| slot.node.suspects_silence())
    }

    /// True if a timer that is due at this time goes by when points have arrived. That is so for
    /// every count of `stats`.
    pub fn judges_arrivals(&self, time: Time) -> bool {
        self.due_nodes(time).any(|slot| slot.node.judges_arrivals())
    }

    fn due_nodes(&self, time: Time) -> impl Iterator<Item = &Slot> {
        let is_due = move |slot: &&Slot| self.graph.wake_time(slot).is_some_and(|due| due <= time);
        self.graph.slots.iter().filter(is_due)
    }

    /// The wall-clock time at which the next held points go on, if there are any.
    pub fn next_release(&self) -> Option<Time> {
        self.graph.slots.iter().filter_map(Slot::next_release).map(|(due, _)| due).min()
    }

    /// Like [`Task::handle_timeout`], but fires no timer of a node. For the end of the input.
    pub fn release_held(&mut self, now: Time, world: &dyn World) {
        self.graph.begin_call(now);
        for id in 0..self.graph.slots.len() {
            let is_done = self.graph.release(id, now, world);
            if !is_done {
                return;
            }
        }
    }

    /// Passes on held input for one time slice, even if it is not due. [`Task::stop`] would
    /// pass on all of it at once.
    pub fn release_early(&mut self, now: Time, world: &dyn World) {
        let Some(id) = self.graph.slots.iter().position(Slot::holds_input) else { return };
        self.graph.begin_call(now);
        self.graph.release(id, Time(i64::MAX), world);
    }

    /// True if [`Task::release_early`] has work to do.
    pub fn holds_input(&self) -> bool {
        self.graph.slots.iter().any(Slot::holds_input)
    }

    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.graph.context.effects.pop_front()
    }

    /// False once the task is stopping, and while [`Task::has_room`] is false.
    pub fn wants_points(&self) -> bool {
        self.finishing.is_none() && self.has_room()
    }

    /// False while too many messages are queued behind open requests. Pass neither points nor agent
    /// messages until responses have arrived.
    pub fn has_room(&self) -> bool {
        self.graph.slots.iter().map(|slot| slot.inbox.len()).sum::<usize>() < MAX_WAITING
    }

    /// Stops accepting data. Each node emits its buffered data once all nodes before it have
    /// finished. Open requests still need their responses; see [`Task::is_finished`].
    pub fn stop(&mut self, now: Time, world: &dyn World) {
        self.finishing.get_or_insert(0);
        for source in self.graph.slots.iter_mut().filter(|slot| slot.node.is_source()) {
            source.info.waiting = None;
        }
        self.graph.begin_call(now);
        self.continue_finishing(world);
    }

    /// Like [`Task::stop`], but nodes keep their buffered data for a [`Task::snapshot`].
    pub fn suspend(&mut self, now: Time, world: &dyn World) {
        self.is_suspending = true;
        self.stop(now, world);
    }

    /// True if, after [`Task::stop`], all nodes have finished and the task can be dropped.
    pub fn is_finished(&self) -> bool {
        self.finishing.is_some_and(|id| id >= self.graph.slots.len() && !self.graph.is_open(id))
    }

    fn continue_finishing(&mut self, world: &dyn World) {
        while let Some(id) = self.finishing
            && self.graph.slots.get(id).is_some_and(|slot| !slot.is_busy())
            && !self.graph.is_open(id)
        {
            if !self.is_suspending && self.graph.slots[id].next_release().is_some() {
                self.graph.release(id, Time(i64::MAX), world);
                continue;
            }
            let (node, mut out) = self.graph.node(id, world);
            if self.is_suspending {
                node.suspend(&mut out);
            } else {
                node.finish(&mut out);
            }
            self.finishing = Some(id + 1);
        }
    }

    /// True until every window has emitted a full period.
    pub fn is_warming_up(&self) -> bool {
        self.graph.slots.iter().any(|slot| slot.node.is_filling())
    }

    /// The inline handlers by anonymous topic, in order of node id. They live as long as the task.
    pub fn handlers(&self) -> Vec<(Str, Vec<alert::HandlerSpec>)> {
        self.graph.alerts().filter_map(AlertNode::handlers).collect()
    }

    /// The alert nodes that send events with the default ID to a topic.
    pub fn default_ids(&self) -> Vec<Arc<alert::DefaultId>> {
        self.graph.alerts().filter_map(AlertNode::default_id).collect()
    }

    /// The current result of the `httpOut` with this name, as compact JSON: `{"series":[…]}`.
    pub fn http_out(&self, name: &str) -> Option<String> {
        self.graph.slots.iter().find_map(|slot| slot.node.served(name))
    }
}

/// The stages on the inputs of each node. Together, the stages of a task may hold an eighth of the
/// memory budget.
fn start_stages(
    plan: &Plan,
    settings: &Settings,
    max_ahead: Duration,
) -> Vec<Box<[Option<Stage>]>> {
    let lateness = plan.lateness(settings);
    let roles = plan.stages();
    let count = roles.iter().flatten().flatten().count();
    let max_bytes = settings.budget.limit() / 8 / count.max(1);
    let start = |role: Option<Role>| {
        if lateness.0 <= 0 {
            return None;
        }
        let role = role?;
        let always_waits = role.combines && plan.own_lateness().is_some();
        Some(Stage::new(Policy {
            role,
            lateness,
            always_waits,
            max_ahead,
            max_bytes,
            restriction: None,
        }))
    };
    roles.into_iter().map(|inputs| inputs.into_iter().map(start).collect()).collect()
}
