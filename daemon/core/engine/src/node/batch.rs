//! `batch`: the root of a batch task. It receives no data: its `query` nodes run on their
//! schedules.

use tick::Signature;

use super::{Edge, NodeKind, Placement, Provides};

pub(crate) static KIND: NodeKind = NodeKind {
    placement: Placement::Root,
    provides: Provides::Always(Edge::Batch),
    ..NodeKind::new(Signature::method("batch", &[]), "BatchNode")
};
