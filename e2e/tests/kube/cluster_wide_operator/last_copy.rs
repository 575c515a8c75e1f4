//! A cluster that starts again with fewer members keeps its data, whichever volume has it.

use std::time::Duration;

use e2e::holds;
use serde_json::json;

use super::lifecycle::THREE;
use crate::cluster::Cluster;
use crate::namespace::{Namespace, must};
use crate::volume::Volume;

/// Defines a task and a silence, which exist only on the volumes.
fn define(cluster: &Cluster<'_>) {
    cluster.define_hot(3);
    must(cluster.exec(0, &["kapacitor", "silence", "add", "-task", "hot", "-for", "5h"]));
}

fn stop(cluster: &Cluster<'_>) {
    cluster.scale(0);
    cluster.await_stopped();
}

/// Waits until the first member is the only one, and checks that it has what [`define`] defined.
fn assert_nothing_is_lost(cluster: &Cluster<'_>, cluster_id: &str) {
    cluster.await_sync(1);
    cluster.await_claims(1);
    assert_eq!(cluster.cluster_id(1), cluster_id);
    cluster.await_task("hot", 1);
    let silences = must(cluster.exec(0, &["kapacitor", "silence", "list"]));
    assert!(silences.contains("hot"), "{silences}");
    let reasons = cluster.reasons();
    assert!(!reasons.iter().any(|reason| reason == "ClusterIDChanged"), "{reasons:?}");
}

#[test]
fn the_first_volume_is_lost_and_another_member_cannot_start_at_first() {
    let namespace = Namespace::new("lost-first");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let cluster_id = cluster.cluster_id(3);
    define(&cluster);
    stop(&cluster);
    namespace.kubectl(&["delete", "pvc", "data-demo-0"]);
    let volumes = [1, 2].map(|ordinal| Volume::of(&cluster, ordinal));
    volumes.iter().for_each(Volume::hide);

    cluster.scale(1);
    cluster.await_message("Available", "True", "");
    cluster.await_message("Ready", "False", "annotate pvc data-demo-2 kapacitor.dev/give-up=true");
    holds(Duration::from_secs(5), "the claims are kept", || {
        let claims = namespace.names("pvc");
        if claims.len() == 3 { Ok(()) } else { Err(format!("{claims:?}")) }
    });

    volumes.iter().for_each(Volume::restore);
    assert_nothing_is_lost(&cluster, &cluster_id);
}

#[test]
fn the_first_volume_is_stale_and_the_resource_is_new() {
    let namespace = Namespace::new("stale-first");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let cluster_id = cluster.cluster_id(3);
    let first = Volume::of(&cluster, 0);
    stop(&cluster);
    first.save();
    cluster.patch(&json!({"replicas": 3}));
    cluster.await_sync(3);
    define(&cluster);

    cluster.delete();
    first.restore();
    must(cluster.apply_spec(&THREE.replace("replicas: 3", "replicas: 1")));
    assert_nothing_is_lost(&cluster, &cluster_id);
}
