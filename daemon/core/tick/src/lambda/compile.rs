//! Compiles a syntax tree into the tree that is evaluated, and checks the types that are static.

use std::sync::Mutex;

use model::Str;

use super::aggregate::ResultField;
use super::function::{self, Body, Function};
use super::{Aggregate, Extra, FunctionState, LKind, LValue, operator};
use crate::ast::{BinaryOp, Call, Expr, ExprKind, UnaryOp};
use crate::format::excerpt;

/// A compiled expression. `stateful` is true if either side has state; the types of both sides are
/// then checked before either is evaluated.
#[derive(Debug)]
pub(super) enum Node {
    /// A literal, or a constant of [`Extra`].
    Literal(LValue),
    /// Any reference except `"time"`.
    Reference(Str),
    /// `"time"`
    Time,
    /// A rolling aggregate.
    Aggregate(Box<ResultField>),
    /// `!operand`
    Not(Box<Node>),
    /// `-operand`
    Minus(Box<Node>),
    /// `AND` or `OR`; `checked` if the right side is a boolean for every point.
    Logic { op: BinaryOp, checked: bool, stateful: bool, left: Box<Node>, right: Box<Node> },
    /// Any other binary operator.
    Binary { op: BinaryOp, stateful: bool, left: Box<Node>, right: Box<Node> },
    /// `source` has the text of each argument, for errors.
    Call { function: &'static Function, args: Box<[Node]>, source: Box<[String]> },
    /// A function of [`Extra`].
    Extra { name: &'static str, kind: LKind },
    /// An inlined lambda var with stateful calls. All groups share its state.
    Nested { root: Box<Node>, state: Mutex<FunctionState> },
}

impl Node {
    pub(super) fn is_stateful(&self) -> bool {
        match self {
            Self::Not(operand) | Self::Minus(operand) => operand.is_stateful(),
            Self::Logic { stateful, .. } | Self::Binary { stateful, .. } => *stateful,
            Self::Call { function, args, .. } => {
                matches!(function.body, Body::Stateful(_)) || args.iter().any(Self::is_stateful)
            }
            Self::Nested { .. } => true,
            Self::Literal(_)
            | Self::Reference(_)
            | Self::Aggregate(_)
            | Self::Time
            | Self::Extra { .. } => false,
        }
    }

    /// The name, if the node is a reference.
    pub(super) fn reference(&self) -> Option<&str> {
        match self {
            Self::Reference(name) => Some(name),
            Self::Time => Some("time"),
            _ => None,
        }
    }

    /// The type of the result, if it is the same for every point.
    pub(super) fn kind(&self) -> Option<LKind> {
        match self {
            Self::Literal(value) => Some(value.kind()),
            Self::Not(_) | Self::Logic { .. } => Some(LKind::Bool),
            Self::Minus(inner) | Self::Nested { root: inner, .. } => inner.kind(),
            Self::Binary { op, .. } if op.is_comparison() => Some(LKind::Bool),
            Self::Binary { op, left, right, .. } => {
                operator::result(*op, left.kind()?, right.kind()?)
            }
            Self::Extra { kind, .. } => Some(*kind),
            Self::Aggregate(_) => Some(LKind::Float),
            // Like any other reference, "time" is checked for each point.
            Self::Time | Self::Reference(_) | Self::Call { .. } => None,
        }
    }
}

pub(super) fn compile(expr: &Expr, extra: Extra) -> Result<Node, String> {
    // Report unknown names first, so that their errors get no `Failed to handle` prefixes.
    for expr in expr.walk() {
        match &expr.kind {
            ExprKind::Identifier(name) => _ = constant(name, extra)?,
            ExprKind::Call(call) if extra_function(call, extra).is_none() => {
                function::resolve(call, extra.functions)?;
            }
            _ => {}
        }
    }
    node(expr, extra)
}

fn constant(name: &str, extra: Extra) -> Result<Node, String> {
    let known = extra.constants.iter().find(|(known, _)| *known == name);
    let (_, value) = known.ok_or_else(|| format!("unknown identifier \"{name}\""))?;
    Ok(Node::Literal(LValue::Int(*value)))
}

fn extra_function(call: &Call, extra: Extra) -> Option<Node> {
    let &(name, kind) = extra.functions.iter().find(|(name, _)| **name == *call.name)?;
    call.args.is_empty().then_some(Node::Extra { name, kind })
}

fn node(expr: &Expr, extra: Extra) -> Result<Node, String> {
    Ok(match &expr.kind {
        ExprKind::Int { value, .. } => Node::Literal(LValue::Int(*value)),
        ExprKind::Float(value) => Node::Literal(LValue::Float(*value)),
        ExprKind::String { value, .. } => Node::Literal(LValue::Str(value.clone())),
        ExprKind::Bool(value) => Node::Literal(LValue::Bool(*value)),
        ExprKind::Duration { value, .. } => Node::Literal(LValue::Duration(*value)),
        ExprKind::Regex(pattern) => Node::Literal(LValue::Regex(pattern.clone())),
        ExprKind::Reference(name) if &**name == "time" => Node::Time,
        ExprKind::Reference(name) => Node::Reference(name.clone()),
        ExprKind::Identifier(name) => constant(name, extra)?,
        ExprKind::Unary { op: UnaryOp::Not, operand } => Node::Not(child(operand, extra, "node")?),
        ExprKind::Unary { operand, .. } => Node::Minus(child(operand, extra, "node")?),
        ExprKind::Binary { op, left, right, .. } => {
            binary(*op, child(left, extra, "left node")?, child(right, extra, "right node")?)?
        }
        ExprKind::Call(found) => {
            extra_function(found, extra).map_or_else(|| call(found, extra), Ok)?
        }
        ExprKind::Lambda(inner) => match child(inner, extra, "node")? {
            root if root.is_stateful() => Node::Nested { root, state: Mutex::default() },
            root => *root,
        },
        // The grammar allows neither lists nor chains here.
        ExprKind::Star | ExprKind::List(_) | ExprKind::Chain { .. } => {
            return Err("a star cannot be part of a lambda expression".to_owned());
        }
    })
}

/// Compiles a subexpression; `role` names it in errors.
fn child(expr: &Expr, extra: Extra, role: &str) -> Result<Box<Node>, String> {
    node(expr, extra).map(Box::new).map_err(|error| format!("Failed to handle {role}: {error}"))
}

fn binary(op: BinaryOp, left: Box<Node>, right: Box<Node>) -> Result<Node, String> {
    if let (Some(l), Some(r)) = (left.kind(), right.kind())
        && operator::result(op, l, r).is_none()
    {
        let error = operator::mismatch(op, l, r);
        return Err(match (&*left, r) {
            (Node::Literal(LValue::Str(name)), LKind::Int | LKind::Float) if op.is_comparison() => {
                format!("{error} (a field needs double quotes: {name:?})")
            }
            _ => error,
        });
    }
    let stateful = left.is_stateful() || right.is_stateful();
    if !op.is_logical() {
        return Ok(Node::Binary { op, stateful, left, right });
    }
    Ok(Node::Logic { op, checked: right.kind() == Some(LKind::Bool), stateful, left, right })
}

fn call(call: &Call, extra: Extra) -> Result<Node, String> {
    let function = function::resolve(call, extra.functions)?;
    if let Some(aggregate) = Aggregate::from_call(call) {
        // Only the contexts outside of tasks have functions of their own.
        if !extra.functions.is_empty() {
            return Err(format!("{} only works in the lambdas of a task", call.name));
        }
        return Ok(Node::Aggregate(Box::new(ResultField::new(aggregate.name))));
    }
    let mut args = Vec::with_capacity(call.args.len());
    for (number, arg) in (1..).zip(&call.args) {
        args.push(*child(arg, extra, &format!("{number} argument"))?);
    }
    Ok(Node::Call { function, args: args.into(), source: call.args.iter().map(excerpt).collect() })
}
