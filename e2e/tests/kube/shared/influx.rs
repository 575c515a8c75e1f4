//! D: subscriptions come with members and go with them, whatever InfluxDB does meanwhile.

use std::time::Duration;

use e2e::{Influx, Receiver, until};

use crate::cluster::{BEST_EFFORT, Cluster, LONG, SOON, node, subscribing};
use crate::space::Space;

/// A space with an InfluxDB that has a database, and `n` members that subscribed to it.
pub(super) fn subscribed(space: &Space, n: usize) -> (Cluster<'_>, Influx) {
    let influx = space.influxdb();
    influx.query("CREATE DATABASE smoke");
    influx.query(
        "CREATE SUBSCRIPTION \"kapacitor-foreign\" ON \"smoke\".\"autogen\" DESTINATIONS ALL \
         'http://elsewhere.example:9092'",
    );
    let cluster = Cluster::apply(space, &subscribing(n, BEST_EFFORT, ""));
    cluster.await_sync(n, LONG);
    await_subscriptions(&cluster, &influx, n);
    (cluster, influx)
}

/// Exactly the first `n` members are subscribed, each once, and the foreign one still is.
pub(super) fn await_subscriptions(cluster: &Cluster<'_>, influx: &Influx, n: usize) {
    until(LONG, &format!("the subscriptions are those of {n} members and the foreign one"), || {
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
fn d24_influxdb_is_away_while_a_member_leaves_and_comes_back() {
    let Some(space) = Space::new("d24") else { return };
    let (cluster, _) = subscribed(&space, 2);
    space.stop_influxdb();
    cluster.scale(1);
    cluster.await_pods(1, LONG);
    cluster.await_condition("SubscriptionsClean", "False", "", SOON);
    cluster.await_sync(1, SOON);
    // The new InfluxDB is empty. The operator is paused until the member's subscription is
    // restored.
    cluster.patch(&serde_json::json!({"paused": true}));
    cluster.await_condition("Ready", "Unknown", "Paused", SOON);
    let influx = space.influxdb();
    influx.query("CREATE DATABASE smoke");
    let (_, id) = cluster.recorded()["demo-1"].clone();
    influx.query(&format!(
        "CREATE SUBSCRIPTION \"kapacitor-{id}\" ON \"smoke\".\"autogen\" DESTINATIONS ALL \
         'http://{}:9092/subscription'",
        cluster.host(1)
    ));
    cluster.patch(&serde_json::json!({"paused": false}));
    cluster.await_subscriptions(&influx, 1, LONG);
    cluster.await_recorded(1, LONG);
    cluster.await_condition("SubscriptionsClean", "True", "", SOON);
}

#[test]
fn d26_the_resource_is_deleted_and_all_its_subscriptions_with_it() {
    let Some(space) = Space::new("d26") else { return };
    let (cluster, influx) = subscribed(&space, 3);
    cluster.delete(LONG);
    await_subscriptions(&cluster, &influx, 0);
}

#[test]
fn d30_a_lost_volume_or_a_replacement_makes_a_new_member_and_no_second_cluster() {
    let Some(space) = Space::new("d30") else { return };
    let (cluster, influx) = subscribed(&space, 3);
    let id = cluster.cluster_id(3);
    let lost = cluster.member_ids(3)[&0].clone();
    space.kubectl(&["delete", "pvc", "data-demo-0", "--wait=false"]);
    space.kubectl(&["delete", "pod", "demo-0"]);
    cluster.await_other_id(0, &lost);
    cluster.await_sync(3, LONG);
    assert_eq!(cluster.cluster_id(3), id);
    await_subscriptions(&cluster, &influx, 3);

    let old = cluster.member_ids(3)[&1].clone();
    space.kubectl(&["annotate", "pod", "demo-1", "kapacitor.dev/replace=true"]);
    cluster.await_other_id(1, &old);
    cluster.await_sync(3, LONG);
    assert_eq!(cluster.cluster_id(3), id);
    await_subscriptions(&cluster, &influx, 3);
}

#[test]
fn d22_points_written_to_influxdb_reach_every_member_and_raise_one_alert() {
    let Some(space) = Space::new("d22") else { return };
    let influx = space.influxdb();
    influx.query("CREATE DATABASE smoke");
    let receiver = Receiver::start_on(node());
    let spec = subscribing(2, BEST_EFFORT, "alert: {delayPerMember: 2s}");
    let cluster = Cluster::apply(&space, &spec);
    cluster.await_sync(2, SOON);
    cluster.await_subscriptions(&influx, 2, LONG);
    cluster.define_hot(2);
    cluster.define_handler(0, &receiver.url("/"));
    influx.write("smoke", "m,host=a v=10 1000000000");
    receiver.wait_for(1, SOON);
    // A copy would come from the next in line after 2 s.
    let alerts = receiver.settled(Duration::from_secs(4));
    assert_eq!(alerts.len(), 1, "{alerts:?}");
}
