//! `barrier`: emits barriers by the wall clock, so that windows and joins advance without data.
//!
//! With `idle`, a group that has been silent for that long gets a barrier at the time of its newest
//! point plus `idle`, repeatedly. With `period`, each group gets a barrier in every period, at the
//! time when that was due minus the task's lateness. A cluster aligns these times. With
//! `delete(TRUE)`, the group is deleted after each barrier.
//!
//! Without lateness, data older than the last barrier of its group is dropped, as in the original.
//! With it, the nodes after the barrier decide what a late point can still change, and there
//! are no barriers during an outage.

use std::collections::BTreeMap;

use model::{Batch, Duration, Group, Time};
use tick::Signature;

use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext, ensure};
use crate::ClockStep;
use crate::graph::Out;
use crate::group::Groups;
use crate::message::GroupedPoint;
use crate::snapshot::codec::codec;
use crate::snapshot::{Resumption, saves};
use crate::task::DropReason;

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
pub(crate) struct Barrier {
    idle: Duration,
    period: Duration,
    pub(crate) delete: bool,
}

impl Barrier {
    /// The time between two barriers of a silent group.
    pub(crate) fn spacing(&self) -> Duration {
        self.idle.max(self.period).max(MIN_INTERVAL)
    }
}

impl NodeDefinition for Barrier {
    fn validate(&self) -> Result<(), String> {
        let idle = self.idle.0;
        let period = self.period.0;
        ensure(idle == 0 || period == 0, "cannot specify both idle and period")?;
        ensure(period != 0 || idle > 0, "idle must be greater than zero")?;
        ensure(period >= 0, "period must be greater than zero")
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let timer = Timer {
            interval: self.spacing(),
            is_aligned: self.period.0 > 0 && start.settings.align_windows,
            lateness: start.lateness(),
        };
        Ok(Box::new(BarrierNode { definition: *self, timer, ..BarrierNode::default() }))
    }
}

#[derive(Clone, Copy, Default)]
struct Timer {
    interval: Duration,
    is_aligned: bool,
    lateness: Duration,
}

impl Timer {
    /// The wall-clock time of the next barrier after `now`.
    fn next(self, now: Time) -> Time {
        self.align(now).plus(self.interval)
    }

    /// Rounds a wall-clock time down to one at which the barrier's own time is aligned.
    fn align(self, time: Time) -> Time {
        if !self.is_aligned {
            return time;
        }
        time.minus(self.lateness).truncate(self.interval).plus(self.lateness)
    }
}

#[derive(Default)]
struct BarrierNode {
    definition: Barrier,
    timer: Timer,
    groups: Groups<GroupState>,
    /// Wall-clock times at which to check groups. Each group is listed at or before its `due`.
    queue: BTreeMap<Time, Vec<Group>>,
}

#[derive(Clone)]
struct GroupState {
    /// Wall-clock time of the next barrier.
    due: Time,
    /// Event time of the newest message, or without lateness, of the last one.
    last: Time,
    /// Time of the last barrier, if older data is dropped.
    barrier: Option<Time>,
    /// The idle time that barriers have added to `last`.
    silence: Duration,
    /// The age of `last` on its arrival, if that was over the lateness. Otherwise zero.
    lag: Duration,
}

codec!(GroupState { due, last, barrier, silence, lag });

impl BarrierNode {
    /// Records a message at event time `time`. Returns false if it is too late to pass.
    fn admit(&mut self, group: &Group, time: Time, out: &Out<'_>) -> bool {
        if self.groups.get(group).is_none() && out.is_forgotten(group, time) {
            // The message passes, but starts no barriers.
            return true;
        }
        let due = self.timer.next(out.now());
        let state = self.groups.entry(group, || {
            self.queue.entry(due).or_default().push(group.clone());
            GroupState {
                due,
                last: out.plausible(time),
                barrier: None,
                silence: Duration(0),
                lag: Duration(0),
            }
        });
        if out.is_ahead(state.last) && !out.is_ahead(time) {
            // The clock was ahead, and has been set back.
            state.barrier = None;
        }
        if Some(time) < state.barrier {
            return false;
        }
        // A much older time may be that of a clock that was set back, so barriers follow it.
        let lateness = self.timer.lateness;
        let is_older = (state.last.minus(lateness)..state.last).contains(&time);
        if !out.is_ahead(time) && !is_older {
            state.last = time;
            state.silence = Duration(0);
            let age = out.now().since(time);
            state.lag = if lateness.0 > 0 && age > lateness { age } else { Duration(0) };
        }
        if self.definition.period.0 == 0 {
            state.due = due;
        }
        true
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
            out.report_late(point.view());
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let barrier = self.groups.get_mut(&batch.group).and_then(|state| state.barrier);
        if self.admit(&batch.group, batch.tmax, out) {
            let points =
                batch.points.iter().filter(|point| Some(point.time) >= barrier).cloned().collect();
            out.batch(&Batch { points, ..batch.clone() });
        } else {
            out.report_dropped(DropReason::Late, &batch.name, batch.group.tags(), batch.tmax);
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

    fn forget_group(&mut self, id: &str, out: &mut Out<'_>) -> Option<Time> {
        let (group, state) = self.groups.iter().find(|(group, _)| group.id() == id)?;
        let group = group.clone();
        let newest = state.last;
        self.groups.remove(&group);
        // The group may be alive, so its windows stay, unless this node would have deleted them.
        if self.definition.delete {
            out.delete_group(&group);
        }
        Some(newest)
    }

    fn watched_groups(&self) -> Vec<Group> {
        self.groups.iter().map(|(group, _)| group.clone()).collect()
    }

    fn wakes_at(&self) -> Option<Time> {
        self.queue.first_key_value().map(|(time, _)| *time)
    }

    fn follows_frontier(&self) -> bool {
        self.timer.lateness.0 > 0
    }

    fn suspects_silence(&self) -> bool {
        let Some((due, groups)) = self.queue.first_key_value() else { return false };
        let mut states = groups.iter().filter_map(|group| self.groups.get(group));
        self.definition.idle.0 > 0 && states.any(|state| state.due <= *due && state.silence.0 == 0)
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        let Barrier { idle, period, delete } = self.definition;
        let now = out.now();
        let later = self.queue.split_off(&now.plus(Duration(1)));
        for group in std::mem::replace(&mut self.queue, later).into_values().flatten() {
            let Some(state) = self.groups.get_mut(&group) else { continue };
            if state.due <= now {
                let Timer { interval, lateness, .. } = self.timer;
                state.silence = Duration(state.silence.0.saturating_add(idle.0));
                let time = match period {
                    Duration(0) => state.last.plus(state.silence),
                    _ => self.timer.align(state.due.minus(state.lag)).minus(lateness),
                };
                state.barrier = (lateness.0 == 0).then_some(time);
                // A timer that is late by a whole interval skips the barriers in between.
                let has_skipped = state.due.plus(interval) <= now;
                state.due = self.timer.next(if has_skipped { now } else { state.due });
                out.barrier(&group, time);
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
            state.due = step.moved(state.due, self.timer.interval);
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
