//! `from`: selects points by database, retention policy, measurement and condition, groups them,
//! and truncates or rounds their times.
//!
//! Several `.where` calls are combined with AND. The condition is evaluated before grouping, so all
//! groups share its state. `truncate` is applied before `round`. `from('cpu')` is short for
//! `from().measurement('cpu')`.

use std::sync::Arc;

use model::{Duration, Point, Str};
use tick::{ArgType, Lambda, Signature, Value};

use super::{
    Edge, NodeDefinition, NodeKind, Placement, Property, RunningNode, SourceActivity, StartContext,
    dimensions,
};
use crate::graph::Out;
use crate::group::{Grouper, Grouping};
use crate::lambda::{Expected, Expression, FunctionState, conjunction};
use crate::message::GroupedPoint;
use crate::plan::Ordering;
use crate::plan::needed_names::needed_by;
use crate::snapshot::{Resumption, saves};
use crate::task_index::Filter;

pub(super) static KIND: NodeKind = NodeKind {
    placement: Placement::On(&["StreamNode", "FromNode"]),
    wants: Some(Edge::Stream),
    properties: &PROPERTIES,
    argument: Some("measurement"),
    define: |_| Ok(Box::new(FromDefinition::default())),
    ..NodeKind::new(Signature::variadic("from", &[], ArgType::String), "FromNode")
};

const PROPERTIES: &[Property<FromDefinition>] = &[
    Property::Text("database", |node| &mut node.filter.database),
    Property::Text("retentionPolicy", |node| &mut node.filter.retention_policy),
    Property::Text("measurement", |node| &mut node.filter.measurement),
    Property::Duration("truncate", |node| &mut node.truncate),
    Property::Duration("round", |node| &mut node.round),
    Property::Custom(Signature::method("where", &[ArgType::Lambda]), |node, args| {
        node.condition =
            node.condition.take().into_iter().chain(args.lambdas()).reduce(conjunction);
    }),
    Property::Values("groupBy", |node| &mut node.group_by),
    Property::Flag("groupByMeasurement", |node| &mut node.by_name),
];

#[derive(Default)]
pub(crate) struct FromDefinition {
    pub(crate) filter: Filter,
    pub(crate) condition: Option<Lambda>,
    group_by: Vec<Value>,
    by_name: bool,
    truncate: Duration,
    round: Duration,
}

impl FromDefinition {
    /// The unit to which the node truncates or rounds times; zero if it keeps them.
    pub(crate) fn time_precision(&self) -> Duration {
        self.truncate.max(self.round)
    }

    pub(crate) fn own_grouping(&self) -> Option<Grouping> {
        dimensions::parse(&self.group_by, &[]).ok()
    }
}

impl NodeDefinition for FromDefinition {
    fn ordering(&self) -> Ordering {
        Ordering::Regroups
    }

    fn needed_names(&self) -> Vec<Str> {
        needed_by(&self.condition)
    }

    fn validate(&self) -> Result<(), String> {
        dimensions::parse(&self.group_by, &[]).map(drop)
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let compile = |lambda| Expression::compile(lambda, Expected::Bool, start.settings);
        let condition = self.condition.as_ref().map(compile).transpose();
        Ok(Box::new(FromNode {
            definition: start.shared(),
            condition: condition.map_err(|e| format!("Failed to compile from expression: {e}"))?,
            state: FunctionState::default(),
            grouper: Grouper::new(dimensions::parse(&self.group_by, &[])?),
            expiring: start.plan.expiring_after(start.name),
        }))
    }
}

struct FromNode {
    definition: Arc<FromDefinition>,
    condition: Option<Expression>,
    state: FunctionState,
    grouper: Grouper,
    /// See [`crate::Plan::expiring_after`].
    expiring: Box<[usize]>,
}

impl RunningNode for FromNode {
    saves!(state; measures grouper);

    fn resume(&mut self, resumption: &Resumption<'_>) {
        self.grouper.adopt(resumption.groups);
    }

    fn drop_caches(&mut self) {
        self.grouper.forget_unused();
    }

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        const CONTEXT: &str = "error while evaluating WHERE expression";
        let FromDefinition { filter, by_name, truncate, round, .. } = &*self.definition;
        if !filter.matches(&point.point) {
            return;
        }
        if let Some(condition) = &self.condition {
            match condition.test(point.view(), &mut self.state, CONTEXT, out) {
                Some(true) => {}
                Some(false) => return out.reject(point.view()),
                None => return,
            }
        }
        if !self.expiring.is_empty() {
            out.report_activity(&self.expiring, SourceActivity::Data);
        }
        let point = &point.point;
        let Some(group) = self.grouper.admit(*by_name, point, out) else { return };
        let is_rounded = truncate.0 > 0 || round.0 > 0;
        let time =
            if is_rounded { point.time.truncate(*truncate).round(*round) } else { point.time };
        let moved = || Point { time, ..(**point).clone() }.into();
        let point = if time == point.time { point.clone() } else { moved() };
        out.point(&GroupedPoint { point, group });
    }
}
