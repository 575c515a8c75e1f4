//! `sample`: keeps every n-th point of a group, starting with the first, or the points whose time
//! is a multiple of a duration. Counting restarts with each batch.

use model::Duration;
use tick::{ArgType, Signature, Value};

use super::{COUNTS, NodeDefinition, NodeKind, RunningNode, StartContext, Step, Transform, ensure};
use crate::graph::Out;
use crate::message::PointView;
use crate::plan::Ordering;

pub(super) static KIND: NodeKind = NodeKind {
    define: |args| match args.0 {
        [Value::Int(every)] => Ok(Box::new(Rate::Points(*every))),
        [Value::Duration(unit)] => Ok(Box::new(Rate::Time(*unit))),
        _ => Err("the rate must be an int or a duration".to_owned()),
    },
    ..NodeKind::new(Signature::method("sample", &[ArgType::Any]), "SampleNode")
};

#[derive(Clone, Copy)]
enum Rate {
    Points(i64),
    Time(Duration),
}

impl NodeDefinition for Rate {
    fn ordering(&self) -> Ordering {
        match self {
            Self::Points(_) => Ordering::Follows,
            Self::Time(_) => Ordering::Ignores,
        }
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let is_positive = matches!(self, Self::Points(1..) | Self::Time(Duration(1..)));
        ensure(is_positive, "invalid sample rate: must be positive integer or duration")?;
        Ok(self.into_node())
    }

    fn disagrees(&self) -> Option<&'static str> {
        matches!(self, Self::Points(2..)).then_some(COUNTS)
    }
}

impl Transform for Rate {
    /// Points seen so far, modulo the rate.
    type State = i64;

    fn apply(&mut self, seen: &mut i64, point: PointView<'_>, _: &mut Out<'_>) -> Step {
        Step::keep_if(match *self {
            Self::Points(every) => {
                let is_first = *seen == 0;
                *seen = (*seen + 1) % every;
                is_first
            }
            Self::Time(unit) => point.time.truncate(unit) == point.time,
        })
    }
}
