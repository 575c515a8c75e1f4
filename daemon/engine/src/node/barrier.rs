//! `barrier`: emits barriers by the wall clock, so that windows and joins advance without data.
//!
//! With `idle`, a group that has been silent for that long gets a barrier at the time of its last point
//! plus `idle`, repeatedly. With `period`, each group gets a barrier at the current time in every
//! period. Data older than the last barrier of its group is dropped. With `delete(TRUE)`, the group is
//! deleted after each barrier.

use std::collections::BTreeMap;

use model::{Batch, Duration, Group, Tags, Time};
use tick::Signature;

use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext, ensure};
use crate::ClockStep;
use crate::graph::Out;
use crate::group::Groups;
use crate::message::GroupedPoint;
use crate::snapshot::codec::codec;
use crate::snapshot::{Resumption, saves};
use crate::task::MAX_AHEAD;

/// The minimum time between two barriers of a group.
const MIN_INTERVAL: Duration = Duration::from_millis(1);

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |_| Ok(Box::new(Barrier::default())),
    ..NodeKind::new(Signature::method("barrier", &[]), "BarrierNode")
};

const PROPERTIES: &[Property<Barrier>] = &[
    Property::Duration("idle", |node| &mut node.idle),
    Property::Duration("period", |node| &mut node.period),
    Property::Bool("delete", |node| &mut node.delete),
];

#[derive(Clone, Copy, Default)]
struct Barrier {
    idle: Duration,
    period: Duration,
    delete: bool,
}

impl NodeDefinition for Barrier {
    fn validate(&self) -> Result<(), String> {
        let idle = self.idle.0;
        let period = self.period.0;
        ensure(idle == 0 || period == 0, "cannot specify both idle and period")?;
        ensure(period != 0 || idle > 0, "idle must be greater than zero")?;
        ensure(period >= 0, "period must be greater than zero")
    }

    fn disagrees(&self) -> Option<&'static str> {
        Some(
            "barriers follow each member's clock, so windows and joins can end at different points",
        )
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let interval = self.idle.max(self.period).max(MIN_INTERVAL);
        Ok(Box::new(BarrierNode { definition: *self, interval, ..BarrierNode::default() }))
    }
}

#[derive(Default)]
struct BarrierNode {
    definition: Barrier,
    interval: Duration,
    groups: Groups<GroupState>,
    /// Wall-clock times at which to check groups. Each group is listed at or before its `due`.
    queue: BTreeMap<Time, Vec<Group>>,
}

#[derive(Clone)]
struct GroupState {
    /// Wall-clock time of the next barrier.
    due: Time,
    /// Event time of the last message or barrier.
    last: Time,
    /// Time of the last barrier.
    barrier: Option<Time>,
}

codec!(GroupState { due, last, barrier });

impl BarrierNode {
    /// Records a message at event time `time`. Returns false if it is too late to pass.
    fn admit(&mut self, group: &Group, time: Time, out: &Out<'_>) -> bool {
        let due = out.now().plus(self.interval);
        let state = self.groups.entry(group, || {
            self.queue.entry(due).or_default().push(group.clone());
            GroupState { due, last: out.now(), barrier: None }
        });
        if out.is_ahead(state.last) && !out.is_ahead(time) {
            // The clock was ahead, and has been set back.
            state.barrier = None;
        }
        if Some(time) < state.barrier {
            return false;
        }
        if !out.is_ahead(time) {
            state.last = time;
        }
        if self.definition.period.0 == 0 {
            state.due = due;
        }
        true
    }
}

/// Notes data that came too late, if it is so old that a wrong clock is the likely cause.
fn note_late(name: &str, tags: &Tags, time: Time, out: &mut Out<'_>) {
    if time < out.now().minus(MAX_AHEAD) {
        out.note_dropped(name, tags, time);
    }
}

impl RunningNode for BarrierNode {
    saves!(groups);

    fn resume(&mut self, resumption: &Resumption<'_>) {
        self.queue.clear();
        for (group, state) in self.groups.iter_mut() {
            // A group is not idle while this member is down.
            state.due = state.due.plus(resumption.downtime());
            self.queue.entry(state.due).or_default().push(group.clone());
        }
    }

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        if self.admit(&point.group, point.point.time, out) {
            out.point(point);
        } else {
            note_late(&point.point.name, &point.point.tags, point.point.time, out);
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let barrier = self.groups.get_mut(&batch.group).and_then(|state| state.barrier);
        if self.admit(&batch.group, batch.tmax, out) {
            let points = batch.points.iter().filter(|p| Some(p.time) >= barrier).cloned().collect();
            out.batch(&Batch { points, ..batch.clone() });
        } else {
            note_late(&batch.name, batch.group.tags(), batch.tmax, out);
        }
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        if self.admit(group, time, out) {
            out.barrier(group, time);
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.groups.delete(group, out);
    }

    fn wakes_at(&self) -> Option<Time> {
        self.queue.first_key_value().map(|(time, _)| *time)
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        let Barrier { idle, period, delete } = self.definition;
        let now = out.now();
        let later = self.queue.split_off(&now.plus(Duration(1)));
        for group in std::mem::replace(&mut self.queue, later).into_values().flatten() {
            let Some(state) = self.groups.get_mut(&group) else { continue };
            if state.due <= now {
                let last = if period.0 > 0 { now } else { state.last.plus(idle) };
                *state = GroupState { due: now.plus(self.interval), last, barrier: Some(last) };
                out.barrier(&group, last);
                if delete {
                    self.groups.delete(&group, out);
                    continue;
                }
            }
            self.queue.entry(state.due).or_default().push(group);
        }
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        self.queue.clear();
        for (group, state) in self.groups.iter_mut() {
            state.due = step.moved(state.due, self.interval);
            self.queue.entry(state.due).or_default().push(group.clone());
            if self.definition.period.0 > 0 {
                state.barrier.take_if(|barrier| *barrier > step.now);
            }
        }
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }
}
