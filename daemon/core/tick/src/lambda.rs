//! Lambda expressions: type checking and evaluation.
//!
//! A [`Lambda`] is compiled once into a [`Compiled`], and evaluated for each point against a
//! [`Scope`], with the [`FunctionState`] of the point's group. Types are dynamic: a field may
//! change its type between points. A mismatch is an [`EvalError`] for that point only, worded like
//! Kapacitor's.
//!
//! Each family of functions has a file: `convert`, `math`, `text`, `time`, `stateful`, `rate`,
//! `aggregate`, `choose`.

mod aggregate;
mod choose;
mod compile;
mod convert;
mod evaluate;
mod fast_path;
mod function;
mod math;
mod not_a_number;
mod operator;
mod rate;
mod scope;
mod stateful;
#[cfg(test)]
mod tests;
mod text;
mod time;
mod type_check;
mod value;

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Str, Time};

pub use aggregate::{Aggregate, Reduction, input_name, input_names, outside_aggregates};
pub use rate::{covers_most, rate_period};
pub use scope::{Found, PointScope, Scope};
pub use stateful::FunctionState;
pub use value::{LKind, LValue};

use crate::Lambda;
use crate::ast::Call;
use crate::limit::Work;
use evaluate::Evaluation;

/// The most arguments that any function takes.
const MAX_ARGS: usize = 4;

/// The result type that the user of a lambda needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expected {
    /// A condition.
    Bool,
    /// An integer, such as the replicas of an autoscale node.
    Int,
    /// A field value for `eval`: int, float, string, boolean or duration.
    Any,
    /// Any value, including times and regexes. Used for the vars of a script.
    Raw,
}

/// Names that exist only in some contexts, such as the `match` of a topic handler.
#[derive(Clone, Copy, Debug, Default)]
pub struct Extra {
    /// Functions without arguments, with their result types. [`Scope::call`] implements them.
    pub functions: &'static [(&'static str, LKind)],
    /// Named integers.
    pub constants: &'static [(&'static str, i64)],
}

/// The inputs of an evaluation that do not come from the point.
#[derive(Clone, Copy, Debug)]
pub struct Env<'a> {
    /// The result of `now()`.
    pub now: Time,
    /// The zone of `hour()`, `day()` and similar functions.
    pub zone: &'a jiff::tz::TimeZone,
    /// Seeds `rand()` on its first call with a [`FunctionState`].
    pub seed: u64,
    /// The budget for string processing.
    pub work: &'a Work,
}

/// Rejects a call of an unknown function, or with the wrong number of arguments.
pub(crate) fn check_call(call: &Call) -> Result<(), String> {
    function::resolve(call, &[]).map(drop)
}

/// The reason a lambda cannot be compiled. Nodes add a prefix, such as
/// `Failed to compile expression in where clause: `.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct CompileError(pub String);

/// The reason a lambda has no result for a point.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvalError {
    /// The node drops the point and logs the error.
    #[error("{0}")]
    Failed(Box<str>),
    /// Like `Failed`, because the point has no value for some references.
    #[error("{}", .0.text)]
    Missing(Box<MissingValues>),
    /// The series is too young for `rate`. The node skips the point silently.
    #[error("rate needs an earlier point")]
    FirstReading,
    /// The result depends on an [`Aggregate`] that lacks history or values. This is no failure.
    #[error("a rolling aggregate is unknown")]
    Unknown,
}

/// The content of [`EvalError::Missing`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingValues {
    /// The references that have caused the error.
    pub names: Vec<Str>,
    text: String,
}

impl EvalError {
    fn missing(names: &[&str], text: String) -> Self {
        let names = names.iter().map(|name| Str::from(*name)).collect();
        Self::Missing(Box::new(MissingValues { names, text }))
    }
}

impl From<String> for EvalError {
    fn from(text: String) -> Self {
        Self::Failed(text.into())
    }
}

/// A lambda that is ready to be evaluated. Clones share the code and the state of inlined lambdas.
#[derive(Clone, Debug)]
pub struct Compiled {
    root: Arc<compile::Node>,
    expected: Expected,
    /// True if the result is a boolean for every point.
    is_condition: bool,
    is_stateful: bool,
    line: u32,
    references: Box<[Arc<str>]>,
    /// The arguments of the lambda's calls of `rate`.
    counters: Box<[rate::Counter]>,
}

impl Compiled {
    /// Compiles `lambda`, and checks the types that do not depend on the point.
    ///
    /// # Errors
    /// If the lambda uses an unknown function, or types that fit for no point.
    pub fn new(lambda: &Lambda, expected: Expected) -> Result<Self, CompileError> {
        Self::with_extra(lambda, expected, Extra::default())
    }

    /// Like [`Self::new`], with additional names.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn with_extra(
        lambda: &Lambda,
        expected: Expected,
        extra: Extra,
    ) -> Result<Self, CompileError> {
        let root = Arc::new(compile::compile(&lambda.expr, extra).map_err(CompileError)?);
        let is_condition = root.kind() == Some(LKind::Bool);
        let is_stateful = root.is_stateful();
        let names: BTreeSet<_> = input_names(&lambda.expr).collect();
        let counters: BTreeSet<_> = rate::counters(&lambda.expr).collect();
        Ok(Self {
            root,
            expected,
            is_condition,
            is_stateful,
            line: lambda.expr.pos.line,
            references: names.into_iter().collect(),
            counters: counters.into_iter().collect(),
        })
    }

    /// The line of the text in which the lambda was written.
    pub fn line(&self) -> u32 {
        self.line
    }

    /// The distinct [names](input_names) of all references and aggregates, sorted, including `time`.
    pub fn references(&self) -> &[Arc<str>] {
        &self.references
    }

    /// True if results depend on earlier evaluations. Otherwise the [`FunctionState`] is unused.
    pub fn is_stateful(&self) -> bool {
        self.is_stateful || self.has_counters()
    }

    /// True if the lambda calls `rate`.
    pub fn has_counters(&self) -> bool {
        !self.counters.is_empty()
    }

    /// Records the point's counters for `rate`, without evaluating the lambda.
    pub fn read_counters(&self, state: &mut FunctionState, scope: &impl Scope) {
        let _ = self.rates(state, scope);
    }

    #[inline]
    fn rates(
        &self,
        state: &mut FunctionState,
        scope: &impl Scope,
    ) -> Result<rate::Rates<'_>, EvalError> {
        if self.has_counters() { rate::read(&self.counters, state, scope) } else { Ok(Vec::new()) }
    }

    /// Evaluates the lambda, and checks that the result has the expected type.
    ///
    /// # Errors
    /// If a value is missing or has the wrong type, an operation fails, or the result has another
    /// type. `state` may have advanced by then.
    pub fn eval(
        &self,
        state: &mut FunctionState,
        scope: &impl Scope,
        env: &Env<'_>,
    ) -> Result<LValue, EvalError> {
        if self.is_stateful {
            type_check::all(&self.root, scope)?;
        }
        let rates = &self.rates(state, scope)?;
        let value =
            Evaluation { state, scope, env, rates, has_compared_nan: false }.eval(&self.root)?;
        let kind = value.kind();
        let fits = match self.expected {
            Expected::Bool => kind == LKind::Bool,
            Expected::Int => kind == LKind::Int,
            Expected::Any => !matches!(kind, LKind::Time | LKind::Regex | LKind::Missing),
            Expected::Raw => kind != LKind::Missing,
        };
        if fits { Ok(value) } else { Err(self.unexpected(kind)) }
    }

    /// Evaluates a condition.
    ///
    /// # Errors
    /// As [`Self::eval`], with a boolean as the expected type.
    pub fn test(
        &self,
        state: &mut FunctionState,
        scope: &impl Scope,
        env: &Env<'_>,
    ) -> Result<bool, EvalError> {
        self.run_condition(state, scope, env, |_, holds| holds)
    }

    /// Like [`Self::test`], but returns `None` if the result depends on a comparison with NaN.
    ///
    /// # Errors
    /// As [`Self::test`].
    pub fn decide(
        &self,
        state: &mut FunctionState,
        scope: &impl Scope,
        env: &Env<'_>,
    ) -> Result<Option<bool>, EvalError> {
        self.run_condition(state, scope, env, |evaluation, holds| {
            if evaluation.has_compared_nan {
                evaluation.reconsider(&self.root)
            } else {
                Some(holds)
            }
        })
    }

    #[inline]
    fn run_condition<S: Scope, T>(
        &self,
        state: &mut FunctionState,
        scope: &S,
        env: &Env<'_>,
        conclude: impl FnOnce(&Evaluation<'_, S>, bool) -> T,
    ) -> Result<T, EvalError> {
        if self.is_stateful {
            type_check::all(&self.root, scope)?;
        }
        let rates = &self.rates(state, scope)?;
        let mut evaluation = Evaluation { state, scope, env, rates, has_compared_nan: false };
        let holds = if self.is_condition {
            evaluation.truth(&self.root)?
        } else {
            match evaluation.eval(&self.root)? {
                LValue::Bool(value) => value,
                other => return Err(self.unexpected(other.kind())),
            }
        };
        Ok(conclude(&evaluation, holds))
    }

    #[cold]
    fn unexpected(&self, kind: LKind) -> EvalError {
        if let (LKind::Missing, Some(name)) = (kind, self.root.reference()) {
            return EvalError::missing(&[name], format!("missing value: \"{name}\""));
        }
        match self.expected {
            Expected::Any | Expected::Raw => {
                format!("expression returned unexpected type {kind}").into()
            }
            Expected::Bool => type_guard(kind, LKind::Bool),
            Expected::Int => type_guard(kind, LKind::Int),
        }
    }
}

fn type_guard(kind: LKind, expected: LKind) -> EvalError {
    format!("TypeGuard: expression returned unexpected type {kind}, expected {expected}").into()
}
