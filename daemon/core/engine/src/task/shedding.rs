//! Keeps a task within the [`crate::Budget`]: it forgets idle groups and refuses new ones, so that
//! the established groups keep their state.
//!
//! A task checks the budget before each input, because a burst can fill the memory before a
//! periodic check would notice.

use model::{Duration, Time};

use super::{Task, World};
use crate::graph::Slot;
use crate::memory_budget::Pressure;
use crate::order::Stage;
use crate::size::Measurement;
use crate::snapshot::codec::Codec as _;

/// A group is idle after this time without data, beyond the time that the nodes look back.
const IDLE: Duration = Duration::from_secs(3_600);

/// [`Shed::Newest`] forgets one in so many groups.
const NEWEST_DIVISOR: usize = 8;

/// A stage may always hold the task's share divided by this. For all tasks together, that fits into
/// the part of the limit that is left when they refuse groups.
const HELD_DIVISOR: usize = 4;

/// The groups that a task is asked to forget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shed {
    /// The idle groups, if the budget calls for that.
    Idle,
    /// The groups that came last, because the known groups have outgrown the limit.
    Newest,
}

impl Task {
    /// Runs the next step of estimating the memory that the task's state takes. Begin with the
    /// default [`Measurement`], and repeat until it is complete, which updates the budget. The task
    /// may go on between two steps.
    pub fn measure(&self, measurement: &mut Measurement) {
        measurement.advance(|measurement| {
            let context = &self.graph.context;
            self.seen.measure(measurement);
            context.split.measure(measurement);
            context.sources.iter().for_each(|sources| sources.known.measure(measurement));
            measurement.add_once(|| context.timers.bytes());
            context.activity.iter().for_each(|activity| activity.last.measure(measurement));
            for slot in &self.graph.slots {
                slot.node.measure(measurement);
                slot.inbox.measure(measurement);
                slot.stages().for_each(|stage| stage.state.measure(measurement));
            }
        });
        if measurement.is_complete() {
            let reserved: usize = self.graph.slots.iter().map(|slot| slot.node.reserved()).sum();
            self.account.settle(measurement.bytes + reserved, self.rough_bytes());
        }
    }

    /// Forgets groups, unless an alert is firing or pending for them, or a `deadman` watches them.
    /// Returns true if that has freed anything. Measure the task afterwards.
    pub fn shed(&mut self, now: Time, shed: Shed, world: &dyn World) -> bool {
        self.graph.begin_call(now);
        self.follow_pressure();
        match shed {
            Shed::Idle => self.forget_idle(now, world),
            Shed::Newest => self.forget_newest(world),
        }
    }

    /// Updates the budget, and decides whether the next input may add groups.
    pub(super) fn mind_budget(&mut self, now: Time, world: &dyn World) {
        let must_measure = self.account.estimate(self.rough_bytes());
        if must_measure {
            self.forget_idle(now, world);
            let mut measurement = Measurement::default();
            while !measurement.is_complete() {
                self.measure(&mut measurement);
            }
        }
        self.follow_pressure();
    }

    /// A number that rises with each new group, series and held point.
    fn rough_bytes(&self) -> usize {
        let stages = self.graph.slots.iter().flat_map(Slot::stages).map(Stage::rough_bytes);
        let sources = self.graph.context.sources.as_ref().map_or(0, |all| all.rough_bytes());
        self.graph.context.created_bytes + sources + self.seen.rough_bytes() + stages.sum::<usize>()
    }

    fn follow_pressure(&mut self) {
        let pressure = self.account.pressure();
        if pressure == Pressure::None && self.graph.context.activity.is_none() {
            return;
        }
        let is_full = pressure == Pressure::Refuse;
        self.graph.track_groups().refuses_new = is_full;
        self.seen.set_full(is_full);
        let budget = &self.account.budget;
        for stage in self.graph.slots.iter_mut().flat_map(Slot::stages_mut) {
            stage.restrict(is_full.then(|| budget.share() / HELD_DIVISOR));
        }
        // The margin keeps a task near the threshold from turning its tracking on and off all the
        // time.
        if pressure == Pressure::None && budget.used() < budget.limit() / 4 {
            self.graph.context.activity = None;
        }
    }

    fn forget_idle(&mut self, now: Time, world: &dyn World) -> bool {
        if self.account.pressure() < Pressure::Forget {
            return false;
        }
        self.seen.forget_old(now);
        self.graph.context.sources.iter_mut().for_each(|sources| sources.forget_old(now));
        self.graph.slots.iter_mut().flat_map(Slot::stages_mut).for_each(Stage::forget_idle_series);
        let activity = self.graph.track_groups();
        let oldest = now.minus(activity.lag).minus(IDLE).minus(self.plan.longest_span());
        let idle = activity.last.iter().filter(|(_, last)| **last < oldest);
        let idle = idle.map(|(group, _)| group.clone()).collect();
        self.graph.forget_groups(idle, world) > 0
    }

    fn forget_newest(&mut self, world: &dyn World) -> bool {
        let groups = &self.graph.track_groups().last;
        let newest = groups.iter().skip(groups.len() - groups.len() / NEWEST_DIVISOR);
        let newest = newest.map(|(group, _)| group.clone()).collect();
        self.graph.forget_groups(newest, world) > 0
    }
}
