//! `changeDetect`: keeps a point if one of the named fields differs, in value or type, from the
//! last point kept in its group (or batch). A missing field is an error and does not count as a
//! change.

use model::{Fields, Str};
use tick::{ArgType, Signature};

use super::{NodeDefinition, NodeKind, RunningNode, StartContext, Step, Transform};
use crate::graph::Out;
use crate::message::PointView;
use crate::plan::{Lookback, Ordering};

pub(super) static KIND: NodeKind = NodeKind {
    define: |args| Ok(Box::new(ChangeDetect { fields: args.strs(0) })),
    ..NodeKind::new(Signature::variadic("changeDetect", &[], ArgType::String), "ChangeDetectNode")
};

#[derive(Clone)]
struct ChangeDetect {
    fields: Vec<Str>,
}

impl NodeDefinition for ChangeDetect {
    fn ordering(&self) -> Ordering {
        Ordering::Follows
    }

    fn lookback(&self) -> Lookback {
        Lookback::Points(1)
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(self.clone().into_node())
    }
}

impl Transform for ChangeDetect {
    /// The fields of the last point kept.
    type State = Option<Fields>;

    fn skips_late_points(&self) -> bool {
        true
    }

    fn apply(&mut self, last: &mut Self::State, point: PointView<'_>, out: &mut Out<'_>) -> Step {
        for name in &self.fields {
            let value = point.fields.get(name);
            if value.is_none() {
                if !out.is_other_part(point, std::slice::from_ref(name)) {
                    out.error(format_args!("expected field {name} not found"));
                }
            } else if value != last.as_ref().and_then(|last| last.get(name)) {
                *last = Some(point.fields.clone());
                return Step::Keep;
            }
        }
        Step::Drop
    }
}
