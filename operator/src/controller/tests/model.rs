//! Explores every order of reconciles, failures and changes to the spec in a cluster of up to three
//! members. `world.rs` stands in for Kubernetes and the members, and the decisions are the real ones.
//!
//! In each state, the latest data must still exist, no reconcile may destroy data or take down a
//! member that is needed, and the cluster must reach its spec once everything is healthy.

mod world;

use std::collections::{HashSet, VecDeque};

use super::super::membership::Change;
use super::super::update::Update;
use world::{Data, Listing, Phase, Template, World};

/// How many failures and changes to the spec follow each initial state.
const DISTURBANCES: u8 = 2;
/// A healthy cluster needs far fewer reconciles than this to reach its spec.
const MAX_RECONCILES: usize = 50;

impl World {
    /// Takes the steps of `Reconciler::converge` in the same order, and checks each of them.
    fn reconciled(mut self) -> Self {
        let snapshot = self.snapshot();
        let update = snapshot.plan_update(&self.hold());
        for (ordinal, marks) in snapshot.new_marks() {
            self.volume_mut(ordinal).marks = marks;
        }
        if self.apply_set(snapshot.next_size(), update.keeps_template) {
            return self;
        }

        self.check_availability(&update);
        if !update.restarts.is_empty() {
            for ordinal in update.restarts {
                self.pod_mut(ordinal).phase = Phase::Stopping;
            }
            return self;
        }

        let contact = snapshot.contact().map(|(ordinal, _)| ordinal);
        match snapshot.next_change().zip(contact) {
            Some((Change::Add(ordinal), contact)) => self.add(ordinal, contact),
            Some((Change::Remove(ordinal, _), _)) => {
                let may_skip_handover = self.slot(ordinal).listing == Listing::Predecessor
                    || self.slot(ordinal).volume.is_none_or(|volume| volume.marks.is_given_up);
                assert!(
                    self.is_running(ordinal) || may_skip_handover,
                    "removed while down: {self:#?}"
                );
                self.slot_mut(ordinal).listing = Listing::Absent;
            }
            Some((Change::Replace(_), _)) => unreachable!("no pod has the annotation"),
            None => {
                for ordinal in snapshot.unused_claims() {
                    let volume = *self.volume_mut(ordinal);
                    let is_empty = matches!(volume.data, Data::New | Data::HandedOver);
                    assert!(is_empty || volume.marks.is_given_up, "claim {ordinal}: {self:#?}");
                    self.slot_mut(ordinal).volume = None;
                }
            }
        }
        self
    }

    fn check_availability(&self, update: &Update) {
        let ordinals = 0..self.set.size;
        for &ordinal in &update.restarts {
            assert!(ordinal >= self.spec.partition, "{ordinal} is below the partition: {self:#?}");
            assert!(!self.set.keeps_template, "{ordinal} would get an old template: {self:#?}");
            let is_covered = ordinals.clone().filter(|other| *other != ordinal).all(|other| {
                self.can_alert(other)
                    && self.slot(other).pod.is_some_and(|pod| pod.phase == Phase::Settled)
                    && !update.restarts.contains(&other)
            });
            assert!(is_covered || !self.can_alert(ordinal), "{ordinal} is needed: {self:#?}");
        }

        // A fix reaches each pod that is down. It only waits for pods below the partition to be
        // recreated, and for the hold.
        let mut protected = 0..self.spec.partition.min(self.set.size);
        if protected
            .any(|ordinal| self.slot(ordinal).pod.is_none_or(|pod| pod.phase == Phase::Stopping))
        {
            return;
        }
        for ordinal in self.spec.partition..self.set.size {
            let is_outdated = self.slot(ordinal).pod.is_some_and(|pod| {
                pod.template != self.spec.template && pod.phase != Phase::Stopping
            });
            if is_outdated && !self.can_alert(ordinal) {
                assert!(update.restarts.contains(&ordinal), "{ordinal} stays down: {self:#?}");
            }
        }
    }

    /// Repairs the nodes and the spec, and checks that the operator then reaches the spec.
    /// `converging` has the states for which that is known.
    fn check_converges(self, converging: &mut HashSet<Self>) {
        let mut world = self.healed();
        let mut path = Vec::new();
        while !converging.contains(&world) {
            path.push(world);
            assert!(path.len() < MAX_RECONCILES, "no progress from {self:#?} at {world:#?}");
            let next = world.reconciled().settled();
            if next == world {
                let snapshot = world.snapshot();
                assert_eq!(snapshot.check_progress(), Ok(()), "from {self:#?} at {world:#?}");
                assert!(world.is_as_specified(), "from {self:#?} at {world:#?}");
                break;
            }
            world = next;
        }
        converging.extend(path);
    }
}

/// Checks all states that are reachable from `initial`, and returns them.
fn explore(initial: impl IntoIterator<Item = World>) -> HashSet<World> {
    let mut converging = HashSet::new();
    let mut seen = HashSet::new();
    // States with more disturbances left come first, so that no state needs a second visit.
    let mut queue: VecDeque<_> = initial.into_iter().map(|world| (world, DISTURBANCES)).collect();
    while let Some((world, left)) = queue.pop_front() {
        if !seen.insert(world) {
            continue;
        }
        assert!(world.has_latest_data(), "the last copy is lost: {world:#?}");
        world.check_converges(&mut converging);
        for next in world.steps().into_iter().chain([world.reconciled()]) {
            queue.push_front((next, left));
        }
        if let Some(left) = left.checked_sub(1) {
            queue.extend(world.disturbances().into_iter().map(|next| (next, left)));
        }
    }
    seen
}

#[test]
fn a_running_cluster_keeps_its_data_and_its_working_members() {
    let seen = explore([World::running(2), World::running(3)]);
    let is_waiting = |world: &World| {
        world.spec.template == Template::Broken
            && world.snapshot().plan_update(&world.hold()).delay.is_some()
    };
    assert!(seen.iter().any(is_waiting), "the model reaches an update that has to wait");
}

#[test]
fn a_stopped_cluster_with_a_lost_or_stale_volume_keeps_its_data() {
    let stopped = World::stopped();
    let mut initial = vec![stopped];
    initial.extend((0..3).flat_map(|ordinal| stopped.with_damaged_volume(ordinal)));
    let seen = explore(initial);
    let has_shrunk = |world: &World| world.spec.replicas == 1 && world.is_as_specified();
    assert!(seen.iter().any(has_shrunk), "the model reaches a cluster of one member");
}
