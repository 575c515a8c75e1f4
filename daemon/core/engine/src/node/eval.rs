//! `eval`: computes new fields or tags with lambdas, in order.
//!
//! Each expression sees the point's fields, tags and time, and the results of earlier expressions.
//! Fields and tags take precedence over results of the same name. An error drops the point. Without
//! `keep`, only the results remain; `keep()` also keeps all old fields, and `keep(names…)` keeps
//! exactly the named values. New tags do not change the group.

use model::{Batch, BatchPoint, Fields, Str, Tags, Time, Value};
use tick::limit::{MAX_TOGETHER, Work};
use tick::{ArgType, Lambda, Signature};

use super::{
    NodeDefinition, NodeKind, Property, RunningNode, StartContext, Step, Transform, ensure,
};
use crate::graph::Out;
use crate::lambda::{EvalError, Expected, Expression, FunctionState, LValue};
use crate::message::PointView;
use crate::plan::fingerprint::{hash, hash_expression};
use crate::plan::needed_names::needed_by;
use crate::plan::total_input::{Change, Changes, references};

pub(super) static KIND: NodeKind = NodeKind {
    properties: &PROPERTIES,
    define: |args| Ok(Box::new(Eval { lambdas: args.lambdas(), ..Eval::default() })),
    ..NodeKind::new(Signature::variadic("eval", &[], ArgType::Lambda), "EvalNode")
};

const PROPERTIES: &[Property<Eval>] = &[
    Property::Texts("as", |node| &mut node.names),
    Property::Texts("tags", |node| &mut node.tags),
    Property::Texts("keep", |node| node.keep.get_or_insert_default()),
];

#[derive(Default)]
struct Eval {
    lambdas: Vec<Lambda>,
    names: Vec<Str>,
    tags: Vec<Str>,
    keep: Option<Vec<Str>>,
}

impl NodeDefinition for Eval {
    fn needed_names(&self) -> Vec<Str> {
        let mut names = needed_by(&self.lambdas);
        names.retain(|name| !self.names.contains(name));
        names
    }

    fn changes(&self) -> Option<Changes> {
        let mut each: Vec<Change> = Vec::with_capacity(self.names.len());
        for (lambda, name) in self.lambdas.iter().zip(&self.names).rev() {
            let read_later = each.iter().any(|later| later.reads.contains(name));
            each.push(Change {
                name: name.clone(),
                is_tag: self.tags.contains(name),
                fingerprint: hash((hash_expression(&lambda.expr), read_later)),
                reads: references(&lambda.expr).collect(),
            });
        }
        each.reverse();

        let listed = self.keep.iter().flatten().filter(|name| !self.names.contains(name));
        let needed = self.needed_names().into_iter().chain(listed.cloned()).collect();
        let kept = match self.keep.as_deref() {
            None => Some(self.names.clone()),
            Some([]) => None,
            Some(names) => Some(names.to_vec()),
        };
        Some(Changes { each, kept, needed })
    }

    fn validate(&self) -> Result<(), String> {
        let names = self.names.len();
        let lambdas = self.lambdas.len();
        if names != lambdas {
            return Err(format!(
                "must specify same number of expressions and .as() names: got {names} as names, and {lambdas} expressions."
            ));
        }
        match self.tags.iter().find(|tag| !self.names.contains(tag)) {
            Some(tag) => {
                Err(format!("invalid tag name {tag:?}, name is not present is .as() names"))
            }
            None => Ok(()),
        }
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let mut steps: Vec<NamedExpression> = Vec::with_capacity(self.lambdas.len());
        for (i, (lambda, name)) in self.lambdas.iter().zip(&self.names).enumerate() {
            let expression = Expression::compile(lambda, Expected::Any, start.settings)
                .map_err(|e| format!("Failed to compile {i} expression: {e}"))?;
            for earlier in &mut steps {
                earlier.read_later |= expression.references().contains(&earlier.name);
            }
            let is_tag = self.tags.contains(name);
            let name = name.clone();
            steps.push(NamedExpression { expression, name, is_tag, read_later: false });
        }
        let kept = self.keep.iter().flatten();
        let read = steps.iter().flat_map(|step| step.expression.references());
        let inputs = read.chain(kept.filter(|name| !self.names.contains(name)));
        let is_result = |name: &Str| steps.iter().any(|step| step.read_later && step.name == *name);
        let inputs = inputs.filter(|name| !is_result(name)).cloned().collect();
        Ok(EvalNode { steps, inputs, keep: self.keep.clone(), results: Vec::new() }.into_node())
    }
}

struct NamedExpression {
    expression: Expression,
    name: Str,
    is_tag: bool,
    /// A later expression refers to this result. The original then emits the point's own value of
    /// that name.
    read_later: bool,
}

struct EvalNode {
    steps: Vec<NamedExpression>,
    /// The fields and tags that the node reads or keeps.
    inputs: Box<[Str]>,
    keep: Option<Vec<Str>>,
    /// The results for the current point; the buffer is reused.
    results: Vec<(Str, LValue)>,
}

const CONTEXT: &str = "error evaluating expression";

/// The reason why a point is dropped.
enum Failure {
    /// The error of the step with this index.
    Lambda(usize, EvalError),
    Other(String),
}

impl From<String> for Failure {
    fn from(error: String) -> Self {
        Self::Other(error)
    }
}

impl Transform for EvalNode {
    /// One state for each expression, kept across batches.
    type State = Vec<FunctionState>;

    fn apply(&mut self, states: &mut Self::State, point: PointView<'_>, out: &mut Out<'_>) -> Step {
        if self.steps.iter().any(|step| step.expression.skips(out)) {
            out.report_out_of_order(point);
            return Step::Drop;
        }
        if states.is_empty() {
            *states = vec![FunctionState::default(); self.steps.len()];
        }
        match self.evaluate(states, point, out.script_now()) {
            Ok(new) => return Step::Replace(new),
            // A quiet `eval` does not even count errors.
            Err(_) if out.is_quiet() => {}
            Err(_) if out.is_other_part(point, &self.inputs) => {}
            Err(Failure::Lambda(step, error)) => {
                self.steps[step].expression.report(&error, point, CONTEXT, out);
            }
            Err(Failure::Other(error)) => out.error(format_args!("{CONTEXT}: {error}")),
        }
        Step::Drop
    }

    fn reads_aggregates(&self) -> bool {
        self.steps.iter().any(|step| step.expression.reads_aggregates())
    }

    fn end_batch(_: &mut Self::State, _: &mut Batch) {}
}

impl EvalNode {
    fn evaluate(
        &mut self,
        states: &mut [FunctionState],
        point: PointView<'_>,
        now: Time,
    ) -> Result<BatchPoint, Failure> {
        let Self { steps, results, .. } = self;
        results.clear();
        let mut bytes = string_bytes(point);
        let work = Work::default();
        // A lambda without a result must not hide the point from the `rate` of a later one.
        for (step, state) in steps.iter().zip(&mut *states) {
            step.expression.read_counters(point, state);
        }
        for (i, (step, state)) in steps.iter().zip(states).enumerate() {
            let value = step.expression.evaluate(point, results, now, &work, state);
            let value = match value {
                // The other results may be known, and enough for an alert.
                Err(EvalError::Unknown) => LValue::Float(f64::NAN),
                value => value.map_err(|error| Failure::Lambda(i, error))?,
            };
            if let LValue::Str(text) = &value {
                // The limit for a single string does not bound the memory of many.
                bytes += text.len();
                let limit = MAX_TOGETHER >> 20;
                let error = format_args!("the point's strings exceed {limit} MiB in total");
                ensure(bytes <= MAX_TOGETHER, error)?;
            }
            results.push((step.name.clone(), value));
        }
        for (step, (_, result)) in steps.iter().zip(results).filter(|(step, _)| step.read_later) {
            if let Some(old) = field_or_tag(point, &step.name) {
                *result = LValue::from(&old);
            }
        }
        let tags = self.new_tags(point.tags)?;
        Ok(BatchPoint { fields: self.new_fields(point)?, tags, time: point.time })
    }

    fn new_tags(&self, old: &Tags) -> Result<Tags, String> {
        let mut tags = old.clone();
        for (_, (name, value)) in
            self.steps.iter().zip(&self.results).filter(|(step, _)| step.is_tag)
        {
            let LValue::Str(text) = value else {
                let kind = field(value).kind();
                return Err(format!(
                    "result of a tag expression must be of type string, got {kind}"
                ));
            };
            tags = tags.with(name.clone(), text.clone());
        }
        Ok(tags)
    }

    fn new_fields(&self, point: PointView<'_>) -> Result<Fields, String> {
        let as_field = |(name, value): &(Str, LValue)| (name.clone(), field(value));
        let kept = |name: &Str| {
            let missing = || format!("cannot keep field {name:?}, field does not exist");
            Ok((name.clone(), self.kept_value(point, name).ok_or_else(missing)?))
        };
        let results = self.results.iter();
        match self.keep.as_deref() {
            None => {
                let fields = results.zip(&self.steps).filter(|(_, step)| !step.is_tag);
                Ok(fields.map(|(result, _)| as_field(result)).collect())
            }
            Some([]) => Ok(point.fields.iter().cloned().chain(results.map(as_field)).collect()),
            Some(names) => names.iter().map(kept).collect(),
        }
    }

    /// A tag can be kept only if an expression refers to it. A missing reference is kept as null.
    fn kept_value(&self, point: PointView<'_>, name: &Str) -> Option<Value> {
        let result = self.results.iter().rev().find(|(known, _)| known == name);
        result.map(|(_, value)| field(value)).or_else(|| point.fields.get(name).cloned()).or_else(
            || {
                let is_used =
                    self.steps.iter().any(|step| step.expression.references().contains(name));
                is_used.then(|| field_or_tag(point, name).unwrap_or(Value::Nil))
            },
        )
    }
}

/// Total length of the point's string fields and tag values.
fn string_bytes(point: PointView<'_>) -> usize {
    let string_len = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
    let fields = point.fields.iter().map(|(_, value)| string_len(value));
    fields.sum::<usize>() + point.tags.iter().map(|(_, tag)| tag.len()).sum::<usize>()
}

/// The expression engine guarantees that every result is a valid field value.
fn field(value: &LValue) -> Value {
    value.clone().into_field().unwrap_or(Value::Nil)
}

fn field_or_tag(point: PointView<'_>, name: &str) -> Option<Value> {
    point.fields.get(name).cloned().or_else(|| point.tags.get(name).cloned().map(Value::Str))
}
