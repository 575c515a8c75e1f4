//! Finds the conditions that a count or a sum meets only because its window isn't full yet.

use model::{Fields, Str, Tags, Time, Value};
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::{Compiled, Env, Expected, FunctionState, PointScope};
use tick::limit::Work;

use super::{Plan, PlannedNode};
use crate::node::alert::Alert;

/// The nodes that may lie between a window, its total and its alert.
const PASSING: [&str; 5] = ["eval", "where", "default", "log", "http_out"];

impl Plan {
    /// For INFO, WARNING and CRITICAL: true if this alert node judges the count or sum of a window,
    /// and zero meets its condition.
    pub(crate) fn levels_at_zero(&self, name: &str) -> [bool; 3] {
        let found = self.node_named(name).and_then(|alert| self.low_total(alert));
        found.map_or([false; 3], |(_, levels)| levels)
    }

    /// True if an alert has [such a level](Self::levels_at_zero) for the window with this name.
    pub(crate) fn judges_low_totals(&self, name: &str) -> bool {
        let mut found = self.nodes.iter().filter_map(|node| self.low_total(node));
        found.any(|(window, levels)| *window.name == *name && levels.contains(&true))
    }

    /// The window whose total an alert node judges, and the levels that zero would give.
    fn low_total(&self, node: &PlannedNode) -> Option<(&PlannedNode, [bool; 3])> {
        let alert = node.get::<Alert>()?;
        let mut before = self.chain_before(node).filter(|node| !PASSING.contains(&node.kind.label));
        before.next().filter(|total| matches!(total.kind.label, "count" | "sum"))?;
        let window = before.next().filter(|window| window.kind.label == "window")?;
        let levels = alert.conditions.each_ref().map(|condition| {
            condition.as_ref().is_some_and(|lambda| holds_at_zero(&lambda.expr) == Some(true))
        });
        Some((window, levels))
    }
}

/// Evaluates a condition with zero for each name. Returns `None` if that says nothing, as for a
/// comparison of tags.
fn holds_at_zero(condition: &Expr) -> Option<bool> {
    let both = |left: &Expr, right: &Expr| [left, right].map(holds_at_zero).into_iter().flatten();
    match &condition.kind {
        ExprKind::Lambda(inner) => holds_at_zero(inner),
        ExprKind::Binary { op: BinaryOp::And, left, right, .. } => both(left, right).min(),
        ExprKind::Binary { op: BinaryOp::Or, left, right, .. } => both(left, right).max(),
        _ => {
            let lambda = tick::Lambda { expr: condition.clone().into() };
            let code = Compiled::new(&lambda, Expected::Bool).ok()?;
            let names = code.references();
            if names.iter().all(|name| &**name == "time") {
                return None;
            }
            let zone = jiff::tz::TimeZone::UTC;
            let env = Env { now: Time(0), zone: &zone, seed: 0, work: &Work::default() };
            // Arithmetic needs operands of one type, which only the data would tell.
            [Value::Int(0), Value::Float(0.0)].into_iter().find_map(|zero| {
                let field = |name: &Str| (name.clone(), zero.clone());
                let fields: &Fields = &names.iter().map(field).collect();
                let scope = PointScope { fields, tags: &Tags::empty(), time: Time(0) };
                code.test(&mut FunctionState::default(), &scope, &env).ok()
            })
        }
    }
}
