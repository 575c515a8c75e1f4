//! Decides which nodes act when a group's next point doesn't come.
//!
//! A window, a join or an alert does so if the nodes before it pass on the series of the task's input, so
//! that [`Sources`] describes them. After a `barrier`, the script has decided what silence means.

use std::collections::BTreeSet;

use model::{Duration, Str, Time};
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::Reduction;

use super::first_window::levels_met_by_zero;
use super::tags::condition_of;
use super::{Link, Lookback, Plan, PlannedNode};
use crate::group::Grouping;
use crate::node::Edge;
use crate::node::alert::Alert;
use crate::node::from::FromDefinition;
use crate::node::influxql::InfluxQl;
use crate::node::join::Join;
use crate::node::query::QueryDefinition;
use crate::node::rolling::Rolling;
use crate::node::shift::Shift;
use crate::source::{Description, Sources};
use crate::task::Settings;

/// The nodes whose result holds for as long as the value of their point does.
const HOLDING: [&str; 10] = [
    "stream", "from", "where", "eval", "default", "delete", "groupby", "sideload", "log",
    "http_out",
];

/// The other nodes that emit one point for each point of a series.
const FOLLOWING: [&str; 4] = ["derivative", "difference", "state_count", "state_duration"];

/// The nodes, other than aggregates, through which silence may pass on its way to an alert.
const PASSING: [&str; 8] =
    ["where", "eval", "default", "sideload", "log", "http_out", "state_count", "state_duration"];

/// The nodes that send or store a result, and keep nothing that a second one would spoil.
const OUTPUTS: [&str; 3] = ["alert", "influxdb_out", "http_post"];

/// How an alert's timers run without points. `.keepFor()` always does.
#[derive(Clone, Copy)]
pub(crate) struct AlertSilence {
    /// True if its last point stays valid until the next one, so that `.for()` can run.
    pub(crate) holds_values: bool,
    /// True if a filter may reject the point that ends a value.
    pub(crate) has_filter: bool,
    /// See [`Plan::time_precision`].
    pub(crate) precision: Duration,
}

impl AlertSilence {
    /// True if a point that the node hasn't had may have ended a value between these times.
    pub(crate) fn may_have_ended(self, source: Description<'_>, since: Time, until: Time) -> bool {
        self.has_filter && !source.own.is_silent_between(since.plus(self.precision), until)
    }
}

/// How a window closes without points.
#[derive(Clone, Copy)]
pub(crate) struct WindowSilence {
    /// True if it counts or sums the points that pass a filter. Those may stop while their series
    /// goes on.
    pub(crate) counts_matches: bool,
    /// True if the other series of a group also show that its host is alive.
    pub(crate) trusts_group: bool,
    /// See [`Plan::time_precision`].
    pub(crate) precision: Duration,
    pub(crate) readers: Option<SilenceReaders>,
    /// True if an outer join gets its results, and would fill in for those that don't come.
    pub(crate) is_joined: bool,
}

/// When the data on an input of an outer join is complete.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum JoinInput {
    /// It has points as they arrive.
    Points,
    /// It has the results of a window that closes without points. One may come again, corrected.
    Windows,
    /// It has the results of a query, which tells the join when it has been answered.
    Query,
    /// A node holds its data until the next point, or a barrier decides.
    Other,
}

/// The alerts that get the results of a node for a time without points.
#[derive(Clone, Copy)]
pub(crate) struct SilenceReaders {
    /// Their longest `.for()` or `.keepFor()`.
    pub(crate) wait: Duration,
    /// True if one of them may fire for a low value.
    pub(crate) has_lower_limit: bool,
}

impl Plan {
    /// Returns `None` if no node of the task needs them.
    pub(crate) fn sources_to_describe(&self, settings: &Settings) -> Option<Sources> {
        let lateness = self.lateness(settings);
        let has_timers = |node: &PlannedNode| {
            self.alert_silence_of(node).is_some()
                || self.closes_without_points(node)
                || self.rolls_over_series(node)
                || self.streak_silence(&node.name).is_some()
        };
        (lateness.0 > 0 && self.nodes.iter().any(has_timers)).then(|| {
            let timed = self.nodes.iter().filter(|node| has_timers(node));
            let mut groupings: Vec<_> = timed.filter_map(|node| self.group_tags(node)).collect();
            groupings.sort();
            groupings.dedup();
            let waits = self.all::<Alert>().map(Alert::longest_wait);
            let span = waits.max().unwrap_or_default().0.saturating_add(self.longest_span().0);
            let max_bytes = settings.budget.limit() / 16;
            Sources::new(groupings, lateness, Duration(span), max_bytes)
        })
    }

    fn follows_series(&self, node: &PlannedNode) -> bool {
        self.chain_before(node).all(passes_series)
            && self.chain_before(node).last().is_some_and(|root| root.kind.label == "stream")
    }

    pub(crate) fn alert_silence(&self, name: &str) -> Option<AlertSilence> {
        self.alert_silence_of(self.node_named(name)?)
    }

    fn alert_silence_of(&self, node: &PlannedNode) -> Option<AlertSilence> {
        node.get::<Alert>().filter(|alert| alert.longest_wait().0 > 0)?;
        self.value_silence(node)
    }

    fn value_silence(&self, node: &PlannedNode) -> Option<AlertSilence> {
        let holds = |before: &PlannedNode| {
            HOLDING.contains(&before.kind.label) && !before.has_stateful_lambda
        };
        self.follows_series(node).then(|| AlertSilence {
            holds_values: !node.has_stateful_lambda && self.chain_before(node).all(holds),
            has_filter: self
                .chain_before(node)
                .filter_map(condition_of)
                .any(|filter| tests_values(&filter.expr)),
            precision: self.time_precision(&node.name),
        })
    }

    /// For a `stateDuration` whose last point may hold: the durations at which an alert after it may
    /// change its level, in order.
    pub(crate) fn streak_silence(&self, name: &str) -> Option<(AlertSilence, Box<[Duration]>)> {
        let node = self.node_named(name)?;
        let Lookback::Streak { field, unit: Some(unit) } = node.definition.lookback() else {
            return None;
        };
        let silence = self.value_silence(node).filter(|silence| silence.holds_values)?;
        self.silence_readers(name)?;
        let thresholds = self.all::<Alert>().flat_map(|alert| alert.thresholds(&field));
        let reached = thresholds.filter(|limit| *limit > 0.0).map(|limit| limit * unit.0 as f64);
        // A condition with `>` is met a moment later.
        let steps: BTreeSet<_> =
            reached.flat_map(|at| [at, at + 1e9]).map(|at| Duration(at.ceil() as i64)).collect();
        (!steps.is_empty()).then(|| (silence, steps.into_iter().collect()))
    }

    /// True if this node is an alert whose level depends only on the last value of a sensor, however
    /// old that is.
    pub(crate) fn needs_last_values(&self, id: usize, settings: &Settings) -> bool {
        let node = &self.nodes[id];
        let holds = |before: &PlannedNode| {
            (HOLDING.contains(&before.kind.label) || before.kind.label == "barrier")
                && !before.has_stateful_lambda
        };
        node.get::<Alert>().is_some_and(|alert| alert.reports_states(settings))
            && !node.has_stateful_lambda
            && self.chain_before(node).all(holds)
            && self.chain_before(node).last().is_some_and(|root| root.kind.label == "stream")
            && self.lateness(settings).0 > 0
            && self.agents().is_empty()
    }

    fn closes_without_points(&self, node: &PlannedNode) -> bool {
        let is_positive = |time: Option<Duration>| time.is_some_and(|time| time.0 > 0);
        node.kind.label == "window"
            && is_positive(node.definition.period())
            && is_positive(node.definition.interval())
            && self.follows_series(node)
            && self.accepts_corrections(node)
    }

    /// True if a second, more complete result of a node does no harm. It would in a total or an
    /// inner join. An outer join drops it, because it can't wait for a point.
    fn accepts_corrections(&self, node: &PlannedNode) -> bool {
        let mut links = node.children.to_vec();
        while let Some(link) = links.pop() {
            let later = &self.nodes[link.node];
            if later.get().is_some_and(Join::is_outer) {
                continue;
            }
            if !self.passes_corrections(later) {
                return false;
            }
            if later.get::<Alert>().is_none() {
                links.extend_from_slice(&later.children);
            }
        }
        true
    }

    fn passes_corrections(&self, node: &PlannedNode) -> bool {
        self.passes_silence(node) || OUTPUTS.contains(&node.kind.label)
    }

    /// True if a join combines the results of the node with this name with data from elsewhere.
    pub(crate) fn is_joined(&self, name: &str) -> bool {
        let passes_node = |id: &usize| {
            let input = &self.nodes[*id];
            std::iter::once(input).chain(self.chain_before(input)).any(|node| *node.name == *name)
        };
        let mut joins = self.nodes.iter().filter(|node| node.get::<Join>().is_some());
        joins.any(|join| {
            join.parents().iter().any(passes_node) && !join.parents().iter().all(passes_node)
        })
    }

    pub(crate) fn join_inputs(&self, name: &str) -> Box<[JoinInput]> {
        let describe = |id: &usize| {
            let last = &self.nodes[*id];
            let mut chain = std::iter::once(last).chain(self.chain_before(last));
            let source = chain.find(|node| !self.passes_corrections(node));
            if passes_series(last) && self.follows_series(last) {
                JoinInput::Points
            } else if source.is_some_and(|node| self.closes_without_points(node)) {
                JoinInput::Windows
            } else if self.query_behind(last).is_some() {
                JoinInput::Query
            } else {
                JoinInput::Other
            }
        };
        self.node_named(name).into_iter().flat_map(PlannedNode::parents).map(describe).collect()
    }

    /// The inputs of outer joins that get the results of this query, each with its `shift`.
    pub(crate) fn joins_after(&self, name: &str) -> Box<[(Link, Duration)]> {
        let joins = self.nodes.iter().filter(|node| node.get().is_some_and(Join::is_outer));
        let inputs = joins.flat_map(|join| {
            join.parents().iter().enumerate().filter_map(|(input, id)| {
                let (query, shift) = self.query_behind(&self.nodes[*id])?;
                (*query.name == *name).then_some((Link { node: join.id, input }, shift))
            })
        });
        inputs.collect()
    }

    /// The query whose results a node emits without delay, and how far their times have moved.
    fn query_behind<'a>(&'a self, last: &'a PlannedNode) -> Option<(&'a PlannedNode, Duration)> {
        let mut shift = 0_i64;
        for node in std::iter::once(last).chain(self.chain_before(last)) {
            match node.kind.label {
                "query" => return Some((node, Duration(shift))),
                "shift" => shift = shift.saturating_add(node.get::<Shift>()?.by.0),
                // It holds batches until the next result.
                "groupby" => return None,
                _ if node.get::<InfluxQl>().is_some_and(|call| call.point_times) => return None,
                _ if passes_series(node) || self.passes_silence(node) => {}
                _ => return None,
            }
        }
        None
    }

    /// The labels of the nodes that aggregate the rows of this query for an alert.
    pub(crate) fn aggregates_after(&self, name: &str) -> impl Iterator<Item = &'static str> {
        let is_aggregate = move |node: &&PlannedNode| {
            let mut chain = std::iter::once(*node).chain(self.chain_before(node));
            let source = chain.find(|before| !self.passes_silence(before));
            node.get::<InfluxQl>().is_some()
                && source.is_some_and(|source| *source.name == *name)
                && self.silence_readers(&node.name).is_some()
        };
        self.nodes.iter().filter(is_aggregate).map(|node| node.kind.label)
    }

    pub(crate) fn window_silence(&self, name: &str) -> Option<WindowSilence> {
        let node = self.node_named(name).filter(|node| self.closes_without_points(node))?;
        Some(WindowSilence {
            counts_matches: self.counts_matches(node, &["count", "sum"]),
            trusts_group: self.counted_grouping(node).is_some(),
            precision: self.time_precision(name),
            readers: self.silence_readers(name),
            is_joined: self.is_joined(name),
        })
    }

    /// True if a node computes rolling aggregates of the task's input.
    fn rolls_over_series(&self, node: &PlannedNode) -> bool {
        node.get::<Rolling>().is_some() && self.follows_series(node)
    }

    /// Like [`Plan::window_silence`], for a node that computes rolling aggregates.
    pub(crate) fn rolling_silence(&self, name: &str) -> Option<WindowSilence> {
        let node = self.node_named(name).filter(|node| self.rolls_over_series(node))?;
        Some(WindowSilence {
            counts_matches: self.rolls_over_matches(node, &[Reduction::Count, Reduction::Sum]),
            trusts_group: self.counted_grouping(node).is_some(),
            precision: self.time_precision(name),
            readers: self.silence_readers(name),
            is_joined: false,
        })
    }

    /// True if a node has a filter before it, and computes one of these rolling aggregates.
    fn rolls_over_matches(&self, node: &PlannedNode, reductions: &[Reduction]) -> bool {
        node.get::<Rolling>().is_some_and(|rolling| rolling.has_any(reductions))
            && self.follows_series(node)
            && self.chain_before(node).any(|node| condition_of(node).is_some())
    }

    /// True if a window has a filter before it, and one of these functions after it.
    fn counts_matches(&self, window: &PlannedNode, functions: &[&str]) -> bool {
        let mut children = window.children.iter().map(|link| self.nodes[link.node].kind.label);
        children.any(|label| functions.contains(&label))
            && self.chain_before(window).any(|node| condition_of(node).is_some())
    }

    /// The tags of the groups in which a window counts matching points. A health check that has its
    /// result in a tag goes on in another series of its group when it stops failing. Without groups,
    /// that series may be another host's. It can't end an alert then, but shows that a count is low.
    fn counted_grouping(&self, node: &PlannedNode) -> Option<Vec<Str>> {
        let counts = self.closes_without_points(node) && self.counts_matches(node, &["count"]);
        if !counts && !self.rolls_over_matches(node, &[Reduction::Count]) {
            return None;
        }
        let fires_if_low =
            || self.silence_readers(&node.name).is_some_and(|all| all.has_lower_limit);
        self.group_tags(node).filter(|tags| !tags.is_empty() || fires_if_low())
    }

    /// The tags by which the input of a node is grouped. `None` for `*`.
    fn group_tags(&self, node: &PlannedNode) -> Option<Vec<Str>> {
        let grouping = self.chain_before(node).find_map(|before| {
            let from = before.get().and_then(FromDefinition::own_grouping);
            from.or_else(|| before.definition.grouping())
        });
        match grouping? {
            Grouping::Tags(tags) => Some(tags),
            Grouping::Star(_) => None,
        }
    }

    pub(super) fn counted_groupings(&self) -> Vec<Vec<Str>> {
        self.nodes.iter().filter_map(|node| self.counted_grouping(node)).collect()
    }

    /// For each node: true if it gets the results for a time without points. Those are the alerts,
    /// the nodes on the way to them, and the nodes that get their events.
    pub(crate) fn gets_silence(&self) -> Vec<bool> {
        let mut gets = vec![false; self.nodes.len()];
        for node in self.nodes.iter().rev() {
            let leads_on = node.children.iter().any(|link| gets[link.node]);
            gets[node.id] =
                node.get::<Alert>().is_some() || (leads_on && self.passes_silence(node));
        }
        let mut follows_alert = vec![false; self.nodes.len()];
        for node in &*self.nodes {
            let is_event =
                |id: &usize| follows_alert[*id] || self.nodes[*id].get::<Alert>().is_some();
            let parents = node.parents();
            follows_alert[node.id] = !parents.is_empty() && parents.iter().all(is_event);
            gets[node.id] |= follows_alert[node.id];
        }
        gets
    }

    fn passes_silence(&self, node: &PlannedNode) -> bool {
        let gets_batches = node.parents().iter().all(|id| self.nodes[*id].provides == Edge::Batch);
        let is_aggregate = gets_batches && node.definition.reading().is_some();
        is_aggregate || (PASSING.contains(&node.kind.label) && !node.has_stateful_lambda)
    }

    /// For INFO, WARNING and CRITICAL: true if a low result of a query or total of a window raises this alert to that
    /// level. Returns `None` unless it gets such results directly, and can judge one twice.
    pub(crate) fn low_result_levels(&self, name: &str) -> Option<[bool; 3]> {
        let node = self.node_named(name).filter(|node| !node.has_stateful_lambda)?;
        let source = self.chain_before(node).find(|before| !self.passes_silence(before))?;
        if source.get::<QueryDefinition>().is_none() {
            return Some(self.low_totals(node, node.get()?)?.1);
        }
        Some(levels_met_by_zero(node.get()?, &|_| false))
    }

    /// Returns `None` if the results of this node for a time without points reach no alert.
    pub(crate) fn silence_readers(&self, name: &str) -> Option<SilenceReaders> {
        let mut readers = None;
        let mut links = self.node_named(name)?.children.to_vec();
        while let Some(link) = links.pop() {
            let node = &self.nodes[link.node];
            if let Some(alert) = node.get::<Alert>() {
                let none = SilenceReaders { wait: Duration(0), has_lower_limit: false };
                let all = readers.get_or_insert(none);
                all.wait = all.wait.max(alert.longest_wait());
                all.has_lower_limit |= alert.has_lower_limit();
            } else if self.passes_silence(node) {
                links.extend_from_slice(&node.children);
            }
        }
        readers
    }
}

/// True if a node emits each point of a series at once, or not at all.
fn passes_series(node: &PlannedNode) -> bool {
    HOLDING.contains(&node.kind.label) || FOLLOWING.contains(&node.kind.label)
}

/// False if a filter only asks which fields a point has, as one that skips battery reports does.
fn tests_values(filter: &Expr) -> bool {
    match &filter.kind {
        ExprKind::Call(call) => &*call.name != "isPresent",
        ExprKind::Lambda(inner) => tests_values(inner),
        ExprKind::Binary { op: BinaryOp::And | BinaryOp::Or, left, right, .. } => {
            tests_values(left) || tests_values(right)
        }
        _ => true,
    }
}
