//! Lets the `stateDuration` of a sensor that reports changes grow without another point.
//!
//! Its last point is repeated when the duration reaches a threshold of a later alert. These results
//! only feed alerts. A sensor is [told from a log or a host](repeats) as it is for `.for()`.

use alert::Level;
use model::{Batch, BatchPoint, Duration, Group, Str, Time};
use tick::Lambda;

use super::{StateNode, in_units};
use crate::graph::{Doubt, Out};
use crate::group::Groups;
use crate::last_seen::SeriesKey;
use crate::message::GroupedPoint;
use crate::node::alert::repeats::{self, Repeats, SharedRepeats};
use crate::node::transform::TransformNode;
use crate::node::{RunningNode, StartContext};
use crate::plan::AlertSilence;
use crate::snapshot::codec::codec;
use crate::snapshot::saves;
use crate::timers::{Basis, Timer};

#[derive(Clone, Default)]
pub(crate) struct Sensors {
    groups: Groups<Sensor>,
    shared: SharedRepeats,
}

codec!(
    #[versioned]
    Sensors { groups, shared }
);

#[derive(Clone, Default)]
struct Sensor {
    repeats: Repeats,
    /// Set while a threshold is still ahead.
    held: Option<Box<Held>>,
}

codec!(Sensor { repeats, held });

#[derive(Clone)]
struct Held {
    point: GroupedPoint,
    /// The time of the last result.
    passed: Time,
}

codec!(Held { point, passed });

pub(super) struct DurationNode {
    streaks: TransformNode<StateNode>,
    sensors: Sensors,
    /// See [`crate::Plan::streak_silence`].
    silence: Option<(AlertSilence, Box<[Duration]>)>,
    /// See [`repeats::state_of`].
    state_names: Box<[Str]>,
}

impl DurationNode {
    pub(super) fn new(node: StateNode, lambda: &Lambda, start: &StartContext<'_>) -> Self {
        let has_states = repeats::tests_only_equality(&lambda.expr);
        Self {
            state_names: node
                .condition
                .references()
                .iter()
                .filter(|_| has_states)
                .cloned()
                .collect(),
            streaks: TransformNode::new(node),
            sensors: Sensors::default(),
            silence: start.plan.streak_silence(start.name).filter(|_| start.lateness().0 > 0),
        }
    }

    /// The time of a group's next result, and its timer. `None` if the group waits for a point.
    fn next_result(&self, group: &Group, out: &Out<'_>) -> Option<(Time, Timer)> {
        let (silence, steps) = self.silence.as_ref()?;
        let sensor = self.sensors.groups.get(group)?;
        let Held { point: GroupedPoint { point, .. }, passed } = sensor.held.as_deref()?;
        let (since, _) = self.streaks.groups.get(group)?.streak?;
        let time = steps.iter().map(|step| since.plus(*step)).find(|time| time > passed)?;
        let source = out.sources()?.describe(SeriesKey::from_point(point), &point.name, group)?;
        let holds = sensor.repeats.holds(self.sensors.shared, source)
            && !silence.may_have_ended(source, point.time, time);
        let due = out.frontier_at(source.arrival(time.plus(silence.precision)));
        holds.then_some((time, Timer { due, basis: Basis::Silence }))
    }

    fn emit_result(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        let StateNode { name, unit, .. } = &self.streaks.transform;
        let held = self.sensors.groups.get_mut(group).and_then(|sensor| sensor.held.as_mut());
        let Some((held, state)) = held.zip(self.streaks.groups.get(group)) else { return };
        held.passed = time;
        let Some(((since, _), unit)) = state.streak.zip(*unit) else { return };

        let view = held.point.view();
        let fields = view.fields.with(name.clone(), in_units(time.since(since), unit));
        let point = held.point.with(BatchPoint { time, ..view.with_fields(fields) });
        let doubt = if state.is_cut_short == Some(true) { Doubt::LowerBound } else { Doubt::None };
        out.silence_with(true, |out| out.with_doubt(doubt, |out| out.point(&point)));
    }

    /// Drops the group's point if no result is ahead.
    fn set_timer(&mut self, group: &Group, out: &mut Out<'_>) {
        let timer = self.next_result(group, out).map(|(_, timer)| timer);
        out.set_timer(group, timer);
        if let Some(sensor) = self.sensors.groups.get_mut(group).filter(|_| timer.is_none()) {
            sensor.held = None;
        }
    }
}

impl RunningNode for DurationNode {
    saves!(streaks.groups, sensors);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        if self.silence.is_none() || out.timing().is_late() {
            return self.streaks.point(point, out);
        }
        // The alerts are the same whether this point comes before a timer or after it.
        let group = &point.group;
        let time = out.plausible(point.point.time);
        while let Some((due, _)) = self.next_result(group, out)
            && due < time
            && out.acts_on_silence()
        {
            self.emit_result(group, due, out);
        }

        self.streaks.transform.judged = None;
        self.streaks.point(point, out);
        let Some(holds) = self.streaks.transform.judged else { return };
        let Sensors { groups, shared } = &mut self.sensors;
        let sensor = groups.entry(group, Sensor::default);
        let level = if holds { Level::Critical } else { Level::Ok };
        sensor.repeats.add(level, repeats::state_of(&self.state_names, point.view()), time, shared);
        let held = holds.then(|| Box::new(Held { point: point.clone(), passed: time }));
        if std::mem::replace(&mut sensor.held, held).is_some() || holds {
            self.set_timer(group, out);
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        self.streaks.batch(batch, out);
    }

    fn pass_silence(&mut self, group: &Group, due: Time, out: &mut Out<'_>) {
        while let Some((time, timer)) = self.next_result(group, out)
            && timer.due <= due
        {
            self.emit_result(group, time, out);
        }
        self.set_timer(group, out);
    }

    fn set_timers(&mut self, out: &mut Out<'_>) {
        for (group, _) in self.sensors.groups.iter() {
            if let Some((_, timer)) = self.next_result(group, out) {
                out.set_timer(group, Some(timer));
            }
        }
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        self.streaks.rewind(group, by);
        if let Some(sensor) = self.sensors.groups.get_mut(group) {
            sensor.held = None;
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        if self.sensors.groups.remove(group).is_some() {
            out.set_timer(group, None);
        }
        self.streaks.delete_group(group, out);
    }

    fn cardinality(&self) -> usize {
        self.streaks.cardinality()
    }
}
