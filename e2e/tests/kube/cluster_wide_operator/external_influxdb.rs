//! An InfluxDB outside of the Kubernetes cluster, which knows no name of a pod.

use e2e::{Influx, Influxd, Receiver, until};
use serde_json::json;

use crate::cluster::{Cluster, node};
use crate::namespace::{Namespace, must};

/// Ports of the node, one for each member; the number of the pod follows.
const PORTS: &str = "3147";

/// A Service that leads from a port of the node to this pod.
fn expose(namespace: &Namespace, ordinal: usize) {
    let port = PORTS.parse::<usize>().expect("a number") * 10 + ordinal;
    let service = json!({"apiVersion": "v1", "kind": "Service",
        "metadata": {"name": format!("expose-{ordinal}")},
        "spec": {
            "type": "NodePort",
            "selector": {"statefulset.kubernetes.io/pod-name": format!("demo-{ordinal}")},
            "ports": [{"port": 9092, "nodePort": port}],
        },
    });
    must(namespace.apply(&service.to_string()));
}

/// Waits until exactly these are subscribed, by number, each at its own address.
fn await_subscribed(influx: Influx, ordinals: &[usize]) {
    let expected: Vec<String> = ordinals
        .iter()
        .map(|ordinal| format!("http://{}:{PORTS}{ordinal}/subscription", node()))
        .collect();
    until(&format!("{expected:?} are subscribed"), || {
        let all = influx.subscriptions("");
        let ours = all.iter().filter(|((db, _), _)| db == "smoke");
        let mut seen: Vec<String> = ours.flat_map(|(_, to)| to.clone()).collect();
        seen.sort();
        if seen == expected { Ok(()) } else { Err(format!("{seen:?}")) }
    });
}

#[test]
fn an_influxdb_outside_reaches_each_member_at_an_address_of_its_own() {
    let namespace = Namespace::new("external");
    let influxd = Influxd::start_on(node());
    influxd.query("CREATE DATABASE smoke");
    let receiver = Receiver::start_on(node());
    (0..2).for_each(|ordinal| expose(&namespace, ordinal));
    let spec = format!(
        "{{replicas: 2, alert: {{delayPerMember: 2s}}, storage: {{size: 64Mi}}, \
         external: {{addressTemplate: '{}:{PORTS}{{ordinal}}'}}, \
         influxdb: [{{name: main, default: true, urls: ['{}'], \
         subscriptionsSyncInterval: 2s}}]}}",
        node(),
        influxd.url()
    );
    let cluster = Cluster::apply(&namespace, &spec);
    cluster.await_sync(2);
    await_subscribed(*influxd, &[0, 1]);

    // Both members receive a point, and one alert is sent.
    cluster.define_hot(2);
    cluster.define_handler(0, &receiver.url("/"));
    influxd.write("smoke", "m,host=a v=10 1000000000");
    receiver.wait_for(1);
    for ordinal in 0..2 {
        until(&format!("member {ordinal} has seen the point"), || {
            let event = cluster.http(ordinal, "GET", "/alerts/topics/hot/events/a", "")?;
            event.success().map(drop)
        });
        let metrics = must(cluster.metrics(ordinal));
        let received = "kapacitor_points_received_total{database=\"smoke\",measurement=\"m\",\
                        retention_policy=\"autogen\"} 1";
        assert!(metrics.contains(received), "member {ordinal} took the point itself: {metrics}");
    }

    // A removed member is unsubscribed.
    cluster.scale(1);
    cluster.await_sync(1);
    cluster.await_recorded(1);
    await_subscribed(*influxd, &[0]);
}
