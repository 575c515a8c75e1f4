//! Describes the input of a running total, so that an edit which leaves it alone keeps the total.
//!
//! A *total* is `cumulativeSum`, or an `eval` or `where` with a function such as `sigma`. No history
//! can rebuild it. Its description goes up the chain, and leaves out whatever concerns only other
//! fields or other groups. It ends at the first node whose effect the plan can't tell.

use std::collections::BTreeSet;

use model::Str;
use tick::Lambda;
use tick::ast::{BinaryOp, Expr, ExprKind};

use super::fingerprint::{hash, hash_expression};
use super::tags::{UNPREDICTABLE, condition_of};
use super::{Plan, PlannedNode};
use crate::group::Grouping;
use crate::node::from::FromDefinition;

/// The nodes that read no field or tag, and set none.
const TIMING: [&str; 4] = ["window", "barrier", "shift", "sample"];

/// What a node does to the fields and tags of each point.
#[derive(Default)]
pub(crate) struct Changes {
    /// In the order in which the node makes them.
    pub(crate) each: Vec<Change>,
    /// The only fields that remain, if the node drops all others.
    pub(crate) kept: Option<Vec<Str>>,
    /// The names without which the node drops a point.
    pub(crate) needed: Vec<Str>,
}

/// A field or tag that a node sets or removes.
pub(crate) struct Change {
    pub(crate) name: Str,
    pub(crate) is_tag: bool,
    /// Equal for changes that have the same result.
    pub(crate) fingerprint: u64,
    /// The names that the result depends on.
    pub(crate) reads: Vec<Str>,
}

/// What is known after a part of the way from a total to its source.
#[derive(Default)]
struct Description {
    /// The fields and tags whose values can affect the total.
    names: BTreeSet<Str>,
    /// Any tag can affect it, as in `groupBy(*)`, or in `rate`, which tells series apart.
    reads_all_tags: bool,
    /// The names without which a point doesn't reach the total.
    needed: BTreeSet<Str>,
    /// The tags that the total is grouped by. A filter on them passes all points of a group or none.
    group_tags: Vec<Str>,
    /// True before a `groupBy`.
    has_other_groups: bool,
    /// The hashes of all that affects the total, the nearest first.
    steps: Vec<u64>,
    /// The hashes of conditions, each with its place among the steps. Adjacent ones have no order.
    filters: BTreeSet<(usize, u64)>,
}

impl Plan {
    /// Equal for totals that get the same values. `None` for any other node. `output` returns the
    /// fingerprint of all that an earlier node emits.
    pub(super) fn total_input(
        &self,
        total: &PlannedNode,
        output: impl Fn(usize) -> u64,
    ) -> Option<u64> {
        let mut input = Description::default();
        match total.kind.label {
            "cumulativeSum" => input.names.extend(total.definition.needed_names()),
            "where" if total.has_stateful_lambda => {
                input.names.extend(references(&condition_of(total)?.expr));
            }
            "eval" if total.has_stateful_lambda => {
                let changes = total.definition.changes()?.each;
                input.names.extend(changes.into_iter().flat_map(|change| change.reads));
            }
            _ => return None,
        }
        input.needed.extend(total.definition.needed_names());
        input.reads_all_tags = total.rate_period.is_some();
        if let Some(Grouping::Tags(tags)) = self.grouping_at(total) {
            input.group_tags = tags;
        }

        let last = self.chain_before(total).find(|node| !input.add(node));
        Some(hash((input.steps, input.filters, last.map(|node| output(node.id)))))
    }
}

impl Description {
    /// Adds the next node on the way to the source. Returns false if its effect is unknown.
    fn add(&mut self, node: &PlannedNode) -> bool {
        let label = node.kind.label;
        self.reads_all_tags |= node.rate_period.is_some();
        if node.has_stateful_lambda {
            self.add_memory();
        }

        if let Some(changes) = node.definition.changes() {
            // A node with a state of its own starts over after any edit of it.
            self.add_changes(changes, node.has_stateful_lambda.then_some(node.calls.all));
        } else if matches!(label, "from" | "where") {
            if let Some(condition) = condition_of(node) {
                self.add_condition(condition);
            }
            if label == "from" {
                self.steps.push(hash((label, node.calls.without_conditions())));
                self.add_grouping(node.get().and_then(FromDefinition::own_grouping));
            }
        } else if let Some(grouping) = node.definition.grouping() {
            self.steps.push(hash((label, node.calls.all)));
            self.add_grouping(Some(grouping));
        } else if TIMING.contains(&label) || node.definition.renames(label).is_some() {
            self.steps.push(hash((label, node.calls.all)));
            self.add_memory();
            self.names.extend(node.definition.needed_names());
            self.needed.extend(node.definition.needed_names());
        } else {
            return matches!(label, "log" | "http_out");
        }
        true
    }

    /// Adds a node in which one point can affect the results for others.
    fn add_memory(&mut self) {
        self.needed.clear();
        if self.has_other_groups {
            self.group_tags.clear();
        }
    }

    fn add_grouping(&mut self, grouping: Option<Grouping>) {
        self.has_other_groups = true;
        match grouping {
            Some(Grouping::Tags(tags)) => self.names.extend(tags),
            Some(Grouping::Star(_)) | None => self.reads_all_tags = true,
        }
    }

    fn add_condition(&mut self, condition: &Lambda) {
        if condition.calls(&UNPREDICTABLE) {
            self.steps.push(hash_expression(&condition.expr));
            self.names.extend(references(&condition.expr));
            return;
        }

        let mut parts = vec![&*condition.expr];
        while let Some(part) = parts.pop() {
            match &part.kind {
                ExprKind::Lambda(inner) => parts.push(inner),
                ExprKind::Binary { op: BinaryOp::And, left, right, .. } => {
                    parts.extend([&**left, &**right]);
                }
                _ if references(part).all(|name| self.group_tags.contains(&name)) => {}
                _ => {
                    self.filters.insert((self.steps.len(), hash_expression(part)));
                    self.names.extend(references(part));
                }
            }
        }
    }

    fn add_changes(&mut self, Changes { each, kept, needed }: Changes, calls: Option<u32>) {
        if let Some(kept) = kept {
            let lost = self.names.iter().filter(|name| !kept.contains(name));
            self.steps.extend(lost.map(|name| hash(("lost", name))));
        }

        for Change { name, is_tag, fingerprint, reads } in each.into_iter().rev() {
            self.needed.remove(&name);
            self.group_tags.retain(|tag| *tag != name);
            if self.names.contains(&name) || (is_tag && self.reads_all_tags) {
                self.steps.push(hash((name, is_tag, fingerprint, calls)));
                self.names.extend(reads);
            }
        }

        // The node is a filter for the points that lack a name.
        for name in needed {
            if !self.group_tags.contains(&name) && self.needed.insert(name.clone()) {
                self.filters.insert((self.steps.len(), hash(("needed", &name))));
                self.names.insert(name);
            }
        }
    }
}

/// The fields and tags that an expression refers to.
pub(crate) fn references(expr: &Expr) -> impl Iterator<Item = Str> {
    expr.walk().filter_map(|part| match &part.kind {
        ExprKind::Reference(name) => Some(Str::from(&**name)),
        _ => None,
    })
}
