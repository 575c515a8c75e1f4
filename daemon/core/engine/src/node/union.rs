//! `union`: merges several inputs in order of time.
//!
//! A message is emitted once every input has sent something and none can send anything older. That
//! is, its time is no later than each input's next queued message, or its last one if none is
//! queued. At equal times, the arguments of the call come first, then the node before the `|`.
//! Late points are emitted at once, and so are points too far ahead of the clock.
//!
//! The union stops waiting for an input that has gone silent: see [`pace`]. Without lateness, as in
//! a batch task, such an input holds the others back, up to a limit.

mod pace;

use std::collections::VecDeque;

use model::{Batch, Duration, Group, Point, Str, Time};
use tick::{ArgType, Signature};

pub(crate) use self::pace::Pace;
use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext};
use crate::ClockStep;
use crate::graph::{Doubt, Out};
use crate::message::{GroupedPoint, Message};
use crate::plan::Ordering;
use crate::snapshot::codec::codec;
use crate::snapshot::{Resumption, saves};

/// Messages held back for a silent input. Beyond this, the oldest is emitted and an error is
/// counted.
const MAX_HELD: usize = 1_000_000;

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |args| Ok(Box::new(Union { inputs: args.0.len() + 1, rename: Str::default() })),
    ..NodeKind::new(Signature::variadic("union", &[], ArgType::Node), "UnionNode")
};

const PROPERTIES: &[Property<Union>] = &[Property::Text("rename", |node| &mut node.rename)];

struct Union {
    inputs: usize,
    /// The new measurement of all data; empty keeps the names.
    rename: Str,
}

impl NodeDefinition for Union {
    fn ordering(&self) -> Ordering {
        Ordering::Interleaves
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(Box::new(UnionNode {
            rename: self.rename.clone(),
            lateness: start.lateness(),
            inputs: vec![Input::default(); self.inputs],
            held: 0,
            doubt: Doubt::None,
            must_flush: false,
        }))
    }
}

struct UnionNode {
    rename: Str,
    lateness: Duration,
    inputs: Vec<Input>,
    held: usize,
    /// The doubt in the last message. It applies to the messages that a timer releases.
    doubt: Doubt,
    /// The clock was set back, so the messages that wait could hold up all later ones.
    must_flush: bool,
}

#[derive(Clone, Default)]
struct Input {
    /// Messages with their times.
    queue: VecDeque<(Time, Message)>,
    /// Time of the message that is, or last was, at the front of the queue.
    mark: Option<Time>,
    /// `None` until any input has delivered a message.
    pace: Option<Pace>,
    /// The union does not wait for this input until its next message.
    is_silent: bool,
}

codec!(Input { queue, mark, pace, is_silent });

impl Input {
    /// If the union waits for this input: the wall-clock time at which it gives up.
    fn deadline(&self, lateness: Duration) -> Option<Time> {
        let is_awaited = self.queue.is_empty() && !self.is_silent;
        if is_awaited { self.pace.map(|pace| pace.silent_at(lateness)) } else { None }
    }
}

impl UnionNode {
    fn receive(&mut self, time: Time, message: Message, out: &mut Out<'_>) {
        if out.is_ahead(time) {
            out.held(&message);
            return;
        }
        let input = out.input();
        if self.must_flush {
            self.must_flush = false;
            self.finish(out);
        }
        self.note_message(input, out.now());
        self.doubt = out.doubt();
        self.inputs[input].queue.push_back((time, message));
        self.held += 1;
        while self.emit(false, out) {}
        if self.held > MAX_HELD {
            out.error(format_args!(
                "an input has stopped sending data: {MAX_HELD} messages are waiting for it"
            ));
            self.emit(true, out);
        }
    }

    fn note_message(&mut self, sender: usize, now: Time) {
        for (index, input) in self.inputs.iter_mut().enumerate() {
            let pace = input.pace.get_or_insert_with(|| Pace::new(now));
            if index == sender {
                pace.note_message(now);
                input.is_silent = false;
            }
        }
    }

    fn postpone(&mut self, by: Duration) {
        for pace in self.inputs.iter_mut().filter_map(|input| input.pace.as_mut()) {
            pace.postpone(by);
        }
    }

    /// The time up to which messages can be emitted. It ignores silent inputs, and with `force` all
    /// that have an empty queue.
    fn watermark(&mut self, force: bool) -> Option<Time> {
        let mut least = Time(i64::MAX);
        for input in &mut self.inputs {
            if input.is_silent || (force && input.queue.is_empty()) {
                continue;
            }
            input.mark = input.queue.front().map(|(time, _)| *time).or(input.mark);
            least = least.min(input.mark?);
        }
        Some(least)
    }

    /// Emits the messages up to the watermark. Returns false if there were none.
    fn emit(&mut self, force: bool, out: &mut Out<'_>) -> bool {
        let Some(mark) = self.watermark(force) else { return false };
        let before = self.held;
        for input in (1..self.inputs.len()).chain([0]) {
            let queue = &mut self.inputs[input].queue;
            while let Some((_, message)) = queue.pop_front_if(|(time, _)| *time <= mark) {
                self.held -= 1;
                out.held(&message);
            }
        }
        self.held < before
    }

    /// The group after renaming.
    fn group(&self, group: &Group) -> Group {
        if group.name().is_none() || self.rename.is_empty() {
            return group.clone();
        }
        Group::new(group.dimensions(), &self.rename, group.tags())
    }
}

impl RunningNode for UnionNode {
    saves!(inputs, held);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let mut point =
            GroupedPoint { point: point.point.clone(), group: self.group(&point.group) };
        if !self.rename.is_empty() {
            point.point = Point { name: self.rename.clone(), ..(*point.point).clone() }.into();
        }
        self.receive(point.point.time, Message::Point(point), out);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let name = if self.rename.is_empty() { &batch.name } else { &self.rename }.clone();
        let batch = Batch { name, group: self.group(&batch.group), ..batch.clone() };
        self.receive(batch.tmax, Message::Batch(batch), out);
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        self.receive(time, Message::Barrier(self.group(group), time), out);
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        out.delete_group(&self.group(group));
    }

    fn wakes_at(&self) -> Option<Time> {
        if self.held == 0 || self.lateness.0 == 0 {
            return None;
        }
        self.inputs.iter().filter_map(|input| input.deadline(self.lateness)).min()
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        for input in &mut self.inputs {
            input.is_silent |= input.deadline(self.lateness).is_some_and(|at| at <= out.now());
        }
        out.with_doubt(self.doubt, |out| while self.emit(false, out) {});
    }

    /// An input is not silent while this member is down.
    fn resume(&mut self, resumption: &Resumption<'_>) {
        self.postpone(resumption.downtime());
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        self.postpone(step.by);
        self.must_flush |= step.is_back();
    }

    fn rewind(&mut self, _: &Group, _: Duration) {
        self.must_flush = true;
    }

    fn finish(&mut self, out: &mut Out<'_>) {
        while self.emit(true, out) {}
    }
}
