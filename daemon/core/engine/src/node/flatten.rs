//! `flatten`: merges the points of a group that share a time into one point, with fields named
//! after tag values.
//!
//! The merged point is emitted when a point with another (rounded) time or a later barrier arrives.
//! If two fields get the same name, the later one wins. On a batch edge, the merged points form a
//! batch.

use std::collections::BTreeMap;

use model::{Batch, BatchPoint, Duration, Group, Str, Time, Value};
use tick::{ArgType, Signature};

use super::prefixes::MAX_PREFIX;
use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext, ensure};
use crate::graph::Out;
use crate::group::Groups;
use crate::message::{GroupedPoint, PointView, views};
use crate::plan::Ordering;
use crate::snapshot::codec::codec;
use crate::snapshot::saves;

/// Maximum number of fields in a merged point. Further fields are dropped with an error.
const MAX_FIELDS: usize = 100_000;

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |_| Ok(Box::new(Flatten { delimiter: ".".into(), ..Flatten::default() })),
    ..NodeKind::new(Signature::method("flatten", &[]), "FlattenNode")
};

const PROPERTIES: &[Property<Flatten>] = &[
    Property::Texts("on", |node| &mut node.on),
    Property::Text("delimiter", |node| &mut node.delimiter),
    Property::Duration("tolerance", |node| &mut node.tolerance),
    Property::Custom(
        Signature::variadic("dropOriginalFieldName", &[], ArgType::Bool),
        |node, args| {
            node.drop_name = !matches!(args.0, [tick::Value::Bool(false), ..]);
        },
    ),
];

#[derive(Clone, Default)]
struct Flatten {
    on: Vec<Str>,
    delimiter: Str,
    tolerance: Duration,
    drop_name: bool,
}

impl NodeDefinition for Flatten {
    fn ordering(&self) -> Ordering {
        Ordering::Combines
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(Box::new(FlattenNode { definition: self.clone(), groups: Groups::default() }))
    }
}

impl Flatten {
    fn merge(&self, point: PointView<'_>, into: &mut BTreeMap<Str, Value>) -> Result<(), String> {
        let mut prefix = String::new();
        for (i, tag) in self.on.iter().enumerate() {
            let text =
                point.tags.get(tag).ok_or_else(|| format!("tag {tag} is missing from point"))?;
            prefix.extend([if i > 0 { &*self.delimiter } else { "" }, text]);
            let error = format_args!("the tag values are longer than {MAX_PREFIX} bytes in total");
            ensure(prefix.len() + self.delimiter.len() <= MAX_PREFIX, error)?;
        }
        if !self.drop_name && !prefix.is_empty() {
            prefix.push_str(&self.delimiter);
        }
        for (name, value) in point.fields {
            let name = [prefix.as_str(), if self.drop_name { "" } else { name }].concat();
            let has_room = into.len() < MAX_FIELDS || into.contains_key(&*name);
            ensure(has_room, format_args!("more than {MAX_FIELDS} fields in one point"))?;
            into.insert(name.into(), value.clone());
        }
        Ok(())
    }
}

struct FlattenNode {
    definition: Flatten,
    groups: Groups<GroupState>,
}

#[derive(Clone, Default)]
struct GroupState {
    time: Time,
    fields: BTreeMap<Str, Value>,
    /// The group's first stream point. Results have its database and measurement.
    first: Option<GroupedPoint>,
}

codec!(GroupState { time, fields, first });

impl GroupState {
    /// Takes the merged point, if it has any fields.
    fn take(&mut self, group: &Group) -> Option<BatchPoint> {
        let fields = Some(std::mem::take(&mut self.fields)).filter(|fields| !fields.is_empty())?;
        let fields = fields.into_iter().collect();
        let tags = group.tags().clone();
        Some(BatchPoint { fields, tags, time: self.time })
    }

    /// Emits the merged point on a stream. Returns false if there is none.
    fn emit(&mut self, group: &Group, out: &mut Out<'_>) -> bool {
        let Some((merged, first)) = self.take(group).zip(self.first.as_ref()) else { return false };
        out.point(&first.with(merged));
        true
    }
}

impl RunningNode for FlattenNode {
    saves!(groups);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let time = point.point.time.round(self.definition.tolerance);
        let state = self.groups.entry(&point.group, GroupState::default);
        if state.first.is_some() && out.is_too_late(time, state.time) {
            out.report_late(point.view());
            return;
        }
        state.first.get_or_insert_with(|| point.clone());
        if state.time != time {
            let has_emitted = state.emit(&point.group, out);
            // As in the original, a late point gets the time of the point just emitted.
            let keeps_order = has_emitted && !out.is_ahead(state.time);
            state.time = if keeps_order { time.max(state.time) } else { time };
        }
        out.ok(self.definition.merge(point.view(), &mut state.fields));
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let state = self.groups.entry(&batch.group, GroupState::default);
        let mut points = Vec::new();
        for point in views(batch) {
            let time = point.time.round(self.definition.tolerance);
            if state.time != time {
                points.extend(state.take(&batch.group));
                state.time = time;
            }
            out.ok(self.definition.merge(point, &mut state.fields));
        }
        points.extend(state.take(&batch.group));
        out.batch(&Batch { points: points.into(), ..batch.clone() });
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        if let Some(state) = self.groups.get_mut(group).filter(|state| time > state.time) {
            state.emit(group, out);
            if out.is_ordered() {
                // The result must not be emitted again.
                state.time = state.time.plus(Duration(1));
            }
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
