//! Rolling aggregates, such as `sumOver("failed", 1h)`.
//!
//! A lambda doesn't compute them. Its caller does that beforehand, for every point, and provides
//! each result as a field whose name is the text of the call. Without that field, the aggregate is
//! [unknown](super::EvalError::Unknown).

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use model::{Duration, Str, same_text};

use super::function::{Body, Function, Signature, function};
use super::{LKind as K, Scope};
use crate::Lambda;
use crate::ast::{Call, Expr, ExprKind};
use crate::evaluate::constant;
use crate::value::Value;

const OVER: &[Signature] = &[(&[K::Float, K::Duration], K::Float)];
const AHEAD: &[Signature] = &[(&[K::Float, K::Duration, K::Duration], K::Float)];

pub(super) const ALL: &[Function] = &[
    function("sumOver", OVER, Body::Aggregate(Reduction::Sum)),
    function("countOver", OVER, Body::Aggregate(Reduction::Count)),
    function("meanOver", OVER, Body::Aggregate(Reduction::Mean)),
    function("minOver", OVER, Body::Aggregate(Reduction::Min)),
    function("maxOver", OVER, Body::Aggregate(Reduction::Max)),
    function("increaseOver", OVER, Body::Aggregate(Reduction::Increase)),
    function("forecastOver", AHEAD, Body::Aggregate(Reduction::Forecast)),
];

/// What an aggregate makes of the values in its period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reduction {
    Sum,
    Count,
    Mean,
    Min,
    Max,
    /// The sum of the increases of each series' counter.
    Increase,
    /// The value of the least-squares line at a later time.
    Forecast,
}

/// A call of a rolling aggregate.
#[derive(Clone, Debug)]
pub struct Aggregate {
    /// The text of the call, whatever its layout and vars: `sumOver("failed", 1h)`.
    pub name: Str,
    pub reduction: Reduction,
    pub argument: Lambda,
    pub period: Duration,
    /// How far a forecast looks ahead; zero for the others.
    pub ahead: Duration,
}

impl Aggregate {
    /// Returns `None` unless the expression is a valid call of an aggregate.
    pub fn from_expr(expr: &Expr) -> Option<Self> {
        let ExprKind::Call(call) = &expr.kind else { return None };
        Self::from_call(call)
    }

    pub(super) fn from_call(call: &Call) -> Option<Self> {
        let reduction = reduction_of(&call.name)?;
        let (argument, rest) = call.args.split_first()?;
        let durations: Vec<_> = rest.iter().map(duration).collect::<Option<_>>()?;
        let (period, ahead, text) = match (reduction == Reduction::Forecast, &durations[..]) {
            (false, &[period]) => (period, Duration(0), period.to_string()),
            (true, &[period, ahead]) => (period, ahead, format!("{period}, {ahead}")),
            _ => return None,
        };

        let mut plain = argument.clone();
        remove_layout(&mut plain);
        plain.parens = false;
        let name = format!("{}({}, {text})", call.name, Lambda { expr: plain.into() }).into();
        let argument = Lambda { expr: argument.clone().into() };
        Some(Self { name, reduction, argument, period, ahead })
    }

    /// The aggregates of an expression, except those within the argument of another one.
    pub fn all_in(expr: &Expr) -> impl Iterator<Item = Self> {
        outside_aggregates(expr).filter_map(Self::from_expr)
    }

    /// True if a field with this name holds the result of an aggregate.
    pub fn is_name(field: &str) -> bool {
        field.ends_with(')')
            && field.split_once('(').is_some_and(|(function, _)| reduction_of(function).is_some())
    }
}

/// The field from which a compiled lambda reads an aggregate.
#[derive(Debug)]
pub(super) struct ResultField {
    name: Str,
    /// Its index among the fields of the previous point. Searching for many long and similar names
    /// would take longer than computing their values.
    index: AtomicUsize,
}

impl ResultField {
    pub(super) fn new(name: Str) -> Self {
        Self { name, index: AtomicUsize::new(0) }
    }

    /// Returns `None` if the aggregate is unknown.
    pub(super) fn read(&self, scope: &impl Scope) -> Option<f64> {
        let fields = scope.fields()?.iter().as_slice();
        let is_own = |(name, _): &(Str, _)| same_text(name, &self.name);
        let mut index = self.index.load(Relaxed);
        if !fields.get(index).is_some_and(is_own) {
            index = fields.iter().position(is_own)?;
            self.index.store(index, Relaxed);
        }
        fields[index].1.as_float()
    }
}

/// Like [`Expr::walk`], but skips the arguments of aggregates.
pub fn outside_aggregates(expr: &Expr) -> impl Iterator<Item = &Expr> {
    expr.walk_into(|part| !matches!(&part.kind, ExprKind::Call(call) if is_aggregate(call)))
}

/// The name of the value that an expression stands for: a reference, or an aggregate.
pub fn input_name(expr: &Expr) -> Option<Str> {
    match &expr.kind {
        ExprKind::Reference(name) => Some(name.clone()),
        _ => Aggregate::from_expr(expr).map(|aggregate| aggregate.name),
    }
}

/// The names of all values that the evaluation of an expression reads, with repetitions.
pub fn input_names(expr: &Expr) -> impl Iterator<Item = Str> {
    outside_aggregates(expr).filter_map(input_name)
}

pub(super) fn is_aggregate(call: &Call) -> bool {
    reduction_of(&call.name).is_some()
}

fn reduction_of(name: &str) -> Option<Reduction> {
    match ALL.iter().find(|function| function.name == name)?.body {
        Body::Aggregate(reduction) => Some(reduction),
        _ => None,
    }
}

/// Rejects a call of an aggregate without a fixed period.
pub(super) fn check_arguments(call: &Call) -> Result<(), String> {
    // A call with a var in it has an error in another argument, which is the one to report.
    let has_var = |arg: &Expr| arg.walk().any(|part| matches!(part.kind, ExprKind::Identifier(_)));
    let Some(reduction) = reduction_of(&call.name) else { return Ok(()) };
    let (count, rest, example) = match reduction {
        Reduction::Forecast => (3, ", a period and how far to look ahead", r#""used", 1h, 4h"#),
        _ => (2, " and a period", r#""requests", 5m"#),
    };
    let is_valid = call.args.len() == count
        && call.args[1..].iter().all(|arg| has_var(arg) || duration(arg).is_some());
    let name = &call.name;
    if is_valid { Ok(()) } else { Err(format!("{name} takes a value{rest}: {name}({example})")) }
}

/// The value of a duration that is the same for every point, and not negative.
fn duration(expr: &Expr) -> Option<Duration> {
    if expr.walk().any(|part| matches!(part.kind, ExprKind::Call(_))) {
        return None;
    }
    match constant::evaluate(&Lambda { expr: expr.clone().into() }) {
        Ok(Value::Duration(duration)) if duration.0 >= 0 => Some(duration),
        _ => None,
    }
}

/// Puts an expression on one line, and removes the traces of its vars.
fn remove_layout(expr: &mut Expr) {
    match &mut expr.kind {
        ExprKind::Lambda(inner) => {
            *expr = Expr::clone(inner);
            remove_layout(expr);
            expr.parens = matches!(expr.kind, ExprKind::Binary { .. });
        }
        ExprKind::Binary { left, right, multi_line, .. } => {
            *multi_line = false;
            remove_layout(left);
            remove_layout(right);
        }
        ExprKind::Unary { operand, .. } => remove_layout(operand),
        ExprKind::Call(call) => {
            call.multi_line = false;
            for arg in &mut call.args {
                remove_layout(arg);
                arg.parens = false;
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use model::{Fields, Tags, Time};

    use super::*;
    use crate::lambda::{Compiled, Env, EvalError, Expected, FunctionState, PointScope};
    use crate::limit::Work;
    use crate::parse_lambda;

    fn compile(text: &str) -> Result<Compiled, String> {
        Compiled::new(&parse_lambda(text).expect(text), Expected::Bool).map_err(|error| error.0)
    }

    #[test]
    fn the_rest_of_a_condition_may_decide_without_an_unknown_aggregate() {
        let fields: &Fields = &[(r#"sumOver("v", 1m)"#.into(), 5.0.into())].into_iter().collect();
        let scope = PointScope { fields, tags: &Tags::empty(), time: Time(0) };
        let zone = &jiff::tz::TimeZone::UTC;
        let env = Env { now: Time(0), zone, seed: 0, work: &Work::default() };
        for (text, expected) in [
            ("KNOWN > 1", Some(true)),
            ("YOUNG > 1", None),
            ("!(YOUNG > 1)", None),
            ("YOUNG > 1 OR KNOWN > 1", Some(true)),
            ("KNOWN > 1 OR YOUNG > 1", Some(true)),
            ("YOUNG > 1 OR KNOWN > 9", None),
            ("KNOWN > 9 OR YOUNG > 1", None),
            ("YOUNG > 1 AND KNOWN > 9", Some(false)),
            ("YOUNG > 1 AND KNOWN > 1", None),
            ("YOUNG > 1 AND 0.0 / 0.0 > 1", None),
            ("if(YOUNG > 1 OR KNOWN > 1, 2, 0) > 1", Some(true)),
            ("if(YOUNG > 1, 2, 0) > 1", None),
            ("if(KNOWN > 1, 2.0, YOUNG) > 1", Some(true)),
            ("int(abs(YOUNG)) > 1", None),
            ("isPresent(YOUNG)", Some(false)),
            (r#"maxOver(rate("v"), 1h) > 1 OR KNOWN > 1"#, Some(true)),
        ] {
            let text = text.replace("KNOWN", r#"sumOver("v", 2 * 30s)"#);
            let code = compile(&text.replace("YOUNG", r#"sumOver("v", 1h)"#)).expect("valid");
            let result = code.decide(&mut FunctionState::default(), &scope, &env);
            assert!(matches!(result, Ok(_) | Err(EvalError::Unknown)), "{text}: {result:?}");
            assert_eq!(result.ok().flatten(), expected, "{text}");
        }
    }

    #[test]
    fn an_aggregate_needs_a_fixed_period() {
        for call in [
            r#"sumOver("v")"#,
            r#"sumOver("v", 5)"#,
            r#"sumOver("v", -5m)"#,
            r#"sumOver("v", "period")"#,
            r#"forecastOver("v", 5m)"#,
        ] {
            let error = compile(&format!("{call} > 1")).expect_err(call);
            assert!(error.contains("takes a value"), "{call}: {error}");
        }
    }

    #[test]
    fn the_name_of_an_aggregate_does_not_depend_on_its_layout() {
        let lambda = parse_lambda("meanOver(if(\"a\" >\n1,\n2, 3), 60m)").expect("valid");
        let names: Vec<_> = input_names(&lambda.expr).collect();
        assert_eq!(names, [r#"meanOver(if("a" > 1, 2, 3), 1h)"#.into()]);
        assert!(Aggregate::is_name(&names[0]) && !Aggregate::is_name("mean(a)"));
    }
}
