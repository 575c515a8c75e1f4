//! `where`: keeps the points for which a condition is true.
//!
//! If the condition fails, the point is dropped and an error is counted. Stateful functions keep
//! one state per group, across batches.

use model::Batch;
use model::Str;
use tick::{ArgType, Lambda, Signature};

use super::{NodeDefinition, NodeKind, RunningNode, StartContext, Step, Transform};
use crate::graph::Out;
use crate::lambda::{EVALUATING, Expected, Expression, FunctionState};
use crate::message::PointView;
use crate::plan::needed_names::needed_by;

pub(super) static KIND: NodeKind = NodeKind {
    define: |args| Ok(Box::new(Where(args.lambda()?))),
    ..NodeKind::new(Signature::method("where", &[ArgType::Lambda]), "WhereNode")
};

pub(crate) struct Where(pub(crate) Lambda);

impl NodeDefinition for Where {
    fn needed_names(&self) -> Vec<Str> {
        needed_by([&self.0])
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let condition = Expression::compile(&self.0, Expected::Bool, start.settings)
            .map_err(|e| format!("Failed to compile expression in where clause: {e}"))?;
        Ok(WhereNode(condition).into_node())
    }
}

struct WhereNode(Expression);

impl Transform for WhereNode {
    type State = FunctionState;

    fn apply(&mut self, state: &mut Self::State, point: PointView<'_>, out: &mut Out<'_>) -> Step {
        let result = self.0.test(point, state, EVALUATING, out);
        if result == Some(false) {
            out.reject(point);
        }
        Step::keep_if(result == Some(true))
    }

    fn reads_aggregates(&self) -> bool {
        self.0.reads_aggregates()
    }

    fn end_batch(_: &mut Self::State, _: &mut Batch) {}
}
