//! Rolling updates, evictions, `spec.paused` and scaling to zero.

use std::collections::BTreeMap;
use std::time::Duration;

use e2e::{holds, until};
use serde_json::json;

use super::lifecycle::THREE;
use super::subscriptions::{await_subscriptions, subscribed};
use crate::cluster::{Cluster, text};
use crate::kubectl::kubectl_with;
use crate::namespace::Namespace;

/// UIDs of the pods, by name.
pub(crate) fn uids(cluster: &Cluster<'_>) -> BTreeMap<String, String> {
    let pods = cluster.namespace.list("pods");
    let pair = |p: &serde_json::Value| (text(&p["metadata"]["name"]), text(&p["metadata"]["uid"]));
    pods.iter().map(pair).filter(|(name, _)| name.starts_with("demo-")).collect()
}

/// Waits until every pod was replaced; never more than one member at a time may be unavailable.
pub(crate) fn await_roll(cluster: &Cluster<'_>, before: &BTreeMap<String, String>) {
    until("every pod is replaced, one at a time", || {
        let pods = cluster.namespace.list("pods");
        let ready = pods
            .iter()
            .filter(|p| text(&p["metadata"]["name"]).starts_with("demo-"))
            .filter(|p| p["metadata"]["deletionTimestamp"].is_null())
            .filter(|p| p["status"]["containerStatuses"][0]["ready"] == true)
            .count();
        assert!(ready + 1 >= before.len(), "{ready} of {} members are ready", before.len());
        let now = uids(cluster);
        let old = now.iter().filter(|(name, uid)| before.get(*name) == Some(uid)).count();
        if old == 0 && now.len() == before.len() { Ok(()) } else { Err(format!("{old} old pods")) }
    });
}

#[test]
fn changes_of_configuration_and_image_roll_one_at_a_time() {
    let namespace = Namespace::new("roll");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let before = uids(&cluster);
    let ids = (cluster.cluster_id(3), cluster.member_ids(3));
    cluster.patch(&json!({"alert": {"delayPerMember": "3s"}}));
    await_roll(&cluster, &before);
    cluster.await_sync(3);
    assert_eq!((cluster.cluster_id(3), cluster.member_ids(3)), ids, "membership is unchanged");
    cluster.await_event("UpdateStarted");
    cluster.await_event("UpdateFinished");

    // The same programs under another name. `Ready` means that the change is rolled out.
    cluster.patch(&json!({"image": {"tag": "other"}}));
    cluster.wait_ready();
    for pod in namespace.list("pods") {
        assert_eq!(pod["spec"]["containers"][0]["image"], "localhost/kapacitord:other");
        assert_eq!(pod["status"]["containerStatuses"][0]["ready"], true);
    }
}

#[test]
fn an_image_that_never_starts_stops_at_the_first_pod_and_can_be_taken_back() {
    let namespace = Namespace::new("bad-image");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let mut before = uids(&cluster);
    let ids = cluster.member_ids(3);
    cluster.patch(&json!({"image": {"tag": "missing", "pullPolicy": "Never"}}));
    until("the last pod is replaced and does not start", || {
        let pod = namespace.get("pod", "demo-2");
        let waits = &pod["status"]["containerStatuses"][0]["state"]["waiting"]["reason"];
        if waits == "ErrImageNeverPull" { Ok(()) } else { Err(waits.to_string()) }
    });
    cluster.await_condition("Stalled", "True", "PodStuck");
    cluster.await_condition("Ready", "False", "PodStuck");
    before.remove("demo-2").expect("there were three");
    let others_stay = || {
        let mut now = uids(&cluster);
        now.remove("demo-2");
        if now == before { Ok(()) } else { Err(format!("{now:?}")) }
    };
    holds(Duration::from_secs(8), "the roll stops there", others_stay);
    cluster.patch(&json!({"image": null}));
    cluster.await_sync(3);
    others_stay().expect("no other pod was changed");
    assert_eq!(cluster.member_ids(3), ids);
}

#[test]
fn an_eviction_respects_the_budget() {
    let namespace = Namespace::new("eviction");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let ids = cluster.member_ids(3);
    let await_budget = || {
        until("the budget allows one", || {
            let status = namespace.get("pdb", "demo")["status"].clone();
            if status["disruptionsAllowed"] == 1 { Ok(()) } else { Err(status.to_string()) }
        });
    };
    await_budget();
    // Like `kubectl drain`, for pods of this test only: the node has others.
    let evict = |ordinal: usize| {
        let pod = cluster.pod(ordinal);
        let body = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod, "namespace": namespace.name}});
        let path = format!("/api/v1/namespaces/{}/pods/{pod}/eviction", namespace.name);
        kubectl_with(&["create", "--raw", &path, "-f", "-"], &body.to_string())
    };
    evict(0).expect("the first may go");
    let said = evict(1).expect_err("the second may not go at the same time");
    assert!(said.contains("disruption budget"), "{said}");
    cluster.await_sync(3);
    await_budget();
    evict(1).expect("once all are there again the next may go");
    cluster.await_sync(3);
    assert_eq!(cluster.member_ids(3), ids);
}

#[test]
fn a_paused_cluster_is_not_changed_but_can_be_deleted() {
    let namespace = Namespace::new("paused");
    let cluster = Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi}}");
    cluster.await_sync(2);
    cluster.patch(&json!({"paused": true, "replicas": 3}));
    cluster.await_condition("Ready", "Unknown", "Paused");
    holds(Duration::from_secs(5), "no member is added while paused", || {
        let pods = cluster.pods();
        if pods.len() == 2 { Ok(()) } else { Err(format!("{pods:?}")) }
    });
    cluster.patch(&json!({"paused": false}));
    cluster.await_sync(3);
    cluster.patch(&json!({"paused": true}));
    cluster.await_condition("Ready", "Unknown", "Paused");
    cluster.delete();
}

#[test]
fn a_stopped_cluster_starts_again_with_the_same_members() {
    let namespace = Namespace::new("stopped");
    let (cluster, influx) = subscribed(&namespace, 3);
    let ids = (cluster.cluster_id(3), cluster.member_ids(3));
    cluster.scale(0);
    cluster.await_stopped();
    assert!(cluster.pods().is_empty());
    await_subscriptions(&cluster, &influx, 0);
    cluster.await_claims(3);
    cluster.scale(3);
    cluster.await_sync(3);
    await_subscriptions(&cluster, &influx, 3);
    assert_eq!((cluster.cluster_id(3), cluster.member_ids(3)), ids);
}
