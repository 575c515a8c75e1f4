//! `delete`: removes fields and tags. Removing a dimension moves points to the group without it. A
//! point may end up without fields.

use std::collections::BTreeSet;

use model::{Batch, BatchPoint, Group, Str, Time};
use tick::{ArgType, Signature};

use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext};
use crate::graph::Out;
use crate::group::Groups;
use crate::message::{GroupedPoint, PointView, map_points};
use crate::plan::Ordering;
use crate::plan::total_input::{Change, Changes};
use crate::snapshot::saves;

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |_| Ok(Box::new(Delete::default())),
    ..NodeKind::new(Signature::method("delete", &[]), "DeleteNode")
};

const NAME: &[ArgType] = &[ArgType::String];
const PROPERTIES: &[Property<Delete>] = &[
    Property::Custom(Signature::method("field", NAME), |node, args| node.fields.push(args.str(0))),
    Property::Custom(Signature::method("tag", NAME), |node, args| node.tags.push(args.str(0))),
];

#[derive(Clone, Default)]
struct Delete {
    fields: Vec<Str>,
    tags: Vec<Str>,
}

impl NodeDefinition for Delete {
    fn ordering(&self) -> Ordering {
        if self.tags.is_empty() { Ordering::Ignores } else { Ordering::Regroups }
    }

    fn changes(&self) -> Option<Changes> {
        let change = |name: Str| Change { name, is_tag: false, fingerprint: 0, reads: Vec::new() };
        let names: BTreeSet<Str> = self.fields.iter().cloned().collect();
        let each = names.into_iter().map(change).collect();
        // Removing a tag can merge groups.
        self.tags.is_empty().then(|| Changes { each, ..Changes::default() })
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(Box::new(DeleteNode { names: self.clone(), ..DeleteNode::default() }))
    }
}

#[derive(Default)]
struct DeleteNode {
    names: Delete,
    /// The new group for each group that loses a dimension.
    groups: Groups<Group>,
    fields_deleted: i64,
    tags_deleted: i64,
}

impl DeleteNode {
    fn group(&mut self, group: &Group) -> Group {
        let is_deleted = |tag: &Str| self.names.tags.contains(tag);
        if !group.dimensions().tags.iter().any(is_deleted) {
            return group.clone();
        }
        let without = || {
            let mut dimensions = group.dimensions().clone();
            dimensions.tags.retain(|tag| !is_deleted(tag));
            Group::new(&dimensions, &group.name().cloned().unwrap_or_default(), group.tags())
        };
        self.groups.entry(group, without).clone()
    }

    fn delete(&mut self, point: PointView<'_>) -> BatchPoint {
        let Delete { fields, tags } = &self.names;
        let fields = fields.iter().fold(point.fields.clone(), |left, name| left.without(name));
        let tags = tags.iter().fold(point.tags.clone(), |left, name| left.without(name));
        self.fields_deleted += (point.fields.len() - fields.len()) as i64;
        self.tags_deleted += (point.tags.len() - tags.len()) as i64;
        BatchPoint { fields, tags, time: point.time }
    }
}

impl RunningNode for DeleteNode {
    saves!(groups);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let left = self.delete(point.view());
        if left.fields.is_same(&point.point.fields) && left.tags.is_same(&point.point.tags) {
            out.point(point);
            return;
        }
        out.point(&GroupedPoint { group: self.group(&point.group), ..point.with(left) });
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        let group = self.group(&batch.group);
        out.batch(&Batch { group, ..map_points(batch, |point| self.delete(point)) });
    }

    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        out.barrier(&self.group(group), time);
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        out.delete_group(&self.group(group));
        self.groups.remove(group);
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        vec![("fields_deleted", self.fields_deleted), ("tags_deleted", self.tags_deleted)]
    }
}
