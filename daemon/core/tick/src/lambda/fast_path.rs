//! The fast path for conditions: compares fields, tags and literals without copying them.
//!
//! Everything else, including NaN and all errors, goes through [`Evaluation::eval`].

use std::cmp::Ordering;

use model::Value;

use super::compile::Node;
use super::evaluate::Evaluation;
use super::{EvalError, Found, LKind, LValue, Scope, type_check};
use crate::ast::BinaryOp;

/// Strings of at least this many bytes take the slow path, which counts the work.
const LONG: usize = 1 << 10;

/// A borrowed value.
#[derive(Clone, Copy)]
enum Operand<'a> {
    Float(f64),
    Int(i64),
    Str(&'a str),
}

impl<S: Scope> Evaluation<'_, S> {
    /// Evaluates a node that is a boolean for every point.
    pub(super) fn truth(&mut self, node: &Node) -> Result<bool, EvalError> {
        match node {
            Node::Binary { op, left, right, .. }
                if let Some(b) = operand(right, self.scope)
                    && let Some(a) = operand(left, self.scope)
                    && let Some(holds) = compare(*op, a, b) =>
            {
                Ok(holds)
            }
            Node::Logic { op, checked: true, left, right, .. }
                if left.kind() == Some(LKind::Bool) =>
            {
                let first = match self.truth(left) {
                    Err(EvalError::Unknown) => return self.after_unknown(*op, right),
                    first => first?,
                };
                if first == (*op == BinaryOp::And) {
                    return self.truth(right);
                }
                type_check::skipped(*op, [left, right], true, self.scope)?;
                Ok(first)
            }
            Node::Not(operand) if operand.kind() == Some(LKind::Bool) => Ok(!self.truth(operand)?),
            _ => match self.eval(node)? {
                LValue::Bool(value) => Ok(value),
                other => Err(super::type_guard(other.kind(), LKind::Bool)),
            },
        }
    }
}

#[inline]
fn operand<'a, S: Scope>(node: &'a Node, scope: &'a S) -> Option<Operand<'a>> {
    match node {
        Node::Literal(LValue::Float(value)) => Some(Operand::Float(*value)),
        Node::Literal(LValue::Int(value)) => Some(Operand::Int(*value)),
        Node::Literal(LValue::Str(value)) => Some(Operand::Str(value)),
        Node::Aggregate(field) => field.read(scope).map(Operand::Float),
        Node::Reference(name) => match scope.lookup(name) {
            Found::Value(Value::Float(value)) => Some(Operand::Float(*value)),
            Found::Value(Value::Int(value)) => Some(Operand::Int(*value)),
            Found::Value(Value::Str(value)) | Found::Tag(value) => Some(Operand::Str(value)),
            _ => None,
        },
        _ => None,
    }
}

#[inline]
fn compare(op: BinaryOp, a: Operand<'_>, b: Operand<'_>) -> Option<bool> {
    match (a, b) {
        (Operand::Float(a), Operand::Float(b)) => holds(op, Some(a.partial_cmp(&b)?)),
        (Operand::Int(a), Operand::Int(b)) => holds(op, Some(a.cmp(&b))),
        (Operand::Int(a), Operand::Float(b)) => holds(op, Some((a as f64).partial_cmp(&b)?)),
        (Operand::Float(a), Operand::Int(b)) => holds(op, Some(a.partial_cmp(&(b as f64))?)),
        (Operand::Str(a), Operand::Str(b)) if a.len().min(b.len()) < LONG => match op {
            BinaryOp::Equal => Some(a == b),
            BinaryOp::NotEqual => Some(a != b),
            _ => holds(op, Some(a.cmp(b))),
        },
        _ => None,
    }
}

/// Applies a comparison operator to an ordering, which is `None` for NaN. Returns `None` for other
/// operators.
#[inline]
pub(super) fn holds(op: BinaryOp, order: Option<Ordering>) -> Option<bool> {
    Some(match op {
        BinaryOp::Equal => order == Some(Ordering::Equal),
        BinaryOp::NotEqual => order != Some(Ordering::Equal),
        BinaryOp::Less => order == Some(Ordering::Less),
        BinaryOp::LessEqual => matches!(order, Some(Ordering::Less | Ordering::Equal)),
        BinaryOp::Greater => order == Some(Ordering::Greater),
        BinaryOp::GreaterEqual => matches!(order, Some(Ordering::Greater | Ordering::Equal)),
        _ => return None,
    })
}
