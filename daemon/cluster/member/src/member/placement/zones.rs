//! Picks members for a task that do not fail together: in different zones, or else on different
//! nodes.
//!
//! A member that comes or goes replaces at most one of the members of a task.

use std::collections::BTreeMap;

use gossip::Location;
use model::MemberId;

/// The locations of the members that tasks are assigned to.
pub(super) struct Zones(BTreeMap<MemberId, Location>);

impl Zones {
    pub(super) fn new(members: impl Iterator<Item = (MemberId, Location)>) -> Self {
        Self(members.collect())
    }

    /// Splits a hash order into `count` picked members and the others. Each pick is the first
    /// member that shares its zone, and then its node, with the fewest of those before it.
    pub(super) fn split(
        &self,
        mut order: Vec<MemberId>,
        count: usize,
    ) -> (Vec<MemberId>, Vec<MemberId>) {
        if count >= order.len() {
            return (order, Vec::new());
        }
        let mut picked = Vec::new();
        for _ in 0..count {
            let best = (0..order.len()).min_by_key(|at| self.neighbours(order[*at], &picked));
            picked.extend(best.map(|at| order.remove(at)));
        }
        (picked, order)
    }

    /// Counts those of `others` that are in the zone of a member, and those that are on its node.
    fn neighbours(&self, id: MemberId, others: &[MemberId]) -> (usize, usize) {
        let Some(own) = self.0.get(&id) else { return (0, 0) };
        let others = others.iter().filter_map(|other| self.0.get(other));
        let in_zone = others.filter(|other| other.zone == own.zone);
        (in_zone.clone().count(), in_zone.filter(|other| other.node == own.node).count())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::world::member_id;

    /// Members 0, 1, … at these locations, each `ZONE/NODE`.
    fn zones(locations: &str) -> Zones {
        let locations = locations.split(' ').map(|text| {
            let (zone, node) = text.split_once('/').expect("ZONE/NODE");
            Location { zone: zone.into(), node: node.into() }
        });
        Zones::new((0..).map(member_id).zip(locations))
    }

    #[test]
    fn members_are_in_different_zones_or_else_on_different_nodes() {
        for (locations, expected) in [
            ("/ / /", &[0, 1][..]),
            ("a/ a/ b/ c/", &[0, 2]),
            ("a/ a/ b/ c/", &[0, 2, 3]),
            ("a/ a/ a/ b/ b/", &[0, 3, 1, 4]),
            ("a/ a/ /", &[0, 2]),
            ("/x /x /y", &[0, 2]),
            ("a/x a/x a/y", &[0, 2]),
            ("a/x a/y b/z", &[0, 2]),
            ("a/x a/x b/y b/z", &[0, 2, 3]),
            ("a/x a/x a/x", &[0, 1]),
        ] {
            let order = (0..locations.split(' ').count()).map(member_id).collect();
            let (picked, _) = zones(locations).split(order, expected.len());
            let expected: Vec<_> = expected.iter().copied().map(member_id).collect();
            assert_eq!(picked, expected, "{locations}");
        }
    }

    #[test]
    fn equal_zones_share_the_tasks_evenly_and_a_member_that_goes_moves_only_its_own() {
        let zones = zones("a/s a/s a/t b/u b/v b/w c/x c/y c/y");
        let all = (0..9).map(member_id);
        for count in 1..=3 {
            let mut shares = [0; 9];
            for task in (0..3600).map(|number| format!("t{number}")) {
                let (before, _) = zones.split(dedup::order(&task, all.clone()), count);
                for (gone, share) in all.clone().zip(&mut shares) {
                    let rest = all.clone().filter(|id| *id != gone);
                    let (after, _) = zones.split(dedup::order(&task, rest), count);
                    assert!(before.iter().all(|id| *id == gone || after.contains(id)), "{task}");
                    *share += usize::from(before.contains(&gone));
                }
            }
            assert!(
                shares.iter().all(|share| (300 * count..500 * count).contains(share)),
                "{shares:?}"
            );
        }
    }
}
