//! The InfluxQL functions. As in the original, they are all one type of node.
//!
//! An [`Aggregate`] reduces a batch, or the stream points that share a time, to one result. A
//! [`Running`] function produces a result for each point. The first point determines the type of
//! the field. Points with another type or without the field are skipped with an error.

mod aggregate;
mod forecast;
mod holt_winters;
mod reduce;
mod running;
mod shortlist;
mod simplex;

use model::{Duration, Fields, Str, Value, ValueKind};
use tick::{ArgType, Signature};

use self::aggregate::AggregateNode;
use self::holt_winters::HoltWinters;
use self::reduce::Aggregate;
use self::running::{Running, RunningFunctionNode};
use super::{
    Args, Constructor, Edge, NodeDefinition, NodeKind, Property, Provides, RunningNode,
    StartContext, Transform, ensure,
};
use crate::column::Reading;
use crate::error_hints;
use crate::graph::Out;
use crate::message::PointView;
use crate::plan::{Lookback, Ordering};
use crate::selector::Selector;

/// The maximum window of `movingAverage`.
const MAX_AVERAGE_POINTS: i64 = 1_000_000;

const STREAM: Provides = Provides::Always(Edge::Stream);
const BATCH: Provides = Provides::Always(Edge::Batch);
const SAME: Provides = Provides::Same;

pub(super) static KINDS: &[NodeKind] = &[
    simple("count", STREAM, |args| define(Aggregate::Count, args)),
    simple("sum", STREAM, |args| define(Aggregate::Sum, args)),
    simple("mean", STREAM, |args| define(Aggregate::Mean, args)),
    simple("min", STREAM, |args| define(Aggregate::Select(Selector::Min), args)),
    simple("max", STREAM, |args| define(Aggregate::Select(Selector::Max), args)),
    simple("first", STREAM, |args| define(Aggregate::Select(Selector::First), args)),
    simple("last", STREAM, |args| define(Aggregate::Select(Selector::Last), args)),
    simple("spread", STREAM, |args| define(Aggregate::Spread, args)),
    simple("stddev", STREAM, |args| define(Aggregate::Stddev, args)),
    simple("median", STREAM, |args| define(Aggregate::Median, args)),
    simple("mode", STREAM, |args| define(Aggregate::Mode, args)),
    kind(Signature::method("percentile", &[ArgType::String, ArgType::Float]), STREAM, |args| {
        define(Aggregate::Percentile(args.float(1)), args)
    }),
    simple("distinct", BATCH, |args| define(Aggregate::Distinct, args)),
    ranking("top", |args| define(Aggregate::Top(args.int(0).max(0) as usize), Args(&args.0[1..]))),
    ranking("bottom", |args| {
        define(Aggregate::Bottom(args.int(0).max(0) as usize), Args(&args.0[1..]))
    }),
    kind(Signature::method("elapsed", &[ArgType::String, ArgType::Duration]), SAME, |args| {
        define(Running::Elapsed(args.duration(1).max(Duration(1))), args)
    }),
    simple("difference", SAME, |args| define(Running::Difference, args)),
    kind(Signature::method("movingAverage", &[ArgType::String, ArgType::Int]), SAME, |args| {
        let error = format!("the window must be between 1 and {MAX_AVERAGE_POINTS} points");
        ensure((1..=MAX_AVERAGE_POINTS).contains(&args.int(1)), error)?;
        define(Running::MovingAverage(args.int(1) as usize), args)
    }),
    simple("cumulativeSum", SAME, |args| define(Running::CumulativeSum, args)),
    NodeKind {
        wants: Some(Edge::Batch),
        ..kind(
            Signature::method("forecast", &[ArgType::String, ArgType::Duration]),
            STREAM,
            |args| {
                ensure(args.duration(1).0 >= 0, "the duration of forecast must not be negative")?;
                define(Aggregate::Forecast { ahead: args.duration(1), period: Duration(0) }, args)
            },
        )
    },
    seasonal("holtWinters", |args| define(HoltWinters::parse(args, false)?, args)),
    seasonal("holtWintersWithFit", |args| define(HoltWinters::parse(args, true)?, args)),
];

const fn kind(signature: Signature, provides: Provides, define: Constructor) -> NodeKind {
    NodeKind {
        provides,
        properties: &PROPERTIES,
        define,
        ..NodeKind::new(signature, "InfluxQLNode")
    }
}

/// A function whose only argument is the field.
const fn simple(name: &'static str, provides: Provides, define: Constructor) -> NodeKind {
    kind(Signature::method(name, &[ArgType::String]), provides, define)
}

/// `top(3, 'field', 'tag', …)`. The tag names are ignored, because all tags are kept.
const fn ranking(name: &'static str, define: Constructor) -> NodeKind {
    kind(
        Signature::variadic(name, &[ArgType::Int, ArgType::String], ArgType::String),
        BATCH,
        define,
    )
}

/// `holtWinters('field', 10, 4, 1m)`
const fn seasonal(name: &'static str, define: Constructor) -> NodeKind {
    const ARGS: &[ArgType] = &[ArgType::String, ArgType::Int, ArgType::Int, ArgType::Duration];
    NodeKind { label: "holtWinters", ..kind(Signature::method(name, ARGS), BATCH, define) }
}

const PROPERTIES: &[Property<InfluxQl>] = &[
    Property::Text("as", |node| node.name.get_or_insert_default()),
    Property::Flag("usePointTimes", |node| &mut node.point_times),
];

/// The first argument is the field.
#[expect(clippy::unnecessary_wraps, reason = "the result of a `Constructor`")]
fn define(
    function: impl Into<Function>,
    args: Args<'_>,
) -> Result<Box<dyn NodeDefinition>, String> {
    let function = function.into();
    let field = args.str(0);
    Ok(Box::new(InfluxQl { function, field, name: None, point_times: false }))
}

#[derive(Clone, Copy)]
enum Function {
    Aggregate(Aggregate),
    Running(Running),
}

impl From<Aggregate> for Function {
    fn from(function: Aggregate) -> Self {
        Self::Aggregate(function)
    }
}

impl From<Running> for Function {
    fn from(function: Running) -> Self {
        Self::Running(function)
    }
}

pub(crate) struct InfluxQl {
    function: Function,
    field: Str,
    /// Name of the result; by default the function's name.
    name: Option<Str>,
    pub(crate) point_times: bool,
}

impl NodeDefinition for InfluxQl {
    fn ordering(&self) -> Ordering {
        match self.function {
            Function::Aggregate(_) => Ordering::Combines,
            Function::Running(_) => Ordering::Follows,
        }
    }

    fn needed_names(&self) -> Vec<Str> {
        vec![self.field.clone()]
    }

    fn renames(&self, label: &str) -> Option<(Str, Str)> {
        Some((self.field.clone(), self.name.clone().unwrap_or(label.into())))
    }

    fn lead(&self) -> Duration {
        match self.function {
            Function::Aggregate(Aggregate::HoltWinters(forecast)) => forecast.reach(),
            _ => Duration(0),
        }
    }

    fn lookback(&self) -> Lookback {
        match self.function {
            Function::Running(Running::MovingAverage(count)) => Lookback::Points(count as i64),
            Function::Running(Running::Difference | Running::Elapsed(_)) => Lookback::Points(1),
            Function::Running(Running::CumulativeSum) | Function::Aggregate(_) => Lookback::None,
        }
    }

    fn reading(&self) -> Option<Reading> {
        match self.function {
            Function::Aggregate(function) => Some(function.reading(&self.field)),
            Function::Running(_) => None,
        }
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let name = self.name.clone().unwrap_or(start.label.into());
        let call =
            Call { function: self.function, label: start.label, field: self.field.clone(), name };
        Ok(match self.function {
            Function::Aggregate(mut function) => {
                if let Aggregate::Forecast { period, .. } = &mut function {
                    *period = start.plan.batch_period(start.name).unwrap_or_default();
                }
                let span = start.plan.time_precision(start.name);
                Box::new(AggregateNode::new(function, call, self.point_times, span))
            }
            Function::Running(function) => RunningFunctionNode { function, call }.into_node(),
        })
    }
}

/// Reads the input field and names the result.
struct Call {
    function: Function,
    label: &'static str,
    field: Str,
    name: Str,
}

impl Call {
    /// Returns the field's value if it is [accepted](Self::accepts), or reports an error.
    fn input<'a>(
        &self,
        point: PointView<'a>,
        expected: &mut Option<ValueKind>,
        out: &mut Out<'_>,
    ) -> Option<&'a Value> {
        let field = &self.field;
        let Some(value) = point.fields.get(field) else {
            if !out.is_other_part(point, std::slice::from_ref(field)) {
                let advice = error_hints::for_missing(field, point);
                out.error(format_args!(
                    "field {field} missing from point cannot aggregate{advice}"
                ));
            }
            return None;
        };
        self.accepts(value.kind(), expected, out).then_some(value)
    }

    /// Reports an error unless a value has the `expected` type of the earlier ones. The first value
    /// sets it.
    #[inline]
    fn accepts(
        &self,
        kind: ValueKind,
        expected: &mut Option<ValueKind>,
        out: &mut Out<'_>,
    ) -> bool {
        let Self { field, label, .. } = self;
        match *expected {
            Some(expected) if expected == kind => return true,
            Some(expected) => {
                out.error(format_args!("field {field} has wrong type: got {kind} exp {expected}"));
            }
            None if self.supports(kind) => *expected = Some(kind),
            None => out.error(format_args!("cannot apply {label} to {kind} field {field:?}")),
        }
        *expected == Some(kind)
    }

    fn supports(&self, kind: ValueKind) -> bool {
        match self.function {
            Function::Aggregate(Aggregate::Count) => true,
            Function::Aggregate(
                Aggregate::Select(Selector::First | Selector::Last) | Aggregate::Distinct,
            )
            | Function::Running(Running::Elapsed(_)) => {
                !matches!(kind, ValueKind::Nil | ValueKind::Duration)
            }
            _ => matches!(kind, ValueKind::Float | ValueKind::Int),
        }
    }

    fn output(&self, value: Value) -> Fields {
        Fields::from_unsorted(vec![(self.name.clone(), value)])
    }
}

/// Adds a number to a sum of the same type. Integers wrap around.
#[inline]
fn add(sum: &mut Option<Value>, value: &Value) {
    match (sum, value) {
        (Some(Value::Float(sum)), Value::Float(value)) => *sum += value,
        (Some(Value::Int(sum)), Value::Int(value)) => *sum = sum.wrapping_add(*value),
        // A sum starts at 0, which turns -0 into 0.
        (sum, Value::Float(value)) => *sum = Some(Value::Float(0.0 + value)),
        (sum, value) => *sum = Some(value.clone()),
    }
}

/// `a - b` for numbers of the same type. Integers wrap around.
fn subtract(a: &Value, b: &Value) -> Option<Value> {
    match (a, b) {
        (Value::Float(a), Value::Float(b)) => Some(Value::Float(a - b)),
        (Value::Int(a), Value::Int(b)) => Some(Value::Int(a.wrapping_sub(*b))),
        _ => None,
    }
}
