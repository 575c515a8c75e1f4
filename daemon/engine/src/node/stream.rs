//! `stream`: the root of a stream task. Passes every point of the task to its `from` nodes.

use tick::Signature;

use super::{Edge, NodeKind, Placement, Provides};

pub(crate) static KIND: NodeKind = NodeKind {
    placement: Placement::Root,
    provides: Provides::Always(Edge::Stream),
    ..NodeKind::new(Signature::method("stream", &[]), "StreamNode")
};
