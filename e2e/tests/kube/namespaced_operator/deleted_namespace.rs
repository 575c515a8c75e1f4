//! The operator's Role goes with a deleted namespace. Its other namespaces must not notice.

use e2e::until;

use crate::cluster::Cluster;
use crate::kubectl::{get, kubectl};
use crate::namespace::{Namespace, must};
use crate::operator::Operator;

#[test]
fn a_deleted_namespace_does_not_stop_the_operator_for_the_others() {
    let namespace = Namespace::new("stays");
    let deleted = Namespace::new("goes");
    let watched = format!("watchNamespaces={{{},{}}}", namespace.name, deleted.name);
    let operator = Operator::install(&namespace, &[&watched, "replicas=1"]);
    let cluster = Cluster::apply(&namespace, "{replicas: 1, storage: {size: 64Mi}}");
    cluster.await_sync(1);

    must(kubectl(&["delete", "namespace", &deleted.name, "--wait=false"]));
    until("the namespace is gone", || {
        let left = get(&["namespace", &deleted.name]);
        if left.is_null() { Ok(()) } else { Err(left["status"].to_string()) }
    });
    let operators = format!("app.kubernetes.io/instance={}", operator.release());
    namespace.kubectl(&["delete", "pods", "-l", &operators]);

    cluster.scale(2);
    must(namespace.apply(
        "{apiVersion: kapacitor.dev/v1alpha1, kind: KapacitorTask, metadata: {name: after}, \
         spec: {dbrps: [{db: smoke}], script: \"stream|from()|httpOut('x')\"}}",
    ));
    cluster.await_sync(2);
    namespace.kubectl(&["wait", "--for=condition=Ready", "kt/after", "--timeout=240s"]);
    let log = namespace.kubectl(&["logs", "-l", &operators, "--tail=-1"]);
    assert!(log.contains(&format!("no Role in namespace {}", deleted.name)), "{log}");
}
