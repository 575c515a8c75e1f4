//! Finds lambdas that calculate with times, as in `now() - "time"`. No operator takes a time, so
//! such a lambda fails on every point. Kapacitor 1.8 accepts it, so a stored script may have one.

use std::collections::BTreeMap;

use crate::ast::{Expr, ExprKind, Program};
use crate::{Diagnostic, TaskType, Value, Var};

const ADVICE: &str = "times can't be compared or subtracted: convert them with unixNano()";

const ADVICE_FOR_STREAMS: &str = "times can't be compared or subtracted, and a stream only \
    evaluates points as they arrive, so it never sees one grow old: see the overdue backup recipe \
    in docs/recipes.md";

impl Program {
    /// Checks a script that is being added or changed, and the lambdas among its `vars`.
    ///
    /// # Errors
    /// The first operator that calculates with a time. It has no position if it's in a var.
    pub fn check_time_operands(&self, vars: &BTreeMap<String, Var>) -> Result<(), Diagnostic> {
        let is_stream = self.task_type() == Some(TaskType::Stream);
        let advice = if is_stream { ADVICE_FOR_STREAMS } else { ADVICE };
        if let Some(expr) = self.expressions().flat_map(Expr::walk).find(|expr| has_time(expr)) {
            return Err(Diagnostic::at(expr.pos, advice));
        }
        for (name, var) in vars {
            if let Some(Value::Lambda(lambda)) = &var.value
                && lambda.expr.walk().any(has_time)
            {
                let message = format!("invalid var {name}: {advice}");
                return Err(Diagnostic { message, line: 0, column: 0, syntax_error: None });
            }
        }
        Ok(())
    }
}

/// True for an operator with `now()`, or with `"time"` and a duration.
fn has_time(expr: &Expr) -> bool {
    let ExprKind::Binary { left, right, .. } = &expr.kind else { return false };
    [(left, right), (right, left)].into_iter().any(|(one, other)| match &one.kind {
        ExprKind::Call(call) => &*call.name == "now",
        ExprKind::Reference(name) => {
            &**name == "time" && matches!(other.kind, ExprKind::Duration { .. })
        }
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{VarType, parse, parse_lambda};

    #[test]
    fn an_operator_with_a_time_is_refused_with_advice() {
        for (source, condition, expected) in [
            ("stream|from()", r#"now() - "time" > 26h"#, "overdue backup recipe"),
            ("batch|query('q')", r#""time" + 1h < now()"#, "unixNano()"),
            ("stream|from()", r#"unixNano(now()) - unixNano("time") > 1"#, "fine"),
            ("stream|from()", r#"hour("time") > 8"#, "fine"),
        ] {
            let program = parse(&format!("{source}|where(lambda: {condition})")).expect(condition);
            let result = program.check_time_operands(&BTreeMap::new());
            let said = result.map_or_else(|error| error.message, |()| "fine".to_owned());
            assert!(said.contains(expected), "{condition}: {said}");
        }
    }

    #[test]
    fn a_lambda_in_a_var_is_checked_too() {
        let program = parse("var old lambda\nstream|from()|where(old)").expect("valid");
        let value = Some(Value::Lambda(parse_lambda(r#"now() - "time" > 1h"#).expect("valid")));
        let var = Var { kind: VarType::Lambda, value, description: String::new() };
        assert!(program.check_time_operands(&[("old".to_owned(), var)].into()).is_err());
    }
}
