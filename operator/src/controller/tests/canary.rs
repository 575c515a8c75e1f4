//! How far a rolling update may go after a change of the InfluxDB settings.

use k8s_openapi::api::apps::v1::StatefulSet;

use super::super::canary::{Hold, Rollout};
use super::super::influxdbs::SETTINGS_PREFIX;
use super::*;

/// What happens to a cluster before a reconcile.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// Nothing that concerns InfluxDB. The operator may have restarted: it only has the status.
    Other,
    /// The spec gets these InfluxDBs.
    Settings(&'static [&'static str]),
    /// The canary authenticates with this InfluxDB.
    Authenticates(&'static str),
    Replicas(i32),
    /// Members have joined or left, to match `replicas`.
    Scaled,
    UserPartition(i32),
    /// The pods were created by an operator that didn't annotate them.
    OldOperator,
    SetDeleted,
    /// The cluster has been stopped, and starts again.
    Restarted,
}

fn fingerprint(settings: &str) -> String {
    format!("{SETTINGS_PREFIX}{settings}")
}

struct World {
    snapshot: Snapshot,
    settings: &'static [&'static str],
    reached: Reached,
}

impl World {
    /// A cluster whose pods all have the InfluxDB `old`.
    fn new(size: i32) -> Self {
        let mut world =
            Self { snapshot: cluster(size, size), settings: &["old"], reached: Reached::new() };
        world.reconcile(Step::Other);
        world
    }

    fn plan(&mut self) -> Rollout {
        let fingerprints = self.settings.iter().copied().map(fingerprint).collect();
        Rollout::plan(&self.snapshot, fingerprints, &mut self.reached)
    }

    /// Updates all pods that may be updated. Returns the ordinals of those with the settings.
    fn reconcile(&mut self, step: Step) -> String {
        let snapshot = &mut self.snapshot;
        match step {
            Step::Other => {}
            Step::Settings(settings) => self.settings = settings,
            Step::Authenticates(settings) => self.reached.extend([fingerprint(settings)]),
            Step::Replicas(replicas) => snapshot.replicas = replicas,
            Step::Scaled => {
                let mut scaled = cluster(snapshot.replicas, snapshot.replicas);
                let version = snapshot.pods.values().filter_map(|pod| pod.settings).max();
                for (ordinal, pod) in &mut scaled.pods {
                    pod.settings = snapshot.pods.get(ordinal).map_or(version, |old| old.settings);
                }
                version.expect("the pods are annotated").mark(scaled.set.as_mut().expect("a set"));
                *snapshot = scaled;
            }
            Step::UserPartition(partition) => snapshot.partition = partition,
            Step::OldOperator => {
                *snapshot = cluster(snapshot.replicas, snapshot.replicas);
                self.reached.clear();
            }
            Step::SetDeleted => snapshot.set = None,
            Step::Restarted => {
                let mut stopped = StatefulSet::default();
                Hold::stopped(&mut stopped, snapshot);
                snapshot.set = Some(stopped.into());
            }
        }

        let rollout = self.plan();
        let hold = Hold { untested: rollout.untested(&self.reached), ..Hold::default() };
        let settings = Some(rollout.version);
        let set = self.snapshot.set.get_or_insert_default();
        rollout.version.mark(set);
        set.status.get_or_insert_default().update_revision = Some(rollout.version.to_string());
        loop {
            for pod in self.snapshot.pods.values_mut() {
                pod.revision = pod.settings.map(|version| version.to_string());
            }
            let Some(ordinal) = self.snapshot.plan_update(&hold).restarts.pop() else { break };
            self.snapshot.pods.get_mut(&ordinal).expect("a pod").settings = settings;
        }
        let updated = self.snapshot.pods.iter().filter(|(_, pod)| pod.settings == settings);
        updated.map(|(ordinal, _)| ordinal.to_string()).collect()
    }
}

#[test]
fn changed_settings_stop_at_one_pod_until_it_has_authenticated() {
    use Step::{
        Authenticates, OldOperator, Other, Replicas, Restarted, Scaled, SetDeleted, Settings,
        UserPartition,
    };
    let typo = Settings(&["typo"]);
    let new = Settings(&["new"]);
    let works = Authenticates("new");
    let all = "012";
    type Case<'a> = (&'a str, i32, &'a [(Step, &'a str)]);
    let cases: &[Case<'_>] = &[
        ("a typo, and an operator restart", 3, &[(typo, "2"), (Other, "2")]),
        ("corrected", 3, &[(typo, "2"), (new, "2"), (works, all)]),
        ("reverted", 3, &[(typo, "2"), (Settings(&["old"]), "2"), (Authenticates("old"), all)]),
        ("the old credentials were revoked", 3, &[(new, "2"), (works, all), (Other, all)]),
        ("an unrelated update while InfluxDB is down", 3, &[(Other, all)]),
        ("another InfluxDB is down", 3, &[(Settings(&["old", "new"]), "2"), (works, all)]),
        ("one of two works", 3, &[(Settings(&["typo", "new"]), "2"), (works, "2")]),
        ("removed, then added", 3, &[(Settings(&[]), all), (Settings(&["old"]), "2")]),
        ("one member", 1, &[(typo, "0"), (new, "0"), (works, "0")]),
        ("a lower partition", 3, &[(UserPartition(1), all), (new, "2"), (works, "12")]),
        ("a higher partition", 3, &[(UserPartition(9), all), (new, ""), (UserPartition(0), "2")]),
        ("scaling up", 3, &[(typo, "2"), (Replicas(4), "2"), (Scaled, "23"), (new, "3")]),
        ("scaling down", 5, &[(typo, "4"), (Replicas(3), "4"), (Scaled, "2")]),
        ("the StatefulSet is recreated", 3, &[(typo, "2"), (SetDeleted, "2")]),
        ("stopped during the hold", 3, &[(typo, "2"), (Restarted, "2"), (new, "2"), (works, all)]),
        ("stopped without a change", 3, &[(Restarted, all), (new, "2"), (works, all)]),
        ("an operator upgrade", 3, &[(OldOperator, all), (Other, all), (typo, "2")]),
    ];
    for (case, size, steps) in cases {
        let mut world = World::new(*size);
        for (step, updated) in *steps {
            assert_eq!(world.reconcile(*step), *updated, "{case}: {step:?}");
        }
    }
}

#[test]
fn only_a_pod_that_started_after_the_last_change_is_a_canary() {
    let mut world = World::new(3);
    for settings in [&["typo"], &["old"]] {
        world.settings = settings;
        assert_eq!(world.plan().canary(&world.snapshot), None, "{settings:?}");
        world.reconcile(Step::Other);
        assert_eq!(world.plan().canary(&world.snapshot), Some(2), "{settings:?}");
    }
    world.snapshot.members.remove(&2);
    assert_eq!(world.plan().canary(&world.snapshot), None, "it doesn't respond");
}
