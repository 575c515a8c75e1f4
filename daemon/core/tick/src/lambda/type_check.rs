//! Checks the types of an expression for one point without evaluating it. Errors match Kapacitor's.

use smallvec::SmallVec;

use super::compile::Node;
use super::function::{Body, Function};
use super::{EvalError, Found, LKind, LValue, MAX_ARGS, Scope, operator};
use crate::ast::BinaryOp;

/// Checks a whole expression before it is evaluated, so that a type error leaves the state
/// unchanged.
pub(super) fn all(node: &Node, scope: &impl Scope) -> Result<(), EvalError> {
    references(node, scope)?;
    kind_of(node, scope).map(drop)
}

/// Checks the right side of a short-circuited `AND` or `OR`. `checked` if it is always a boolean.
pub(super) fn skipped(
    op: BinaryOp,
    sides: [&Node; 2],
    checked: bool,
    scope: &impl Scope,
) -> Result<(), EvalError> {
    references(sides[1], scope)?;
    match if checked { LKind::Bool } else { kind_of(sides[1], scope)? } {
        LKind::Bool => Ok(()),
        other => Err(invalid_operands(op, sides, [LKind::Bool, other])),
    }
}

/// Returns the result type of a binary operator.
pub(super) fn binary(
    op: BinaryOp,
    sides: [&Node; 2],
    scope: &impl Scope,
) -> Result<LKind, EvalError> {
    let left = kind_of(sides[0], scope)?;
    let right = kind_of(sides[1], scope)?;
    operator::result(op, left, right).ok_or_else(|| invalid_operands(op, sides, [left, right]))
}

/// Returns the value of a reference, unless the name is ambiguous.
pub(super) fn reference(name: &str, scope: &impl Scope) -> Result<LValue, EvalError> {
    match scope.lookup(name) {
        Found::Value(value) => Ok(value.into()),
        Found::Tag(value) => Ok(LValue::Str(value.clone())),
        Found::Computed(value) => Ok(value.clone()),
        Found::Missing => Ok(LValue::Missing),
        Found::TagAndField => Err(ambiguous(name)),
    }
}

/// Rejects a name that is both a field and a tag, even in a part that is not evaluated.
fn references(node: &Node, scope: &impl Scope) -> Result<(), EvalError> {
    match node {
        Node::Reference(name) => reference(name, scope).map(drop),
        Node::Not(inner) | Node::Minus(inner) | Node::Nested { root: inner, .. } => {
            references(inner, scope)
        }
        Node::Logic { left, right, .. } | Node::Binary { left, right, .. } => {
            references(left, scope)?;
            references(right, scope)
        }
        Node::Call { args, .. } => args.iter().try_for_each(|arg| references(arg, scope)),
        Node::Literal(_) | Node::Aggregate(_) | Node::Time | Node::Extra { .. } => Ok(()),
    }
}

/// Returns the result type of a node. Does not descend into nodes whose type is static.
pub(super) fn kind_of(node: &Node, scope: &impl Scope) -> Result<LKind, EvalError> {
    if let Some(kind) = node.kind() {
        return Ok(kind);
    }
    match node {
        Node::Reference(name) => Ok(reference(name, scope)?.kind()),
        Node::Time => Ok(if scope.time().is_some() { LKind::Time } else { LKind::Missing }),
        Node::Minus(inner) | Node::Nested { root: inner, .. } => kind_of(inner, scope),
        Node::Binary { op, left, right, .. } => binary(*op, [left, right], scope),
        Node::Call { function, args, source } => {
            let mut kinds = SmallVec::<LKind, MAX_ARGS>::new();
            let is_choice = matches!(function.body, Body::Choice);
            for (i, arg) in args.iter().enumerate() {
                kinds.push(match kind_of(arg, scope) {
                    Ok(kind) => kind,
                    Err(_) if is_choice && i > 0 => LKind::Missing,
                    Err(error) => return Err(in_argument(i, error)),
                });
            }
            // The argument that `if` does not select may be missing.
            if is_choice
                && let [_, missing @ LKind::Missing, other] | [_, other, missing @ LKind::Missing] =
                    &mut kinds[..]
            {
                *missing = *other;
            }
            function
                .result(&kinds)
                .ok_or_else(|| invalid_call(function, args, &kinds, source, scope))
        }
        Node::Aggregate(_) => Ok(LKind::Float),
        Node::Literal(_) | Node::Not(_) | Node::Logic { .. } | Node::Extra { .. } => {
            Ok(LKind::Bool)
        }
    }
}

#[cold]
fn ambiguous(name: &str) -> EvalError {
    format!("cannot have field and tags with same name \"{name}\"").into()
}

#[cold]
pub(super) fn in_argument(index: usize, error: EvalError) -> EvalError {
    let text = format!("Failed to handle {} argument: {error}", index + 1);
    match error {
        EvalError::Missing(mut missing) => {
            missing.text = text;
            EvalError::Missing(missing)
        }
        EvalError::Failed(_) | EvalError::FirstReading => text.into(),
        EvalError::Unknown => error,
    }
}

#[cold]
pub(super) fn invalid_operands(op: BinaryOp, sides: [&Node; 2], kinds: [LKind; 2]) -> EvalError {
    for (i, side) in ["left", "right"].into_iter().enumerate() {
        if let (LKind::Missing, Some(name)) = (kinds[i], sides[i].reference()) {
            let text = format!("{side} reference value \"{name}\" is missing value");
            return EvalError::missing(&[name], text);
        }
    }
    operator::mismatch(op, kinds[0], kinds[1]).into()
}

#[cold]
pub(super) fn invalid_operand(operator: &str, operand: &Node, kind: LKind) -> EvalError {
    match (kind, operand.reference()) {
        (LKind::Missing, Some(name)) => {
            EvalError::missing(&[name], format!("reference \"{name}\" is missing value"))
        }
        _ => format!("invalid {operator} for type {kind}").into(),
    }
}

#[cold]
pub(super) fn invalid_call(
    function: &Function,
    nodes: &[Node],
    kinds: &[LKind],
    source: &[String],
    scope: &impl Scope,
) -> EvalError {
    let args = || source.iter().zip(kinds);
    let missing = args().filter(|(_, kind)| **kind == LKind::Missing).map(|(text, _)| &**text);
    let missing = match missing.collect::<Vec<_>>()[..] {
        [] => {
            let given: Vec<_> = args().map(|(text, kind)| format!("{text}: {kind}")).collect();
            return function.cannot_call_with(&format!("args ({})", given.join(","))).into();
        }
        [one] => format!("argument {one} is"),
        ref many => format!("arguments {} are", many.join(", ")),
    };
    let name = function.name;
    let known = scope.names();
    let text =
        format!("Cannot call function {name:?} {missing} missing, values in scope are {known:?}");
    let lacking = nodes.iter().zip(kinds).filter(|(_, kind)| **kind == LKind::Missing);
    let references: Vec<&str> = lacking.filter_map(|(node, _)| node.reference()).collect();
    EvalError::missing(&references, text)
}
