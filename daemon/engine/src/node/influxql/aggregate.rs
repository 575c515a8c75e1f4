//! The node for aggregates and selectors: decides when a result is emitted, and with which time.

use model::{Batch, BatchPoint, Group, Str, Time};

use super::Call;
use super::reduce::{Accumulator, Aggregate, Outcome, Sample};
use crate::graph::Out;
use crate::group::Groups;
use crate::message::{GroupedPoint, PointView, views};
use crate::node::RunningNode;
use crate::snapshot::codec::codec;
use crate::snapshot::saves;

pub(super) struct AggregateNode {
    aggregator: Aggregator,
    groups: Groups<GroupState>,
}

struct Aggregator {
    function: Aggregate,
    call: Call,
    point_times: bool,
}

/// The measurement and time of a group's next result.
#[derive(Clone)]
struct GroupState {
    name: Str,
    time: Time,
    /// On a stream: the points with that time.
    open: Option<Box<Accumulator>>,
}

codec!(GroupState { name, time, open });

impl AggregateNode {
    pub(super) fn new(function: Aggregate, call: Call, point_times: bool) -> Self {
        Self { aggregator: Aggregator { function, call, point_times }, groups: Groups::default() }
    }
}

impl Aggregator {
    fn add(&self, accumulator: &mut Accumulator, point: PointView<'_>, out: &mut Out<'_>) {
        if let Some(value) = self.call.input(point, &mut accumulator.kind, out) {
            accumulator.add(self.function, value, point);
        }
    }

    /// Emits the result as a point, or as a batch if the function returns several.
    fn emit(&self, outcome: Outcome, group: &Group, state: &GroupState, out: &mut Out<'_>) {
        let Self { call, function, point_times } = self;
        let point_times = *point_times || matches!(function, Aggregate::HoltWinters(_));
        let point = |Sample { value, time, tags }| BatchPoint {
            fields: call.output(value),
            tags: tags.unwrap_or_else(|| group.tags().clone()),
            time: if point_times { time } else { state.time },
        };
        let result = match outcome {
            Outcome::Value(value, time) => point(Sample::new(value, time.unwrap_or(state.time))),
            Outcome::Selected((value, BatchPoint { fields, tags, time })) => {
                let fields = fields.without(&call.field).with(call.name.clone(), value);
                BatchPoint { fields, tags, time: if point_times { time } else { state.time } }
            }
            Outcome::Many(samples) => {
                let name = state.name.clone();
                let group = group.clone();
                let points: Vec<BatchPoint> = samples.into_iter().map(point).collect();
                let tmax = points.iter().map(|p| p.time).fold(state.time, Time::max);
                return out.batch(&Batch { name, group, tmax, points: points.into() });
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
        if state.time != point.time {
            let open = state.open.take().filter(|open| open.kind.is_some());
            if let Some(outcome) = open.and_then(|open| open.finish(aggregator.function)) {
                aggregator.emit(outcome, point.group, state, out);
            }
            *state = fresh();
        }
        aggregator.add(state.open.get_or_insert_default(), point, out);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        // A line through the first few points would turn any noise into a steep trend.
        if matches!(self.aggregator.function, Aggregate::Forecast(_)) && out.is_partial() {
            return;
        }
        // Results keep the measurement of the group's first batch.
        let fresh = || GroupState { name: batch.name.clone(), time: batch.tmax, open: None };
        let state = self.groups.entry(&batch.group, fresh);
        state.time = batch.tmax;
        let mut accumulator = Accumulator::default();
        views(batch).for_each(|point| self.aggregator.add(&mut accumulator, point, out));
        if let Some(outcome) = accumulator.finish(self.aggregator.function) {
            self.aggregator.emit(outcome, &batch.group, state, out);
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.groups.delete(group, out);
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }
}
