//! `stateDuration` and `stateCount`: for how long, or for how many points in a row, a condition has
//! been true.
//!
//! While it is true, a duration starts at 0 and a count at 1. Otherwise the field is -1. If the
//! condition fails, the point is dropped and the state is unchanged. Each batch starts over.

mod sensors;

use model::{Batch, Duration, Str, Time, Value};
use tick::{ArgType, Lambda, Signature};

use self::sensors::DurationNode;
pub(crate) use self::sensors::Sensors;
use super::{Args, NodeDefinition, NodeKind, Property, RunningNode, StartContext, Step, Transform};
use crate::graph::{Out, Sending};
use crate::lambda::{EVALUATING, Expected, Expression, FunctionState};
use crate::message::PointView;
use crate::plan::needed_names::needed_by;
use crate::plan::{Lookback, Ordering};
use crate::snapshot::codec::codec;

pub(super) static DURATION: NodeKind = NodeKind {
    label: "state_duration",
    properties: &DURATION_PROPERTIES,
    define: |args| define(args, "state_duration", Some(Duration::from_secs(1))),
    ..NodeKind::new(Signature::method("stateDuration", &[ArgType::Lambda]), "StateDurationNode")
};

pub(super) static COUNT: NodeKind = NodeKind {
    label: "state_count",
    properties: &COUNT_PROPERTIES,
    define: |args| define(args, "state_count", None),
    ..NodeKind::new(Signature::method("stateCount", &[ArgType::Lambda]), "StateCountNode")
};

const AS: Property<StateTracking> = Property::Text("as", |node| &mut node.name);
const COUNT_PROPERTIES: &[Property<StateTracking>] = &[AS];
const DURATION_PROPERTIES: &[Property<StateTracking>] =
    &[AS, Property::Duration("unit", |node| node.unit.get_or_insert_default())];

fn define(
    args: Args<'_>,
    name: &str,
    unit: Option<Duration>,
) -> Result<Box<dyn NodeDefinition>, String> {
    Ok(Box::new(StateTracking { lambda: args.lambda()?, name: name.into(), unit }))
}

struct StateTracking {
    lambda: Lambda,
    name: Str,
    /// The unit of the duration; `None` counts points.
    unit: Option<Duration>,
}

impl NodeDefinition for StateTracking {
    fn ordering(&self) -> Ordering {
        Ordering::Follows
    }

    fn needed_names(&self) -> Vec<Str> {
        needed_by([&self.lambda])
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let condition = Expression::compile(&self.lambda, Expected::Bool, start.settings)?;
        let has_run = start.settings.has_run;
        let Self { name, unit, lambda } = self;
        let node = StateNode { condition, name: name.clone(), unit: *unit, has_run, judged: None };
        Ok(match unit {
            Some(_) => Box::new(DurationNode::new(node, lambda, start)),
            None => node.into_node(),
        })
    }

    fn lookback(&self) -> Lookback {
        Lookback::Streak { field: self.name.clone(), unit: self.unit }
    }
}

struct StateNode {
    condition: Expression,
    name: Str,
    unit: Option<Duration>,
    /// See [`crate::Settings::has_run`].
    has_run: bool,
    /// The last result of the condition, until it's taken.
    judged: Option<bool>,
}

fn in_units(duration: Duration, unit: Duration) -> Value {
    Value::Float(duration.0 as f64 / unit.0 as f64)
}

#[derive(Clone, Default)]
struct GroupState {
    functions: FunctionState,
    /// While the condition is true: since when, and for how many points.
    streak: Option<(Time, i64)>,
    /// True if the streak may have begun before the first point that the node has seen; `None`
    /// before the first point.
    is_cut_short: Option<bool>,
    is_batch: bool,
}

codec!(GroupState { functions, streak, is_cut_short, is_batch });

impl Transform for StateNode {
    type State = GroupState;

    fn apply(&mut self, state: &mut GroupState, point: PointView<'_>, out: &mut Out<'_>) -> Step {
        let Some(holds) = self.condition.test(point, &mut state.functions, EVALUATING, out) else {
            return Step::Drop;
        };
        self.judged = Some(holds);
        // A batch may hold a forecast, so its future times are real.
        let time = if state.is_batch { point.time } else { out.plausible(point.time) };
        let (since, count) = state.streak.unwrap_or((time, 0));
        // The start of the streak is ahead if the clock has been set back.
        let since = if !state.is_batch && out.is_ahead(since) { time } else { since };
        let is_late = out.timing().is_late() && !state.is_batch;
        let since = if is_late { since.min(time) } else { since };
        let value = match self.unit {
            Some(unit) if holds => in_units(time.since(since), unit),
            Some(_) => Value::Float(-1.0),
            None => Value::Int(if holds { count + 1 } else { -1 }),
        };
        let is_cut_short = holds
            && state.is_cut_short.unwrap_or(self.has_run || out.sending() == Sending::Nothing);
        // A late point neither begins nor ends a streak.
        if !is_late {
            state.streak = holds.then_some((since, count + 1));
            state.is_cut_short = Some(is_cut_short);
        }
        let point = point.with_fields(point.fields.with(self.name.clone(), value));
        if is_cut_short { Step::AtLeast(point) } else { Step::Replace(point) }
    }

    fn reads_aggregates(&self) -> bool {
        self.condition.reads_aggregates()
    }

    fn rewind(state: &mut GroupState, by: Duration) {
        if let Some((since, _)) = &mut state.streak {
            *since = since.minus(by);
        }
    }

    fn begin_batch(state: &mut GroupState) {
        state.is_batch = true;
    }

    fn end_batch(state: &mut GroupState, _: &mut Batch) {
        state.streak = None;
    }
}
