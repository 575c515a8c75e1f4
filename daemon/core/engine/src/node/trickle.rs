//! `trickle`: emits the points of each batch as a stream, in order.

use model::Batch;
use tick::Signature;

use super::{Edge, NodeDefinition, NodeKind, Provides, RunningNode, StartContext};
use crate::graph::Out;

pub(super) static KIND: NodeKind = NodeKind {
    wants: Some(Edge::Batch),
    provides: Provides::Always(Edge::Stream),
    define: |_| Ok(Box::new(Trickle)),
    ..NodeKind::new(Signature::method("trickle", &[]), "TrickleNode")
};

struct Trickle;

impl NodeDefinition for Trickle {
    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(Box::new(Self))
    }
}

impl RunningNode for Trickle {
    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        for point in &*batch.points {
            out.point(&out.new_point(&batch.name, &batch.group, point.clone()));
        }
    }
}
