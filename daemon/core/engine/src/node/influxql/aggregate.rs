//! The node for aggregates and selectors: decides when a result is emitted, and with which time.

use model::{Batch, BatchPoint, Duration, Fields, Group, Str, Tags, Time};

use super::Call;
use super::reduce::{Accumulator, Aggregate, Outcome, Sample, Selected};
use super::shortlist::{self, Shortlist};
use crate::column::{ColumnBatch, Entry, Reading};
use crate::graph::Out;
use crate::group::Groups;
use crate::message::{GroupedPoint, PointView, views};
use crate::node::RunningNode;
use crate::snapshot::codec::codec;
use crate::snapshot::saves;

pub(super) struct AggregateNode {
    aggregator: Aggregator,
    /// On a stream: points that were written up to this far apart can have the same time.
    span: Duration,
    groups: Groups<GroupState>,
}

struct Aggregator {
    function: Aggregate,
    call: Call,
    reading: Reading,
    point_times: bool,
}

/// The measurement and time of a group's next result.
#[derive(Clone)]
struct GroupState {
    name: Str,
    time: Time,
    /// On a stream: the points with that time.
    open: Option<Box<Accumulator<(Fields, Tags)>>>,
}

codec!(GroupState { name, time, open });

impl AggregateNode {
    pub(super) fn new(function: Aggregate, call: Call, point_times: bool, span: Duration) -> Self {
        let reading = function.reading(&call.field);
        let aggregator = Aggregator { function, call, reading, point_times };
        Self { aggregator, span, groups: Groups::default() }
    }

    /// Emits the result of a batch. `compute` refers to points by index, and `point_at` finds a
    /// selected one.
    fn reduce(
        &mut self,
        name: &Str,
        group: &Group,
        tmax: Time,
        compute: impl FnOnce(&Aggregator, &mut Out<'_>) -> Option<Outcome<usize>>,
        point_at: impl FnOnce(usize) -> (Fields, Tags),
        out: &mut Out<'_>,
    ) {
        let aggregator = &self.aggregator;
        // A later `count` of the distinct values needs the empty batch for its zero.
        let outcome = compute(aggregator, out).or_else(|| {
            let is_distinct = matches!(aggregator.function, Aggregate::Distinct);
            (is_distinct && out.is_silence()).then(|| Outcome::Many(Vec::new()))
        });
        // A forecast from the first few points would turn any noise into a steep trend. It is
        // computed all the same, so that errors in its input are reported.
        if matches!(aggregator.function, Aggregate::Forecast { .. }) && out.is_partial() {
            return;
        }
        // Results keep the measurement of the group's first batch.
        let fresh = || GroupState { name: name.clone(), time: tmax, open: None };
        let state = self.groups.entry(group, fresh);
        state.time = tmax;
        if let Some(outcome) = outcome {
            aggregator.emit(outcome, point_at, group, state, out);
        }
    }
}

impl Aggregator {
    fn add<P>(
        &self,
        accumulator: &mut Accumulator<P>,
        point: PointView<'_>,
        selected: impl FnOnce() -> P,
        out: &mut Out<'_>,
    ) {
        let kind = accumulator.kind;
        let Some(value) = self.call.input(point, &mut accumulator.kind, out) else { return };
        if self.function.skips(value) {
            accumulator.kind = kind;
            out.count_unusable_number();
            return;
        }
        accumulator.add(self.function, value, point.time, point.tags, selected);
    }

    fn emit_open(&self, group: &Group, state: &mut GroupState, out: &mut Out<'_>) {
        let open = state.open.take().filter(|open| open.kind.is_some());
        if let Some(outcome) = open.and_then(|open| open.finish(self.function)) {
            self.emit(outcome, |selected| selected, group, state, out);
        }
    }

    fn reduce_batch(&self, batch: &Batch, out: &mut Out<'_>) -> Option<Outcome<usize>> {
        let mut accumulator = Accumulator::default();
        for (index, point) in views(batch).enumerate() {
            self.add(&mut accumulator, point, || index, out);
        }
        accumulator.finish(self.function)
    }

    fn reduce_column(&self, batch: &ColumnBatch<'_>, out: &mut Out<'_>) -> Option<Outcome<usize>> {
        let ColumnBatch { name, group, .. } = *batch;
        let column = batch.column(&self.reading);
        if let Some(floats) = column.floats()
            && let Some(accumulator) = Accumulator::from_floats(self.function, floats)
        {
            return accumulator.finish(self.function);
        }
        let mut accumulator = Accumulator::default();
        if let Some(Shortlist { function, indexes }) = shortlist::build(self.function, column) {
            for Entry { index, time, tags, value } in column.entries_at(&indexes) {
                accumulator.add(function, &value?, time, tags, || index);
            }
            return accumulator.finish(function);
        }
        column.entries().for_each(|Entry { index, time, tags, value }| {
            let Some(value) = value.filter(|value| !self.function.skips(value)) else {
                let point = PointView { name, group, tags, fields: &column.fields(index), time };
                self.add(&mut accumulator, point, || index, out);
                return;
            };
            if self.call.accepts(value.kind(), &mut accumulator.kind, out) {
                accumulator.add(self.function, &value, time, tags, || index);
            }
        });
        accumulator.finish(self.function)
    }

    /// Emits the result as a point, or as a batch if the function returns several.
    fn emit<P>(
        &self,
        outcome: Outcome<P>,
        selected: impl FnOnce(P) -> (Fields, Tags),
        group: &Group,
        state: &GroupState,
        out: &mut Out<'_>,
    ) {
        let Self { call, function, point_times, .. } = self;
        let point_times = *point_times || matches!(function, Aggregate::HoltWinters(_));
        let point = |Sample { value, time, tags }| BatchPoint {
            fields: call.output(value),
            tags: tags.unwrap_or_else(|| group.tags().clone()),
            time: if point_times { time } else { state.time },
        };
        let result = match outcome {
            Outcome::Value(value, time) => point(Sample::new(value, time.unwrap_or(state.time))),
            Outcome::Selected(Selected { value, time, point }) => {
                let (fields, tags) = selected(point);
                let fields = fields.without(&call.field).with(call.name.clone(), value);
                BatchPoint { fields, tags, time: if point_times { time } else { state.time } }
            }
            Outcome::Many(samples) => {
                let name = state.name.clone();
                let group = group.clone();
                let points: Vec<BatchPoint> = samples.into_iter().map(point).collect();
                let tmax = points.iter().map(|point| point.time).fold(state.time, Time::max);
                out.batch(&Batch { name, group, tmax, points: points.into() });
                return;
            }
        };
        out.point(&out.new_point(&state.name, group, result));
    }
}

impl RunningNode for AggregateNode {
    saves!(groups);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let aggregator = &self.aggregator;
        let point = point.view();
        let fresh = || GroupState { name: point.name.clone(), time: point.time, open: None };
        let state = self.groups.entry(point.group, fresh);
        if out.is_too_late(point.time, state.time) {
            out.report_late(point);
            return;
        }
        if state.time != point.time {
            aggregator.emit_open(point.group, state, out);
            *state = fresh();
        }
        let selected = || (point.fields.clone(), point.tags.clone());
        aggregator.add(state.open.get_or_insert_default(), point, selected, out);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let point_at = |index: usize| {
            let BatchPoint { fields, tags, .. } = batch.points[index].clone();
            (fields, tags)
        };
        self.reduce(
            &batch.name,
            &batch.group,
            batch.tmax,
            |aggregator, out| aggregator.reduce_batch(batch, out),
            point_at,
            out,
        );
    }

    fn columns(&mut self, batch: &ColumnBatch<'_>, out: &mut Out<'_>) {
        let ColumnBatch { name, group, tmax, .. } = *batch;
        let column = batch.column(&self.aggregator.reading);
        let point_at = |index| (column.fields(index), column.tags(index).clone());
        self.reduce(
            name,
            group,
            tmax,
            |aggregator, out| aggregator.reduce_column(batch, out),
            point_at,
            out,
        );
    }

    /// Without lateness, only a point ends a result, as in the original.
    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        if out.is_ordered()
            && let Some(state) = self.groups.get_mut(group)
            && state.open.is_some()
            && time > state.time.plus(self.span)
        {
            self.aggregator.emit_open(group, state, out);
            // Further points with the time of that result are late.
            state.time = state.time.plus(Duration(1));
        }
        out.barrier(group, time);
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        if let Some(state) = self.groups.get_mut(group) {
            state.time = state.time.minus(by);
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.groups.delete(group, out);
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }
}
