//! Evaluates a script's lambdas on points. The expression engine itself is `tick::lambda`.

use jiff::tz::TimeZone;
use model::{Fields, Str, Time};
use tick::Lambda;
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::{Aggregate, Compiled, Env, Found, PointScope, Scope};
pub(crate) use tick::lambda::{EvalError, Expected, FunctionState, LValue};
use tick::limit::Work;

use crate::error_hints;
use crate::graph::Out;
use crate::message::PointView;
use crate::order::Timing;
use crate::task::Settings;

/// A compiled lambda with the task settings that its functions need.
pub(crate) struct Expression {
    source: Lambda,
    code: Compiled,
    zone: TimeZone,
    seed: u64,
}

/// Why a condition has no result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Undecided {
    /// It can't be evaluated for the point.
    Failed,
    /// It depends on NaN, or on an aggregate that lacks history.
    Unknown,
}

impl Expression {
    pub(crate) fn compile(lambda: &Lambda, ty: Expected, task: &Settings) -> Result<Self, String> {
        let code = Compiled::new(lambda, ty).map_err(|e| e.to_string())?;
        Ok(Self { source: lambda.clone(), code, zone: task.zone.clone(), seed: task.seed })
    }

    /// The names of the fields, tags and aggregates that the lambda refers to, sorted.
    pub(crate) fn references(&self) -> &[Str] {
        self.code.references()
    }

    /// `extra` holds further named values. Fields and tags of the same name take precedence.
    pub(crate) fn evaluate(
        &self,
        point: PointView<'_>,
        extra: &[(Str, LValue)],
        now: Time,
        work: &Work,
        state: &mut FunctionState,
    ) -> Result<LValue, EvalError> {
        let env = Env { now, zone: &self.zone, seed: self.seed, work };
        self.code.eval(state, &ExtendedScope { point: scope(point), extra }, &env)
    }

    /// Evaluates a condition. A failure is reported as `{context}: {error}` and returns `None`.
    pub(crate) fn test(
        &self,
        point: PointView<'_>,
        state: &mut FunctionState,
        context: &str,
        out: &mut Out<'_>,
    ) -> Option<bool> {
        self.run_condition(point, context, out, |env| {
            self.code.test(state, &scope(point), env).map(Some)
        })
    }

    /// Like [`Self::test`], but there is also no result if it depends on an unknown value.
    #[inline]
    pub(crate) fn decide(
        &self,
        point: PointView<'_>,
        state: &mut FunctionState,
        context: &str,
        out: &mut Out<'_>,
    ) -> Result<bool, Undecided> {
        let mut reason = Undecided::Failed;
        let result = self.run_condition(point, context, out, |env| {
            let result = self.code.decide(state, &scope(point), env);
            if matches!(result, Ok(None) | Err(EvalError::Unknown)) {
                reason = Undecided::Unknown;
            }
            result
        });
        result.ok_or(reason)
    }

    #[inline]
    fn run_condition(
        &self,
        point: PointView<'_>,
        context: &str,
        out: &mut Out<'_>,
        run: impl FnOnce(&Env<'_>) -> Result<Option<bool>, EvalError>,
    ) -> Option<bool> {
        if self.skips(out) {
            out.report_out_of_order(point);
            return None;
        }
        out.note_names(point);
        let env = Env {
            now: out.script_now(),
            zone: &self.zone,
            seed: self.seed,
            work: &Work::default(),
        };
        let result = run(&env);
        if result.is_err() && out.is_other_part(point, self.references()) {
            return None;
        }
        out.trace(|trace, visit| {
            trace.note_test(visit, &self.source, point, result.as_ref().ok().copied().flatten());
        });
        match &result {
            Ok(Some(_)) => {}
            Ok(None) => out.count_unusable_number(),
            Err(error) => self.report(error, point, context, out),
        }
        result.ok().flatten()
    }

    /// Reports why there is no result for a point, unless it only lacks earlier points.
    #[cold]
    pub(crate) fn report(
        &self,
        error: &EvalError,
        point: PointView<'_>,
        context: &str,
        out: &mut Out<'_>,
    ) {
        if !matches!(error, EvalError::FirstReading | EvalError::Unknown) {
            let error = error_hints::for_lambda(error, self.references(), point);
            out.error_in_line(self.code.line(), format_args!("{context}: {error}"));
        }
    }

    /// True if the lambda has no result for the current point, because its `rate` has already read
    /// a newer point of the series.
    pub(crate) fn skips(&self, out: &Out<'_>) -> bool {
        out.timing() == Timing::LateInSeries && self.has_counters()
    }

    /// True if the lambda calls `rate`.
    pub(crate) fn has_counters(&self) -> bool {
        self.code.has_counters()
    }

    pub(crate) fn reads_aggregates(&self) -> bool {
        self.references().iter().any(|name| Aggregate::is_name(name))
    }

    /// Records the point's counters for `rate`, without evaluating the lambda.
    pub(crate) fn read_counters(&self, point: PointView<'_>, state: &mut FunctionState) {
        self.code.read_counters(state, &scope(point));
    }
}

/// The usual `context` of [`Expression::test`], as in the original.
pub(crate) const EVALUATING: &str = "error while evaluating expression";

fn scope(PointView { fields, tags, time, .. }: PointView<'_>) -> PointScope<'_> {
    PointScope { fields, tags, time }
}

struct ExtendedScope<'a> {
    point: PointScope<'a>,
    extra: &'a [(Str, LValue)],
}

impl Scope for ExtendedScope<'_> {
    fn lookup(&self, name: &str) -> Found<'_> {
        match self.point.lookup(name) {
            Found::Missing => {
                let extra = self.extra.iter().rev().find(|(known, _)| **known == *name);
                extra.map_or(Found::Missing, |(_, value)| Found::Computed(value))
            }
            found => found,
        }
    }

    fn fields(&self) -> Option<&Fields> {
        self.point.fields()
    }

    fn time(&self) -> Option<Time> {
        self.point.time()
    }

    fn counter_id(&self, field: &str) -> u64 {
        self.point.counter_id(field)
    }

    fn names(&self) -> Vec<String> {
        let mut names = self.point.names();
        names.extend(self.extra.iter().map(|(name, _)| name.to_string()));
        names.sort();
        names.dedup();
        names
    }
}

/// `(a) AND (b)`
pub(crate) fn conjunction(a: Lambda, b: Lambda) -> Lambda {
    let left = Box::new((*a.expr).clone());
    let right = Box::new((*b.expr).clone());
    let pos = right.pos;
    let depth = left.depth.max(right.depth) + 1;
    let op = BinaryOp::And;
    let kind = ExprKind::Binary { op, left, right, multi_line: false };
    Lambda { expr: Expr { pos, depth, comment: None, parens: false, kind }.into() }
}
