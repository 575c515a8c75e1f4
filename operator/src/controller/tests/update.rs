//! Which pods an update restarts in states that the model doesn't have, and what the status says.

use super::super::canary::{Hold, SettingsVersion};
use super::*;

/// Three healthy members whose pods all have an old template.
fn outdated() -> Snapshot {
    let mut snapshot = cluster(3, 3);
    for pod in snapshot.pods.values_mut() {
        pod.revision = Some("old".to_owned());
    }
    snapshot
}

fn not_ready(pod: &mut PodState) {
    pod.is_ready = false;
}

fn updated(pod: &mut PodState) {
    pod.revision = Some("new".to_owned());
}

/// The first pod has the new template, but can't start.
fn first_is_down() -> Snapshot {
    outdated().silent(&[0]).with_pod(0, not_ready).with_pod(0, updated)
}

#[test]
fn a_working_pod_restarts_only_while_the_others_can_cover_for_it() {
    let just_ready = |pod: &mut PodState| pod.ready_for = SignedDuration::from_secs(9);
    let mut node_failed = outdated().silent(&[0]).with_pod(0, updated);
    node_failed.members.get_mut(&1).expect("a member").unreachable.insert(0);
    let sidecars = || (0..3).fold(outdated(), |all, ordinal| all.with_pod(ordinal, not_ready));
    let annotated = |all: Snapshot, ordinal| {
        all.with_pod(ordinal, updated).with_pod(ordinal, |pod| pod.update_now = true)
    };
    let all_annotated = (0..3).fold(outdated(), annotated);
    let cases: [(_, _, &[i32]); _] = [
        ("all are ready", outdated(), &[2]),
        ("the previous one has settled", outdated().with_pod(2, updated), &[1]),
        ("it has only just started", outdated().with_pod(2, updated).with_pod(2, just_ready), &[]),
        ("another is down", first_is_down(), &[]),
        ("a user insists", first_is_down().with_pod(1, |pod| pod.update_now = true), &[1]),
        ("a user annotates all pods, which are up to date", all_annotated, &[2]),
        ("a node failed, and Kubernetes doesn't know yet", node_failed, &[]),
        ("the operator can reach no member", outdated().silent(&[0, 1, 2]), &[2]),
        ("no member runs", sidecars().silent(&[0, 1, 2]), &[2, 1, 0]),
        ("a sidecar fails in all pods", sidecars(), &[2]),
        ("it also fails in the updated pod", sidecars().with_pod(2, updated), &[]),
        ("a member is to be replaced", outdated().with_pod(2, |pod| pod.replace = true), &[]),
    ];
    for (case, snapshot, expect) in cases {
        assert_eq!(snapshot.plan_update(&Hold::default()).restarts, expect, "{case}");
    }
}

#[test]
fn members_that_are_locked_out_of_influxdb_wait_only_for_the_hold() {
    let snapshot = first_is_down().with_pod(0, |pod| pod.stuck = Some("no node".to_owned()));
    let untested = Some(SettingsVersion { changes: 1, hash: 1 });
    for (untested, expect) in [(untested, &[2][..]), (None, &[2, 1])] {
        let hold = Hold { untested, locked_out: [1, 2].into(), blocker: None };
        assert_eq!(snapshot.plan_update(&hold).restarts, expect);
    }
}

#[test]
fn a_pod_below_the_partition_is_recreated_with_its_template() {
    let partitioned = || Snapshot { partition: 2, ..outdated() };
    for (case, snapshot, restarts, keeps_template) in [
        ("the last pod is due", partitioned(), 1, false),
        ("it is being recreated", partitioned().with_pod(2, stopping_for(1)), 0, false),
        ("it is updated", partitioned().with_pod(2, updated), 0, true),
        ("the first pod is evicted", partitioned().with_pod(0, stopping_for(1)), 0, true),
        ("the update is paused", Snapshot { partition: 100, ..outdated() }, 0, true),
    ] {
        let update = snapshot.plan_update(&Hold::default());
        assert_eq!(
            (update.restarts.len(), update.keeps_template),
            (restarts, keeps_template),
            "{case}"
        );
    }
}

#[test]
fn the_status_names_the_member_that_is_down_and_the_annotation() {
    let mut snapshot = first_is_down();
    snapshot.names.namespace = "ns".to_owned();
    let blocker = snapshot.check_progress().expect_err("a member is down");
    let blocker = snapshot.explain_delay(blocker, &snapshot.plan_update(&Hold::default()));
    assert_eq!(
        blocker.to_string(),
        "2 pods left to update; waiting for demo-0: the pod is not ready; demo-2 is updated once \
         demo-0 has been ready for 10s. If the update keeps demo-0 down, fix or revert it. \
         Otherwise, you can skip the wait with `kubectl -n ns annotate pod demo-2 \
         kapacitor.dev/update-now=true`"
    );

    let snapshot = snapshot.silent(&[1]).with_pod(1, not_ready).with_pod(1, updated);
    let blocker = snapshot.check_progress().expect_err("two members are down");
    let blocker = snapshot.explain_delay(blocker, &snapshot.plan_update(&Hold::default()));
    assert!(blocker.to_string().contains("stops the last working member"), "{blocker}");
}

#[test]
fn a_stuck_pod_is_a_failure_only_if_no_update_is_about_to_replace_it() {
    let stuck = |pod: &mut PodState| pod.stuck = Some("no image".to_owned());
    let old = || outdated().silent(&[0]).with_pod(0, not_ready).with_pod(0, stuck);
    for (case, snapshot, is_failure) in [
        ("its template is the latest", old().with_pod(0, updated), true),
        ("the change was reverted", old(), false),
        ("the partition excludes it", Snapshot { partition: 1, ..old() }, true),
    ] {
        let blocker = snapshot.check_progress().expect_err("a member is down");
        assert_eq!(matches!(blocker, Blocker::Failed(..)), is_failure, "{case}");
    }
}

#[test]
fn a_configuration_is_kept_while_a_pod_has_it_or_may_return_with_it() {
    let old = || outdated().with_pod(0, |pod| pod.config_version = Some("old".to_owned()));
    assert!(old().may_mount("old"));
    assert!(!old().may_mount("older"));
    assert!(old().with_pod(1, stopping_for(1)).may_mount("older"));
}
