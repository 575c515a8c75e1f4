//! Computes the rolling aggregates in the lambdas of the next node, and adds them to each point as
//! fields. The planner adds this node; a script can't.
//!
//! So an aggregate sees every point, whatever the lambda evaluates, and belongs to a group, whatever
//! the alert's ID is. It gets its points in order and its history the way a window does.
//!
//! The points of a group that have the same time are all added before any of them goes on.
//! Otherwise a sum over many series would dip whenever the first of them reports.

mod buckets;
mod group_state;
mod run;
mod silence;
mod tracker;

use std::sync::Arc;

use model::{Duration, Str};
use tick::Signature;
use tick::lambda::{Aggregate, Reduction, rate_period};

pub(crate) use self::group_state::AfterOutage;
pub(crate) use self::run::RollingNode;
use super::{NodeDefinition, NodeKind, RunningNode, StartContext};
use crate::overrides::OverrideTable;
use crate::plan::Ordering;

pub(crate) static KIND: NodeKind = NodeKind::new(Signature::method("rolling", &[]), "RollingNode");

pub(crate) struct Rolling {
    /// The aggregates of the task's own vars, and then those of each variant. Each set is sorted by
    /// name.
    sets: Vec<Vec<Aggregate>>,
    /// `None` if all groups have the first set.
    overrides: Option<Arc<OverrideTable>>,
    /// The names that the next node reads, other than aggregates. If they are all tags of a group,
    /// its result is about the group as a whole, so it gets one point for each time.
    read_tags: Option<Box<[Str]>>,
    /// The next node computes aggregates of these.
    is_inner: bool,
}

impl Rolling {
    pub(crate) fn new(
        mut sets: Vec<Vec<Aggregate>>,
        overrides: Option<Arc<OverrideTable>>,
        read_tags: Option<Box<[Str]>>,
        is_inner: bool,
    ) -> Self {
        let names = |set: &[Aggregate]| set.iter().map(|one| one.name.clone()).collect::<Vec<_>>();
        let overrides = overrides.filter(|_| sets.iter().any(|set| names(set) != names(&sets[0])));
        if overrides.is_none() {
            sets.truncate(1);
        }
        Self { sets, overrides, read_tags, is_inner }
    }

    fn aggregates(&self) -> impl Iterator<Item = &Aggregate> {
        self.sets.iter().flatten()
    }

    /// Texts that are the same for two nodes if each group has the same aggregates in both.
    pub(crate) fn texts(&self) -> impl Iterator<Item = Str> {
        let entries = self.overrides.iter().flat_map(|table| table.entries());
        let choices = entries.map(|entry| format!("{} {}", entry.label, entry.variant).into());
        self.aggregates().map(|aggregate| aggregate.name.clone()).chain(choices)
    }

    /// How far back its results depend on points.
    pub(crate) fn reach(&self) -> Duration {
        let reach = |one: &Aggregate| {
            one.period.0.saturating_add(rate_period(&one.argument.expr).unwrap_or_default().0)
        };
        Duration(self.aggregates().map(reach).max().unwrap_or(0))
    }

    pub(crate) fn has_any(&self, reductions: &[Reduction]) -> bool {
        self.aggregates().any(|aggregate| reductions.contains(&aggregate.reduction))
    }

    /// The aggregates that are lower if points are missing.
    pub(crate) fn totals(&self) -> impl Iterator<Item = &Aggregate> {
        self.aggregates().filter(|one| matches!(one.reduction, Reduction::Count | Reduction::Sum))
    }

    pub(crate) fn has_only_totals(&self) -> bool {
        self.totals().count() == self.aggregates().count()
    }

    /// True if a group may have an aggregate that it didn't have in `old`.
    pub(crate) fn adds_to(&self, old: &Self) -> bool {
        if self.overrides.is_some() || old.overrides.is_some() {
            return !self.texts().eq(old.texts());
        }
        self.aggregates().any(|new| old.aggregates().all(|known| known.name != new.name))
    }
}

impl NodeDefinition for Rolling {
    fn ordering(&self) -> Ordering {
        Ordering::Combines
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(Box::new(RollingNode::start(start)?))
    }
}
