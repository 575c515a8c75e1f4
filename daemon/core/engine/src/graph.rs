//! The nodes of a running task, and how messages travel through them.
//!
//! Delivery is depth first: the children handle each message that a node emits before the node
//! continues. Children always have higher ids than their parents, so the slots after a node can be
//! borrowed while it runs. A node that waits for a response queues later messages in its inbox.

mod group_admission;
mod node_output;
mod order_stages;
mod silence;
mod tracing;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration as Elapsed;

use model::{Duration, Group, Str, Time};
use serde::{Deserialize, Serialize};

use self::group_admission::Activity;
pub(crate) use self::order_stages::Marks;
pub(crate) use self::silence::{Deferred, Distortion};
use crate::effect::{Answer, Effect, Token};
use crate::forgotten::ForgottenByTask;
use crate::frontier::Frontier;
use crate::inbox::Inbox;
use crate::message::{GroupedPoint, MessageRef};
use crate::node::RunningNode;
use crate::node::alert::AlertNode;
use crate::order::{Stage, Stamp};
use crate::plan::{Link, Plan, PlannedNode};
use crate::source::Sources;
use crate::split_points::SplitPoints;
use crate::task::{Dropped, FailedMessages, Settings, UnseenNames, World};
use crate::timers::Timers;
use crate::trace::Trace;

/// Weight of one measurement in the moving average of a node's execution time.
const SMOOTHING: f64 = 0.1;

/// The nodes of a task, indexed by id. Node 0 is the root.
pub(crate) struct Graph {
    pub(crate) slots: Vec<Slot>,
    pub(crate) context: Context,
    pub(crate) has_stages: bool,
}

/// What a task sends for its input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Sending {
    #[default]
    All,
    /// The input fills the last five minutes of a gap. The task sends the events that were not sent
    /// before, and scales nothing.
    Unsent,
    /// The input fills an older part of a gap. Like [`Self::Unsent`], but only for level changes,
    /// so that a long gap can't cause an alert storm.
    Changes,
    /// The input is the task's history, which only builds up its state.
    Nothing,
}

impl Sending {
    /// How long before the end of a gap the repeats of a level are still sent.
    const RECENT: Duration = Duration::from_secs(300);

    /// What to send for input that was due at `time`, in a gap that lasted until `end`.
    pub fn in_gap(time: Time, end: Time) -> Self {
        if end.since(time) <= Self::RECENT { Self::Unsent } else { Self::Changes }
    }

    pub(crate) fn is_gap(self) -> bool {
        matches!(self, Self::Unsent | Self::Changes)
    }
}

/// How far a message can be trusted to change a level, if the task lacks the history that it once
/// had.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Doubt {
    #[default]
    None,
    /// A condition has held since the first point, and perhaps for longer. This can raise a level,
    /// but not lower it.
    LowerBound,
    /// A window has not filled yet.
    Incomplete,
}

/// How far a window has filled when it emits a batch.
#[derive(Clone, Copy)]
pub(crate) struct Filling {
    /// See [`Out::is_partial`].
    pub(crate) is_partial: bool,
    /// See [`Out::is_short`].
    pub(crate) is_short: bool,
    /// The value of [`crate::Settings::has_run`] when the window began to fill. Only a new task
    /// judges a partial batch, as in the original.
    pub(crate) has_run: bool,
}

/// A message that only some nodes get.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Limited {
    /// The copy of a point that the task has had: see [`Graph::copy`].
    Copy,
    /// A result for a time without points: see [`Out::silence`].
    Silence { has_others: bool },
}

/// State that all nodes of a task share.
#[derive(Default)]
pub(crate) struct Context {
    pub(crate) effects: VecDeque<Effect>,
    pub(crate) dropped: Option<Box<Dropped>>,
    pub(crate) split: SplitPoints,
    pub(crate) frontier: Frontier,
    /// `None` unless a node sets timers.
    pub(crate) sources: Option<Box<Sources>>,
    pub(crate) timers: Timers,
    /// Set only in the copy of a task that `kapacitor explain` runs.
    pub(crate) trace: Option<Box<Trace>>,
    /// When each group last had data. `None` while the task has plenty of memory.
    pub(crate) activity: Option<Box<Activity>>,
    /// A rough size of all groups that were ever created.
    pub(crate) created_bytes: usize,
    /// Measure the execution time of nodes. Costs two clock reads per message and node.
    pub(crate) timed: bool,
    pub(crate) sending: Sending,
    /// The marks of the current message.
    pub(crate) marks: Marks,
    pub(crate) isolation: Option<crate::Isolation>,
    /// See [`Out::arrival`].
    pub(crate) arrival: Option<Range<Time>>,
    /// The stamp of the written point that is running through the task, if the task has stages.
    written: Option<Stamp>,
    /// Time spent in the children of the node that is being measured.
    time_in_children: Elapsed,
    now: Time,
    /// The scheduled time of the last query that has had a result. Zero if none has.
    scheduled: Time,
    last_token: u64,
    /// The groups that have expired, and that the task has yet to forget: see
    /// [`Out::forget_group`].
    pub(crate) expired: Vec<Group>,
    pub(crate) forgotten: ForgottenByTask,
    /// True while an alert node may want to know of rejected points: see [`Out::reject`].
    pub(crate) watches_rejections: bool,
    /// The current message derives from rows that a query filled in.
    filled: bool,
    /// See [`Out::is_short`].
    is_short: bool,
    /// Set if only some nodes get the current message.
    limited: Option<Limited>,
    /// Set during [`Out::unconfirmed`].
    distortion: Option<Distortion>,
    deferred: Vec<Deferred>,
    /// The input on which the current message arrives.
    input: usize,
    /// The empty string, as the database of computed points. Each task has its own, so that threads
    /// do not share a reference count.
    empty: Str,
    max_result_bytes: usize,
}

/// A node with its bookkeeping.
pub(crate) struct Slot {
    pub(crate) node: Box<dyn RunningNode>,
    pub(crate) info: NodeInfo,
    pub(crate) inbox: Inbox,
    /// The stage on each input. Empty if none has one.
    pub(crate) stages: Box<[Option<Stage>]>,
}

#[derive(Default)]
pub(crate) struct NodeInfo {
    pub(crate) id: usize,
    pub(crate) name: Str,
    /// The line of the script; 0 if it has none.
    pub(crate) line: u32,
    children: Arc<[Link]>,
    watchers: Arc<[usize]>,
    observers: Arc<[usize]>,
    /// How far ahead of the clock the node's data may be.
    lead: Duration,
    /// How far this node and those before it can move times forward.
    shift: Duration,
    /// One of the node's inputs has a stage.
    is_ordered: bool,
    /// The node only selects points, so a copy may pass it on its way to `stats`.
    is_filter: bool,
    /// See [`crate::Plan::gets_silence`].
    pub(crate) gets_silence: bool,
    quiet: bool,
    /// See [`Out::take_announced_peer`].
    has_peer: bool,
    /// The node has no state from earlier, and may still get its history.
    pub(crate) is_empty: bool,
    /// See [`crate::Task::lacks_last_values`].
    pub(crate) lacks_last_values: bool,
    /// Messages received.
    pub(crate) collected: u64,
    /// The wall-clock time of the last message that the node received or, for `stats`, counted.
    pub(crate) last_input: Option<Time>,
    /// Messages sent to each child.
    pub(crate) emitted: u64,
    pub(crate) errors: u64,
    /// `None` until the first error.
    pub(crate) failed: Option<Box<FailedMessages>>,
    /// `None` once the node has seen all names that it needs.
    pub(crate) unseen: Option<Box<UnseenNames>>,
    /// Moving average of the execution time per message, in nanoseconds.
    pub(crate) average: f64,
    answers: u64,
    /// Errors logged in the current call.
    logged: u32,
    /// The open request.
    pub(crate) waiting: Option<Token>,
}

impl NodeInfo {
    #[inline]
    fn gets(&self, limited: Option<Limited>) -> bool {
        limited.is_none_or(|limited| match limited {
            Limited::Copy => self.is_filter,
            Limited::Silence { .. } => self.gets_silence,
        })
    }

    /// The number of the last message. A query receives no messages, so its responses count
    /// instead.
    fn last_message(&self) -> u64 {
        self.collected.max(self.answers)
    }

    /// The number of the last message that was handled completely.
    pub(crate) fn done(&self) -> u64 {
        let has_open_request = self.waiting.is_some() && self.collected > self.answers;
        self.last_message() - u64::from(has_open_request)
    }

    fn record_time(&mut self, time: Elapsed) {
        let weight = if self.average == 0.0 { 1.0 } else { SMOOTHING };
        self.average += weight * (time.as_nanos() as f64 - self.average);
    }
}

impl Slot {
    /// `lead` is how far ahead of the clock the task's input may be.
    pub(crate) fn new(
        planned: &PlannedNode,
        node: Box<dyn RunningNode>,
        stages: Box<[Option<Stage>]>,
        lead: Duration,
    ) -> Self {
        let is_ordered = stages.iter().any(Option::is_some);
        let needed = if planned.quiet { Vec::new() } else { planned.definition.needed_names() };
        let info = NodeInfo {
            id: planned.id,
            name: planned.name.clone(),
            line: planned.pos.line,
            children: planned.children.clone(),
            watchers: planned.watchers.clone(),
            observers: planned.observers.clone(),
            lead: Duration(lead.0.saturating_add(planned.lead.0)),
            quiet: planned.quiet,
            shift: planned.lead,
            is_ordered,
            is_filter: matches!(planned.kind.label, "from" | "where")
                && !planned.has_stateful_lambda,
            is_empty: true,
            unseen: UnseenNames::new(needed),
            ..NodeInfo::default()
        };
        let stages = if is_ordered { stages } else { Box::default() };
        Self { node, info, inbox: Inbox::default(), stages }
    }

    /// True if the node waits for a response or has queued messages.
    pub(crate) fn is_busy(&self) -> bool {
        self.info.waiting.is_some() || !self.inbox.is_empty()
    }
}

impl Graph {
    pub(crate) fn new(slots: Vec<Slot>, plan: &Plan, settings: &Settings) -> Self {
        let has_stages = slots.iter().any(|slot| slot.info.is_ordered);
        let context = Context {
            forgotten: settings.forgotten.of_task(&settings.task_id),
            max_result_bytes: settings.max_result_bytes(),
            frontier: Frontier::new(plan.lateness(settings), &settings.rollout),
            sources: plan.sources_to_describe(settings).map(Box::new),
            ..Context::default()
        };
        Self { slots, context, has_stages }
    }

    /// Begins a call of the task: sets the time and lets each node log errors again.
    pub(crate) fn begin_call(&mut self, now: Time) {
        self.context.now = now;
        self.context.timed = false;
        self.slots.iter_mut().for_each(|slot| slot.info.logged = 0);
    }

    /// Delivers a point to the root.
    pub(crate) fn point(&mut self, point: &GroupedPoint, world: &dyn World) {
        if self.has_stages {
            self.context.written = Some(Stamp::for_written(&point.point));
            if let Some(sources) = &mut self.context.sources {
                sources.note(&point.point, self.context.now);
            }
        }
        enter_inline(&mut self.slots, MessageRef::Point(point), &mut self.context, world);
    }

    /// Delivers the copy of a point. It passes only filters, and reaches the `stats` that watch
    /// them.
    pub(crate) fn copy(&mut self, point: &GroupedPoint, world: &dyn World) {
        self.context.limited = Some(Limited::Copy);
        enter(&mut self.slots, MessageRef::Point(point), &mut self.context, world);
        self.context.limited = None;
    }

    /// True if a `stats` watches one of the nodes.
    pub(crate) fn has_watchers(&self) -> bool {
        self.slots.iter().any(|slot| !slot.info.watchers.is_empty())
    }

    /// The alert nodes, including those of `deadman` calls, in order of id.
    pub(crate) fn alerts(&self) -> impl Iterator<Item = &AlertNode> {
        self.slots.iter().filter_map(|slot| slot.node.as_alert())
    }

    /// Returns a node and its output, for calls outside the flow of messages.
    pub(crate) fn node<'a>(&'a mut self, id: usize, world: &'a dyn World) -> NodeAndOut<'a> {
        first(&mut self.slots[id..], &mut self.context, world)
    }

    /// Delivers a response to the node that waits for it, then the node's inbox until it waits
    /// again.
    pub(crate) fn answer(&mut self, token: Token, answer: Answer, world: &dyn World) {
        let waits = |slot: &Slot| slot.info.waiting == Some(token);
        let Some(id) = self.slots.iter().position(waits) else { return };
        let info = &mut self.slots[id].info;
        info.waiting = None;
        info.answers += 1;
        let (node, mut out) = self.node(id, world);
        node.answer(answer, &mut out);
        while self.slots[id].info.waiting.is_none()
            && let Some(message) = self.slots[id].inbox.pop()
        {
            self.slots[id].info.collected += 1;
            let (node, out) = self.node(id, world);
            dispatch(node, out, message.borrowed());
        }
    }

    /// True if a node before `id` may still receive data from its UDF agent.
    pub(crate) fn is_open(&self, id: usize) -> bool {
        self.slots[..id].iter().any(|slot| slot.node.is_open())
    }
}

type NodeAndOut<'a> = (&'a mut dyn RunningNode, Out<'a>);

/// Returns the first node of `slots` with an output to the others.
#[inline]
fn first<'a>(
    slots: &'a mut [Slot],
    context: &'a mut Context,
    world: &'a dyn World,
) -> NodeAndOut<'a> {
    let (slot, tail) = slots.split_first_mut().expect("edges lead to nodes of the task");
    (&mut *slot.node, Out { info: &mut slot.info, tail, context, world })
}

/// Delivers a message to the current input of the first node of `slots`.
#[inline(always)]
#[expect(clippy::inline_always, reason = "see `Out::emit_inline`")]
fn deliver(slots: &mut [Slot], message: MessageRef<'_>, context: &mut Context, world: &dyn World) {
    if !slots[0].info.gets(context.limited) {
        return;
    }
    if slots[0].stages.get(context.input).is_none_or(Option::is_none) {
        enter_inline(slots, message, context, world);
    } else if order_stages::offer(slots, &message, context, world) {
        let timing = std::mem::take(&mut context.marks.timing);
        enter_inline(slots, message, context, world);
        context.marks.timing = timing;
    }
}

/// Like [`enter`], with a shortcut for nearly all messages.
#[inline(always)]
#[expect(clippy::inline_always, reason = "see `Out::emit_inline`")]
fn enter_inline(
    slots: &mut [Slot],
    message: MessageRef<'_>,
    context: &mut Context,
    world: &dyn World,
) {
    if context.timed || slots[0].is_busy() {
        return enter(slots, message, context, world);
    }
    slots[0].info.collected += 1;
    let (node, out) = first(slots, context, world);
    dispatch(node, out, message);
}

/// Lets the first node of `slots` handle a message, or queues it there.
#[inline(never)]
fn enter(slots: &mut [Slot], message: MessageRef<'_>, context: &mut Context, world: &dyn World) {
    if slots[0].is_busy() {
        slots[0].inbox.push(message.owned());
        return;
    }
    visit(slots, context, world, |node, out| dispatch(node, out, message));
}

/// Lets the first node of `slots` handle a message, and keeps its statistics.
#[inline]
fn visit(
    slots: &mut [Slot],
    context: &mut Context,
    world: &dyn World,
    handle: impl FnOnce(&mut dyn RunningNode, Out<'_>),
) {
    slots[0].info.collected += 1;
    if !context.timed {
        let (node, out) = first(slots, context, world);
        handle(node, out);
        return;
    }
    let siblings = std::mem::take(&mut context.time_in_children);
    let start = world.clock();
    let (node, out) = first(slots, context, world);
    handle(node, out);
    let total = world.clock().saturating_sub(start);
    slots[0].info.record_time(total.saturating_sub(context.time_in_children));
    context.time_in_children = siblings + total;
}

#[inline(always)]
#[expect(clippy::inline_always, reason = "see `Out::emit_inline`")]
fn dispatch(node: &mut dyn RunningNode, mut out: Out<'_>, message: MessageRef<'_>) {
    match message {
        MessageRef::Point(point) => {
            out.note_input();
            node.point(point, &mut out);
        }
        MessageRef::Batch(batch) => {
            if !batch.points.is_empty() {
                out.note_input();
            }
            node.batch(batch, &mut out);
        }
        MessageRef::Barrier(group, time) => node.barrier(group, time, &mut out),
        MessageRef::DeleteGroup(group) => node.delete_group(group, &mut out),
    }
}

/// A node's output: messages for its children, errors, and effects for the daemon.
pub(crate) struct Out<'a> {
    info: &'a mut NodeInfo,
    /// The nodes with higher ids.
    tail: &'a mut [Slot],
    context: &'a mut Context,
    world: &'a dyn World,
}
