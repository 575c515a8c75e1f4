//! `combine`: emits combinations of the points of a group that share a time.
//!
//! In each combination, every lambda in turn picks the first remaining point that it matches. If
//! all lambdas find one, a point with all their fields is emitted. This happens when a point with
//! another (rounded) time arrives, or at the end of a batch. A lambda that fails counts an error
//! and does not match.

use model::{Batch, BatchPoint, Duration, Fields, Group, Point, Str, Tags, Time};
use tick::{ArgType, Lambda, Signature};

use super::{
    Edge, NodeDefinition, NodeKind, Property, Provides, RunningNode, StartContext, prefixes,
};
use crate::graph::Out;
use crate::group::Groups;
use crate::lambda::{EVALUATING, Expected, Expression, FunctionState};
use crate::message::{GroupedPoint, Message, PointView, views};
use crate::plan::Ordering;
use crate::snapshot::codec::codec;
use crate::snapshot::saves;

/// Maximum number of points in all combinations of one time together, regardless of `max`.
const MAX_PARTS: i64 = 10_000_000;

pub(super) static KIND: NodeKind = NodeKind {
    provides: Provides::Always(Edge::Stream),
    properties: &PROPERTIES,
    define: |args| {
        let lambdas = args.lambdas();
        let delimiter = ".".into();
        Ok(Box::new(Combine { lambdas, delimiter, max: 1_000_000, ..Combine::default() }))
    },
    ..NodeKind::new(Signature::variadic("combine", &[], ArgType::Lambda), "CombineNode")
};

const PROPERTIES: &[Property<Combine>] = &[
    Property::Texts("as", |node| &mut node.names),
    Property::Text("delimiter", |node| &mut node.delimiter),
    Property::Duration("tolerance", |node| &mut node.tolerance),
    Property::Int("max", |node| &mut node.max),
];

#[derive(Default)]
struct Combine {
    lambdas: Vec<Lambda>,
    names: Vec<Str>,
    delimiter: Str,
    tolerance: Duration,
    /// Maximum number of combinations for one time.
    max: i64,
}

impl NodeDefinition for Combine {
    fn ordering(&self) -> Ordering {
        Ordering::Combines
    }

    fn validate(&self) -> Result<(), String> {
        let rules = prefixes::Rules {
            node: "combine",
            count: self.lambdas.len(),
            prefixed: "combine expressions",
            delimiter: &self.delimiter,
            shown_delimiter: &format!("character {}", self.delimiter),
        };
        rules.check(&self.names)
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        let compile = |(i, lambda)| {
            Expression::compile(lambda, Expected::Bool, start.settings)
                .map_err(|e| format!("Failed to compile {i} expression: {e}"))
        };
        let conditions = self.lambdas.iter().enumerate().map(compile).collect::<Result<_, _>>()?;
        let prefixes = self.names.iter().map(|name| format!("{name}{}", self.delimiter)).collect();
        let max = self.max.clamp(0, MAX_PARTS / self.lambdas.len().max(1) as i64) as u128;
        let combiner = Combiner { conditions, prefixes, tolerance: self.tolerance, max };
        Ok(Box::new(CombineNode { combiner, groups: Groups::default() }))
    }
}

struct CombineNode {
    combiner: Combiner,
    /// `None` on a batch edge, where no state outlives a batch.
    groups: Groups<Option<TimeSlot>>,
}

struct Combiner {
    conditions: Vec<Expression>,
    prefixes: Vec<String>,
    tolerance: Duration,
    max: u128,
}

/// The points of one time.
#[derive(Clone)]
struct TimeSlot {
    /// Results have the database, measurement and group of this point.
    origin: GroupedPoint,
    time: Time,
    points: Vec<BatchPoint>,
    /// The number of points, including those beyond the limit, which are not stored.
    count: usize,
    states: Vec<FunctionState>,
}

codec!(TimeSlot { origin, time, points, count, states });

impl Combiner {
    fn slot(&self, origin: GroupedPoint) -> TimeSlot {
        let time = origin.point.time.round(self.tolerance);
        let states = vec![FunctionState::default(); self.conditions.len()];
        TimeSlot { origin, time, points: Vec::new(), count: 0, states }
    }

    /// Adds a point. If it has another time, the previous combinations are emitted first.
    fn add(&self, slot: &mut TimeSlot, point: PointView<'_>, out: &mut Out<'_>) {
        let time = point.time.round(self.tolerance);
        if slot.time != time {
            self.emit(slot, out);
            slot.time = time;
        }
        slot.count += 1;
        if combinations(slot.count, self.conditions.len()) <= self.max {
            slot.points.push(point.to_batch_point());
        }
    }

    /// Emits the combinations and empties the slot.
    fn emit(&self, slot: &mut TimeSlot, out: &mut Out<'_>) {
        let points = std::mem::take(&mut slot.points);
        let total = combinations(std::mem::take(&mut slot.count), self.conditions.len());
        if total > self.max {
            out.error(format_args!(
                "refusing to perform combination as total combinations {total} exceeds max combinations {}",
                self.max
            ));
            return;
        }
        let origin = slot.origin.view();
        let mut matches: Vec<Vec<bool>> = Vec::with_capacity(self.conditions.len());
        for (condition, state) in self.conditions.iter().zip(&mut slot.states) {
            let test = |BatchPoint { fields, tags, time }: &BatchPoint| {
                let point = PointView { fields, tags, time: *time, ..origin };
                condition.test(point, state, EVALUATING, out) == Some(true)
            };
            matches.push(points.iter().map(test).collect());
        }
        let mut chosen: Vec<usize> = (0..self.conditions.len()).collect();
        let mut allowance = out.allowance();
        for _ in 0..total {
            if let Some(parts) = assign(&chosen, &matches) {
                let merged = self.merge(slot, &parts, &points);
                out.held(&Message::Point(slot.origin.with(merged.clone())));
                // Only the combinations that a later node keeps take memory.
                if merged.fields.owners() > 1
                    && let Err(error) = allowance.spend_on(&merged)
                {
                    out.error(error);
                    return;
                }
            }
            advance(&mut chosen, points.len());
        }
    }

    /// Builds the point of a combination. `parts` holds the index of each lambda's point.
    fn merge(&self, slot: &TimeSlot, parts: &[usize], points: &[BatchPoint]) -> BatchPoint {
        let group = &slot.origin.group;
        let mut fields = Vec::new();
        // The result omits a dimension that none of its parts has a tag for.
        let is_there = |name: &Str| parts.iter().any(|part| points[*part].tags.get(name).is_some());
        let mut tags: Vec<_> =
            group.tags().iter().filter(|(name, _)| is_there(name)).cloned().collect();
        for (prefix, part) in self.prefixes.iter().zip(parts) {
            let point = &points[*part];
            let named = |name: &Str| Str::from(format!("{prefix}{name}"));
            fields.extend(point.fields.iter().map(|(name, value)| (named(name), value.clone())));
            let own = point.tags.iter().filter(|(name, _)| !group.dimensions().tags.contains(name));
            tags.extend(own.map(|(name, text)| (named(name), text.clone())));
        }
        let fields = Fields::from_unsorted(fields);
        let tags = Tags::from_unsorted(tags);
        BatchPoint { fields, tags, time: slot.time }
    }
}

/// The binomial coefficient: `n` choose `k`.
fn combinations(n: usize, k: usize) -> u128 {
    if k > n {
        return 0;
    }
    (0..k as u128).fold(1u128, |product, i| product.saturating_mul(n as u128 - i) / (i + 1))
}

/// Returns the point that each lambda picks from `chosen`, or `None` if one finds no match.
fn assign(chosen: &[usize], matches: &[Vec<bool>]) -> Option<Vec<usize>> {
    let mut left = chosen.to_vec();
    let take = |matching: &Vec<bool>| {
        let at = left.iter().position(|point| matching[*point])?;
        Some(left.remove(at))
    };
    matches.iter().map(take).collect()
}

/// Moves to the next combination in lexicographic order. Returns false after the last.
fn advance(chosen: &mut [usize], n: usize) -> bool {
    let k = chosen.len();
    let Some(at) = (0..k).rev().find(|i| chosen[*i] < n - k + i) else { return false };
    let first = chosen[at] + 1;
    for (place, value) in chosen[at..].iter_mut().zip(first..) {
        *place = value;
    }
    true
}

impl RunningNode for CombineNode {
    saves!(groups);

    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        let slot = self.groups.entry(&point.group, || None);
        let slot = slot.get_or_insert_with(|| self.combiner.slot(point.clone()));
        if out.is_too_late(point.point.time.round(self.combiner.tolerance), slot.time) {
            out.report_late(point.view());
            return;
        }
        self.combiner.add(slot, point.view(), out);
        if slot.count == 1 {
            // Results keep the measurement of the group's first point.
            let name = slot.origin.point.name.clone();
            slot.origin.point = Point { name, ..(*point.point).clone() }.into();
        }
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        self.groups.entry(&batch.group, || None);
        let Some(first) = batch.points.first() else { return };
        let origin = out.new_point(&batch.name, &batch.group, first.clone());
        let mut slot = self.combiner.slot(origin);
        views(batch).for_each(|point| self.combiner.add(&mut slot, point, out));
        self.combiner.emit(&mut slot, out);
    }

    fn rewind(&mut self, group: &Group, by: Duration) {
        if let Some(Some(slot)) = self.groups.get_mut(group) {
            slot.time = slot.time.minus(by);
        }
    }

    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        self.groups.delete(group, out);
    }

    fn cardinality(&self) -> usize {
        self.groups.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn combinations_come_in_order_of_indices() {
        let mut chosen = vec![0, 1];
        let mut all = vec![chosen.clone()];
        while advance(&mut chosen, 4) {
            all.push(chosen.clone());
        }
        assert_eq!(all, [[0, 1], [0, 2], [0, 3], [1, 2], [1, 3], [2, 3]]);
        assert_eq!(combinations(4, 2), 6);
        assert_eq!(combinations(1, 2), 0);
        assert!(combinations(1_000_000, 60) > u128::from(u64::MAX));
    }

    #[test]
    fn each_lambda_takes_the_first_point_left_that_matches() {
        let matches = vec![vec![true, true, false], vec![true, false, true]];
        assert_eq!(assign(&[0, 1], &matches), None);
        assert_eq!(assign(&[0, 2], &matches), Some(vec![0, 2]));
        assert_eq!(assign(&[1, 2], &matches), Some(vec![1, 2]));
    }
}
