//! Where an alert gets its tags from, which ones it can have, and which ones its filters exclude.

use std::collections::{BTreeMap, BTreeSet};

use model::{Fields, Str, Tags, Time};
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::{Compiled, Env, Expected, FunctionState, PointScope};
use tick::limit::Work;

use super::fingerprint::{Continued, hash_expression};
use super::{Plan, PlannedNode};
use crate::group::Grouping;
use crate::node::Edge;
use crate::node::alert::Alert;
use crate::node::from::FromDefinition;
use crate::node::query::QueryDefinition;
use crate::node::where_::Where;

/// The labels of the nodes that pass on each point with all the tags that it is meant to have.
const KEEP_TAGS: [&str; 22] = [
    "alert",
    "barrier",
    "batch",
    "changeDetect",
    "default",
    "delete",
    "derivative",
    "eval",
    "from",
    "http_out",
    "http_post",
    "log",
    "query",
    "rolling",
    "sample",
    "shift",
    "sideload",
    "state_count",
    "state_duration",
    "stream",
    "union",
    "where",
];

/// The functions whose results do not follow from the tags of one point.
pub(super) const UNPREDICTABLE: [&str; 6] = ["count", "now", "rand", "rate", "sigma", "spread"];

/// The id of a node, and those of all nodes whose output it derives from.
pub(crate) fn lineage(nodes: &[PlannedNode], id: usize) -> BTreeSet<usize> {
    let mut found = BTreeSet::from([id]);
    for node in nodes[..=id].iter().rev() {
        if found.contains(&node.id) {
            found.extend(&node.inputs);
        }
    }
    found
}

/// Sets [`PlannedNode::observers`].
pub(super) fn add_observers(nodes: &mut [PlannedNode]) {
    let mut has_all_tags: Vec<bool> = Vec::with_capacity(nodes.len());
    for node in &*nodes {
        let relabels = node.kind.label == "groupby" && node.provides == Edge::Stream;
        let keeps = relabels || KEEP_TAGS.contains(&node.kind.label);
        has_all_tags.push(keeps && node.inputs.iter().all(|id| has_all_tags[*id]));
    }
    let mut observers = vec![BTreeSet::new(); nodes.len()];
    for alert in nodes.iter().filter(|node| node.get::<Alert>().is_some()) {
        let computing = lineage(nodes, alert.id).into_iter().filter(|id| !has_all_tags[*id]);
        for input in computing.flat_map(|id| &nodes[id].inputs).filter(|id| has_all_tags[**id]) {
            observers[*input].insert(alert.id);
        }
    }
    for (node, alerts) in nodes.iter_mut().zip(observers).filter(|(_, alerts)| !alerts.is_empty()) {
        node.observers = alerts.into_iter().collect();
    }
}

impl Plan {
    pub(super) fn node_named(&self, name: &str) -> Option<&PlannedNode> {
        self.nodes.iter().find(|node| *node.name == *name)
    }

    /// True if this alert node gets computed results, and observes the points behind them.
    pub(crate) fn is_observer(&self, name: &str) -> bool {
        let mut observers = self.nodes.iter().flat_map(|node| &*node.observers);
        observers.any(|id| *self.nodes[*id].name == *name)
    }

    /// The tags of the last `groupBy` between the points that this alert node observes and itself.
    pub(crate) fn regrouping(&self, name: &str) -> Option<Grouping> {
        if !self.is_observer(name) {
            return None;
        }
        let alert = self.node_named(name)?;
        std::iter::successors(Some(alert), |node| Some(&self.nodes[*node.inputs.first()?]))
            .take_while(|node| !node.observers.contains(&alert.id))
            .find_map(|node| node.definition.grouping())
            .filter(|grouping| matches!(grouping, Grouping::Tags(_)))
    }

    /// The names of all tags that the task's alerts in this topic can have, if they follow from the
    /// script. That is so for a query, which returns only the tags that it is grouped by.
    pub fn possible_tags(&self, topic: &str) -> Option<BTreeSet<Str>> {
        let raises =
            |node: &&PlannedNode| node.get().is_some_and(|alert: &Alert| *alert.topic == *topic);
        let inputs = self.nodes.iter().filter(raises).flat_map(|alert| &alert.inputs);
        let mut names: Option<BTreeSet<Str>> = None;
        for node in inputs.flat_map(|id| lineage(&self.nodes, *id)).map(|id| &self.nodes[id]) {
            if node.calls.sets_tags || matches!(node.kind.label, "combine" | "udf") {
                return None;
            }
            if let Some(query) = node.get::<QueryDefinition>() {
                names.get_or_insert_default().extend(query.tag_names()?);
            }
        }
        names
    }

    /// True if no point with these tags passes the `where` conditions before the node.
    fn filters_out(&self, id: usize, tags: &Tags) -> bool {
        let mut is_out: Vec<bool> = Vec::with_capacity(id + 1);
        for node in &self.nodes[..=id] {
            let condition = condition_of(node);
            let is_known = |name: &str| tags.get(name).is_some();
            let gets_none = !node.inputs.is_empty() && node.inputs.iter().all(|id| is_out[*id]);
            is_out.push(
                gets_none
                    || condition.is_some_and(|lambda| is_never_true(&lambda.expr, tags, &is_known)),
            );
        }
        is_out[id]
    }

    /// Returns a test for the alerts of the `old` plan, by their node and tags. It is true for
    /// those that this plan cannot reach: their node is gone, their measurement is no longer read,
    /// or a changed filter excludes their points. An ID that groups share goes on if the filter
    /// excludes only some of them.
    pub fn out_of_reach(&self, old: &Self) -> impl Fn(&str, &Tags) -> bool + Send + Sync + use<> {
        let excludes_group = self.excluded_groups(old);
        let sharing = |node: &PlannedNode| {
            let id_tags = node.get::<Alert>()?.shared_id_tags()?;
            Some((node.name.clone(), (id_tags, old.grouping_at(node)?)))
        };
        let sharing: BTreeMap<_, _> = old.nodes.iter().filter_map(sharing).collect();
        move |node, tags| {
            let id_tags = sharing.get(node).and_then(|(names, by)| shared_id_tags(names, by, tags));
            excludes_group(node, id_tags.as_ref().unwrap_or(tags))
        }
    }

    /// Like [`Plan::out_of_reach`], for single groups.
    pub(crate) fn excluded_groups(
        &self,
        old: &Self,
    ) -> impl Fn(&str, &Tags) -> bool + Send + Sync + use<> {
        let predecessors = self.predecessors(old, Continued::Alerts);
        let new = self.clone();
        let old = old.clone();
        move |node, tags| {
            let Some(node) = old.node_named(node) else { return false };
            let successor = predecessors.iter().position(|id| *id == Some(node.id));
            let Some(id) = successor else { return true };
            // No point would raise the alert about a silent host again.
            let is_about_silence = node.get().is_some_and(Alert::is_deadman);
            (!is_about_silence && new.selection(id).excludes(&old.selection(node.id)))
                // If the old filters exclude them, too, a node has set these tags after the filters.
                || (new.filters_out(id, tags) && !old.filters_out(node.id, tags))
        }
    }

    /// Like [`Plan::out_of_reach`], for the alerts of which only later points can tell: one of
    /// several measurements is no longer read, a filter tests a new name that is none of their tags,
    /// or it excludes one of the groups that share their ID.
    pub fn may_be_out_of_reach(
        &self,
        old: &Self,
    ) -> impl Fn(&str, &Tags) -> bool + Send + Sync + use<> {
        let mut changes = BTreeMap::new();
        for (id, old_id) in self.predecessors(old, Continued::Alerts).into_iter().enumerate() {
            let Some(old_id) = old_id else { continue };
            changes.insert(
                old.nodes[old_id].name.clone(),
                (old.selection(old_id), self.selection(id)),
            );
        }
        let excludes_group = self.excluded_groups(old);
        move |node, tags| {
            changes.get(node).is_some_and(|(old, new)| {
                !old.sources.is_subset(&new.sources)
                    || excludes_group(node, tags)
                    || new.tested.difference(&old.tested).any(|name| tags.get(name).is_none())
            })
        }
    }

    /// The ids of the filters before a node, and whether its predecessor in `old` lacked any of them.
    pub(crate) fn filters_since(&self, id: usize, old: &Self, old_id: usize) -> (Vec<usize>, bool) {
        let filters = |plan: &Self, id| -> BTreeMap<usize, u64> {
            let hash =
                |id: usize| Some((id, hash_expression(&condition_of(&plan.nodes[id])?.expr)));
            lineage(&plan.nodes, id).into_iter().filter_map(hash).collect()
        };
        let (new, old) = (filters(self, id), filters(old, old_id));
        let has_new = new.values().any(|hash| old.values().all(|known| known != hash));
        (new.into_keys().collect(), has_new)
    }

    fn selection(&self, id: usize) -> Selection {
        let mut selection = Selection::default();
        for node in lineage(&self.nodes, id).into_iter().map(|id| &self.nodes[id]) {
            let from = node.get::<FromDefinition>();
            selection.sources.extend(from.map(|from| from.filter.measurement.clone()));
            let queried = node.get().and_then(QueryDefinition::measurements);
            selection.sources.extend(queried.map(Str::from));
            for part in condition_of(node).iter().flat_map(|condition| condition.expr.walk()) {
                if let ExprKind::Reference(name) = &part.kind {
                    selection.tested.insert(Str::from(&**name));
                }
            }
        }
        selection
    }
}

/// Those of an alert's `tags` that its ID `names`, if other groups can have that ID too.
fn shared_id_tags(names: &[String], by: &Grouping, tags: &Tags) -> Option<Tags> {
    let is_grouped_by = |name: &str| match by {
        Grouping::Tags(included) => included.iter().any(|other| **other == *name),
        Grouping::Star(excluded) => excluded.iter().all(|other| **other != *name),
    };
    let (in_id, others): (Vec<_>, Vec<_>) = tags
        .iter()
        .filter(|(name, _)| is_grouped_by(name))
        .cloned()
        .partition(|(name, _)| names.iter().any(|other| **other == **name));
    (in_id.len() == names.len() && !others.is_empty()).then(|| in_id.into_iter().collect())
}

/// What decides which points reach a node.
#[derive(Default)]
struct Selection {
    /// The measurements of its `from` and `query` nodes. An empty name stands for all.
    sources: BTreeSet<Str>,
    /// The tags and fields in its `where` conditions.
    tested: BTreeSet<Str>,
}

impl Selection {
    /// True if it's certain to read none of the measurements of `old`.
    fn excludes(&self, old: &Self) -> bool {
        let is_named = |one: &Self| !one.sources.is_empty() && !one.sources.contains("");
        is_named(self) && is_named(old) && self.sources.is_disjoint(&old.sources)
    }
}

pub(super) fn condition_of(node: &PlannedNode) -> Option<&tick::Lambda> {
    let from_condition = node.get::<FromDefinition>().and_then(|from| from.condition.as_ref());
    from_condition.or(node.get::<Where>().map(|node| &node.0))
}

/// True if the condition is false whatever the values of the names that are not known. A known name
/// that is not in `tags` is missing, and counts as empty, as in the `match` of a handler.
pub fn is_never_true(condition: &Expr, tags: &Tags, is_known: &dyn Fn(&str) -> bool) -> bool {
    let is_false = |part: &Expr| is_never_true(part, tags, is_known);
    match &condition.kind {
        ExprKind::Lambda(inner) => is_false(inner),
        ExprKind::Binary { op: BinaryOp::And, left, right, .. } => {
            is_false(left) || is_false(right)
        }
        ExprKind::Binary { op: BinaryOp::Or, left, right, .. } => is_false(left) && is_false(right),
        _ => evaluate(condition, tags, is_known) == Some(false),
    }
}

/// True if the condition is true for any point.
pub(crate) fn is_always_true(condition: &Expr) -> bool {
    evaluate(condition, &Tags::empty(), &|_| false) == Some(true)
}

fn evaluate(condition: &Expr, tags: &Tags, is_known: &dyn Fn(&str) -> bool) -> Option<bool> {
    let lambda = tick::Lambda { expr: condition.clone().into() };
    let is_unknown = |part: &Expr| match &part.kind {
        ExprKind::Reference(name) => &**name == "time" || !is_known(name),
        _ => false,
    };
    if lambda.calls(&UNPREDICTABLE) || condition.walk().any(is_unknown) {
        return None;
    }
    let code = Compiled::new(&lambda, Expected::Bool).ok()?;
    let zone = jiff::tz::TimeZone::UTC;
    let env = Env { now: Time(0), zone: &zone, seed: 0, work: &Work::default() };
    let test = |tags: &Tags| {
        let scope = PointScope { fields: &Fields::empty(), tags, time: Time(0) };
        code.test(&mut FunctionState::default(), &scope, &env).ok()
    };
    let or_empty = |name: &Str| (name.clone(), tags.get(name).cloned().unwrap_or_default());
    test(tags).or_else(|| test(&code.references().iter().map(or_empty).collect()))
}
