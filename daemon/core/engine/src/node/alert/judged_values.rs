//! The last values that the conditions judged, kept for each alert while it is not OK.

use std::collections::VecDeque;

use alert::Level;
use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};
use tick::Lambda;
use tick::ast::{BinaryOp, Expr, ExprKind, UnaryOp};
use tick::lambda::input_name;

use super::Alert;
use crate::message::PointView;
use crate::snapshot::codec::codec;

/// Values kept per field.
const MAX_VALUES: usize = 60;

/// Fields kept per alert.
const MAX_FIELDS: usize = 3;

/// The conditions of an alert node, and the values that they judged for one alert.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct JudgedValues {
    /// The text of each condition, highest level first.
    pub conditions: Vec<(Level, String)>,
    pub fields: Vec<JudgedField>,
    /// For a `deadman`, whose only field is the number of points in this interval.
    pub deadman_interval: Option<Duration>,
}

/// A numeric field that a condition refers to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JudgedField {
    pub name: Str,
    /// Finite, oldest first, and never empty. A batch contributes the value of its worst point.
    pub values: Vec<(Time, f64)>,
    /// The numbers that conditions compare the field with.
    pub thresholds: Vec<(Level, f64)>,
}

/// The recent values of one alert. Empty while it is OK.
#[derive(Clone, Debug, Default)]
pub(super) struct ValueLog {
    id: Option<Str>,
    fields: Vec<(Str, VecDeque<(Time, f64)>)>,
}

codec!(ValueLog { id, fields });

impl ValueLog {
    /// Records an evaluation. `names` are the references of the conditions. `id` renders the
    /// alert's id. At a recovery, it returns the log, which ends with this point.
    pub(super) fn record<'a>(
        &mut self,
        level: Level,
        point: PointView<'_>,
        names: impl Iterator<Item = &'a Str>,
        id: impl FnOnce() -> Str,
    ) -> Option<Self> {
        if level == Level::Ok && self.id.is_none() {
            return None;
        }
        if self.id.is_none() {
            self.id = Some(id());
        }
        for name in names {
            if self.fields.len() < MAX_FIELDS
                && self.fields.iter().all(|(known, _)| known != name)
                && number_in(point, name).is_some()
            {
                self.fields.reserve_exact(1);
                self.fields.push((name.clone(), VecDeque::new()));
            }
        }
        for (name, values) in &mut self.fields {
            let Some(value) = number_in(point, name) else { continue };
            if values.len() >= MAX_VALUES {
                values.pop_front();
            }
            values.push_back((point.time, value));
        }
        (level == Level::Ok).then(|| std::mem::take(self))
    }

    /// The id of the alert, while it is firing.
    pub(super) fn id(&self) -> Option<&Str> {
        self.id.as_ref()
    }

    pub(super) fn is_of(&self, id: &str) -> bool {
        self.id.as_deref() == Some(id)
    }

    pub(super) fn explain(&self, alert: &Alert) -> JudgedValues {
        let conditions = alert.conditions.iter().zip(&Level::ALL[1..]).rev();
        let conditions = conditions.filter_map(|(lambda, level)| Some((*level, lambda.as_ref()?)));
        let field = |(name, values): &(Str, VecDeque<(Time, f64)>)| {
            let level_thresholds = |(level, lambda): (Level, &Lambda)| {
                thresholds(&lambda.expr, name).into_iter().map(move |number| (level, number))
            };
            let thresholds = conditions.clone().flat_map(level_thresholds).collect();
            JudgedField { name: name.clone(), values: values.clone().into(), thresholds }
        };
        JudgedValues {
            fields: self.fields.iter().map(field).collect(),
            conditions: conditions.map(|(level, lambda)| (level, describe(lambda))).collect(),
            deadman_interval: alert.deadman_interval(),
        }
    }
}

/// The text of a condition, without the traces of its vars: `lambda:` and `AND TRUE`.
pub(crate) fn describe(condition: &Lambda) -> String {
    let mut expr = Expr::clone(&condition.expr);
    simplify(&mut expr);
    expr.parens = false;
    Lambda { expr: expr.into() }.to_string()
}

fn simplify(expr: &mut Expr) {
    let is_true = |operand: &Expr| matches!(operand.kind, ExprKind::Bool(true));
    match &mut expr.kind {
        ExprKind::Lambda(inner) => {
            *expr = Expr::clone(inner);
            simplify(expr);
            expr.parens = matches!(expr.kind, ExprKind::Binary { .. });
        }
        ExprKind::Binary { op, left, right, .. } => {
            simplify(left);
            simplify(right);
            if *op == BinaryOp::And && (is_true(left) || is_true(right)) {
                let other = Expr::clone(if is_true(left) { right } else { left });
                *expr = Expr { parens: expr.parens || other.parens, ..other };
            }
        }
        ExprKind::Unary { operand, .. } => simplify(operand),
        ExprKind::Call(call) => call.args.iter_mut().for_each(simplify),
        _ => {}
    }
}

fn number_in(point: PointView<'_>, field: &str) -> Option<f64> {
    point.fields.get(field)?.as_float().filter(|value| value.is_finite())
}

/// The numbers in comparisons such as `"field" > 90`, also within `AND` and `OR`.
pub(crate) fn thresholds(condition: &Expr, field: &str) -> Vec<f64> {
    use BinaryOp::{And, Greater, GreaterEqual, Less, LessEqual, Or};
    let is_field = |operand: &Expr| input_name(operand).is_some_and(|name| *name == *field);
    let mut open = vec![condition];
    let mut found = Vec::new();
    while let Some(expr) = open.pop() {
        match &expr.kind {
            ExprKind::Lambda(inner) => open.push(inner),
            ExprKind::Binary { op: And | Or, left, right, .. } => open.extend([&**right, &**left]),
            ExprKind::Binary {
                op: Less | LessEqual | Greater | GreaterEqual, left, right, ..
            } => {
                if is_field(left) {
                    found.extend(constant(right));
                }
                if is_field(right) {
                    found.extend(constant(left));
                }
            }
            _ => {}
        }
    }
    found
}

fn constant(expr: &Expr) -> Option<f64> {
    match &expr.kind {
        ExprKind::Int { value, .. } => Some(*value as f64),
        ExprKind::Float(value) => Some(*value).filter(|value| value.is_finite()),
        ExprKind::Unary { op: UnaryOp::Minus, operand } => constant(operand).map(|value| -value),
        ExprKind::Binary { op: BinaryOp::Times, left, right, .. } => {
            Some(constant(left)? * constant(right)?).filter(|value| value.is_finite())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thresholds_are_the_numbers_that_a_field_is_compared_with() {
        for (condition, expect) in [
            (r#""v" > 90"#, vec![90.0]),
            (r#"-1.5 >= "v" OR ("v" > 7 AND "other" > 8)"#, vec![-1.5, 7.0]),
            (r#""v" < 2 * 60"#, vec![120.0]),
            (r#""v" * 2 > 90"#, vec![]),
            (r#""v" > "other""#, vec![]),
            (r#""v" != 0"#, vec![]),
        ] {
            let lambda = tick::parse_lambda(condition).expect("a lambda");
            assert_eq!(thresholds(&lambda.expr, "v"), expect, "{condition}");
        }
    }
}
