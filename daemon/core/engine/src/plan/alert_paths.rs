//! The way from the sources of a plan to each of its alerts, for explaining it to people.

use alert::Level;
use model::{Duration, Str, Tags};
use tick::lambda::input_names;
use tick::{Lambda, TaskType};

use super::tags::condition_of;
use super::{Defect, Ordering, Plan, PlannedNode, lineage};
use crate::group::Grouping;
use crate::node::alert::{Alert, describe_condition, thresholds};
use crate::node::from::FromDefinition;
use crate::node::{Edge, Placement};
use crate::task_index::Filter;

/// An alert node, and all nodes that it gets data from.
pub struct AlertPath {
    /// In order of id, without the root.
    pub before: Vec<PathNode>,
    pub alert: PathNode,
    pub options: AlertOptions,
}

pub struct PathNode {
    pub id: usize,
    /// `eval2`
    pub name: Str,
    /// As the script calls it: `stateCount`.
    pub kind: &'static str,
    pub line: u32,
    /// The points that a `from` selects.
    pub source: Option<Filter>,
    /// The condition of a `from` or `where`.
    pub filter: Option<Condition>,
    /// The node's result depends on earlier data.
    pub remembers: bool,
    pub sets_tags: bool,
    pub defect: Option<Defect>,
}

pub struct AlertOptions {
    /// The highest level comes first.
    pub conditions: Vec<(Level, Condition)>,
    pub resets: Vec<(Level, Condition)>,
    /// `.for()`
    pub delay: Option<Duration>,
    /// `.keepFor()`
    pub keep: Option<Duration>,
    /// `.all()`
    pub needs_all: bool,
    pub topic: Option<Str>,
    /// The interval, if it is the alert of a `deadman`.
    pub deadman: Option<Duration>,
    /// The label of the override that the conditions, `delay` and `keep` come from.
    pub overridden_by: Option<Str>,
}

pub struct Condition {
    pub lambda: Lambda,
    /// The lambda as text, with the values of its vars filled in.
    pub text: String,
    references: Vec<Str>,
}

impl Condition {
    pub(crate) fn from_lambda(lambda: &Lambda) -> Self {
        Self {
            lambda: lambda.clone(),
            text: describe_condition(lambda),
            references: input_names(&lambda.expr).collect(),
        }
    }

    /// The fields, tags and rolling aggregates that it refers to, with repetitions.
    pub fn references(&self) -> impl Iterator<Item = &Str> {
        self.references.iter()
    }

    /// The numbers that it compares a field with.
    pub fn thresholds(&self, field: &str) -> Vec<f64> {
        thresholds(&self.lambda.expr, field)
    }
}

impl Plan {
    /// One path for each alert node, with the task's own vars.
    pub fn alert_paths(&self) -> impl Iterator<Item = AlertPath> {
        self.paths(None)
    }

    /// Like [`Plan::alert_paths`], with the vars that apply to a series with these tags.
    pub fn alert_paths_for(&self, tags: &Tags) -> impl Iterator<Item = AlertPath> + use<'_> {
        self.paths(Some(tags.clone()))
    }

    fn paths(&self, tags: Option<Tags>) -> impl Iterator<Item = AlertPath> {
        self.nodes.iter().filter_map(move |node| {
            let own = node.get::<Alert>()?;
            let (variant, label) = tags.as_ref().map_or((own, None), |tags| own.for_tags(tags));
            let options = AlertOptions {
                topic: own.options().topic,
                overridden_by: label.cloned(),
                ..variant.options()
            };
            let ids = lineage(&self.nodes, node.id);
            let before = ids.range(1..node.id).map(|id| self.path_node(&self.nodes[*id]));
            Some(AlertPath { before: before.collect(), alert: self.path_node(node), options })
        })
    }

    fn path_node(&self, node: &PlannedNode) -> PathNode {
        PathNode {
            id: node.id,
            name: node.name.clone(),
            kind: node.kind.signature.name,
            line: node.pos.line,
            source: node.get::<FromDefinition>().map(|from| from.filter.clone()),
            filter: condition_of(node).map(Condition::from_lambda),
            remembers: self.remembers(node),
            sets_tags: node.calls.sets_tags,
            defect: self.defect(node),
        }
    }

    fn remembers(&self, node: &PlannedNode) -> bool {
        let gets_batches = node.parents().iter().any(|id| self.nodes[*id].provides == Edge::Batch);
        let has_state =
            !matches!(node.definition.ordering(), Ordering::Ignores | Ordering::Regroups);
        node.has_stateful_lambda
            || node.rate_period.is_some()
            || node.kind.placement == Placement::Watching
            || (has_state && !gets_batches && node.get::<Alert>().is_none())
    }

    /// True if no value is computed from data with different values of this tag.
    pub fn separates_by(&self, tag: &Str) -> bool {
        let is_grouped = self.grouped_by(tag);
        let mixes = |node: &&PlannedNode| self.remembers(node) || node.provides == Edge::Batch;
        self.nodes.iter().filter(mixes).all(|node| is_grouped[node.id])
    }

    /// True if points with different values of this tag are known to belong to the same alert of
    /// this node, because the tag is neither in its groups nor in its ids.
    pub fn alert_ignores(&self, node: &str, tag: &Str) -> bool {
        let Some(node) = self.node_named(node) else { return false };
        let Some(alert) = node.get::<Alert>() else { return false };
        let (template, _) = alert.id_template();
        !self.grouped_by(tag)[node.id] && !template.is_some_and(|id| may_read_tag(id, tag))
    }

    /// For each node: true if its groups may differ in this tag.
    pub(super) fn grouped_by(&self, tag: &Str) -> Vec<bool> {
        let mut is_grouped = vec![self.task_type() == TaskType::Batch];
        for node in &self.nodes[1..] {
            let from_grouping = node.get().and_then(FromDefinition::own_grouping);
            is_grouped.push(match from_grouping.or_else(|| node.definition.grouping()) {
                Some(Grouping::Tags(names)) => names.contains(tag),
                Some(Grouping::Star(except)) => !except.contains(tag),
                None => node.inputs.iter().all(|id| is_grouped[*id]),
            });
        }
        is_grouped
    }

    /// For each node: true if its data is computed from all series of a group.
    pub(crate) fn combined(&self) -> Vec<bool> {
        let mut combined: Vec<bool> = Vec::with_capacity(self.nodes.len());
        for node in &*self.nodes {
            let combines = node.definition.ordering() == Ordering::Combines;
            combined.push(combines || node.inputs.iter().any(|id| combined[*id]));
        }
        combined
    }
}

/// A template that uses `.Tags` without a name may read any tag.
fn may_read_tag(template: &str, tag: &str) -> bool {
    let uses = template.split(".Tags").skip(1);
    let mut names = uses.map(|rest| rest.trim_start().strip_prefix(['"', '.']));
    names.any(|name| name.is_none_or(|name| name.starts_with(tag)))
}
