//! Finds what is probably a mistake in a script. The original accepts these scripts, so they are
//! not rejected.

use tick::TaskType;
use tick::ast::{BinaryOp, Expr, ExprKind, Program};

use super::{JoinInput, Plan, PlannedNode};
use crate::node::alert::Alert;
use crate::node::join::Join;

impl Plan {
    /// Describes each mistake, beginning with its line. `program` is the script of the plan.
    pub fn likely_mistakes(&self, program: &Program) -> Vec<String> {
        let expressions = || program.expressions().flat_map(Expr::walk);
        let mut found: Vec<_> = expressions().filter_map(constant_comparison).collect();
        if self.task_type() == TaskType::Stream {
            found.extend(expressions().filter_map(clock_reading));
        }
        // Only `eval` can make a field that is a duration.
        if self.nodes.iter().all(|node| node.kind.label != "eval") {
            found.extend(expressions().filter_map(duration_comparison));
        }
        for node in &*self.nodes {
            let in_template = node.get().and_then(Alert::template_mistake);
            let texts = self
                .renamed_field(node)
                .into_iter()
                .chain(in_template)
                .chain(self.useless_expiry(node))
                .chain(self.waiting_join(node));
            found.extend(texts.map(|text| (node.pos.line, text)));
        }
        found.sort();
        found.into_iter().map(|(line, text)| format!("line {line}: {text}")).collect()
    }

    /// Returns advice if the node is an outer join that waits for the next point of a silent input.
    fn waiting_join(&self, node: &PlannedNode) -> Option<String> {
        let waits = node.get::<Join>()?.is_outer()
            && self.join_inputs(&node.name).contains(&JoinInput::Other)
            && self.barrier_intervals(&node.name).iter().all(Option::is_none);
        let advice = match self.task_type() {
            TaskType::Stream => {
                "add |barrier().idle(1m) to the end of each input that can go idle, with a \
                 duration longer than its usual gap between points"
            }
            TaskType::Batch => {
                "join the queries or their aggregates without usePointTimes, and put nodes such \
                 as groupBy and flatten after the join"
            }
        };
        waits.then(|| {
            format!(
                "this join only fills in for an idle input when that input's next point arrives, \
                 so results can be hours late ({advice})"
            )
        })
    }

    /// Returns advice if the node needs a field that its parent has replaced with a result.
    fn renamed_field(&self, node: &PlannedNode) -> Option<String> {
        let parent = &self.nodes[*node.parents().first()?];
        let label = parent.kind.label;
        let (old, new) = parent.definition.renames(label)?;
        (old != new && node.definition.needed_names().contains(&old))
            .then(|| format!("the result of {label} is called {new:?}, not {old:?}"))
    }
}

fn constant_comparison(expr: &Expr) -> Option<(u32, String)> {
    let ExprKind::Binary { op, left, right, .. } = &expr.kind else { return None };
    let ExprKind::String { value: name, .. } = &left.kind else { return None };
    let is_test =
        matches!(op, BinaryOp::Equal | BinaryOp::NotEqual | BinaryOp::Match | BinaryOp::NotMatch);
    let is_constant = matches!(right.kind, ExprKind::String { .. } | ExprKind::Regex(_));
    (is_test && is_constant).then(|| {
        let advice = format!("a field or tag needs double quotes: {name:?}");
        (expr.pos.line, format!("this compares two constants ({advice})"))
    })
}

fn clock_reading(expr: &Expr) -> Option<(u32, String)> {
    let ExprKind::Call(call) = &expr.kind else { return None };
    let text = "now() differs between members, so a cluster reports a disagreement (use \"time\", \
                or see the overdue backup recipe in docs/recipes.md)";
    (&*call.name == "now").then(|| (expr.pos.line, text.to_owned()))
}

fn duration_comparison(expr: &Expr) -> Option<(u32, String)> {
    use BinaryOp::{Greater, GreaterEqual, Less, LessEqual};
    let ExprKind::Binary { op: Less | LessEqual | Greater | GreaterEqual, left, right, .. } =
        &expr.kind
    else {
        return None;
    };
    let ((ExprKind::Reference(name), ExprKind::Duration { .. })
    | (ExprKind::Duration { .. }, ExprKind::Reference(name))) = (&left.kind, &right.kind)
    else {
        return None;
    };
    let advice = format!("if it holds seconds, write duration({name:?}, 1s)");
    Some((expr.pos.line, format!("{name:?} cannot be compared with a duration ({advice})")))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::tests::{plan, plan_of};

    #[test]
    fn likely_mistakes_are_found() {
        let quotes = r#"this compares two constants (a field or tag needs double quotes: "cpu")"#;
        for (nodes, expected) in [
            ("|where(lambda: 'cpu' == 'cpu-total')", Some(quotes)),
            (r#"|alert().crit(lambda: "v" > 1 AND 'cpu' =~ /total/)"#, Some(quotes)),
            (r#"|where(lambda: "cpu" == 'cpu-total' AND site == 'a')"#, None),
            (
                r#"|mean('v')|alert().crit(lambda: "v" > 1)"#,
                Some(r#"the result of mean is called "mean", not "v""#),
            ),
            (r#"|where(lambda: "expiry" < 14d)"#, Some(r#"write duration("expiry", 1s))"#)),
            (r#"|where(lambda: 1h >= "age")"#, Some(r#""age" cannot be compared with a duration"#)),
            (r#"|where(lambda: duration("expiry", 1s) < 14d)"#, None),
            (r#"|eval(lambda: "n" * 1s).as('age')|where(lambda: "age" > 1h)"#, None),
            ("|where(lambda: hour(now()) > 8)", Some("now() differs between members")),
            ("|max('v').as('top')|sum('v')", Some(r#"is called "top", not "v""#)),
            (r#"|mean('v').as('v')|alert().crit(lambda: "v" > 1)"#, None),
            ("|alert().message('{{ .Labels.host }}')", Some("field Labels")),
            ("|alert().id('{{ .Tags.k8s.pod }}')", Some(r#"write index .Tags "k8s.pod""#)),
            ("|alert().expire(1h)", Some("no effect without groupBy")),
            (".groupBy('host')|deadman(0.0, 1m).expire(1h)", None),
            (r#"|where(lambda: "v" > 1)|alert().crit(lambda: "v" > 2).expire(1h)"#, None),
            ("|alert().crit(lambda: TRUE).expire(1h)", None),
            (r#"|where(lambda: "v" > 1)|sum('v')|alert().crit(lambda: TRUE).expire(1h)"#, None),
            (
                r#"|sum('v')|where(lambda: "sum" > 1)|alert().crit(lambda: TRUE).expire(1h)"#,
                Some("move that condition into the alert"),
            ),
            ("|alert().id('{{ .Level }}')", Some("field Level")),
            ("|alert().annotation('a', '{{ .Foo }}')", Some("field Foo")),
            ("|alert().message('{{ .Tags.host }} {{ .Fields.v | humanize }}')", None),
            ("|alert().details('{{ .Message }} {{ .Time.Local }}')", None),
        ] {
            let script = format!("var site = 'a'\nstream|from(){nodes}");
            let program = tick::parse(&script).expect(nodes);
            let found = plan(&script, &BTreeMap::new()).expect(nodes).likely_mistakes(&program);
            let is_expected = |note: &String| {
                note.starts_with("line 2: ") && note.contains(expected.unwrap_or("?"))
            };
            assert_eq!(found.len(), expected.iter().count(), "{nodes}: {found:?}");
            assert!(found.iter().all(is_expected), "{nodes}: {found:?}");
        }
    }

    #[test]
    fn an_outer_join_that_waits_for_the_next_point_is_reported() {
        let stream = "stream|from()";
        let batch = "batch|query('SELECT v FROM d.r.m').period(1m).every(1m)";
        let barrier = Some("|barrier().idle(1m)");
        let reorder = Some("after the join");
        for (source, nodes, fill, expected) in [
            (stream, "", "0.0", None),
            (stream, "|window().period(1m).every(1m)|sum('v')", "0.0", None),
            (stream, "|flatten()", "0.0", barrier),
            (stream, "|sum('v')", "'null'", barrier),
            (stream, "|sum('v')", "'none'", None),
            (stream, "|sum('v')|barrier().idle(1m)", "0.0", None),
            (batch, "", "0.0", None),
            (batch, "|shift(1m)|sum('v')", "0.0", None),
            (batch, "|groupBy('host')", "0.0", reorder),
            (batch, "|max('v').usePointTimes()", "0.0", reorder),
        ] {
            let script = format!("{source}{nodes}|join({source}{nodes}).as('a', 'b').fill({fill})");
            let program = tick::parse(&script).expect(&script);
            let task_type = program.task_type().expect(&script);
            let plan = plan_of(task_type, &script, &BTreeMap::new()).expect(&script);
            let found = plan.likely_mistakes(&program);
            assert_eq!(found.len(), expected.iter().count(), "{script}: {found:?}");
            assert!(found.concat().contains(expected.unwrap_or("")), "{script}: {found:?}");
        }
    }
}
