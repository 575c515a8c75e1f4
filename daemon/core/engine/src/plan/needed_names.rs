//! The fields and tags that a script expects in the points of a measurement, so that a wrong name
//! is found early.

use std::collections::BTreeMap;

use model::Str;
use tick::Lambda;
use tick::ast::{Expr, ExprKind};

use super::{Plan, PlannedNode};
use crate::task_index::Filter;

/// The labels of the nodes that pass on points with the same fields and tags.
const KEEP_NAMES: [&str; 8] =
    ["from", "where", "window", "rolling", "groupby", "sample", "barrier", "log"];

impl Plan {
    /// For each `from` on the root: the names that are needed in its points, with the line of the
    /// first node that needs each. It omits those that are read after a node may have added them.
    pub fn needed_names(&self) -> Vec<(Filter, BTreeMap<Str, u32>)> {
        let names_after = |node| {
            let mut names = BTreeMap::new();
            self.add_needed_names(node, &mut names);
            names
        };
        self.sources().map(|(node, from)| (from.filter.clone(), names_after(node))).collect()
    }

    /// Visits each node at most once, because those that keep names have only one parent.
    fn add_needed_names(&self, node: &PlannedNode, names: &mut BTreeMap<Str, u32>) {
        for name in node.definition.needed_names() {
            names.entry(name).or_insert(node.pos.line);
        }
        if KEEP_NAMES.contains(&node.kind.label) {
            for child in &*node.children {
                self.add_needed_names(&self.nodes[child.node], names);
            }
        }
    }
}

/// The references of lambdas, except for `"time"` and those that they test with `isPresent`.
pub(crate) fn needed_by<'a>(lambdas: impl IntoIterator<Item = &'a Lambda>) -> Vec<Str> {
    let parts: Vec<&Expr> = lambdas.into_iter().flat_map(|lambda| lambda.expr.walk()).collect();
    let tested = parts.iter().filter_map(|expr| match &expr.kind {
        ExprKind::Call(call) if &*call.name == "isPresent" => reference(call.args.first()?),
        _ => None,
    });
    let tested: Vec<&Str> = tested.collect();
    let names = parts.into_iter().filter_map(reference);
    names.filter(|name| &***name != "time" && !tested.contains(name)).cloned().collect()
}

fn reference(expr: &Expr) -> Option<&Str> {
    if let ExprKind::Reference(name) = &expr.kind { Some(name) } else { None }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::tests::plan;

    #[test]
    fn names_are_needed_until_a_node_may_add_some() {
        for (nodes, expected) in [
            (r#".where(lambda: "a" > 1)|where(lambda: "b" > hour("time"))"#, "a b"),
            (r#"|alert().warn(lambda: "a" > 1).crit(lambda: rate("b") > 1)"#, "a b"),
            (r#"|alert().crit(lambda: isPresent("a") AND "a" > "b")"#, "b"),
            (r#"|groupBy('x')|window().period(1m)|mean('a')|where(lambda: "mean" > 1)"#, "a"),
            (r#"|eval(lambda: "a", lambda: "x" + "b").as('x', 'y')|where(lambda: "y")"#, "a b"),
            (r#"|stateCount(lambda: "a")|where(lambda: "state_count" > 1)"#, "a"),
            (r#"|derivative('a')|where(lambda: "b")"#, "a"),
            (r#"|default().field('a', 1)|where(lambda: "a" > 1)"#, ""),
            (r#"|deadman(0.0, 1m)"#, ""),
        ] {
            let plan = plan(&format!("stream|from(){nodes}"), &BTreeMap::new()).expect(nodes);
            let (_, names) = plan.needed_names().remove(0);
            assert_eq!(names.into_keys().collect::<Vec<_>>().join(" "), expected, "{nodes}");
        }
    }
}
