//! A resource that the operator can't parse as a whole affects no other.

use e2e::until;

use crate::cluster::Cluster;
use crate::namespace::{Namespace, must};
use crate::operator::Operator;

#[test]
fn resources_that_are_nested_too_deeply_are_invalid_and_stop_no_other() {
    let namespace = Namespace::new("undecodable");
    let deep = format!("{}1{}", "{a: ".repeat(130), "}".repeat(130));
    let other = Cluster { namespace: &namespace, name: "other" };
    must(other.apply_spec(&format!("{{replicas: 0, podTemplate: {{spec: {deep}}}}}")));
    must(namespace.apply(&format!(
        "{{apiVersion: kapacitor.dev/v1alpha1, kind: KapacitorTask, metadata: {{name: deep}}, \
         spec: {{template: any, vars: {deep}}}}}"
    )));

    // The operator finds both in its first list.
    let _operator = Operator::install(&namespace, &[]);
    Cluster::apply(&namespace, "{replicas: 1, storage: {size: 64Mi}}").await_sync(1);
    for resource in ["kc/other", "kt/deep"] {
        until(&format!("{resource} is invalid"), || {
            let status = namespace.try_kubectl(&["get", resource, "-o", "jsonpath={.status}"])?;
            let is_named = status.contains("InvalidSpec") && status.contains("nested too deeply");
            if is_named { Ok(()) } else { Err(status) }
        });
    }
}
