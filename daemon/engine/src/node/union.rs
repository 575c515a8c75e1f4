//! `union`: merges several inputs in order of time.
//!
//! A message is emitted once every input has sent something and none can send anything older. That
//! is, its time is no later than each input's next queued message, or its last one if none is
//! queued. A silent input therefore holds the others back, up to a limit. At equal times, the
//! arguments of the call come first, then the node before the `|`. Late points are emitted at once,
//! and so are points too far ahead of the clock.

use std::collections::VecDeque;

use model::{Batch, Duration, Group, Point, Str, Time};
use tick::{ArgType, Signature};

use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext};
use crate::ClockStep;
use crate::graph::Out;
use crate::message::{GroupedPoint, Message};
use crate::plan::Ordering;
use crate::snapshot::codec::codec;
use crate::snapshot::saves;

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

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let inputs = vec![Input::default(); self.inputs];
        Ok(Box::new(UnionNode { rename: self.rename.clone(), inputs, held: 0, must_flush: false }))
    }
}

struct UnionNode {
    rename: Str,
    inputs: Vec<Input>,
    held: usize,
    /// The clock was set back, so the messages that wait could hold up all later ones.
    must_flush: bool,
}

#[derive(Clone, Default)]
struct Input {
    /// Messages with their times.
    queue: VecDeque<(Time, Message)>,
    /// Time of the message that is, or last was, at the front of the queue.
    mark: Option<Time>,
}

codec!(Input { queue, mark });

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
        self.inputs[input].queue.push_back((time, message));
        self.held += 1;
        while self.emit(false, out) {}
        if self.held > MAX_HELD {
            out.error(format_args!("an input is silent: {MAX_HELD} messages are waiting for it"));
            self.emit(true, out);
        }
    }

    /// The time up to which messages can be emitted. `force` ignores inputs with an empty queue.
    fn watermark(&mut self, force: bool) -> Option<Time> {
        let mut least = Time(i64::MAX);
        for input in self.inputs.iter_mut().filter(|input| !force || !input.queue.is_empty()) {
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
        Group::of(group.dimensions(), &self.rename, group.tags())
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

    fn clock_stepped(&mut self, step: ClockStep) {
        self.must_flush |= step.is_back();
    }

    fn rewind(&mut self, _: &Group, _: Duration) {
        self.must_flush = true;
    }

    fn finish(&mut self, out: &mut Out<'_>) {
        while self.emit(true, out) {}
    }
}
