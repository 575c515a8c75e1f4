//! The common part of nodes that handle one point at a time, with a state for each group.
//!
//! A batch is emitted even if all of its points are dropped.

use model::{Batch, BatchPoint, Duration, Group};
use tick::lambda::Aggregate;

use super::RunningNode;
use crate::ClockStep;
use crate::graph::{Doubt, Out};
use crate::group::Groups;
use crate::message::{GroupedPoint, PointView, views};
use crate::snapshot::codec::Codec;
use crate::snapshot::{Resumption, saves};

/// The result of a [`Transform`] for one point.
pub(super) enum Step {
    Drop,
    Keep,
    Replace(BatchPoint),
    /// Like `Replace`, for a stream point with [`Doubt::LowerBound`].
    AtLeast(BatchPoint),
}

impl Step {
    pub(super) fn keep_if(keep: bool) -> Self {
        if keep { Self::Keep } else { Self::Drop }
    }

    /// Removes the results of rolling aggregates, so that later nodes don't write them anywhere.
    #[inline]
    fn for_next_node(self, point: PointView<'_>, has_aggregates: bool) -> Self {
        if has_aggregates { self.without_aggregates(point) } else { self }
    }

    #[inline(never)]
    fn without_aggregates(self, point: PointView<'_>) -> Self {
        let strip = |point: BatchPoint| {
            let fields = point.fields.iter().filter(|(name, _)| !Aggregate::is_name(name));
            BatchPoint { fields: fields.cloned().collect(), ..point }
        };
        match self {
            Self::Drop => Self::Drop,
            Self::Keep => Self::Replace(strip(point.to_batch_point())),
            Self::Replace(new) => Self::Replace(strip(new)),
            Self::AtLeast(new) => Self::AtLeast(strip(new)),
        }
    }
}

pub(super) trait Transform: Send + Sized + 'static {
    /// The state of one group.
    type State: Clone + Default + Codec;

    fn apply(&mut self, state: &mut Self::State, point: PointView<'_>, out: &mut Out<'_>) -> Step;

    fn begin_batch(_: &mut Self::State) {}

    /// Called before a batch is emitted. By default, the next batch starts with a fresh state.
    fn end_batch(state: &mut Self::State, _batch: &mut Batch) {
        *state = Self::State::default();
    }

    /// False if all groups start over after this restart.
    fn keeps_state(&self, _resumption: &Resumption<'_>) -> bool {
        true
    }

    /// Adapts the state of a group to a step of the wall clock.
    fn clock_stepped(&self, _state: &mut Self::State, _step: ClockStep) {}

    /// See [`RunningNode::rewind`].
    fn rewind(_state: &mut Self::State, _by: Duration) {}

    /// True if the node compares each point with the one before, which makes no sense for a late
    /// point.
    fn skips_late_points(&self) -> bool {
        false
    }

    /// True if the node's points have fields with the results of its rolling aggregates.
    fn reads_aggregates(&self) -> bool {
        false
    }

    fn into_node(self) -> Box<dyn RunningNode> {
        Box::new(TransformNode::new(self))
    }
}

pub(super) struct TransformNode<T: Transform> {
    pub(super) transform: T,
    pub(super) groups: Groups<T::State>,
    reads_aggregates: bool,
}

impl<T: Transform> TransformNode<T> {
    pub(super) fn new(transform: T) -> Self {
        let reads_aggregates = transform.reads_aggregates();
        Self { transform, groups: Groups::default(), reads_aggregates }
    }
}

impl<T: Transform> RunningNode for TransformNode<T> {
    saves!(groups);

    fn resume(&mut self, resumption: &Resumption<'_>) {
        if !self.transform.keeps_state(resumption) {
            self.groups.iter_mut().for_each(|(_, state)| *state = T::State::default());
        }
    }

    fn clock_stepped(&mut self, step: ClockStep) {
        self.groups.iter_mut().for_each(|(_, state)| self.transform.clock_stepped(state, step));
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        if let Some(state) = self.groups.get_mut(group) {
            T::rewind(state, by);
        }
    }

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        if self.transform.skips_late_points() && out.timing().is_late() {
            out.report_out_of_order(point.view());
            return;
        }
        let state = self.groups.entry(&point.group, T::State::default);
        let step = self.transform.apply(state, point.view(), out);
        match step.for_next_node(point.view(), self.reads_aggregates) {
            Step::Drop => {}
            Step::Keep => out.point(point),
            Step::Replace(new) => out.point(&point.with(new)),
            Step::AtLeast(new) => {
                out.with_doubt(Doubt::LowerBound, |out| out.point(&point.with(new)));
            }
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let state = self.groups.entry(&batch.group, T::State::default);
        T::begin_batch(state);
        let mut points = Vec::with_capacity(batch.points.len());
        let mut allowance = out.allowance();
        for point in views(batch) {
            let step = self.transform.apply(state, point, out);
            match step.for_next_node(point, self.reads_aggregates) {
                Step::Drop => {}
                Step::Keep => points.push(point.to_batch_point()),
                Step::Replace(new) | Step::AtLeast(new) => {
                    if let Err(error) = allowance.spend_on(&new) {
                        *state = T::State::default();
                        out.error(error);
                        return;
                    }
                    points.push(new);
                }
            }
        }
        let mut batch = Batch { points: points.into(), ..batch.clone() };
        T::end_batch(state, &mut batch);
        out.batch(&batch);
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.groups.delete(group, out);
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }
}
