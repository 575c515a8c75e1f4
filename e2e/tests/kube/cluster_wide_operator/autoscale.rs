//! A task scales a workload of the Kubernetes in which its members run.

use e2e::until;
use serde_json::{Value as Json, json};

use crate::cluster::Cluster;
use crate::namespace::{Namespace, must};

/// The workload `shop`, and the right to scale it.
const SHOP: &str = include_str!("autoscale.yaml");

/// Members that may ask the API server, as docs/tickscript.md has it.
const SPEC: &str = "{replicas: 2, storage: {size: 64Mi}, \
    podTemplate: {spec: {automountServiceAccountToken: true}}, \
    extraConfig: \"[[kubernetes]]\\nenabled = true\\nin-cluster = true\"}";

#[test]
fn a_task_scales_a_deployment_up_and_down() {
    let namespace = Namespace::new("autoscale");
    must(namespace.apply(SHOP));
    let cluster = Cluster::apply(&namespace, SPEC);
    cluster.await_sync(2);
    let script = format!(
        "stream|from().measurement('requests')\
         |k8sAutoscale().resourceNameTag('deployment').namespace('{}').max(3)\
         .replicas(lambda: int(ceil(\"load\" / 100.0)))",
        namespace.name
    );
    let task = json!({
        "id": "scale", "type": "stream", "status": "enabled", "script": script,
        "dbrps": [{"db": "smoke", "rp": "autogen"}],
    });
    cluster.define(0, &task);
    cluster.await_task("scale", 2);
    for (load, replicas) in [(250.0, 3), (900.0, 3), (120.0, 2), (0.0, 1)] {
        // Both members get each point, and one of them sets the number.
        let line = format!("requests,deployment=shop load={load:?}");
        (0..2).for_each(|member| must(cluster.write(member, &line)));
        until(&format!("a load of {load} makes {replicas} pods"), || {
            let shop = namespace.get("deployment", "shop");
            let seen =
                (shop["spec"]["replicas"].as_u64(), shop["status"]["readyReplicas"].as_u64());
            if seen == (Some(replicas), Some(replicas)) { Ok(()) } else { Err(format!("{seen:?}")) }
        });
    }
    let counted = |member, counter: &str| {
        let task: Json = must(cluster.http(member, "GET", "/tasks/scale", "")).json();
        task["stats"]["node-stats"]["k8s_autoscale2"][counter].as_u64().unwrap_or_default()
    };
    for (counter, wished) in [("increase_events", 1), ("decrease_events", 2), ("errors", 0)] {
        let seen: u64 = (0..2).map(|member| counted(member, counter)).sum();
        assert_eq!(seen, wished, "{counter} of both members");
    }
}
