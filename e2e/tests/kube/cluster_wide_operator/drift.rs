//! The cluster returns to its resource after changes by hand, and a mistake destroys nothing.

use std::process::Command;

use e2e::until;
use serde_json::{Value as Json, json};

use super::maintenance::uids;
use super::subscriptions::{await_subscriptions, subscribed};
use crate::cluster::{BEST_EFFORT, Cluster, subscribing, text};
use crate::namespace::{Namespace, must};

const TWO: &str = "{replicas: 2, storage: {size: 64Mi}}";

fn patch(namespace: &Namespace, kind: &str, name: &str, patch: &Json) {
    namespace.kubectl(&["patch", kind, name, "--type=merge", "-p", &patch.to_string()]);
}

#[test]
fn objects_that_were_changed_by_hand_are_set_back() {
    let namespace = Namespace::new("drift");
    let cluster = Cluster::apply(&namespace, TWO);
    cluster.await_sync(2);
    let pods = uids(&cluster);
    let changes = [
        ("networkpolicy", "demo", "spec", json!({"ingress": [{}]})),
        ("service", "demo", "spec", json!({"selector": {"app": "other"}})),
        ("service", "demo", "spec", json!({"ports": [{"name": "http", "port": 80}]})),
        ("pdb", "demo", "spec", json!({"maxUnavailable": 2})),
        ("pdb", "demo", "spec", json!({"maxUnavailable": null, "minAvailable": 0})),
        ("configmap", "demo-config", "data", json!({"kapacitor.conf": ""})),
        (
            "statefulset",
            "demo",
            "spec",
            json!({"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 9}}}),
        ),
    ];
    for (number, (kind, name, field, change)) in changes.into_iter().enumerate() {
        let before = namespace.get(kind, name)[field].clone();
        patch(&namespace, kind, name, &json!({ field: change }));
        cluster.annotate(&format!("change={number}"));
        until(&format!("the {kind} is set back"), || {
            let now = namespace.get(kind, name)[field].clone();
            if now == before { Ok(()) } else { Err(now.to_string()) }
        });
    }
    cluster.await_sync(2);
    assert_eq!(uids(&cluster), pods, "no pod has restarted");
}

#[test]
fn a_label_that_cannot_exist_is_a_mistake() {
    let namespace = Namespace::new("label");
    let cluster = Cluster::apply(&namespace, TWO);
    for (field, value, says) in [
        ("service", json!({"labels": {"a b": "c"}}), "failed to apply Service demo"),
        ("taskSelector", json!({"matchLabels": {"a b": "c"}}), "spec.taskSelector"),
    ] {
        cluster.await_sync(2);
        patch(&namespace, "kc", "demo", &json!({"spec": {field: value}}));
        cluster.await_message("Stalled", "True", says);
        patch(&namespace, "kc", "demo", &json!({"spec": {field: null}}));
    }
}

#[test]
fn a_deleted_secret_of_keys_is_put_back() {
    let namespace = Namespace::new("keys");
    let cluster = Cluster::apply(&namespace, TWO);
    cluster.await_sync(2);
    for name in ["demo-cluster-keys", "demo-write-token"] {
        let keys = || namespace.get("secret", name)["data"].clone();
        let before = keys();
        namespace.kubectl(&["delete", "secret", name]);
        cluster.annotate(&format!("deleted-{name}=true"));
        let after =
            until("the Secret is back", || Some(keys()).filter(Json::is_object).ok_or("no"));
        assert_eq!(after, before);
    }
}

/// Drops the packets between two pods until it is dropped itself.
struct Partition {
    table: String,
}

impl Partition {
    fn between(namespace: &Namespace, pods: [&str; 2]) -> Self {
        let table = namespace.name.replace('-', "_");
        let [a, b] = pods.map(|pod| must(namespace.pod_ip(pod)));
        let rules = format!(
            "table inet {table} {{ chain forward {{ type filter hook forward priority -20; \
             ip saddr {{ {a}, {b} }} ip daddr {{ {a}, {b} }} drop; }}; }}"
        );
        assert!(Command::new("nft").arg(rules).status().expect("nft runs").success());
        Self { table }
    }
}

impl Drop for Partition {
    fn drop(&mut self) {
        let _ = Command::new("nft").args(["delete", "table", "inet", &self.table]).status();
    }
}

#[test]
fn members_that_cannot_reach_each_other_are_not_ready() {
    let namespace = Namespace::new("split");
    let cluster = Cluster::apply(&namespace, TWO);
    cluster.await_sync(2);
    let partition = Partition::between(&namespace, ["demo-0", "demo-1"]);
    cluster.await_message("Ready", "False", "cannot reach");
    drop(partition);
    cluster.await_sync(2);
}

#[test]
fn a_changed_variable_reaches_the_members_and_a_missing_one_stops_no_pod() {
    let namespace = Namespace::new("variables");
    namespace.kubectl(&[
        "create",
        "configmap",
        "page",
        "--from-literal=KAPACITOR_HTTP_LOG_ENABLED=true",
    ]);
    let spec = "{replicas: 1, storage: {size: 64Mi}, envFrom: [{configMapRef: {name: page}}]}";
    let cluster = Cluster::apply(&namespace, spec);
    cluster.await_sync(1);
    let first = uids(&cluster);
    patch(
        &namespace,
        "configmap",
        "page",
        &json!({"data": {"KAPACITOR_HTTP_LOG_ENABLED": "false"}}),
    );
    cluster.annotate("changed=page");
    until("the pod is replaced", || if uids(&cluster) == first { Err("no") } else { Ok(()) });
    cluster.await_sync(1);

    let second = uids(&cluster);
    namespace.kubectl(&["delete", "configmap", "page"]);
    cluster.patch(&json!({"alert": {"delayPerMember": "3s"}}));
    cluster.await_message("Stalled", "True", "ConfigMap page does not exist");
    assert_eq!(uids(&cluster), second);
}

#[test]
fn subscriptions_are_dropped_in_an_influxdb_that_leaves_the_spec() {
    let namespace = Namespace::new("influx-left");
    let (cluster, influx) = subscribed(&namespace, 1);
    let await_recorded = |expected: &[&str]| {
        until(&format!("the status records {expected:?}"), || {
            let recorded = cluster.resource()["status"]["influxdb"].clone();
            let all = recorded.as_array().into_iter().flatten();
            let urls: Vec<String> = all.map(|influxdb| text(&influxdb["urls"][0])).collect();
            if urls == expected { Ok(()) } else { Err(recorded.to_string()) }
        });
    };

    // Another address of the same server. Members would notice a dropped subscription only in an
    // hour.
    let address = format!("http://influxdb.{}:8086", namespace.name);
    let spec = subscribing(1, BEST_EFFORT, "").replace("Interval: 2s", "Interval: 1h");
    must(cluster.apply_spec(&spec.replace("http://influxdb:8086", &address)));
    await_recorded(&[&address]);
    await_subscriptions(&cluster, &influx, 1);

    cluster.patch(&json!({"influxdb": null}));
    await_subscriptions(&cluster, &influx, 0);

    // One that no longer responds is given up after its deadline.
    must(cluster.apply_spec(&spec));
    cluster.await_sync(1);
    namespace.stop_influxdb();
    cluster.patch(&json!({"influxdb": null}));
    cluster.await_event("SubscriptionsOrphaned");
    await_recorded(&[]);
    cluster.await_condition("SubscriptionsClean", "True", "");
}
