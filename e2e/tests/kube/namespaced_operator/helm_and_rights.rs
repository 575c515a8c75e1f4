//! What helm installs and leaves, rights, and what Pod Security allows.

use e2e::until;

use crate::cluster::Cluster;
use crate::kubectl::{get, kubectl};
use crate::namespace::Namespace;
use crate::operator::Operator;

#[test]
fn an_uninstalled_operator_leaves_its_clusters_running_and_finds_them_again() {
    let namespace = Namespace::new("helm");
    let operator = Operator::install(&namespace, &["replicas=1"]);
    let cluster = Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi}}");
    cluster.await_sync(2);
    let ids = (cluster.cluster_id(2), cluster.member_ids(2));
    let pods = || {
        cluster
            .pods()
            .iter()
            .map(|p| namespace.get("pod", p)["metadata"]["uid"].clone())
            .collect::<Vec<_>>()
    };
    let before = pods();
    operator.test().expect("helm finds that it works");
    operator.upgrade(&["replicas=2", "logLevel=debug"]);
    cluster.await_sync(2);
    assert_eq!(pods(), before, "an upgrade of the operator rolls no member");
    let deployment = format!("deployment/{}", operator.name());
    until("a new operator leads", || operator.leader().ok_or("none"));
    namespace.kubectl(&["scale", &deployment, "--replicas=0"]);
    until("the leader releases the lease", || match operator.holder() {
        holder if holder.is_empty() => Ok(()),
        holder => Err(holder),
    });
    operator.test().expect_err("helm finds that no operator leads");
    operator.uninstall();
    assert!(!get(&["crd", "kapacitorclusters.kapacitor.dev"]).is_null(), "the definition stays");
    assert!(!cluster.resource().is_null(), "the resource stays");
    assert_eq!((cluster.cluster_id(2), cluster.member_ids(2)), ids, "the members work on");
    cluster.scale(1);
    operator.upgrade(&["replicas=1"]);
    cluster.await_sync(1);
    cluster.await_recorded(1);
    assert_eq!(cluster.member_ids(1)[&0], ids.1[&0]);
    cluster.delete();
}

#[test]
fn the_operator_has_rights_in_its_namespace_only() {
    let namespace = Namespace::new("rights");
    let operator = Operator::install(&namespace, &[]);
    let cluster = Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi}}");
    cluster.await_sync(2);
    assert!(!operator.manifest().contains("kind: ClusterRole"), "no rights beyond the namespace");
    let account = format!("system:serviceaccount:{}:{}", namespace.name, operator.name());
    let may = |verb: &str, what: &str, namespace: &str| {
        let ask = ["auth", "can-i", verb, what, "-n", namespace, "--as", &account];
        kubectl(&ask).is_ok_and(|said| said.ends_with("yes"))
    };
    assert!(may("list", "pods", &namespace.name), "the operator has its rights in its namespace");
    assert!(!may("list", "pods", "default"), "and none in another");
    assert!(!may("list", "secrets", &namespace.name), "secrets are read by name");
    assert!(!may("create", "pods/exec", &namespace.name), "it may not enter pods");
}

/// The namespaces of all these tests are restricted; this test shows that the restriction is
/// enforced.
#[test]
fn everything_runs_under_pod_security_restricted() {
    let namespace = Namespace::new("policy");
    Operator::install(&namespace, &[]);
    let cluster = Cluster::apply(&namespace, "{replicas: 1, storage: {size: 64Mi}}");
    cluster.await_sync(1);
    let said = namespace.try_kubectl(&["run", "loose", "--image=localhost/kapacitord:e2e"]);
    let said = said.expect_err("a pod without a security context is refused");
    assert!(said.contains("violates PodSecurity"), "{said}");
    let events = namespace.events();
    assert!(events.iter().any(|(_, reason, _)| reason == "Started"), "events are read: {events:?}");
    let refused: Vec<_> = events.iter().filter(|(.., note)| note.contains("PodSecurity")).collect();
    assert!(refused.is_empty(), "nothing of ours was refused: {refused:?}");
}
