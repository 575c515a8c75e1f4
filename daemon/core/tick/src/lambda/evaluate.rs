//! Evaluates a compiled expression for one point.

use std::sync::PoisonError;

use model::{Duration, Value};
use smallvec::SmallVec;

use super::compile::Node;
use super::function::{Body, Function};
use super::rate::Counter;
use super::type_check::{self, reference};
use super::{
    Env, EvalError, Found, FunctionState, LKind, LValue, MAX_ARGS, Scope, choose, operator,
};
use crate::ast::BinaryOp;
use crate::limit::check_length;

/// The inputs of one evaluation.
pub(super) struct Evaluation<'a, S> {
    pub(super) state: &'a mut FunctionState,
    pub(super) scope: &'a S,
    pub(super) env: &'a Env<'a>,
    pub(super) rates: &'a [(&'a Counter, f64)],
    /// True once a comparison has had NaN as an operand.
    pub(super) has_compared_nan: bool,
}

impl<S: Scope> Evaluation<'_, S> {
    /// The value of `node`. Only a reference can be [`LValue::Missing`].
    pub(super) fn eval(&mut self, node: &Node) -> Result<LValue, EvalError> {
        match node {
            Node::Literal(value) => Ok(value.clone()),
            Node::Reference(name) => reference(name, self.scope),
            Node::Aggregate(field) => {
                field.read(self.scope).map(LValue::Float).ok_or(EvalError::Unknown)
            }
            Node::Time => Ok(self.scope.time().map_or(LValue::Missing, LValue::Time)),
            Node::Binary { op, stateful, left, right } => {
                if *stateful && op.is_comparison() {
                    type_check::binary(*op, [left, right], self.scope)?;
                }
                self.binary(*op, left, right)
            }
            Node::Logic { op, checked, stateful, left, right } => {
                if *stateful {
                    type_check::binary(*op, [left, right], self.scope)?;
                }
                self.logic(*op, left, right, *checked).map(LValue::Bool)
            }
            Node::Not(operand) => match self.eval(operand)? {
                LValue::Bool(value) => Ok(LValue::Bool(!value)),
                other => {
                    Err(type_check::invalid_operand("logical operator !", operand, other.kind()))
                }
            },
            Node::Minus(operand) => match self.eval(operand)? {
                LValue::Int(value) => Ok(LValue::Int(value.wrapping_neg())),
                LValue::Float(value) => Ok(LValue::Float(-value)),
                LValue::Duration(value) => Ok(LValue::Duration(Duration(value.0.wrapping_neg()))),
                other => Err(type_check::invalid_operand("math operator -", operand, other.kind())),
            },
            Node::Call { function, args, source } => self.call(function, args, source),
            Node::Extra { name, .. } => self
                .scope
                .call(name)
                .ok_or_else(|| format!("undefined function: \"{name}\"").into()),
            Node::Nested { root, state } => {
                // The state is plain numbers, so it stays valid after a panic.
                let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
                let Self { scope, env, rates, .. } = *self;
                let mut nested =
                    Evaluation { state: &mut state, scope, env, rates, has_compared_nan: false };
                let value = nested.eval(root);
                self.has_compared_nan |= nested.has_compared_nan;
                value
            }
        }
    }

    fn logic(
        &mut self,
        op: BinaryOp,
        left: &Node,
        right: &Node,
        checked: bool,
    ) -> Result<bool, EvalError> {
        let first = match self.eval(left) {
            Err(EvalError::Unknown) => return self.after_unknown(op, right),
            first => first?,
        };
        let kinds = match first {
            LValue::Bool(first) if first == (op == BinaryOp::Or) => {
                type_check::skipped(op, [left, right], checked, self.scope)?;
                return Ok(first);
            }
            LValue::Bool(_) => match self.eval(right)? {
                LValue::Bool(second) => return Ok(second),
                other => [LKind::Bool, other.kind()],
            },
            other => [other.kind(), type_check::kind_of(right, self.scope)?],
        };
        Err(type_check::invalid_operands(op, [left, right], kinds))
    }

    /// `unknown OR TRUE` is true, and `unknown AND FALSE` is false. All else is unknown.
    #[cold]
    pub(super) fn after_unknown(&mut self, op: BinaryOp, right: &Node) -> Result<bool, EvalError> {
        let decisive = op == BinaryOp::Or;
        if self.eval(right)? == LValue::Bool(decisive) {
            Ok(decisive)
        } else {
            Err(EvalError::Unknown)
        }
    }

    fn binary(&mut self, op: BinaryOp, left: &Node, right: &Node) -> Result<LValue, EvalError> {
        if let Some(b) = self.float(right)
            && let Some(a) = self.float(left)
            && let Some(value) = operator::float(op, a, b)
        {
            self.has_compared_nan |= op.is_comparison() && (a.is_nan() || b.is_nan());
            return Ok(value);
        }
        let a = self.eval(left)?;
        if matches!(a, LValue::Missing) {
            return Err(type_check::invalid_operands(op, [left, right], [LKind::Missing; 2]));
        }
        let b = self.eval(right)?;
        if matches!(b, LValue::Missing) {
            return Err(type_check::invalid_operands(
                op,
                [left, right],
                [a.kind(), LKind::Missing],
            ));
        }
        self.has_compared_nan |= op.is_comparison() && (a.is_nan() || b.is_nan());
        Ok(operator::apply(op, &a, &b, self.env.work)?)
    }

    /// Fast path: the value of a float literal or float field.
    fn float(&self, node: &Node) -> Option<f64> {
        match node {
            Node::Literal(LValue::Float(value)) => Some(*value),
            Node::Reference(name)
                if let Found::Value(Value::Float(value)) = self.scope.lookup(name) =>
            {
                Some(*value)
            }
            _ => None,
        }
    }

    fn call(
        &mut self,
        function: &Function,
        nodes: &[Node],
        source: &[String],
    ) -> Result<LValue, EvalError> {
        let mut args = SmallVec::<LValue, MAX_ARGS>::new();
        let is_choice = matches!(function.body, Body::Choice);
        for (i, node) in nodes.iter().enumerate() {
            let value = match self.eval(node) {
                Ok(value) => value,
                Err(_) if is_choice && choose::unselected(&args) == Some(i) => LValue::Missing,
                Err(EvalError::Unknown) if function.name == choose::IS_PRESENT => LValue::Missing,
                Err(error) => return Err(type_check::in_argument(i, error)),
            };
            if let LValue::Str(text) = &value {
                self.env.work.spend(text.len())?;
            }
            args.push(value);
        }
        if is_choice {
            choose::fill_unselected(&mut args);
        }
        if !function.accepts(&args) {
            let kinds: Vec<LKind> = args.iter().map(LValue::kind).collect();
            return Err(type_check::invalid_call(function, nodes, &kinds, source, self.scope));
        }
        if matches!(function.body, Body::Rate) {
            let period = match args[..] {
                [_, LValue::Duration(period)] => period,
                _ => Duration(0),
            };
            let is_of_call = |counter: &Counter| {
                Some(&*counter.field) == nodes[0].reference() && counter.period == period
            };
            if let Some((_, rate)) = self.rates.iter().find(|(counter, _)| is_of_call(counter)) {
                return Ok(LValue::Float(*rate));
            }
        }
        let result = function.call(&args, self.state, self.env).and_then(|value| match &value {
            LValue::Str(text) => check_length(text.len()).map(|()| value),
            _ => Ok(value),
        });
        result.map_err(|error| format!("error calling \"{}\": {error}", function.name).into())
    }
}
