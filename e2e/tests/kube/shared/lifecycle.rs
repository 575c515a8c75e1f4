//! A: a cluster is made, deleted, made again; two do not mix; mistakes are refused.

use crate::cluster::{Cluster, LONG, SOON};
use crate::space::Space;

/// Small volumes, a delay that a test can wait for.
pub(crate) const THREE: &str = "{replicas: 3, alert: {delayPerMember: 2s}, storage: {size: 64Mi}}";

#[test]
fn a01_three_members_become_one_cluster_under_their_stable_names() {
    let Some(space) = Space::new("a01") else { return };
    let cluster = Cluster::apply(&space, THREE);
    cluster.await_sync(3, SOON);
    cluster.cluster_id(3);
    for ordinal in 0..3 {
        let list = cluster.exec(ordinal, &["kapacitorctl", "member", "list"]);
        let list = list.expect("kapacitorctl runs in the pod");
        assert!(list.contains("State: initialized"), "{list}");
        for other in 0..3 {
            let host = cluster.host(other);
            let line = list.lines().find(|l| l.contains(&format!(" {host}:9090 ")));
            let line = line.unwrap_or_else(|| panic!("{host} stands in\n{list}"));
            assert!(line.contains(&format!(" {host}:9091 ")), "{line}");
            assert!(line.contains(&format!(" {host}:9092 ")), "{line}");
            assert!(line.trim_end().ends_with("alive"), "{line}");
        }
    }
}

#[test]
fn a03_deleted_and_made_again_under_the_same_name() {
    let Some(space) = Space::new("a03") else { return };
    let cluster = Cluster::apply(&space, THREE);
    cluster.await_sync(3, SOON);
    let before = (cluster.cluster_id(3), cluster.member_ids(3));
    cluster.delete(SOON);
    // storage.whenDeleted is Retain: the volumes, and so the members, are the same.
    cluster.apply_spec(THREE).expect("the resource is taken");
    cluster.await_sync(3, SOON);
    assert_eq!((cluster.cluster_id(3), cluster.member_ids(3)), before);
}

#[test]
fn a04_two_clusters_of_one_name_stay_apart() {
    let (Some(one), Some(two)) = (Space::new("a04"), Space::new("a04")) else { return };
    let spec = "{replicas: 2, storage: {size: 64Mi}}";
    let (here, there) = (Cluster::apply(&one, spec), Cluster::apply(&two, spec));
    here.await_sync(2, SOON);
    there.await_sync(2, SOON);
    assert_ne!(here.cluster_id(2), there.cluster_id(2));
}

#[test]
fn a05_mistakes_are_refused_with_what_to_change() {
    let Some(space) = Space::new("a05") else { return };
    let cluster = Cluster { space: &space, name: "demo" };
    let digest = format!("sha256:{}", "0".repeat(64));
    let both = format!("{{image: {{tag: a, digest: '{digest}'}}}}");
    for (spec, says) in [
        ("{replicas: 2, alert: {redundancy: 3}}", "alert.redundancy must not exceed replicas"),
        ("{replicas: -1}", "spec.replicas"),
        ("{resources: {limits: {memory: 1Gib}}}", "spec.resources.limits.memory"),
        ("{alert: {delayPerMember: 2h}}", "delayPerMember"),
        ("{alert: {delayPerMember: soon}}", "delayPerMember"),
        (&both, "image.tag and image.digest exclude each other"),
        (
            "{influxdb: [{name: a, urls: ['http://a']}, {name: b, urls: ['http://b']}]}",
            "exactly one influxdb must have default",
        ),
        ("{influxdb: [{name: a, urls: ['file:///etc/passwd']}]}", "spec.influxdb[0].urls[0]"),
        ("{influxdb: [{name: 'a b', urls: ['http://a']}]}", "spec.influxdb[0].name"),
    ] {
        let said = cluster.apply_spec(spec).expect_err(spec);
        assert!(said.contains(says), "{spec}: {said}");
    }
    let long = Cluster { space: &space, name: "a2345678901234567890123456789012345678901" };
    let said = long.apply_spec("{}").expect_err("41 characters");
    assert!(said.contains("at most 40 characters"), "{said}");

    cluster.apply_spec("{replicas: 0, storage: {size: 64Mi}}").expect("a good one is taken");
    for (spec, says) in [
        ("{replicas: 0, service: {nodePort: 30092}}", "need the type NodePort"),
        (
            "{replicas: 0, storage: {size: 64Mi, storageClassName: other}}",
            "storageClassName is immutable",
        ),
    ] {
        let said = cluster.apply_spec(spec).expect_err(spec);
        assert!(said.contains(says), "{spec}: {said}");
    }
}

#[test]
fn a53_the_status_says_why_a_pod_cannot_run() {
    let Some(space) = Space::new("a53") else { return };
    let one = "replicas: 1, storage: {size: 64Mi}";
    let cluster = Cluster::apply(&space, &format!("{{{one}, image: {{tag: none-such}}}}"));
    cluster.await_condition("Stalled", "True", "PodStuck", SOON);
    cluster.await_event("PodStuck", SOON);
    let apply = |more: &str| cluster.apply_spec(&format!("{{{one}, {more}}}")).expect(more);
    apply("extraConfig: '[smpt]'");
    cluster.await_message("Stalled", "True", "smpt");
    apply("load: [{kind: tasks, configMapRef: {name: later}}]");
    cluster.await_message("Stalled", "True", "ConfigMap later does not exist");
    space.kubectl(&["create", "configmap", "later"]);
    cluster.await_sync(1, LONG);
    cluster.await_condition("Stalled", "False", "", SOON);
}

#[test]
fn a54_an_object_of_another_application_is_left_alone() {
    let Some(space) = Space::new("a54") else { return };
    space.kubectl(&["create", "service", "clusterip", "demo", "--tcp=80"]);
    let cluster = Cluster::apply(&space, "{replicas: 1, storage: {size: 64Mi}}");
    cluster.await_message("Stalled", "True", "Service demo already exists");
    assert_eq!(space.get("service", "demo")["spec"]["ports"][0]["port"], 80);
    assert!(cluster.pods().is_empty());
}

#[test]
fn a55_the_built_in_roles_include_clusters() {
    let Some(space) = Space::new("a55") else { return };
    for (role, may_change) in [("view", false), ("edit", true), ("admin", true)] {
        let flags = [format!("--clusterrole={role}"), format!("--user={role}")];
        space.kubectl(&["create", "rolebinding", role, &flags[0], &flags[1]]);
        let may = |verb| space.try_kubectl(&["auth", "can-i", verb, "kc", "--as", role]);
        e2e::until(SOON, &format!("{role} may list clusters"), || may("list"));
        assert_eq!(may("create").is_ok(), may_change, "{role}");
    }
}
