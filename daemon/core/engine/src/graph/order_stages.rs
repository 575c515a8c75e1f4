//! Passes messages through the stages before a node, and tells the node which of them are late.

use std::collections::BTreeSet;

use model::{Duration, Group, Str, Tags, Time};
use serde::{Deserialize, Serialize};

use super::{Context, Doubt, Graph, Out, Sending, Slot, enter, first};
use crate::effect::{LogEntry, LogLevel};
use crate::message::{GroupedPoint, Message, MessageRef, PointView};
use crate::order::{Arrival, Output, Stage, StageState, Stamp, Timing};
use crate::snapshot::codec::{Decoded, Decoder, plain_codec};
use crate::snapshot::{Resumption, SavedFields};
use crate::task::{DropReason, DroppedSeries, TimeSlice, World};

/// What earlier nodes have noted about a message. The marks stay with the message while a stage
/// holds it.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Marks {
    pub(crate) timing: Timing,
    pub(crate) doubt: Doubt,
    /// The message derives from a window that does not cover its whole period.
    pub(crate) is_partial: bool,
    /// The message is part of a writer's backlog. Only a task that scales tells.
    pub(crate) is_backlog: bool,
    /// The message has passed as one that is out of order. It comes again, because its writer's
    /// clock has turned out to be set back.
    pub(crate) has_passed_before: bool,
}

plain_codec!(Marks);

impl Slot {
    pub(crate) fn stages(&self) -> impl Iterator<Item = &Stage> {
        self.stages.iter().flatten()
    }

    pub(crate) fn stages_mut(&mut self) -> impl Iterator<Item = &mut Stage> {
        self.stages.iter_mut().flatten()
    }

    /// Copies the state of the node and of its stages.
    pub(crate) fn save(&self) -> SavedFields {
        let state = |stage: &Option<Stage>| stage.as_ref().map(|stage| stage.state.clone());
        let mut fields = self.node.save();
        fields.push(Box::new(self.stages.iter().map(state).collect::<Vec<_>>()));
        fields
    }

    /// Reads what [`Slot::save`] returned. An edit may have added or removed stages since.
    pub(crate) fn restore(&mut self, from: &mut Decoder<'_>) -> Decoded<()> {
        self.node.restore(from)?;
        for (stage, saved) in self.stages.iter_mut().zip(from.list::<Option<StageState>>()?) {
            if let (Some(stage), Some(saved)) = (stage, saved) {
                stage.state = saved;
            }
        }
        Ok(())
    }

    /// Adapts the restored state. The downtime does not count towards the wait of held points,
    /// because their writers may have been held up, too.
    pub(crate) fn resume(&mut self, resumption: &Resumption<'_>) {
        self.node.resume(resumption);
        self.stages_mut().for_each(|stage| stage.postpone(resumption.downtime()));
    }

    /// When the next held points are due, and on which input.
    pub(crate) fn next_release(&self) -> Option<(Time, usize)> {
        let stages = self.stages.iter().enumerate();
        stages.filter_map(|(input, stage)| Some((stage.as_ref()?.poll_timeout()?, input))).min()
    }

    /// True if the node's stages hold points, and no stage before them can hold older ones.
    pub(crate) fn holds_input(&self) -> bool {
        self.next_release().is_some() && self.stages().all(|stage| stage.policy.role.is_first)
    }

    fn stage(&mut self, input: usize) -> &mut Stage {
        self.stages[input].as_mut().expect("this input has a stage")
    }
}

impl Graph {
    /// Gives a node the held points that are due by `until`. Returns false if its time slice has
    /// ended first: thousands of points can be due at once.
    pub(crate) fn release(&mut self, id: usize, until: Time, world: &dyn World) -> bool {
        let mut slice = None;
        while let Some((_, input)) = self.slots[id].next_release().filter(|(due, _)| *due <= until)
        {
            let slice = slice.get_or_insert_with(|| TimeSlice::begin(world));
            let slots = &mut self.slots[id..];
            if !slots[0].stage(input).has_output() {
                slots[0].stage(input).handle_timeout(self.context.now);
            }
            while let Some(output) = slots[0].stage(input).poll_output() {
                carry_out(slots, input, output, &mut self.context, world);
                if slice.is_over(world) {
                    return false;
                }
            }
        }
        true
    }
}

/// Offers a message to the stage on the current input of the first node of `slots`. Returns true if
/// it is in order, and goes on at once.
#[inline(never)]
pub(super) fn offer(
    slots: &mut [Slot],
    message: &MessageRef<'_>,
    context: &mut Context,
    world: &dyn World,
) -> bool {
    if let MessageRef::Point(point) = message {
        let slot = &mut slots[0];
        let shift = slot.info.shift;
        let stage = slot.stage(context.input);
        let stamp = stamp_of(point, stage, shift, context);
        if stage.admit_next(context.now, &point.group, stamp) {
            return true;
        }
    }
    offer_any(slots, *message, context, world)
}

#[inline]
fn stamp_of(point: &GroupedPoint, stage: &Stage, shift: Duration, context: &Context) -> Stamp {
    if stage.policy.role.is_first {
        context.written.expect("no node holds points before the first stage")
    } else {
        Stamp::for_computed(&point.point, shift)
    }
}

#[inline(never)]
fn offer_any(
    slots: &mut [Slot],
    message: MessageRef<'_>,
    context: &mut Context,
    world: &dyn World,
) -> bool {
    let Context { now, input, marks, .. } = *context;
    // A release that was interrupted comes first.
    drain(slots, input, context, world);
    context.input = input;
    let shift = slots[0].info.shift;
    let stage = slots[0].stage(input);
    let (group, stamp) = match message {
        MessageRef::Point(point) => (&point.group, Some(stamp_of(point, stage, shift, context))),
        MessageRef::Batch(batch) => (&batch.group, Some(Stamp::for_batch(batch, shift))),
        MessageRef::Barrier(group, _) | MessageRef::DeleteGroup(group) => (group, None),
    };
    let everything = stage.policy.role.merges_groups.then(Group::none);
    let group = everything.as_ref().unwrap_or(group);
    // Stored points are played at their own times, and older members wait for no lag.
    let shows_lag = context.sending == Sending::All && context.frontier.is_shared();
    match stamp {
        Some(stamp)
            if stage.handle_data(now, Arrival { message, group, stamp, marks, shows_lag }) =>
        {
            return true;
        }
        Some(_) => {}
        None => stage.handle_signal(now, group, message.owned()),
    }
    drain(slots, input, context, world);
    false
}

/// Carries out the outputs of a stage before the first node of `slots`.
fn drain(slots: &mut [Slot], input: usize, context: &mut Context, world: &dyn World) {
    while let Some(output) = slots[0].stage(input).poll_output() {
        carry_out(slots, input, output, context, world);
    }
}

fn carry_out(
    slots: &mut [Slot],
    input: usize,
    output: Output,
    context: &mut Context,
    world: &dyn World,
) {
    match output {
        Output::Message(message, marks) => {
            context.input = input;
            slots[0].info.has_peer =
                marks.timing == Timing::InOrder && slots[0].stage(input).has_peer_of(&message);
            let outer = std::mem::replace(&mut context.marks, marks);
            enter(slots, message.borrowed(), context, world);
            context.marks = outer;
        }
        Output::Dropped(Message::Point(grouped), reason) => {
            let point = grouped.view();
            let (_, mut out) = first(slots, context, world);
            out.report_dropped(reason, point.name, point.tags, point.time);
        }
        // Each input of a `join` or `union` notices the same step, and it must count once.
        Output::Rewind(group, by) if input == 0 => rewind(slots, &group, by),
        Output::Dropped(..) | Output::Rewind(..) => {}
    }
}

/// Rewinds a group in the first node of `slots`, and in the nodes that are chained to it.
fn rewind(slots: &mut [Slot], group: &Group, by: Duration) {
    let first = slots[0].info.id;
    let mut affected = BTreeSet::from([first]);
    while let Some(id) = affected.pop_first() {
        let slot = &mut slots[id - first];
        slot.node.rewind(group, by);
        if id != first {
            slot.stages_mut().take(1).for_each(|stage| stage.forget(group));
        }
        let chained = slot.info.children.iter().filter(|link| link.input == 0);
        affected.extend(chained.map(|link| link.node));
    }
}

impl Out<'_> {
    pub(crate) fn timing(&self) -> Timing {
        self.context.marks.timing
    }

    /// True if the node's next message is certain to be a *peer* of the current one: a point of the
    /// same group and time. Call it once for each point.
    #[inline]
    pub(crate) fn take_announced_peer(&mut self) -> bool {
        std::mem::take(&mut self.info.has_peer)
    }

    /// Tells the next node that a peer will follow the point that is about to be emitted.
    pub(crate) fn announce_peer(&mut self) {
        self.tail[0].info.has_peer = true;
    }

    /// True if the node has a stage. Whatever reaches it out of order has then come too late.
    pub(crate) fn is_ordered(&self) -> bool {
        self.info.is_ordered
    }

    /// True if data belongs to a result that was emitted before the `open` one.
    pub(crate) fn is_too_late(&self, time: Time, open: Time) -> bool {
        time < open
            && self.is_ordered()
            && self.timing() != Timing::Backfill
            && !self.is_ahead(open)
    }

    /// Counts data that is left out, and names its series.
    #[cold]
    pub(crate) fn report_dropped(&mut self, why: DropReason, name: &Str, tags: &Tags, time: Time) {
        let now = self.now();
        let dropped = self.context.dropped.get_or_insert_default();
        let series = dropped.count(DroppedSeries::new(why, name, tags, time, now));
        if why == DropReason::Refused {
            dropped.note_refused(series);
            return;
        }
        if why == DropReason::Repeated || self.info.quiet {
            return;
        }
        let is_newly_named = dropped.name(series.clone());
        if is_newly_named && why != DropReason::Ahead {
            let text = format!("dropped data from {}", series.explain());
            self.log(LogLevel::Warn, Str::default(), LogEntry::Text(text));
        }
    }

    /// Like [`Out::report_dropped`], for a point whose loss is intended. It causes no warning and no
    /// problem.
    #[cold]
    pub(crate) fn count_dropped(&mut self, why: DropReason, point: PointView<'_>) {
        let series = DroppedSeries::new(why, point.name, point.tags, point.time, self.now());
        self.context.dropped.get_or_insert_default().count(series);
    }

    /// Counts NaN or an infinity that the node has skipped. An idle host can send 0/0 all night, so
    /// it is neither logged nor a problem.
    #[cold]
    pub(crate) fn count_unusable_number(&mut self) {
        self.info.errors += 1;
    }

    /// Reports a point whose result was already computed.
    pub(crate) fn report_late(&mut self, point: PointView<'_>) {
        self.report_dropped(DropReason::Late, point.name, point.tags, point.time);
    }

    /// Reports a point that the node skips, because it has had a newer one.
    pub(crate) fn report_out_of_order(&mut self, point: PointView<'_>) {
        self.report_dropped(DropReason::OutOfOrder, point.name, point.tags, point.time);
    }

    /// Like [`Out::report_dropped`], for data that is too far ahead of the clock. Such data also
    /// counts as an error of the node.
    pub(crate) fn report_ahead(&mut self, name: &Str, tags: &Tags, time: Time) {
        self.report_dropped(DropReason::Ahead, name, tags, time);
        let series = DroppedSeries::new(DropReason::Ahead, name, tags, time, self.now());
        self.error(format_args!("dropped data from {}", series.explain()));
    }

    /// Stops naming the series of a group as too far ahead, because the node follows their clock.
    pub(crate) fn withdraw_ahead(&mut self, group: &Group) {
        self.context.dropped.iter_mut().for_each(|dropped| dropped.withdraw_ahead(group.tags()));
    }

    pub(crate) fn sending(&self) -> Sending {
        self.context.sending
    }

    /// See [`Marks::is_backlog`].
    pub(crate) fn is_backlog(&self) -> bool {
        self.context.marks.is_backlog
    }

    /// See [`Marks::has_passed_before`].
    pub(crate) fn has_passed_before(&self) -> bool {
        self.context.marks.has_passed_before
    }
}
