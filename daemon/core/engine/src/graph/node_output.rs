//! What a node can do through its [`Out`]: emit messages, report errors, make requests, and read
//! the clock and the topics.

use std::fmt;
use std::ops::Range;
use std::time::Duration as Elapsed;

use alert::Position;
use model::{Batch, BatchPoint, Dbrp, Group, Hashes, Point, Str, Tags, Time};

use super::{Doubt, Filling, Limited, NodeInfo, Out, Sending, deliver, dispatch, first, visit};
use crate::NodeError;
use crate::column::ColumnBatch;
use crate::effect::{Effect, LogEntry, LogLevel, NodeRequest, Token};
use crate::message::{GroupedPoint, Message, MessageRef, PointView, views};
use crate::node::SourceActivity;
use crate::plan::Link;
use crate::size::{self, Allowance};
use crate::task::{Outage, TaskInput};

/// Errors that one node may log per call of the task. Further errors are only counted.
const LOGGED_ERRORS_PER_CALL: u32 = 10;

impl Out<'_> {
    #[inline(never)]
    pub(crate) fn point(&mut self, point: &GroupedPoint) {
        self.emit_inline(MessageRef::Point(point));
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
                let slots = &mut tail[node - info.id - 1..];
                if slots[0].info.gets(context.limited) {
                    visit(slots, context, *world, |node, mut out| {
                        out.note_input();
                        node.columns(batch, &mut out);
                    });
                }
            }
        });
    }

    /// Records that the node has received points. See [`crate::Task::last_match`].
    #[inline]
    pub(super) fn note_input(&mut self) {
        self.info.last_input = Some(self.context.now);
    }

    fn in_window(&mut self, filling: Filling, emit: impl FnOnce(&mut Self)) {
        let Filling { is_partial, is_short, has_run } = filling;
        let is_doubtful = is_partial && (has_run || self.sending() == Sending::Nothing);
        let was_partial = self.context.marks.is_partial;
        self.context.marks.is_partial |= is_partial;
        let doubt = if is_doubtful { Doubt::Incomplete } else { Doubt::None };
        self.with_short(is_short, |out| out.with_doubt(doubt, emit));
        self.context.marks.is_partial = was_partial;
    }

    /// Sets [`Out::is_short`] for whatever `emit` emits.
    pub(crate) fn with_short(&mut self, is_short: bool, emit: impl FnOnce(&mut Self)) {
        let was_short = std::mem::replace(&mut self.context.is_short, is_short);
        emit(self);
        self.context.is_short = was_short;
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

    /// Sets what the task sends for the messages of `emit`.
    pub(crate) fn with_sending(&mut self, sending: Sending, emit: impl FnOnce(&mut Self)) {
        let sending = std::mem::replace(&mut self.context.sending, sending);
        emit(self);
        self.context.sending = sending;
    }

    /// Gives some children a message again.
    pub(crate) fn repeat_for(&mut self, children: &[usize], message: &Message) {
        for link in self.info.children.iter().filter(|link| children.contains(&link.node)) {
            self.context.input = link.input;
            let slots = &mut self.tail[link.node - self.info.id - 1..];
            deliver(slots, message.borrowed(), self.context, self.world);
        }
    }

    fn emit_as(&mut self, message: MessageRef<'_>, filled: bool) {
        let before = std::mem::replace(&mut self.context.filled, filled);
        self.emit(message);
        self.context.filled = before;
    }

    #[inline(never)]
    fn emit(&mut self, message: MessageRef<'_>) {
        self.emit_inline(message);
    }

    #[inline(always)]
    #[expect(clippy::inline_always, reason = "its copy for points never tests the message's kind")]
    fn emit_inline(&mut self, message: MessageRef<'_>) {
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
        if !self.info.watchers.is_empty() && !self.context.filled {
            self.show_to_watchers(message);
        }
    }

    #[inline(never)]
    fn show_to_watchers(&mut self, message: MessageRef<'_>) {
        for id in &*self.info.watchers {
            let slots = &mut self.tail[id - self.info.id - 1..];
            let (watcher, out) = first(slots, self.context, self.world);
            dispatch(watcher, out, message);
        }
    }

    #[inline(never)]
    fn show_to_observers(&mut self, message: MessageRef<'_>) {
        let point = match message {
            MessageRef::Point(point) => Some(point.view()),
            // All rows of a query's batch have the same tags.
            MessageRef::Batch(batch) => {
                views(batch).next().map(|row| PointView { time: batch.tmax, ..row })
            }
            MessageRef::Barrier(..) | MessageRef::DeleteGroup(_) => None,
        };
        let Some(point) = point else { return };
        if self.context.filled || self.is_copy() {
            return;
        }
        for id in &*self.info.observers {
            let slots = &mut self.tail[id - self.info.id - 1..];
            let (node, out) = first(slots, self.context, self.world);
            if let Some(alert) = node.as_alert_mut() {
                alert.observe(point, &out);
            }
        }
    }

    /// Reports that the condition of this node is false for a point.
    #[inline]
    pub(crate) fn reject(&mut self, point: PointView<'_>) {
        if self.context.watches_rejections {
            self.show_rejected(point);
        }
    }

    #[cold]
    fn show_rejected(&mut self, point: PointView<'_>) {
        for index in 0..self.tail.len() {
            let (node, mut out) = first(&mut self.tail[index..], self.context, self.world);
            if let Some(alert) = node.as_alert_mut() {
                alert.note_rejected(self.info.id, point, &mut out);
            }
        }
    }

    /// Reports the activity of this source to the alert nodes with these ids.
    pub(crate) fn report_activity(&mut self, alerts: &[usize], activity: SourceActivity) {
        for id in alerts {
            if let Some(alert) = self.tail[id - self.info.id - 1].node.as_alert_mut() {
                alert.note_source(activity, self.context.now);
            }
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

    /// True if the current point is a copy of one that the task has had.
    pub(crate) fn is_copy(&self) -> bool {
        self.context.limited == Some(Limited::Copy)
    }

    /// The span in which the current point reached InfluxDB, if it was read from there.
    pub(crate) fn arrival(&self) -> Option<&Range<Time>> {
        self.context.arrival.as_ref()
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
            let line = if self.info.line == 0 { 0 } else { line.max(self.info.line) };
            failed.error = NodeError { line, text: text.to_string() };
            let entry = LogEntry::Error(failed.error.clone());
            self.log(LogLevel::Error, Str::default(), entry);
        }
    }

    /// The error that the node has reported for the current message, if any.
    pub(crate) fn current_error(&self) -> Option<&NodeError> {
        self.info.failed.as_ref()?.error_of(self.info.last_message())
    }

    /// True if it is no error that the point lacks some of these names: see
    /// [`crate::split_points`].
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

    /// The result of `now()`: in a batch task, the scheduled time of its query.
    #[inline]
    pub(crate) fn script_now(&self) -> Time {
        if self.context.scheduled == Time(0) { self.context.now } else { self.context.scheduled }
    }

    /// The following messages derive from the query that was scheduled for this time.
    pub(crate) fn set_scheduled(&mut self, time: Time) {
        self.context.scheduled = time;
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
    pub(crate) fn topic_state(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<alert::EventState> {
        let effects = self.context.effects.iter().rev();
        let mut pending = effects.filter_map(|effect| effect.event_state(topic, id));
        let own = pending.find(|state| rule.is_none_or(|rule| rule.has_raised(&state.origin)));
        own.or_else(|| self.world.topic_state(topic, id, rule))
    }

    /// True if the topic has had an event with this id at or after this position. Rounds are
    /// ignored, because only the member knows them.
    pub(crate) fn has_passed(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
        position: Position,
    ) -> bool {
        let last = self.world.last_position(topic, id, rule);
        last.is_some_and(|last| position <= Position { round: position.round, ..last })
    }

    pub(crate) fn has_write_since(&self, dbrps: &[Dbrp], since: Time) -> bool {
        self.world.has_write_since(dbrps, since)
    }

    /// The latest outage of the task's input, if it lasted beyond this time.
    pub(crate) fn outage(&self, after: Time) -> Option<Outage> {
        self.context.frontier.outage.as_deref().filter(|outage| outage.lasts_beyond(after)).cloned()
    }

    pub(crate) fn isolation(&self) -> Option<crate::Isolation> {
        self.context.isolation
    }

    pub(crate) fn has_refused_points(&self, input: &TaskInput, tags: &Tags, since: Time) -> bool {
        self.world.has_refused_points(input, tags, since)
    }

    pub(crate) fn claim_outage_alert(&self, audience: &Str, id: &Str) -> bool {
        self.world.claim_outage_alert(audience, id)
    }

    /// True while a window before this node is emitting a batch that does not cover its whole
    /// period.
    pub(crate) fn is_partial(&self) -> bool {
        self.context.marks.is_partial
    }

    /// True while the nearest window before this node is emitting a batch of a new task that starts
    /// before the first point of its group. Unlike [`Out::is_partial`], this doesn't depend on how
    /// far other groups have come, and is lost if a stage holds the message.
    pub(crate) fn is_short(&self) -> bool {
        self.context.is_short
    }
}
