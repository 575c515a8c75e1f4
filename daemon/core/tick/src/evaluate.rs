//! Runs a script once, from top to bottom: stores vars in a scope, and passes calls to a
//! [`Builder`].
//!
//! No points are involved. Lambdas are resolved, which replaces vars by their values, and passed
//! on.

mod call;
pub(crate) mod constant;
mod resolve;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Duration;

use crate::Diagnostic;
use crate::ast::{
    Call, ChainOp, Comment, Expr, ExprKind, Ident, Lambda, Link, LinkTarget, Pos, Program,
    Statement, StatementKind, UnaryOp,
};
use crate::builder::{Builder, CallError};
use crate::limit::Budget;
use crate::script_facts::TaskType;
use crate::value::{NodeRef, Value, Var, VarType};

/// The inputs of [`evaluate`].
#[derive(Clone, Copy, Debug)]
pub struct Inputs<'a> {
    /// Selects the root that is in scope.
    pub task_type: TaskType,
    /// The user's values for vars. Vars that the script does not declare are ignored.
    pub vars: &'a BTreeMap<String, Var>,
    /// True for templates: a var without a value gets the zero value of its type.
    pub allow_missing: bool,
}

/// Evaluates `program` into `builder`. Returns the declared vars with their defaults and
/// descriptions, except vars that hold nodes. Does not validate the resulting graph.
///
/// # Errors
/// The first mistake: an unknown name, a wrong type, a var without a value, a call that `builder`
/// rejects, or a limit that is exceeded. `builder` keeps the nodes made until then.
pub fn evaluate(
    program: &Program,
    inputs: Inputs<'_>,
    builder: &mut dyn Builder,
) -> Result<BTreeMap<String, Var>, Diagnostic> {
    let root = builder.root(inputs.task_type);
    let scope = BTreeMap::from([(inputs.task_type.word().into(), Value::Node(root))]);
    let defaults = BTreeMap::new();
    let budget = Budget::for_script();
    let mut evaluator = Evaluator { inputs, builder, scope, defaults, budget };
    program.statements.iter().try_for_each(|statement| evaluator.statement(statement))?;
    Ok(evaluator.defaults)
}

/// The only global function.
const TIME: &str = "time";

struct Evaluator<'a> {
    inputs: Inputs<'a>,
    builder: &'a mut dyn Builder,
    scope: BTreeMap<Arc<str>, Value>,
    defaults: BTreeMap<String, Var>,
    budget: Budget,
}

impl Evaluator<'_> {
    fn lookup(&self, name: &str, pos: Pos) -> Result<&Value, Diagnostic> {
        if let Some(value) = self.scope.get(name) {
            return Ok(value);
        }
        if name == TIME {
            let text = format!("unsupported use of function {name:?}: write {name}(1m)");
            return Err(Diagnostic::new(pos, text));
        }
        let mut names: Vec<&str> = self.scope.keys().map(|name| &**name).chain([TIME]).collect();
        names.sort_unstable();
        let error = undefined(name, &names, pos);
        Err(match name {
            "true" | "false" => error.with_hint(format!("write {}", name.to_uppercase())),
            _ => error,
        })
    }

    fn statement(&mut self, statement: &Statement) -> Result<(), Diagnostic> {
        let comment = statement.comment.as_deref();
        match &statement.kind {
            StatementKind::Declaration { name, value } => {
                let value = self.value(value)?;
                self.declare(name, value.var_type(), Some(value), comment)
            }
            StatementKind::TypeDeclaration { name, kind } => match VarType::parse(&kind.name) {
                None => Err(Diagnostic::new(kind.pos, format!("invalid var type {:?}", kind.name))),
                kind => self.declare(name, kind, None, comment),
            },
            StatementKind::Dbrp { .. } | StatementKind::Trailing => Ok(()),
            StatementKind::Expression(expr) => match self.value(expr)? {
                // Chronograf wrote `1m0s`, which the original's formatter split into `1m` and `0s`.
                Value::Node(_) | Value::Opaque | Value::Duration(Duration(0)) => Ok(()),
                // For example, `var limit = 80 5`.
                _ => Err(Diagnostic::at(expr.pos, "unused value: is something missing before it?")),
            },
        }
    }

    /// Adds a var to the scope, with the user's value or else the default.
    fn declare(
        &mut self,
        Ident { name, pos }: &Ident,
        kind: Option<VarType>,
        default: Option<Value>,
        comment: Option<&Comment>,
    ) -> Result<(), Diagnostic> {
        if self.scope.contains_key(name) || &**name == TIME {
            let text = format!("attempted to redefine {name}, vars are immutable");
            return Err(Diagnostic::new(*pos, text));
        }
        let zero = || if self.inputs.allow_missing { kind.map(VarType::zero) } else { None };
        let fallback = default.clone().or_else(zero);
        let Some(value) = self.supplied(name, *pos, kind)?.or(fallback) else {
            return Err(Diagnostic::new(*pos, format!("missing value for var {name:?}.")));
        };
        self.scope.insert(name.clone(), value);
        if let Some(kind) = kind {
            let blocks = comment.iter().flat_map(|comment| &comment.blocks);
            let description =
                blocks.map(|lines| lines.join("\n")).collect::<Vec<_>>().join("\n\n\n");
            self.defaults.insert(name.to_string(), Var { kind, value: default, description });
        }
        Ok(())
    }

    /// Returns the user's value for a var. It must have the declared type.
    fn supplied(
        &mut self,
        name: &str,
        pos: Pos,
        kind: Option<VarType>,
    ) -> Result<Option<Value>, Diagnostic> {
        let Some(var) = self.inputs.vars.get(name) else { return Ok(None) };
        if Some(var.kind) != kind {
            let got = var.kind.name();
            let exp = kind.map_or("invalid type", VarType::name);
            let text = format!("invalid type supplied for {name}, got {got} exp {exp}");
            return Err(Diagnostic::new(pos, text));
        }
        let value = match &var.value {
            Some(Value::Lambda(lambda)) => Value::Lambda(self.resolve_lambda(&lambda.expr)?),
            Some(value) => value.clone(),
            None => return Ok(None),
        };
        self.budget.spend_value(&value, pos)?;
        Ok(Some(value))
    }

    /// Evaluates an expression, and charges the result to the script's budget.
    fn value(&mut self, expr: &Expr) -> Result<Value, Diagnostic> {
        let value = self.compute(expr)?;
        self.budget.spend_value(&value, expr.pos)?;
        Ok(value)
    }

    fn compute(&mut self, expr: &Expr) -> Result<Value, Diagnostic> {
        Ok(match &expr.kind {
            ExprKind::Int { value, .. } => Value::Int(*value),
            ExprKind::Float(value) => Value::Float(*value),
            ExprKind::String { value, .. } => Value::String(value.clone()),
            ExprKind::Bool(value) => Value::Bool(*value),
            ExprKind::Duration { value, .. } => Value::Duration(*value),
            ExprKind::Regex(pattern) => Value::Regex(pattern.clone()),
            ExprKind::Star => Value::Star,
            ExprKind::Reference(name) => Value::Reference(name.clone()),
            ExprKind::Identifier(name) => self.lookup(name, expr.pos)?.clone(),
            ExprKind::Lambda(inner) => Value::Lambda(self.resolve_lambda(inner)?),
            ExprKind::Unary { op, operand } => unary(*op, expr.pos, self.value(operand)?)?,
            ExprKind::Binary { .. } => {
                constant::evaluate(&Lambda { expr: self.resolve(expr)?.into() })?
            }
            ExprKind::List(items) => {
                Value::List(items.iter().map(|item| self.value(item)).collect::<Result<_, _>>()?)
            }
            ExprKind::Call(call) => self.global_call(call, expr.pos)?,
            ExprKind::Chain { head, links } => {
                let mut value = match &head.kind {
                    // As in Kapacitor, a global function at the head of a chain is not called.
                    ExprKind::Call(call) => self.args(call).map(|_| Value::Opaque)?,
                    _ => self.value(head)?,
                };
                for link in links {
                    value = self.link(&value, link)?;
                }
                value
            }
        })
    }

    /// Evaluates the arguments of a call. If the only argument is a list, its items are the
    /// arguments.
    fn args(&mut self, call: &Call) -> Result<Vec<Value>, Diagnostic> {
        let mut args: Vec<Value> =
            call.args.iter().map(|arg| self.argument(arg)).collect::<Result<_, _>>()?;
        if let [Value::List(items)] = &mut args[..] {
            return Ok(std::mem::take(items));
        }
        Ok(args)
    }

    /// Evaluates an argument. An unknown name gets a hint to quote it, because it is usually that
    /// of a field, a tag or a measurement.
    fn argument(&mut self, arg: &Expr) -> Result<Value, Diagnostic> {
        self.value(arg).map_err(|error| match &arg.kind {
            ExprKind::Identifier(name)
                if !self.scope.contains_key(name)
                    && !matches!(&**name, "true" | "false" | TIME) =>
            {
                error.with_hint(format!("if it is not a var, write '{name}'"))
            }
            _ => error,
        })
    }

    fn global_call(&mut self, call: &Call, pos: Pos) -> Result<Value, Diagnostic> {
        let args = self.args(call)?;
        if &*call.name != TIME {
            return Err(Diagnostic::at(pos, format!("no global function {:?} defined", call.name)));
        }
        call::check(&call::TIME, TIME, &args, pos)?;
        let duration = |index: usize| match args.get(index) {
            Some(Value::Duration(duration)) => *duration,
            _ => Duration(0),
        };
        Ok(Value::Time { length: duration(0), offset: duration(1) })
    }

    fn link(&mut self, object: &Value, link: &Link) -> Result<Value, Diagnostic> {
        let call = match &link.target {
            LinkTarget::Call(call) => call,
            LinkTarget::Name(name) => return self.read(object, name, link.op_pos),
        };
        let args = self.args(call)?;
        let node = as_node(object, link.pos)?;
        let name = &*call.name;
        let kind = self.builder.describe(node);
        let called = format!("{name} of {}", kind.go_type);
        let chain = call::find(kind.chains, name);
        let property = call::find(kind.properties, name);
        let has_option = self.builder.has_option(node, name);
        let made = match (link.op, chain, property) {
            (ChainOp::Property, ..) if has_option => {
                self.builder.option(node, name, args).map(|()| node)
            }
            (ChainOp::Chain, Some(signature), _) => {
                call::check(signature, &called, &args, link.pos)?;
                self.builder.chain(node, signature.name, args, link.pos)
            }
            (ChainOp::Property, _, Some(signature)) => {
                call::check(signature, &called, &args, link.pos)?;
                self.builder.property(node, signature.name, args)
            }
            (ChainOp::Dynamic, ..) if self.builder.has_dynamic(name) => {
                self.builder.dynamic(node, name, args, link.pos)
            }
            _ => {
                let exists = [
                    (ChainOp::Property, property.is_some() || has_option),
                    (ChainOp::Chain, chain.is_some()),
                    (ChainOp::Dynamic, self.builder.has_dynamic(name)),
                ];
                return Err(call::unknown(link.op, name, &kind, exists, link.pos));
            }
        };
        made.map(Value::Node).map_err(|error| match error {
            CallError::Calling(text) => Diagnostic::at(link.pos, format!("{called}: {text}")),
            CallError::Plain(text) => Diagnostic::at(link.pos, text),
        })
    }

    /// Evaluates `node.name` without parentheses, which reads a property. The result is unusable.
    fn read(&self, object: &Value, name: &str, pos: Pos) -> Result<Value, Diagnostic> {
        let kind = self.builder.describe(as_node(object, pos)?);
        let unknown = || Diagnostic::at(pos, format!("no property {name:?} on {}", kind.go_type));
        call::find(kind.properties, name).map(|_| Value::Opaque).ok_or_else(unknown)
    }
}

fn as_node(value: &Value, pos: Pos) -> Result<NodeRef, Diagnostic> {
    match value {
        Value::Node(node) => Ok(*node),
        _ => Err(Diagnostic::at(pos, "cannot get properties of non pointer value")
            .with_hint("only nodes have methods and properties; are parentheses missing?")),
    }
}

fn undefined(name: &str, scope: &[&str], pos: Pos) -> Diagnostic {
    let names = scope.join(",");
    Diagnostic::new(pos, format!("name {name:?} is undefined. Names in scope: {names}"))
}

fn unary(op: UnaryOp, pos: Pos, value: Value) -> Result<Value, Diagnostic> {
    Ok(match (op, value) {
        (UnaryOp::Minus, Value::Int(n)) => Value::Int(n.wrapping_neg()),
        (UnaryOp::Minus, Value::Float(n)) => Value::Float(-n),
        (UnaryOp::Minus, Value::Duration(d)) => Value::Duration(Duration(d.0.wrapping_neg())),
        (UnaryOp::Not, Value::Bool(b)) => Value::Bool(!b),
        (op, value) => {
            let text = format!("invalid argument to '{}' {}", op.as_ref(), value.type_name());
            return Err(Diagnostic::at(pos, text));
        }
    })
}
