//! Finds the conditions that a count or a sum meets only because its window isn't full yet.

use model::{Fields, Str, Tags, Time, Value};
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::{Compiled, Env, Expected, FunctionState, PointScope};
use tick::limit::Work;

use super::{Plan, PlannedNode};
use crate::node::alert::Alert;
use crate::node::join::Join;

/// The nodes that may lie between a window, its total and its alert.
const PASSING: [&str; 5] = ["eval", "where", "default", "log", "http_out"];

impl Plan {
    /// For INFO, WARNING and CRITICAL: true if this alert node judges the count or sum of a window,
    /// and zero meets its condition.
    pub(crate) fn levels_at_zero(&self, name: &str, variant: &Alert) -> [bool; 3] {
        self.node_named(name).and_then(|node| self.low_totals(node, variant)).unwrap_or_default().1
    }

    /// True if an alert has [such a level](Self::levels_at_zero) for the window with this name.
    pub(crate) fn judges_low_totals(&self, name: &str) -> bool {
        let mut found = self.nodes.iter().flat_map(|node| {
            let variants = node.get::<Alert>().into_iter().flat_map(Alert::with_variants);
            variants.filter_map(|alert| self.low_totals(node, alert))
        });
        found.any(|(windows, levels)| {
            levels.contains(&true) && windows.iter().any(|window| *window.name == *name)
        })
    }

    /// The windows whose totals an alert node judges, and the levels that zero would give.
    pub(super) fn low_totals(
        &self,
        node: &PlannedNode,
        alert: &Alert,
    ) -> Option<(Vec<&PlannedNode>, [bool; 3])> {
        let input = self.chain_before(node).find(|node| !PASSING.contains(&node.kind.label))?;
        let windows = self.totalled_windows(input, false);
        if windows.is_empty() {
            return None;
        }

        // A join may also have inputs that are no totals.
        let mut others = Vec::new();
        if let Some(join) = input.get::<Join>() {
            for (index, id) in input.parents().iter().enumerate() {
                if self.totalled_windows(&self.nodes[*id], false).is_empty() {
                    others.extend(join.prefix(index));
                }
            }
        }
        Some((windows, levels_met_by_zero(alert, &others)))
    }

    /// The windows whose count or sum is in the output of a node. `is_totalled` is true if a later
    /// node computes that.
    fn totalled_windows(&self, node: &PlannedNode, is_totalled: bool) -> Vec<&PlannedNode> {
        let is_totalled = match node.kind.label {
            "window" if is_totalled => return vec![&self.nodes[node.id]],
            "count" | "sum" if !is_totalled => true,
            label if label == "join" || PASSING.contains(&label) => is_totalled,
            _ => return Vec::new(),
        };
        let parents = node.parents().iter().map(|id| &self.nodes[*id]);
        parents.flat_map(|parent| self.totalled_windows(parent, is_totalled)).collect()
    }
}

/// For INFO, WARNING and CRITICAL: true if its condition [holds at zero](holds_at_zero).
pub(super) fn levels_met_by_zero(alert: &Alert, others: &[String]) -> [bool; 3] {
    let holds = |lambda: &tick::Lambda| holds_at_zero(&lambda.expr, others) == Some(true);
    alert.conditions.each_ref().map(|condition| condition.as_ref().is_some_and(holds))
}

/// Evaluates a condition with zero for each name. Returns `None` if that says nothing, as for a
/// comparison of tags, or of fields that begin with one of the `others`.
fn holds_at_zero(condition: &Expr, others: &[String]) -> Option<bool> {
    let both = |left: &Expr, right: &Expr| {
        [left, right].map(|side| holds_at_zero(side, others)).into_iter().flatten()
    };
    match &condition.kind {
        ExprKind::Lambda(inner) => holds_at_zero(inner, others),
        ExprKind::Binary { op: BinaryOp::And, left, right, .. } => both(left, right).min(),
        ExprKind::Binary { op: BinaryOp::Or, left, right, .. } => both(left, right).max(),
        _ => {
            let lambda = tick::Lambda { expr: condition.clone().into() };
            let code = Compiled::new(&lambda, Expected::Bool).ok()?;
            let names = code.references();
            let is_other = |name: &str| others.iter().any(|prefix| name.starts_with(prefix));
            if names.iter().all(|name| &**name == "time" || is_other(name)) {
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
