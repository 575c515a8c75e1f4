//! `derivative`: the rate of change of a field between two points of a group (or batch).
//!
//! The first point produces no output. A point without a number in the field is an error and is
//! ignored. A point with the same time as the previous one is an error, but replaces it.

use model::{Duration, Str, Time, Value};
use tick::{ArgType, Signature};

use super::{NodeDefinition, NodeKind, Property, RunningNode, StartContext, Step, Transform};
use crate::ClockStep;
use crate::graph::Out;
use crate::message::PointView;
use crate::plan::{Lookback, Ordering};
use crate::snapshot::Resumption;

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |args| {
        let field = args.str(0);
        let name = args.str(0);
        let unit = Duration::from_secs(1);
        Ok(Box::new(Derivative { field, name, unit, non_negative: false, is_deadman: false }))
    },
    ..NodeKind::new(Signature::method("derivative", &[ArgType::String]), "DerivativeNode")
};

const PROPERTIES: &[Property<Derivative>] = &[
    Property::Text("as", |node| &mut node.name),
    Property::Duration("unit", |node| &mut node.unit),
    Property::Flag("nonNegative", |node| &mut node.non_negative),
];

#[derive(Clone)]
pub(super) struct Derivative {
    pub(super) field: Str,
    /// Name of the result. By default, it replaces the field.
    pub(super) name: Str,
    pub(super) unit: Duration,
    pub(super) non_negative: bool,
    /// The node computes the rate for a `deadman`, which must not blame a source for this member's
    /// downtime.
    pub(super) is_deadman: bool,
}

impl NodeDefinition for Derivative {
    fn ordering(&self) -> Ordering {
        Ordering::Follows
    }

    fn needed_names(&self) -> Vec<Str> {
        vec![self.field.clone()]
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(self.clone().into_node())
    }

    fn lookback(&self) -> Lookback {
        Lookback::Points(1)
    }
}

/// Value and time of the previous point.
type Previous = Option<(f64, Time)>;

impl Derivative {
    fn step(
        &self,
        previous: &mut Previous,
        point: PointView<'_>,
        out: &mut Out<'_>,
    ) -> Result<Step, String> {
        let field = &self.field;
        let PointView { fields, time, .. } = point;
        let value =
            fields.get(field).ok_or_else(|| format!("field {field} is missing from point"))?;
        let number =
            value.as_float().ok_or_else(|| format!("field {field} is a {}", value.kind()))?;
        if !number.is_finite() {
            out.count_unusable_number();
            return Ok(Step::Drop);
        }
        let Some((before, then)) = previous.replace((number, time)) else { return Ok(Step::Drop) };
        let difference = number - before;
        let elapsed = time.since(then).0 as f64;
        if elapsed == 0.0 {
            return Err(format!(
                "two points in a group have the same timestamp, {time}. If they belong to \
                 different series, add the tag that distinguishes them to groupBy"
            ));
        }
        if self.non_negative && difference < 0.0 {
            return Ok(Step::Drop);
        }
        let rate = Value::Float(difference / (elapsed / self.unit.0 as f64));
        Ok(Step::Replace(point.with_fields(fields.with(self.name.clone(), rate))))
    }
}

impl Transform for Derivative {
    type State = Previous;

    fn keeps_state(&self, resumption: &Resumption<'_>) -> bool {
        !(self.is_deadman && resumption.distorts(self.unit))
    }

    fn clock_stepped(&self, previous: &mut Previous, step: ClockStep) {
        if self.is_deadman
            && let Some((_, time)) = previous.as_mut()
        {
            *time = time.plus(step.by);
        }
    }

    fn skips_late_points(&self) -> bool {
        true
    }

    fn rewind(previous: &mut Previous, by: Duration) {
        if let Some((_, time)) = previous {
            *time = time.minus(by);
        }
    }

    fn apply(&mut self, previous: &mut Previous, point: PointView<'_>, out: &mut Out<'_>) -> Step {
        let step = self.step(previous, point, out);
        if step.is_err() && out.is_other_part(point, std::slice::from_ref(&self.field)) {
            return Step::Drop;
        }
        out.ok(step.map_err(|e| format!("cannot perform derivative: {e}"))).unwrap_or(Step::Drop)
    }
}
