//! Paths with several branches: whether a series still has a way to the alert, and why a `join`
//! has no result.

use std::collections::BTreeSet;

use client::explain::{Cause, Verdict};
use engine::{NodeOutline, PathNode};
use model::{Duration, Time};

use super::Walk;
use super::verdict::not_firing;
use crate::explain::sample::Data;

/// The inputs of a join can differ by less than this merely because one has come first.
const MIN_QUERY_GAP: Duration = Duration::from_secs(60);

impl<'a> Walk<'a, '_> {
    /// The node that joins the branches of the path, if it has several.
    pub(super) fn merging_node(&self) -> Option<&'a PathNode> {
        self.path.before.iter().find(|node| ["join", "union"].contains(&node.kind))
    }

    /// True if the series reaches the alert on a branch whose filters have not dropped it.
    pub(super) fn has_other_way(&self) -> bool {
        let needs_all_inputs = self.merging_node().is_some_and(|node| node.kind == "join");
        let is_foreign = |node: &PathNode| match (&self.sample.data, &node.source) {
            (Data::Points(_), Some(source)) => !self.sample.is_from(source),
            (Data::Rows(rows), _) => {
                needs_all_inputs && node.kind == "query" && node.id != rows.run.node
            }
            _ => false,
        };
        let foreign = self.path.before.iter().filter(|node| is_foreign(node)).map(|node| node.id);
        let closed = foreign.chain(self.facts.dropping.iter().copied()).collect();
        is_reachable(self.sources.outline, self.path.alert.id, &closed)
    }

    /// Says why a join has no result, if its inputs are queries for different times.
    pub(super) fn join_of_different_times(&self) -> Option<Verdict> {
        let mut joins = self.path.before.iter().filter(|node| node.kind == "join");
        if let Some(defect) = joins.clone().find_map(|join| join.defect) {
            return Some(not_firing(Cause::Error, &defect.to_string()));
        }

        // The script doesn't show every gap. For example, one of the series may have stopped.
        let join = joins.find(|join| self.output_time(join).is_none())?;
        let lags: Vec<_> =
            self.parents(join).map(|input| self.lag(input)).collect::<Option<_>>()?;
        let why = format!(
            "the join on line {} needs matching timestamps, but its inputs are {} apart",
            join.line,
            widest_gap(&lags)?
        );
        let advice = "Compare the period, offset and data of the joined queries.";
        Some(not_firing(Cause::Error, &why).with_detail(advice))
    }

    fn parents(&self, node: &'a PathNode) -> impl Iterator<Item = &'a PathNode> + use<'a> {
        let outline = self.sources.outline;
        self.path.before.iter().filter(move |parent| outline[parent.id].children.contains(&node.id))
    }

    fn output_time(&self, node: &PathNode) -> Option<Time> {
        Some(self.trace.for_node(node)?.output.as_ref()?.time)
    }

    /// How long before its query a node's last result lies.
    fn lag(&self, node: &'a PathNode) -> Option<Duration> {
        let mut ancestors = std::iter::successors(Some(node), |node| self.parents(node).next());
        let query = ancestors.find(|node| node.kind == "query")?;
        let rows = self.sources.rows.iter().rfind(|rows| rows.run.node == query.id)?;
        Some(rows.run.at.since(self.output_time(node)?))
    }
}

/// True if data gets from the root to a node without passing one of the `closed` ones.
fn is_reachable(outline: &[NodeOutline], target: usize, closed: &BTreeSet<usize>) -> bool {
    let mut reached = BTreeSet::from([0]);
    for (id, node) in outline.iter().enumerate() {
        if reached.contains(&id) && !closed.contains(&id) {
            // A `stats` node counts what this node passes on.
            reached.extend(node.children.iter().chain(&node.watchers));
        }
    }
    reached.contains(&target)
}

/// How far apart the inputs of a join are, rounded to minutes.
fn widest_gap(lags: &[Duration]) -> Option<Duration> {
    let gap = Duration(lags.iter().max()?.0.saturating_sub(lags.iter().min()?.0));
    (gap >= MIN_QUERY_GAP).then(|| Duration(Time(gap.0).round(Duration::from_secs(60)).0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_cuts_a_series_off_only_if_no_other_branch_is_open() {
        // The nodes 2 and 3 are two branches after the `from`, and 4 joins them.
        let outline =
            [vec![1], vec![2, 3], vec![4], vec![4], vec![5], vec![]].map(|children| NodeOutline {
                name: "".into(),
                kind: String::new(),
                children,
                watchers: Vec::new(),
                activity: None,
            });
        for (closed, expected) in [
            (vec![], true),
            (vec![2], true),
            (vec![2, 3], false),
            (vec![1], false),
            (vec![4], false),
        ] {
            let is_open = is_reachable(&outline, 5, &closed.iter().copied().collect());
            assert_eq!(is_open, expected, "{closed:?}");
        }
    }

    #[test]
    fn the_gap_between_inputs_is_a_round_figure() {
        for (lags, expected) in [
            ([300, 86_700], Some("1d")),
            ([604_807, 3], Some("1w")),
            ([0, 598], Some("10m")),
            ([300, 309], None),
        ] {
            let found = widest_gap(&lags.map(Duration::from_secs)).map(|gap| gap.to_string());
            assert_eq!(found.as_deref(), expected, "{lags:?}");
        }
    }
}
