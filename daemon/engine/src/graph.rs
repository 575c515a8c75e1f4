//! The nodes of a running task, and how messages travel through them.
//!
//! Delivery is depth first: the children handle each message that a node emits before the node
//! continues. Children always have higher ids than their parents, so the slots after a node can be
//! borrowed while it runs. A node that waits for a response queues later messages in its inbox.

mod admission;
mod past;
mod stages;
mod tracing;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration as Elapsed;

use model::{Batch, BatchPoint, Duration, Group, Hashes, Point, Str, Time};
use serde::{Deserialize, Serialize};

use self::admission::Activity;
pub(crate) use self::stages::Marks;
use crate::column::ColumnBatch;
use crate::effect::{Answer, Effect, LogEntry, LogLevel, NodeRequest, Token};
use crate::inbox::Inbox;
use crate::message::{GroupedPoint, Message, MessageRef, PointView, views};
use crate::node::RunningNode;
use crate::order::{Stage, Stamp};
use crate::plan::{Link, PlannedNode};
use crate::size::{self, Allowance};
use crate::split::SplitPoints;
use crate::task::{Dropped, FailedMessages, Outage, TaskInput, World};
use crate::trace::Trace;

/// Errors that one node may log per call of the task. Further errors are only counted.
const LOGGED_ERRORS_PER_CALL: u32 = 10;

/// Weight of one measurement in the moving average of a node's execution time.
const SMOOTHING: f64 = 0.1;

/// The nodes of a task, indexed by id. Node 0 is the root.
pub(crate) struct Graph {
    pub(crate) slots: Vec<Slot>,
    pub(crate) context: Context,
    has_stages: bool,
}

/// What a task sends for its input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Sending {
    #[default]
    All,
    /// The input is a backlog. The task repeats no alerts, and scales nothing.
    Late,
    /// The input fills a gap. Like `Late`, and the task leaves out alerts that were sent before.
    Changes,
    /// The input is the task's history, which only builds up its state.
    Nothing,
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
    /// The value of [`crate::Settings::has_run`] when the window began to fill. Only a new task
    /// judges a partial batch, as in the original.
    pub(crate) has_run: bool,
}

/// State that all nodes of a task share.
#[derive(Default)]
pub(crate) struct Context {
    pub(crate) effects: VecDeque<Effect>,
    pub(crate) dropped: Option<Box<Dropped>>,
    pub(crate) split: SplitPoints,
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
    /// The stamp of the written point that is running through the task, if the task has stages.
    written: Option<Stamp>,
    /// Time spent in the children of the node that is being measured.
    time_in_children: Elapsed,
    now: Time,
    last_token: u64,
    /// The groups that have expired, and that the task has yet to forget: see
    /// [`Out::forget_group`].
    pub(crate) expired: Vec<Group>,
    /// The current message derives from rows that a query filled in.
    filled: bool,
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
    line: u32,
    children: Arc<[Link]>,
    watchers: Arc<[usize]>,
    observers: Arc<[usize]>,
    /// How far ahead of the clock the node's data may be.
    lead: Duration,
    /// How far this node and those before it can move times forward.
    shift: Duration,
    /// One of the node's inputs has a stage.
    is_ordered: bool,
    quiet: bool,
    /// The node has no state from earlier, and may still get its history.
    pub(crate) is_empty: bool,
    /// Messages received.
    pub(crate) collected: u64,
    /// Messages sent to each child.
    pub(crate) emitted: u64,
    pub(crate) errors: u64,
    /// `None` until the first error.
    pub(crate) failed: Option<Box<FailedMessages>>,
    /// Moving average of the execution time per message, in nanoseconds.
    pub(crate) average: f64,
    answers: u64,
    /// Errors logged in the current call.
    logged: u32,
    /// The open request.
    pub(crate) waiting: Option<Token>,
}

impl NodeInfo {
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
            is_empty: true,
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
    pub(crate) fn new(slots: Vec<Slot>, max_result_bytes: usize) -> Self {
        let has_stages = slots.iter().any(|slot| slot.info.is_ordered);
        Self { slots, context: Context { max_result_bytes, ..Context::default() }, has_stages }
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
            self.context.written = Some(Stamp::of_written(&point.point));
        }
        enter(&mut self.slots, MessageRef::Point(point), &mut self.context, world);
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
#[inline]
fn deliver(slots: &mut [Slot], message: MessageRef<'_>, context: &mut Context, world: &dyn World) {
    if slots[0].stages.get(context.input).is_none_or(Option::is_none) {
        enter(slots, message, context, world);
    } else if stages::offer(slots, &message, context, world) {
        let timing = std::mem::take(&mut context.marks.timing);
        enter(slots, message, context, world);
        context.marks.timing = timing;
    }
}

/// Lets the first node of `slots` handle a message, or queues it there.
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

#[inline]
fn dispatch(node: &mut dyn RunningNode, mut out: Out<'_>, message: MessageRef<'_>) {
    match message {
        MessageRef::Point(point) => node.point(point, &mut out),
        MessageRef::Batch(batch) => node.batch(batch, &mut out),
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

impl Out<'_> {
    pub(crate) fn point(&mut self, point: &GroupedPoint) {
        self.emit(MessageRef::Point(point));
    }

    pub(crate) fn batch(&mut self, batch: &Batch) {
        self.emit(MessageRef::Batch(batch));
    }

    pub(crate) fn barrier(&mut self, group: &Group, time: Time) {
        self.emit(MessageRef::Barrier(group, time));
    }

    pub(crate) fn delete_group(&mut self, group: &Group) {
        self.emit(MessageRef::DeleteGroup(group));
    }

    /// Emits a batch of a window.
    pub(crate) fn window(&mut self, batch: &Batch, filling: Filling) {
        self.in_window(filling, |out| out.batch(batch));
    }

    /// Emits a batch of a window as columns. Such a window has no watchers, and all its children
    /// are aggregates, which never wait for a response.
    pub(crate) fn columns(&mut self, batch: &ColumnBatch<'_>, filling: Filling) {
        self.in_window(filling, |Self { info, tail, context, world }| {
            info.emitted += 1;
            for Link { node, .. } in &*info.children {
                visit(&mut tail[node - info.id - 1..], context, *world, |node, mut out| {
                    node.columns(batch, &mut out);
                });
            }
        });
    }

    fn in_window(&mut self, filling: Filling, emit: impl FnOnce(&mut Self)) {
        let Filling { is_partial, has_run } = filling;
        let is_doubtful = is_partial && (has_run || self.sending() == Sending::Nothing);
        let was_partial = self.context.marks.is_partial;
        self.context.marks.is_partial |= is_partial;
        self.with_doubt(if is_doubtful { Doubt::Incomplete } else { Doubt::None }, emit);
        self.context.marks.is_partial = was_partial;
    }

    /// True if nothing depends on the batches of a window that is filling. Computing them would be
    /// most of the work of reading a history.
    pub(crate) fn skips_partial_windows(&self) -> bool {
        let is_watched = |info: &NodeInfo| !info.watchers.is_empty();
        self.sending() == Sending::Nothing
            && !is_watched(self.info)
            && !self.tail.iter().any(|slot| is_watched(&slot.info))
    }

    /// Adds a doubt to whatever `emit` emits.
    pub(crate) fn with_doubt(&mut self, doubt: Doubt, emit: impl FnOnce(&mut Self)) {
        let before = self.context.marks.doubt;
        self.context.marks.doubt = before.max(doubt);
        emit(self);
        self.context.marks.doubt = before;
    }

    pub(crate) fn doubt(&self) -> Doubt {
        self.context.marks.doubt
    }

    /// Emits a batch that a query filled in. `stats` and `deadman` do not count it.
    pub(crate) fn filled(&mut self, batch: &Batch) {
        self.emit_as(MessageRef::Batch(batch), true);
    }

    /// Emits a message that derives from earlier messages.
    pub(crate) fn held(&mut self, message: &Message) {
        self.emit_as(message.borrowed(), false);
    }

    fn emit_as(&mut self, message: MessageRef<'_>, filled: bool) {
        let before = std::mem::replace(&mut self.context.filled, filled);
        self.emit(message);
        self.context.filled = before;
    }

    #[inline]
    fn emit(&mut self, message: MessageRef<'_>) {
        if self.context.activity.is_some() && !self.admit_message(&message) {
            return;
        }
        self.info.emitted += 1;
        self.trace(|trace, visit| trace.note_output(visit, message));
        if !self.info.observers.is_empty() {
            self.show_to_observers(message);
        }
        let base = self.info.id + 1;
        for Link { node, input } in &*self.info.children {
            self.context.input = *input;
            deliver(&mut self.tail[node - base..], message, self.context, self.world);
        }
        if !self.context.filled {
            for node in &*self.info.watchers {
                let (watcher, out) = first(&mut self.tail[node - base..], self.context, self.world);
                dispatch(watcher, out, message);
            }
        }
    }

    fn show_to_observers(&mut self, message: MessageRef<'_>) {
        let point = match message {
            MessageRef::Point(point) => Some(point.view()),
            // All rows of a query's batch have the same tags.
            MessageRef::Batch(batch) => {
                views(batch).next().map(|row| PointView { time: batch.tmax, ..row })
            }
            MessageRef::Barrier(..) | MessageRef::DeleteGroup(_) => None,
        };
        let Some(point) = point.filter(|_| !self.context.filled) else { return };
        for id in &*self.info.observers {
            let slots = &mut self.tail[id - self.info.id - 1..];
            let (node, mut out) = first(slots, self.context, self.world);
            node.observe(point, &mut out);
        }
    }

    /// Creates a stream point that was not written to any database.
    pub(crate) fn new_point(&self, name: &Str, group: &Group, data: BatchPoint) -> GroupedPoint {
        let BatchPoint { fields, tags, time } = data;
        let database = self.context.empty.clone();
        let retention_policy = self.context.empty.clone();
        let point = Point {
            database,
            retention_policy,
            name: name.clone(),
            tags,
            fields,
            time,
            hashes: Hashes::default(),
        };
        GroupedPoint { point: point.into(), group: group.clone() }
    }

    /// The input on which the current message arrived. Valid only until the node emits something,
    /// and only in nodes that make no requests.
    pub(crate) fn input(&self) -> usize {
        self.context.input
    }

    /// Counts an error and logs it, unless the node is quiet or has reached its limit for this
    /// call.
    pub(crate) fn error(&mut self, text: impl fmt::Display) {
        self.error_in_line(0, text);
    }

    /// Like [`Out::error`], for a lambda in this line of the script. A lambda above the node is a
    /// var, whose value may come from outside the script, so the node's line is reported instead.
    pub(crate) fn error_in_line(&mut self, line: u32, text: impl fmt::Display) {
        self.info.errors += 1;
        self.trace(|trace, visit| trace.note_error(visit, &text));
        if self.info.quiet {
            return;
        }
        let number = self.info.last_message();
        let failed = self.info.failed.get_or_insert_default();
        failed.add(number, self.context.now);
        if self.info.logged < LOGGED_ERRORS_PER_CALL {
            self.info.logged += 1;
            failed.error = match self.info.line {
                0 => text.to_string(),
                of_node => format!("line {}: {text}", line.max(of_node)),
            };
            let text = failed.error.clone();
            self.log(LogLevel::Error, Str::default(), LogEntry::Text(text));
        }
    }

    /// The error that the node has reported for the current message, if any.
    pub(crate) fn current_error(&self) -> Option<&str> {
        self.info.failed.as_ref()?.error_of(self.info.last_message())
    }

    /// True if it is no error that the point lacks some of these names: see [`crate::split`].
    pub(crate) fn is_other_part(&self, point: PointView<'_>, names: &[Str]) -> bool {
        self.context.split.is_other_part(point, names, self.info.id, self.now())
    }

    /// Returns the value, or reports the error as [`Out::error`] does.
    pub(crate) fn ok<T>(&mut self, result: Result<T, impl fmt::Display>) -> Option<T> {
        result.map_err(|error| self.error(error)).ok()
    }

    /// The memory that the node may allocate for its result of the current message.
    pub(crate) fn allowance(&self) -> Allowance {
        Allowance::new(self.context.max_result_bytes)
    }

    /// True if a batch is small enough to be rendered as text. Otherwise reports an error.
    pub(crate) fn can_render(&mut self, batch: &Batch) -> bool {
        self.ok(self.allowance().spend(size::batch_text_bytes(batch))).is_some()
    }

    pub(crate) fn is_quiet(&self) -> bool {
        self.info.quiet
    }

    /// The node's name, such as `eval2`.
    pub(crate) fn name(&self) -> Str {
        self.info.name.clone()
    }

    pub(crate) fn log(&mut self, level: LogLevel, prefix: Str, entry: LogEntry) {
        self.effect(Effect::Log { node: self.name(), level, prefix, entry });
    }

    /// Sends a request to the host. The node receives no messages until the response has arrived.
    pub(crate) fn request(&mut self, request: NodeRequest) {
        self.context.last_token += 1;
        let token = Token(self.context.last_token);
        self.info.waiting = Some(token);
        self.effect(Effect::Request { token, request });
    }

    pub(crate) fn effect(&mut self, effect: Effect) {
        let is_output = matches!(
            effect,
            Effect::Inhibited { .. } | Effect::Loopback { .. } | Effect::Log { .. }
        );
        if !is_output || self.sending() != Sending::Nothing {
            self.context.effects.push_back(effect);
        }
    }

    /// Adds time spent outside of message handling to the node's average execution time.
    pub(crate) fn record_time(&mut self, time: Elapsed) {
        self.info.record_time(time);
    }

    /// Wall-clock time of this call.
    pub(crate) fn now(&self) -> Time {
        self.context.now
    }

    /// True if a time is too far ahead of the clock to advance a node's own time.
    pub(crate) fn is_ahead(&self, time: Time) -> bool {
        time > self.context.now.plus(self.info.lead)
    }

    /// Returns `time`, or the clock's time if it is too far ahead. For measuring durations.
    pub(crate) fn plausible(&self, time: Time) -> Time {
        if self.is_ahead(time) { self.context.now } else { time }
    }

    /// State of an event in a topic, including effects of this task that were not polled yet.
    pub(crate) fn topic_state(&self, topic: &str, id: &str) -> Option<alert::EventState> {
        let pending =
            self.context.effects.iter().rev().find_map(|effect| effect.event_state(topic, id));
        pending.or_else(|| self.world.topic_state(topic, id))
    }

    /// True if the topic has had an event with this id at or after this time.
    pub(crate) fn has_passed(&self, topic: &str, id: &str, time: Time) -> bool {
        self.world.last_event(topic, id).is_some_and(|last| time <= last)
    }

    pub(crate) fn outage(&self, input: &TaskInput, since: Time) -> Option<Outage> {
        self.world.outage(input, since)
    }

    /// True while a window before this node is emitting a batch that does not cover its whole
    /// period.
    pub(crate) fn is_partial(&self) -> bool {
        self.context.marks.is_partial
    }
}
