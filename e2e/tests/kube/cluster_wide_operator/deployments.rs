//! `helm upgrade --wait` fails for a change that does not work, and not for an outage.

use std::time::Duration;

use e2e::{Behaviour, Receiver, holds, until};

use super::subscriptions::await_subscriptions;
use crate::cluster::{Cluster, node};
use crate::kubectl::helm_with;
use crate::namespace::{Namespace, must};

/// Installs or upgrades the release `demo`, and waits at most `timeout` until it is ready.
fn deploy(namespace: &Namespace, values: &str, timeout: &str) -> Result<String, String> {
    let chart = e2e::program::root().join("charts/kapacitor");
    let upgrade = ["upgrade", "--install", "demo", &chart.to_string_lossy(), "-n", &namespace.name];
    helm_with(&[&upgrade[..], &["-f", "-", "--wait", "--timeout", timeout]].concat(), values)
}

#[test]
fn a_typo_in_the_address_of_influxdb_fails_but_its_outage_does_not() {
    let namespace = Namespace::new("influx-typo");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    influx.query(
        "CREATE SUBSCRIPTION \"kapacitor-foreign\" ON \"smoke\".\"autogen\" DESTINATIONS ALL \
         'http://elsewhere.example:9092'",
    );
    let values = |host: &str, delay: &str| {
        format!(
            "{{replicas: 2, persistence: {{size: 64Mi}}, alert: {{delayPerMember: {delay}}}, \
             influxdb: {{urls: ['http://{host}:8086'], extra: {{cleanup: {{deadline: 1s}}}}}}}}"
        )
    };
    let cluster = Cluster { namespace: &namespace, name: "demo" };
    must(deploy(&namespace, &values("influxdb", "10s"), "4m"));
    await_subscriptions(&cluster, &influx, 2);

    deploy(&namespace, &values("influxbd", "10s"), "20s").expect_err("it never gets ready");
    cluster.await_condition("Ready", "False", "WaitingForInfluxDB");
    cluster.await_message("Ready", "False", "http://influxbd:8086");
    cluster.await_event("WaitingForInfluxDB");
    holds(Duration::from_secs(6), "the old subscriptions stay", || {
        let ours = influx.subscriptions("").into_keys().filter(|(database, _)| database == "smoke");
        match ours.count() {
            3 => Ok(()),
            count => Err(count),
        }
    });

    must(deploy(&namespace, &values("influxdb", "10s"), "4m"));
    await_subscriptions(&cluster, &influx, 2);
    until("the typo is forgotten", || {
        let recorded = cluster.resource()["status"]["influxdb"].clone();
        if recorded[1].is_null() { Ok(()) } else { Err(recorded) }
    });
    let reasons = cluster.reasons();
    assert!(!reasons.iter().any(|reason| reason == "SubscriptionsOrphaned"), "{reasons:?}");

    // This change restarts the members, too.
    namespace.stop_influxdb();
    must(deploy(&namespace, &values("influxdb", "11s"), "4m"));
    cluster.await_message("ProblemFree", "False", "(influxdb)");
    cluster.await_sync(2);
}

#[test]
fn the_outage_of_a_receiver_fails_no_deployment() {
    let namespace = Namespace::new("receiver-outage");
    let receiver = Receiver::start_on(node());
    receiver.behave(Behaviour::Answer(503, Duration::ZERO));
    let url = format!("--from-literal=url={}", receiver.url("/"));
    namespace.kubectl(&["create", "secret", "generic", "receiver", &url]);
    let values = |repeat: &str| {
        format!(
            "{{replicas: 1, persistence: {{size: 64Mi}}, handler: {{enabled: true, kind: post, \
             existingSecret: receiver, notify: {{wait: 1s, repeat: {repeat}}}}}}}"
        )
    };
    let await_failing = |status: &str| {
        let condition = format!("--for=condition=DeliveryFailing={status}");
        namespace.kubectl(&["wait", "kh/demo-alerts", &condition, "--timeout=240s"]);
    };
    must(deploy(&namespace, &values("4h"), "4m"));
    let cluster = Cluster { namespace: &namespace, name: "demo" };
    let mut task = crate::cluster::hot();
    task["script"] = "stream|from()|alert().crit(lambda: TRUE).topic('alerts')".into();
    cluster.define(0, &task);
    cluster.await_task("hot", 1);
    must(cluster.write(0, "m v=1"));

    await_failing("True");
    cluster.await_message("ProblemFree", "False", "(receiver)");
    must(deploy(&namespace, &values("4h"), "4m"));
    must(deploy(&namespace, &values("3h"), "4m"));

    receiver.behave(Behaviour::Answer(200, Duration::ZERO));
    await_failing("False");
}

#[test]
fn a_rollback_with_the_default_values_keeps_the_count_of_kubectl_scale() {
    let namespace = Namespace::new("rollback");
    let cluster = Cluster { namespace: &namespace, name: "demo" };
    must(deploy(&namespace, "{}", "4m"));
    cluster.scale(2);
    cluster.await_sync(2);
    deploy(&namespace, "{image: {tag: typo, pullPolicy: Never}}", "10s").expect_err("a typo");

    must(helm_with(&["rollback", "demo", "1", "-n", &namespace.name, "--wait"], ""));
    cluster.await_sync(2);
    assert!(cluster.resource()["spec"]["image"].is_null());
}
