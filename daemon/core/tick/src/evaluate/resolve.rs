//! Makes lambdas independent of the scope by replacing identifiers with their values.

use std::sync::Arc;

use super::Evaluator;
use crate::Diagnostic;
use crate::ast::{Call, Expr, ExprKind, Lambda, MAX_DEPTH, Pos};
use crate::lambda::check_call;
use crate::limit::Budget;
use crate::value::Value;

impl Evaluator<'_> {
    pub(super) fn resolve_lambda(&self, expr: &Expr) -> Result<Lambda, Diagnostic> {
        let resolved = self.resolve(expr).map_err(|error| self.with_quoting_hint(error, expr))?;
        Budget::for_lambda().spend_expression(&resolved, expr.pos)?;
        Ok(Lambda { expr: Arc::new(resolved) })
    }

    /// Adds a hint to the error for an unknown name, which in a lambda is usually a field without
    /// its quotes.
    fn with_quoting_hint(&self, error: Diagnostic, lambda: &Expr) -> Diagnostic {
        let pos = Pos { line: error.line, column: error.column };
        let unknown = lambda.walk().find_map(|expr| match &expr.kind {
            ExprKind::Identifier(name) if expr.pos == pos => Some(&**name),
            _ => None,
        });
        match unknown.filter(|name| !self.scope.contains_key(*name)) {
            None | Some("true" | "false") => error,
            Some(name) => error.with_hint(format!("a field or tag needs double quotes: {name:?}")),
        }
    }

    /// Returns a copy of the tree without identifiers and comments.
    pub(super) fn resolve(&self, expr: &Expr) -> Result<Expr, Diagnostic> {
        let kind = match &expr.kind {
            ExprKind::Identifier(name) => literal(self.lookup(name, expr.pos)?, expr.pos)?,
            ExprKind::Unary { op, operand } => {
                ExprKind::Unary { op: *op, operand: Box::new(self.resolve(operand)?) }
            }
            ExprKind::Binary { op, left, right, multi_line } => ExprKind::Binary {
                op: *op,
                left: Box::new(self.resolve(left)?),
                right: Box::new(self.resolve(right)?),
                multi_line: *multi_line,
            },
            ExprKind::Call(call) => {
                let args: Result<_, _> = call.args.iter().map(|arg| self.resolve(arg)).collect();
                let name = call.name.clone();
                let resolved = args.map(|args| Call { name, args, multi_line: call.multi_line });
                // An error in the call comes before one in its arguments.
                let checked = check_call(resolved.as_ref().unwrap_or(call));
                checked.map_err(|text| Diagnostic::at(expr.pos, text))?;
                ExprKind::Call(resolved?)
            }
            other => other.clone(),
        };
        let resolved = Expr { parens: expr.parens, ..Expr::new(expr.pos, kind) };
        if resolved.depth > MAX_DEPTH {
            let text = format!("lambda is nested too deeply; the limit is {MAX_DEPTH}");
            return Err(Diagnostic::at(expr.pos, text));
        }
        Ok(resolved)
    }
}

/// Converts a value to a literal.
fn literal(value: &Value, pos: Pos) -> Result<ExprKind, Diagnostic> {
    Ok(match value {
        Value::Bool(value) => ExprKind::Bool(*value),
        Value::Int(value) => ExprKind::Int { value: *value, octal: false },
        Value::Float(value) => ExprKind::Float(*value),
        Value::String(value) => ExprKind::String { value: value.clone(), raw: false },
        Value::Duration(value) => {
            ExprKind::Duration { value: *value, literal: value.to_string().into() }
        }
        Value::Regex(pattern) => ExprKind::Regex(pattern.clone()),
        Value::Star => ExprKind::Star,
        Value::Lambda(lambda) => ExprKind::Lambda(lambda.expr.clone()),
        // This includes lists: lambdas cannot use them, and each use would copy the list.
        _ => {
            let text = format!("a {} cannot be part of a lambda expression", value.type_name());
            return Err(Diagnostic::new(pos, text));
        }
    })
}
