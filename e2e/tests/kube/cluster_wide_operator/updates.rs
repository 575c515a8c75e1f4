//! An update never restarts a working member while another is down.

use std::collections::BTreeMap;
use std::time::Duration;

use e2e::{holds, until};
use serde_json::json;

use super::lifecycle::THREE;
use super::maintenance::uids;
use crate::cluster::{Cluster, text};
use crate::namespace::Namespace;
use crate::volume::Volume;

/// Longer than an update waits for a pod that has just become ready.
const LONG_ENOUGH: Duration = Duration::from_secs(18);

fn await_image(cluster: &Cluster<'_>, ordinal: usize, tag: &str) {
    until(&format!("pod {ordinal} has the image {tag}"), || {
        let pod = cluster.namespace.get("pod", &cluster.pod(ordinal));
        let image = text(&pod["spec"]["containers"][0]["image"]);
        if image == format!("localhost/kapacitord:{tag}") { Ok(()) } else { Err(image) }
    });
}

fn assert_pods_stay(cluster: &Cluster<'_>, before: &BTreeMap<String, String>, pods: &[&str]) {
    holds(LONG_ENOUGH, &format!("{pods:?} keep running"), || {
        let now = uids(cluster);
        let restarted = pods.iter().find(|pod| now.get(**pod) != before.get(**pod));
        restarted.map_or(Ok(()), Err)
    });
}

#[test]
fn an_update_waits_for_a_member_that_is_down_unless_a_user_insists() {
    let namespace = Namespace::new("update-down");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let before = uids(&cluster);
    let volume = Volume::of(&cluster, 0);
    volume.hide();
    namespace.kubectl(&["delete", "pod", "demo-0"]);

    cluster.patch(&json!({"image": {"tag": "typo", "pullPolicy": "Never"}}));
    await_image(&cluster, 0, "typo");
    cluster.await_message("Ready", "False", "demo-2 is updated once demo-0 has been ready");
    assert_pods_stay(&cluster, &before, &["demo-1", "demo-2"]);

    cluster.patch(&json!({"image": {"tag": "other"}}));
    await_image(&cluster, 0, "other");
    cluster.follow_advice("annotate pod demo-2 kapacitor.dev/update-now=true");
    await_image(&cluster, 2, "other");
    assert_pods_stay(&cluster, &before, &["demo-1"]);

    volume.restore();
    cluster.await_sync(3);
    await_image(&cluster, 1, "other");
}

#[test]
fn a_pod_below_the_partition_returns_with_the_last_complete_update() {
    let namespace = Namespace::new("partition");
    let cluster = Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi}}");
    cluster.await_sync(2);
    cluster.patch(&json!({"image": {"tag": "other"}}));
    cluster.await_sync(2);

    cluster.patch(&json!({"image": null, "updateStrategy": {"partition": 1}}));
    await_image(&cluster, 1, "e2e");
    cluster.await_sync(2);
    namespace.kubectl(&["delete", "pod", "demo-0"]);
    await_image(&cluster, 0, "other");

    cluster.patch(&json!({"updateStrategy": null}));
    await_image(&cluster, 0, "e2e");
    cluster.await_sync(2);
}

#[test]
fn a_pod_below_the_partition_returns_with_its_configuration() {
    let namespace = Namespace::new("partition-config");
    let cluster = Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi}}");
    cluster.await_sync(2);

    let broken = "[smtp]\nport = \"abc\"\n";
    cluster.patch(&json!({"extraConfig": broken, "updateStrategy": {"partition": 1}}));
    cluster.await_message("Ready", "False", "exited with code");
    let before = uids(&cluster);
    namespace.kubectl(&["delete", "pod", "demo-0"]);
    until("the first pod is back", || {
        let is_new = uids(&cluster).get("demo-0").is_some_and(|uid| *uid != before["demo-0"]);
        if !is_new {
            return Err("it hasn't been recreated".to_owned());
        }
        let pod = namespace.get("pod", "demo-0");
        let container = &pod["status"]["containerStatuses"][0];
        if container["ready"] == true { Ok(()) } else { Err(container.to_string()) }
    });

    cluster.patch(&json!({"extraConfig": null, "updateStrategy": null}));
    cluster.await_sync(2);
    until("the broken configuration is gone", || {
        let files = namespace.get("configmap", "demo-config")["data"].to_string();
        if files.contains("port = \\\"abc") { Err(files) } else { Ok(()) }
    });
}

#[test]
fn required_anti_affinity_without_a_free_node_stops_one_member_until_it_is_reverted() {
    let namespace = Namespace::new("anti-affinity");
    let cluster = Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi}}");
    cluster.await_sync(2);
    let before = uids(&cluster);

    cluster.patch(&json!({"antiAffinity": "Required"}));
    until("the scheduler refuses the shared node", || {
        let conditions = namespace.get("pod", "demo-1")["status"]["conditions"].to_string();
        if conditions.contains("anti-affinity") { Ok(()) } else { Err(conditions) }
    });
    cluster.patch(&json!({"antiAffinity": "Preferred"}));
    cluster.await_sync(2);
    assert_eq!(uids(&cluster)["demo-0"], before["demo-0"]);
}
