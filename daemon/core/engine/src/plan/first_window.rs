//! Finds the conditions that a count or a sum meets only because it lacks points.

use std::collections::BTreeSet;

use model::{Fields, Str, Tags, Time, Value};
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::{Compiled, Env, Expected, FunctionState, PointScope, input_names};
use tick::limit::Work;

use super::{Plan, PlannedNode};
use crate::node::alert::Alert;
use crate::node::join::Join;
use crate::node::rolling::Rolling;

/// The nodes that may lie between a window, its total and its alert.
const PASSING: [&str; 5] = ["eval", "where", "default", "log", "http_out"];

impl Plan {
    /// For INFO, WARNING and CRITICAL: true if this alert node judges the count or sum of a window,
    /// or a rolling one, and zero meets its condition.
    pub(crate) fn levels_at_zero(&self, name: &str, variant: &Alert) -> [bool; 3] {
        let Some(node) = self.node_named(name) else { return [false; 3] };
        let of_windows = self.low_totals(node, variant).map(|(_, levels)| levels);
        of_windows.or_else(|| self.low_rolling_totals(node, variant)).unwrap_or_default()
    }

    /// The same for the rolling aggregates in an alert's conditions, or else in an earlier node. Of
    /// those, it can't tell which field has which aggregate.
    fn low_rolling_totals(&self, node: &PlannedNode, alert: &Alert) -> Option<[bool; 3]> {
        let input = self.chain_before(node).find(|node| !PASSING.contains(&node.kind.label))?;
        let rolling = input.get::<Rolling>()?;
        if node.parents() == [input.id] {
            let is_other = |name: &str| rolling.totals().all(|total| *total.name != *name);
            return Some(levels_met_by_zero(alert, &is_other));
        }
        rolling.has_only_totals().then(|| levels_met_by_zero(alert, &|_| false))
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
        let is_other = |name: &str| others.iter().any(|prefix| name.starts_with(prefix));
        Some((windows, levels_met_by_zero(alert, &is_other)))
    }

    /// The windows whose count, sum or spread is in the output of a node. `is_totalled` is true if a later
    /// node computes that.
    fn totalled_windows(&self, node: &PlannedNode, is_totalled: bool) -> Vec<&PlannedNode> {
        let is_totalled = match node.kind.label {
            "window" if is_totalled => return vec![&self.nodes[node.id]],
            "count" | "sum" | "spread" if !is_totalled => true,
            label if label == "join" || PASSING.contains(&label) => is_totalled,
            _ => return Vec::new(),
        };
        let parents = node.parents().iter().map(|id| &self.nodes[*id]);
        parents.flat_map(|parent| self.totalled_windows(parent, is_totalled)).collect()
    }
}

/// For INFO, WARNING and CRITICAL: true if its condition [holds at zero](holds_at_zero).
pub(super) fn levels_met_by_zero(alert: &Alert, is_other: &dyn Fn(&str) -> bool) -> [bool; 3] {
    let holds = |lambda: &tick::Lambda| holds_at_zero(&lambda.expr, is_other) == Some(true);
    alert.conditions.each_ref().map(|condition| condition.as_ref().is_some_and(holds))
}

/// Evaluates a condition with zero for each name. Returns `None` if that says nothing, as for a
/// comparison of tags, or of values that are no totals, which `is_other` tells.
fn holds_at_zero(condition: &Expr, is_other: &dyn Fn(&str) -> bool) -> Option<bool> {
    let both = |left: &Expr, right: &Expr| {
        [left, right].map(|side| holds_at_zero(side, is_other)).into_iter().flatten()
    };
    match &condition.kind {
        ExprKind::Lambda(inner) => holds_at_zero(inner, is_other),
        ExprKind::Binary { op: BinaryOp::And, left, right, .. } => both(left, right).min(),
        ExprKind::Binary { op: BinaryOp::Or, left, right, .. } => both(left, right).max(),
        _ => {
            let lambda = tick::Lambda { expr: condition.clone().into() };
            let code = Compiled::new(&lambda, Expected::Bool).ok()?;
            let names: BTreeSet<Str> = input_names(condition).collect();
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
