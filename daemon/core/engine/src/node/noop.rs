//! `noop`: passes on all data. Scripts cannot call it. As in the original, `stats` adds one to a
//! node without children, so that there is an edge to count on.

use tick::Signature;

use super::{NodeDefinition, NodeKind, Placement, RunningNode, StartContext};

pub(crate) static KIND: NodeKind = NodeKind {
    placement: Placement::On(&[]),
    ..NodeKind::new(Signature::method("noop", &[]), "NoOpNode")
};

pub(crate) struct NoOp;

impl NodeDefinition for NoOp {
    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(Box::new(Self))
    }
}

impl RunningNode for NoOp {}
