//! Three-valued logic for conditions that compare NaN, such as the result of 0/0.
//!
//! Such a comparison is *unknown*, as one with NULL is in SQL. The rest of the condition may still
//! decide: `unknown AND FALSE` is false, and `unknown OR TRUE` is true.

use super::compile::Node;
use super::evaluate::Evaluation;
use super::{LValue, Scope, operator};
use crate::ast::BinaryOp;

impl<S: Scope> Evaluation<'_, S> {
    /// Evaluates a condition again, on a copy of its state. Returns `None` if it is unknown.
    #[cold]
    pub(super) fn reconsider(&self, condition: &Node) -> Option<bool> {
        let Self { scope, env, rates, .. } = *self;
        let state = &mut self.state.clone();
        Evaluation { state, scope, env, rates, has_compared_nan: false }.decide(condition)
    }

    fn decide(&mut self, node: &Node) -> Option<bool> {
        let value = match node {
            Node::Not(operand) => return self.decide(operand).map(|holds| !holds),
            Node::Nested { root, .. } => return self.decide(root),
            Node::Logic { op, left, right, .. } => {
                let decisive = *op == BinaryOp::Or;
                let sides = [self.decide(left), self.decide(right)];
                if sides.contains(&Some(decisive)) {
                    return Some(decisive);
                }
                return (!sides.contains(&None)).then_some(!decisive);
            }
            Node::Binary { op, left, right, .. } => {
                // Comparing a field with itself is how a script asks whether it is NaN.
                let is_test = left.reference().is_some() && left.reference() == right.reference();
                let (left, right) = (self.eval(left).ok()?, self.eval(right).ok()?);
                if !is_test && (left.is_nan() || right.is_nan()) {
                    return None;
                }
                operator::apply(*op, &left, &right, self.env.work).ok()?
            }
            _ => self.eval(node).ok()?,
        };
        Some(value == LValue::Bool(true))
    }
}
