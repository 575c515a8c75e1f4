//! `groupBy`: regroups data by the named tags, by all tags (`*`, minus `exclude`), or into one
//! group.
//!
//! Stream points are only relabelled. Batches are split: their points are buffered by new group
//! until a barrier or a batch with another time arrives. Each group is then emitted as one batch
//! sorted by time, in order of group id. Points that are still buffered when the task stops are
//! dropped.

use model::{Batch, BatchPoint, Group, Str, Time};
use tick::{ArgType, Signature, Value};

use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext, dimensions};
use crate::graph::{Doubt, Out};
use crate::group::{Grouper, Grouping, Groups};
use crate::message::GroupedPoint;
use crate::plan::Ordering;
use crate::snapshot::{Resumption, saves};
use crate::task::DropReason;

pub(super) static KIND: NodeKind = NodeKind {
    label: "groupby",
    properties: &PROPERTIES,
    define: |args| Ok(Box::new(GroupBy { by: args.0.to_vec(), ..GroupBy::default() })),
    ..NodeKind::new(Signature::variadic("groupBy", &[], ArgType::Any), "GroupByNode")
};

const PROPERTIES: &[Property<GroupBy>] = &[
    Property::Flag("byMeasurement", |node| &mut node.by_name),
    Property::Custom(Signature::variadic("exclude", &[], ArgType::String), |node, args| {
        node.except.extend(args.strs(0));
    }),
];

#[derive(Default)]
struct GroupBy {
    by: Vec<Value>,
    by_name: bool,
    except: Vec<Str>,
}

impl NodeDefinition for GroupBy {
    fn ordering(&self) -> Ordering {
        Ordering::Regroups
    }

    fn grouping(&self) -> Option<Grouping> {
        dimensions::parse(&self.by, &self.except).ok()
    }

    fn validate(&self) -> Result<(), String> {
        dimensions::parse(&self.by, &self.except).map(drop)
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let grouper = Grouper::new(dimensions::parse(&self.by, &self.except)?);
        let by_name = self.by_name;
        let buffered = Groups::default();
        Ok(Box::new(GroupByNode { by_name, grouper, tmax: None, buffered, doubt: Doubt::None }))
    }
}

struct GroupByNode {
    by_name: bool,
    grouper: Grouper,
    tmax: Option<Time>,
    /// Measurement and points of each new group.
    buffered: Groups<(Str, Vec<BatchPoint>)>,
    /// The doubt with which the buffered points arrived.
    doubt: Doubt,
}

impl GroupByNode {
    fn flush(&mut self, out: &mut Out<'_>) {
        let Some(tmax) = self.tmax.take() else { return };
        let mut buffered: Vec<_> = self.buffered.take().collect();
        buffered.sort_by_cached_key(|(group, _)| group.id());
        for (group, (name, mut points)) in buffered {
            points.sort_by_key(|point| point.time);
            let batch = Batch { name, group, tmax, points: points.into() };
            out.with_doubt(self.doubt, |out| out.batch(&batch));
        }
    }
}

impl RunningNode for GroupByNode {
    saves!(tmax, buffered; measures grouper);

    fn resume(&mut self, resumption: &Resumption<'_>) {
        self.grouper.adopt(resumption.groups);
    }

    fn drop_caches(&mut self) {
        self.grouper.forget_unused();
    }

    fn point(&mut self, GroupedPoint { point, group }: &GroupedPoint, out: &mut Out<'_>) {
        let by_name = self.by_name || group.dimensions().by_name;
        let Some(group) = self.grouper.admit(by_name, point, out) else { return };
        out.point(&GroupedPoint { point: point.clone(), group });
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        if out.timing().is_late() {
            let tags = batch.group.tags();
            out.report_dropped(DropReason::Late, &batch.name, tags, batch.tmax);
            return;
        }
        if self.tmax != Some(batch.tmax) {
            self.flush(out);
        }
        self.tmax = Some(batch.tmax);
        self.doubt = out.doubt();
        let by_name = self.by_name || batch.group.dimensions().by_name;
        for point in &*batch.points {
            let group = self.grouper.group_of(by_name, &batch.name, &point.tags);
            let (_, points) = self.buffered.entry(&group, || (batch.name.clone(), Vec::new()));
            points.push(point.clone());
        }
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        self.flush(out);
        out.barrier(group, time);
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.buffered.remove(group);
        out.delete_group(group);
    }

    fn cardinality(&self) -> usize {
        self.buffered.len()
    }
}
