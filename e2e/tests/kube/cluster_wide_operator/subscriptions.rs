//! Subscriptions come with members and go with them, whatever InfluxDB does meanwhile.

use std::time::Duration;

use e2e::{Influx, Receiver, until};

use crate::cluster::{BEST_EFFORT, Cluster, node, subscribing};
use crate::namespace::Namespace;

/// A namespace with an InfluxDB that has a database, and `n` members that subscribed to it.
pub(super) fn subscribed(namespace: &Namespace, n: usize) -> (Cluster<'_>, Influx) {
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    influx.query(
        "CREATE SUBSCRIPTION \"kapacitor-foreign\" ON \"smoke\".\"autogen\" DESTINATIONS ALL \
         'http://elsewhere.example:9092'",
    );
    let cluster = Cluster::apply(namespace, &subscribing(n, BEST_EFFORT, ""));
    cluster.await_sync(n);
    await_subscriptions(&cluster, &influx, n);
    (cluster, influx)
}

/// Exactly the first `n` members are subscribed, each once, and the foreign one still is.
pub(super) fn await_subscriptions(cluster: &Cluster<'_>, influx: &Influx, n: usize) {
    until(&format!("the subscriptions are those of {n} members and the foreign one"), || {
        let mut expected: Vec<String> =
            (0..n).map(|o| format!("http://{}:9092/subscription", cluster.host(o))).collect();
        expected.push("http://elsewhere.example:9092".to_owned());
        expected.sort();
        let all = influx.subscriptions("");
        let mut seen: Vec<String> = all
            .iter()
            .filter(|((db, _), _)| db == "smoke")
            .flat_map(|(_, destinations)| destinations.clone())
            .collect();
        seen.sort();
        if seen == expected { Ok(()) } else { Err(format!("{seen:?}")) }
    });
}

#[test]
fn a_removed_member_is_unsubscribed_when_influxdb_returns() {
    let namespace = Namespace::new("influx-away");
    let (cluster, _) = subscribed(&namespace, 2);
    namespace.stop_influxdb();
    cluster.scale(1);
    cluster.await_pods(1);
    cluster.await_condition("SubscriptionsClean", "False", "");
    cluster.await_sync(1);
    // The new InfluxDB is empty. The operator is paused until the member's subscription is
    // restored.
    cluster.patch(&serde_json::json!({"paused": true}));
    cluster.await_condition("Ready", "Unknown", "Paused");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    let (_, id) = cluster.recorded()["demo-1"].clone();
    influx.query(&format!(
        "CREATE SUBSCRIPTION \"kapacitor-{id}\" ON \"smoke\".\"autogen\" DESTINATIONS ALL \
         'http://{}:9092/subscription'",
        cluster.host(1)
    ));
    cluster.patch(&serde_json::json!({"paused": false}));
    cluster.await_subscriptions(&influx, 1);
    cluster.await_recorded(1);
    cluster.await_condition("SubscriptionsClean", "True", "");
}

#[test]
fn the_resource_is_deleted_and_all_its_subscriptions_with_it() {
    let namespace = Namespace::new("unsubscribe");
    let (cluster, influx) = subscribed(&namespace, 3);
    cluster.delete();
    await_subscriptions(&cluster, &influx, 0);
}

#[test]
fn a_lost_volume_or_a_replacement_makes_a_new_member_and_no_second_cluster() {
    let namespace = Namespace::new("replace");
    let (cluster, influx) = subscribed(&namespace, 3);
    let id = cluster.cluster_id(3);
    let lost = cluster.member_ids(3)[&0].clone();
    namespace.kubectl(&["delete", "pvc", "data-demo-0", "--wait=false"]);
    namespace.kubectl(&["delete", "pod", "demo-0"]);
    cluster.await_other_id(0, &lost);
    cluster.await_sync(3);
    assert_eq!(cluster.cluster_id(3), id);
    await_subscriptions(&cluster, &influx, 3);

    let old = cluster.member_ids(3)[&1].clone();
    namespace.kubectl(&["annotate", "pod", "demo-1", "kapacitor.dev/replace=true"]);
    cluster.await_other_id(1, &old);
    cluster.await_sync(3);
    assert_eq!(cluster.cluster_id(3), id);
    await_subscriptions(&cluster, &influx, 3);
}

#[test]
fn points_written_to_influxdb_reach_every_member_and_raise_one_alert() {
    let namespace = Namespace::new("one-alert");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    let receiver = Receiver::start_on(node());
    let spec = subscribing(2, BEST_EFFORT, "alert: {delayPerMember: 2s}");
    let cluster = Cluster::apply(&namespace, &spec);
    cluster.await_sync(2);
    cluster.await_subscriptions(&influx, 2);
    cluster.define_hot(2);
    cluster.define_handler(0, &receiver.url("/"));
    influx.write("smoke", "m,host=a v=10 1000000000");
    receiver.wait_for(1);
    // A copy would come from the next in line after 2 s.
    let alerts = receiver.settled(Duration::from_secs(4));
    assert_eq!(alerts.len(), 1, "{alerts:?}");
}
