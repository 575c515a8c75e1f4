//! Scaling up and down adds and removes members, one after the other; scaling the
//! StatefulSet by hand changes nothing.

use std::collections::BTreeMap;

use e2e::until;
use serde_json::json;

use super::lifecycle::THREE;
use super::subscriptions::{await_subscriptions, subscribed};
use crate::cluster::{Cluster, UNSHARED, hot};
use crate::kubectl::kubectl;
use crate::namespace::Namespace;

const ONE: &str = "{replicas: 1, alert: {delayPerMember: 2s}, storage: {size: 64Mi}}";

#[test]
fn scaling_down_removes_each_member_before_its_pod() {
    let namespace = Namespace::new("shrink");
    let (cluster, influx) = subscribed(&namespace, 5);
    let ids = cluster.member_ids(5);
    cluster.scale(3);
    // A member without a pod is on no member list: checked at each step, not only at the end.
    until("three are in sync", || {
        let pods = cluster.pods();
        let view = cluster.view(0)?;
        let listed: Vec<String> = view["members"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|m| crate::cluster::text(&m["id"]))
            .collect();
        for (ordinal, id) in &ids {
            let gone = !pods.contains(&cluster.pod(*ordinal));
            assert!(!(gone && listed.contains(id)), "pod {ordinal} went before its removal");
        }
        let seen = (pods.len(), cluster.condition("Ready"));
        if seen == (3, ("True".into(), "InSync".into())) {
            Ok(())
        } else {
            Err(format!("{seen:?}"))
        }
    });
    cluster.await_sync(3);
    cluster.await_recorded(3);
    await_subscriptions(&cluster, &influx, 3);
    cluster.await_claims(3);
    let events = namespace.events().into_iter().filter(|(_, reason, _)| reason == "MemberRemoved");
    let notes: Vec<String> = events.map(|(.., note)| note).collect();
    assert_eq!(notes, [4, 3].map(|n| format!("member {} in pod demo-{n}", ids[&n])));
}

#[test]
fn a_new_volume_makes_a_new_member_and_a_retained_one_brings_back_the_old() {
    let namespace = Namespace::new("regrow");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let before = cluster.member_ids(3);
    cluster.scale(2);
    cluster.await_sync(2);
    cluster.await_recorded(2);
    cluster.scale(3);
    cluster.await_sync(3);
    let after = cluster.member_ids(3);
    assert_ne!(before[&2], after[&2], "a new volume is a new member");
    assert_eq!((&before[&0], &before[&1]), (&after[&0], &after[&1]));

    cluster.patch(&json!({"replicas": 2, "storage": {"whenScaled": "Retain"}}));
    cluster.await_sync(2);
    cluster.await_claims(3);
    cluster.scale(3);
    cluster.await_sync(3);
    assert_eq!(cluster.member_ids(3), after, "the member with the retained volume is back");
}

#[test]
fn a_cluster_shrinks_to_one_member_and_grows_again() {
    let namespace = Namespace::new("up-and-down");
    let cluster = Cluster::apply(&namespace, ONE);
    for n in [1, 3, 1, 3] {
        cluster.scale(n);
        cluster.await_sync(n);
        cluster.await_recorded(n);
    }
    cluster.cluster_id(3);
}

#[test]
fn the_scale_subresource_tells_what_an_autoscaler_needs() {
    let namespace = Namespace::new("subresource");
    let cluster = Cluster::apply(&namespace, ONE);
    cluster.await_sync(1);
    let path = format!(
        "/apis/kapacitor.dev/v1alpha1/namespaces/{}/kapacitorclusters/demo/scale",
        namespace.name
    );
    let scale = kubectl(&["get", "--raw", &path]).expect("there is a scale subresource");
    let scale: serde_json::Value = serde_json::from_str(&scale).expect("it is JSON");
    assert_eq!((&scale["spec"]["replicas"], &scale["status"]["replicas"]), (&json!(1), &json!(1)));
    let selector = scale["status"]["selector"].as_str().expect("a selector").to_owned();
    let pods = namespace.kubectl(&["get", "pods", "-l", &selector, "-o", "name"]);
    assert_eq!(pods, "pod/demo-0");
    let scaled = json!({"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": scale["metadata"], "spec": {"replicas": 2}});
    crate::kubectl::kubectl_with(&["replace", "--raw", &path, "-f", "-"], &scaled.to_string())
        .expect("the scale is taken");
    cluster.await_sync(2);
}

#[test]
fn raising_replicas_during_a_removal_keeps_the_other_members() {
    let namespace = Namespace::new("undo-removal");
    let (cluster, influx) = subscribed(&namespace, 3);
    let before = cluster.member_ids(3);
    cluster.scale(2);
    cluster.await_event("MemberRemoved");
    cluster.scale(3);
    cluster.await_sync(3);
    await_subscriptions(&cluster, &influx, 3);
    let after = cluster.member_ids(3);
    assert_eq!((&before[&0], &before[&1]), (&after[&0], &after[&1]));
}

#[test]
fn a_dead_member_can_be_scaled_away_once_it_is_given_up() {
    let namespace = Namespace::new("dead-leaver");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let gone = cluster.member_ids(3)[&2].clone();
    // Only the last pod is updated, and it is never scheduled again.
    let nowhere = json!({"spec": {"nodeSelector": {"none": "such"}}});
    cluster.patch(&json!({"updateStrategy": {"partition": 2}, "podTemplate": nowhere}));
    until("the last pod is pending", || {
        let phase = namespace.get("pod", "demo-2")["status"]["phase"].clone();
        if phase == "Pending" { Ok(()) } else { Err(phase) }
    });
    cluster.scale(2);
    cluster.follow_advice("annotate pvc data-demo-2 kapacitor.dev/give-up=true");
    cluster.await_sync(2);
    let ids = cluster.member_ids(2);
    assert!(!ids.values().any(|id| *id == gone));
    cluster.await_recorded(2);
    cluster.await_claims(2);
}

#[test]
fn a_removal_finishes_although_another_member_restarts() {
    let namespace = Namespace::new("survivor");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let before = cluster.member_ids(3);
    cluster.scale(2);
    namespace.kubectl(&["delete", "pod", "demo-0", "--wait=false"]);
    cluster.await_sync(2);
    let after = cluster.member_ids(2);
    assert_eq!(after, BTreeMap::from([(0, before[&0].clone()), (1, before[&1].clone())]));
}

#[test]
fn tasks_found_nowhere_else_hold_a_removal_until_it_is_allowed() {
    let namespace = Namespace::new("task-loss");
    let cluster =
        Cluster::apply(&namespace, &format!("{}, {UNSHARED}}}", &THREE[..THREE.len() - 1]));
    cluster.await_sync(3);
    cluster.define(2, &hot());
    cluster.scale(2);
    cluster.await_condition("Stalled", "True", "MembershipBlocked");
    assert_eq!(cluster.member_ids(3).len(), 3, "it stays");
    cluster.annotate("kapacitor.dev/allow-task-loss=true");
    cluster.await_sync(2);
}

#[test]
fn a_set_scaled_by_hand_is_put_back_and_no_member_is_lost() {
    let namespace = Namespace::new("by-hand");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let before = (cluster.cluster_id(3), cluster.member_ids(3));
    for stray in ["1", "4", "0"] {
        namespace.kubectl(&["scale", "sts", "demo", &format!("--replicas={stray}")]);
        until("the set has three again", || {
            let n = namespace.get("sts", "demo")["spec"]["replicas"].as_u64();
            if n == Some(3) { Ok(()) } else { Err(format!("{n:?}")) }
        });
        cluster.await_pods(3);
        cluster.await_sync(3);
        assert_eq!((cluster.cluster_id(3), cluster.member_ids(3)), before, "after {stray}");
    }
}
