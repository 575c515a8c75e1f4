//! Finds lambdas that calculate with times, as in `now() - "time"`. That suits a batch task, but in
//! a stream it can't do what it seems to. Kapacitor 1.8 accepts it, so a stored script may have one.

use std::collections::BTreeMap;

use crate::ast::{Expr, ExprKind, Program};
use crate::{Diagnostic, Lambda, TaskType, Value, Var};

const ADVICE: &str = "only a batch task can compare or subtract times, because a stream evaluates \
    points as they arrive, and never sees one grow old: see the overdue backup recipe in \
    docs/recipes.md";

impl Lambda {
    /// True if one of its operators takes a time.
    pub fn calculates_with_times(&self) -> bool {
        self.expr.walk().any(has_time)
    }
}

impl Program {
    /// Checks a script that is being added or changed, and the lambdas among its `vars`.
    ///
    /// # Errors
    /// The first operator in a stream task that takes a time. It has no position if it's in a var.
    pub fn check_time_operands(&self, vars: &BTreeMap<String, Var>) -> Result<(), Diagnostic> {
        if self.task_type() == Some(TaskType::Batch) {
            return Ok(());
        }
        if let Some(expr) = self.expressions().flat_map(Expr::walk).find(|expr| has_time(expr)) {
            return Err(Diagnostic::at(expr.pos, ADVICE));
        }
        for (name, var) in vars {
            if let Some(Value::Lambda(lambda)) = &var.value
                && lambda.calculates_with_times()
            {
                let message = format!("invalid var {name}: {ADVICE}");
                return Err(Diagnostic { message, line: 0, column: 0, syntax_error: None });
            }
        }
        Ok(())
    }
}

/// True for an operator with `now()` or `"time"`.
fn has_time(expr: &Expr) -> bool {
    let ExprKind::Binary { left, right, .. } = &expr.kind else { return false };
    is_time(left) || is_time(right)
}

fn is_time(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Call(call) if &*call.name == "if" => call.args.iter().any(is_time),
        ExprKind::Call(call) => &*call.name == "now",
        ExprKind::Reference(name) => &**name == "time",
        ExprKind::Lambda(inner) => is_time(inner),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{VarType, parse, parse_lambda};

    #[test]
    fn an_operator_with_a_time_is_refused_in_a_stream() {
        for (source, condition, expected) in [
            ("stream|from()", r#"now() - "time" > 26h"#, "overdue backup recipe"),
            ("batch|query('q')", r#""time" + 1h < now()"#, "fine"),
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
