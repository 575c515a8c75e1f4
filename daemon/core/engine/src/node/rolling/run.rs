//! The running node of rolling aggregates.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Batch, BatchPoint, Duration, Group, Str, Time, Value};

use super::Rolling;
use super::group_state::{GroupState, merge};
use super::tracker::{Formula, Tracker};
use crate::graph::Out;
use crate::group::Groups;
use crate::message::{GroupedPoint, PointView, extend_points, views};
use crate::node::{RunningNode, StartContext};
use crate::plan::WindowSilence;
use crate::snapshot::{Resumption, saves};
use crate::task::{self, RollingValue, StateVisitor};

pub(crate) struct RollingNode {
    calculator: Calculator,
    groups: Groups<GroupState>,
    /// The wall-clock time at which the node began to compute each aggregate.
    started: BTreeMap<Str, Time>,
    /// The points that have been added, and wait for the others of their group and time.
    waiting: Vec<GroupedPoint>,
    /// False until `started` and `groups` have been adapted to the node's aggregates. They may come
    /// from an earlier version of the task.
    has_begun: bool,
}

/// The part of the node that all groups share.
pub(super) struct Calculator {
    definition: Arc<Rolling>,
    /// The compiled [`Rolling::sets`].
    pub(super) sets: Vec<Vec<Formula>>,
    /// `None` if the task doesn't describe the node's input.
    pub(super) silence: Option<WindowSilence>,
    /// The longest period of a count or sum.
    pub(super) total_period: Option<Duration>,
    buffer: Vec<(Str, Value)>,
}

/// See [`Out::is_short`].
#[inline]
pub(super) fn emit(point: &GroupedPoint, is_short: bool, out: &mut Out<'_>) {
    if is_short { out.with_short(true, |out| out.point(point)) } else { out.point(point) }
}

impl Calculator {
    fn set_of(&self, group: &Group) -> usize {
        let variant =
            self.definition.overrides.as_ref().and_then(|table| table.variant_for(group.tags()));
        variant.map_or(0, |variant| usize::from(variant) + 1)
    }

    /// True if one point stands for all those of its group and time.
    #[inline]
    fn summarizes(&self, group: &Group) -> bool {
        let names = self.definition.read_tags.as_ref();
        names.is_some_and(|names| names.iter().all(|name| group.tags().get(name).is_some()))
    }

    /// A point with the results for this time.
    #[inline]
    pub(super) fn with_results(
        &mut self,
        state: &GroupState,
        point: PointView<'_>,
        time: Time,
    ) -> BatchPoint {
        let results = state.results(&self.sets[state.set], time);
        let fields = merge(point.fields, results, &mut self.buffer);
        // An alert about a service must not look like one about the host that has reported last.
        let tags = if self.summarizes(point.group) { &state.shared_tags } else { point.tags };
        BatchPoint { fields, tags: tags.clone(), time: point.time }
    }
}

impl RollingNode {
    pub(super) fn start(start: &StartContext<'_>) -> Result<Self, String> {
        let definition: Arc<Rolling> = start.shared();
        let compile =
            |set: &Vec<_>| set.iter().map(|one| Formula::compile(one, start.settings)).collect();
        let sets = definition.sets.iter().map(compile).collect::<Result<_, String>>()?;
        let silence = start.plan.rolling_silence(start.name).filter(|_| start.lateness().0 > 0);
        let total_period = definition.totals().map(|total| total.period).max();
        Ok(Self {
            calculator: Calculator { definition, sets, silence, total_period, buffer: Vec::new() },
            groups: Groups::default(),
            started: BTreeMap::new(),
            waiting: Vec::new(),
            has_begun: false,
        })
    }

    /// Keeps the state of the aggregates that the node still has, and starts the others.
    #[inline]
    fn begin(&mut self, now: Time) {
        if std::mem::replace(&mut self.has_begun, true) {
            return;
        }
        let Self { calculator, groups, started, .. } = self;
        let names = calculator.definition.aggregates().map(|aggregate| &aggregate.name);
        *started =
            names.map(|name| (name.clone(), started.get(name).copied().unwrap_or(now))).collect();
        for (group, state) in groups.iter_mut() {
            let mut old = std::mem::take(&mut state.trackers);
            let tracker = |Formula { aggregate, .. }: &Formula| {
                let kept = old.extract_if(.., |tracker| tracker.name == aggregate.name).next();
                kept.unwrap_or_else(|| Tracker::new(aggregate.name.clone(), now))
            };
            state.set = calculator.set_of(group);
            state.trackers = calculator.sets[state.set].iter().map(tracker).collect();
        }
    }

    /// For a node that has read the history after an edit, and replaces `old`: takes over what that
    /// knows beyond the history. InfluxDB may lack some of its points, or all of them.
    pub(crate) fn keep_known(&mut self, old: &mut Self, now: Time) {
        self.begin(now);
        old.begin(now);
        for (group, known) in old.groups.take() {
            let Some(state) = self.groups.get_mut(&group) else {
                self.groups.entry(&group, || known);
                continue;
            };
            let formulas = &self.calculator.sets[state.set];
            let newest = state.newest();
            for ((own, other), formula) in
                state.trackers.iter_mut().zip(known.trackers).zip(formulas)
            {
                if other.knows_more(own, formula.aggregate.period, newest) {
                    *own = other;
                }
            }
        }
    }

    /// Returns the state of a point's group, and the node's other part.
    #[inline]
    fn state_of(
        &mut self,
        point: PointView<'_>,
        out: &Out<'_>,
    ) -> (&mut GroupState, &mut Calculator) {
        let Self { calculator, groups, started, .. } = self;
        let create = || {
            let set = calculator.set_of(point.group);
            let names = calculator.sets[set].iter().map(|formula| &formula.aggregate.name);
            let trackers = names.map(|name| Tracker::new(name.clone(), started[name]));
            GroupState::new(set, trackers.collect(), point.tags)
        };
        let state = groups.entry(point.group, create);
        // This member's clock was ahead, and has been set back.
        if out.is_ahead(state.newest()) {
            state.rewind(&calculator.sets[state.set], state.newest().since(out.now()));
        }
        (state, calculator)
    }

    /// Passes on the points that have waited.
    fn pass_waiting(&mut self, is_followed: bool, out: &mut Out<'_>) {
        let mut waiting = std::mem::take(&mut self.waiting).into_iter().peekable();
        while let Some(point) = waiting.next() {
            let Some(state) = self.groups.get(&point.group) else { continue };
            let result = self.calculator.with_results(state, point.view(), state.newest());
            if self.calculator.definition.is_inner && (is_followed || waiting.peek().is_some()) {
                out.announce_peer();
            }
            let is_short = self.calculator.lacks_outage(state, &point, state.newest(), out);
            emit(&point.with(result), is_short, out);
        }
    }
}

impl RunningNode for RollingNode {
    saves!(groups, started, waiting);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let has_peer = out.take_announced_peer();
        self.begin(out.now());
        let is_peer = |other: &GroupedPoint| {
            other.group == point.group && other.point.time == point.point.time
        };
        if !self.waiting.first().is_none_or(is_peer) {
            self.pass_waiting(false, out);
        }

        // A point from the future counts when it arrives, so it holds up no others.
        let view = point.view();
        let time = out.plausible(view.time);
        let (state, calculator) = self.state_of(view, out);
        if time > state.newest() {
            calculator.run_down_before(state, time, out);
            calculator.note_return(state, time, out);
            state.advance(&calculator.sets[state.set], time, calculator.describe(point, out));
        }
        if !state.add(&calculator.sets[state.set], view, time, out) {
            out.report_late(view);
        }
        let summarizes = calculator.summarizes(view.group);
        if summarizes {
            state.keep_shared_tags(view.tags);
        }
        if has_peer {
            self.waiting.extend((!summarizes).then(|| point.clone()));
            return;
        }

        let result = calculator.with_results(state, view, time);
        let is_short = calculator.lacks_outage(state, point, state.newest(), out);
        if time == state.newest() {
            calculator.watch(state, point, out);
        }
        if !self.waiting.is_empty() {
            self.pass_waiting(true, out);
        }
        emit(&point.with(result), is_short, out);
    }

    /// Batches may overlap, so only the rows after the previous batch are added.
    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        self.begin(out.now());
        let Some(first) = views(batch).next() else { return out.batch(batch) };
        let (state, calculator) = self.state_of(first, out);
        let previous = state.newest();

        let rows: Vec<_> = views(batch).collect();
        let mut results = Vec::with_capacity(rows.len());
        for peers in rows.chunk_by(|one, next| one.time == next.time) {
            let time = out.plausible(peers[0].time);
            let formulas = &calculator.sets[state.set];
            if time > state.newest() {
                state.advance(formulas, time, None);
            }
            for row in peers.iter().filter(|_| time > previous) {
                state.add(formulas, *row, time, out);
                state.keep_shared_tags(row.tags);
            }
            results.extend(peers.iter().map(|row| calculator.with_results(state, *row, time)));
        }

        let mut results = results.into_iter();
        let next = |_: PointView<'_>| results.next().expect("each row has a result");
        let extended = extend_points(batch, out.allowance(), next);
        if let Some(batch) = out.ok(extended) {
            out.batch(&batch);
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        out.set_timer(group, None);
        self.groups.delete(group, out);
    }

    /// The time of the start tells for how long a group without points has had none.
    fn wakes_at(&self) -> Option<Time> {
        (!self.has_begun).then_some(Time(i64::MIN))
    }

    fn wake(&mut self, out: &mut Out<'_>) {
        self.begin(out.now());
    }

    fn pass_silence(&mut self, group: &Group, due: Time, out: &mut Out<'_>) {
        self.begin(out.now());
        if let Some(state) = self.groups.get_mut(group) {
            self.calculator.run_down(state, group, due, out);
        }
    }

    fn set_timers(&mut self, out: &mut Out<'_>) {
        for (group, state) in self.groups.iter() {
            if let Some(watch) = &state.watch {
                out.set_timer(group, self.calculator.timer(watch, out));
            }
        }
    }

    fn resume(&mut self, resumption: &Resumption<'_>) {
        self.has_begun = false;
        self.begin(resumption.now);
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        if let Some(state) = self.groups.get_mut(group) {
            state.rewind(&self.calculator.sets[state.set], by);
        }
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }

    fn visit_states(&self, _: Time, visit: StateVisitor<'_>) {
        for (group, state) in self.groups.iter() {
            let formulas = &self.calculator.sets[state.set];
            let time = state.newest().max(state.run_down_to);
            let results: BTreeMap<_, _> = state.results(formulas, time).collect();
            let values = formulas.iter().zip(state.known_from(formulas)).map(|(formula, from)| {
                let name = formula.aggregate.name.clone();
                let value = results.get(&name).and_then(Value::as_float);
                RollingValue {
                    name,
                    value,
                    known_from: (time < from && from.0 < i64::MAX).then_some(from),
                }
            });
            visit(group.tags(), task::GroupState::Rolling(values.collect()));
        }
    }

    fn as_rolling_mut(&mut self) -> Option<&mut Self> {
        Some(self)
    }
}
