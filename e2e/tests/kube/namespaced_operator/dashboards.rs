//! Metrics are scraped by a real Prometheus, as the charts' monitors tell it, and the charts'
//! dashboards show something in every panel.

use std::sync::atomic::{AtomicU64, Ordering};

use e2e::{Receiver, until};
use serde_json::Value as Json;

use crate::cluster::{BEST_EFFORT, Cluster, node, subscribing};
use crate::namespace::{Namespace, define_foreign_kinds, must};
use crate::operator::Operator;
use crate::prometheus::{Prometheus, one, render};

/// The dashboard of a chart, from the ConfigMap that Grafana's sidecar reads.
fn dashboard(objects: &[serde_yaml::Value]) -> Json {
    let files = one(objects, "ConfigMap")["data"].as_mapping().expect("files");
    let (_, file) = files.iter().next().expect("a file");
    serde_json::from_str(file.as_str().expect("text")).expect("JSON")
}

#[test]
fn every_panel_of_the_dashboards_shows_something() {
    let namespace = Namespace::new("panels");
    define_foreign_kinds();
    let operator = Operator::install(&namespace, &["replicas=2", "rights.podMonitors=true"]);
    let members = render("kapacitor", "demo", &namespace, &["dashboard.enabled=true"]);
    let watch = format!("watchNamespaces={{{}}}", namespace.name);
    let flags = ["dashboard.enabled=true", "serviceMonitor.enabled=true", &watch];
    let operators = render("kapacitor-operator", operator.release(), &namespace, &flags);
    must(namespace.apply(&serde_yaml::to_string(one(&operators, "Service")).expect("YAML")));

    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    let receiver = Receiver::start_on(node());
    let more = "alert: {delayPerMember: 3s}, monitoring: {podMonitor: {enabled: true}}";
    let cluster = Cluster::apply(&namespace, &subscribing(3, BEST_EFFORT, more));
    cluster.await_sync(3);
    cluster.define_hot(3);
    cluster.define_handler(0, &receiver.url("/"));
    let pod_monitor = serde_yaml::to_value(namespace.get("podmonitor", "demo")).expect("YAML");
    let monitors = [&pod_monitor, one(&operators, "ServiceMonitor")];
    let prometheus = Prometheus::start(&namespace, &monitors);
    until("three members and two operators are scraped", || match prometheus.up()? {
        5 => Ok(()),
        n => Err(format!("{n} targets are up")),
    });
    // A member leaves, so that the panels about removals have data, too.
    cluster.scale(2);
    cluster.await_sync(2);
    cluster.await_recorded(2);
    cluster.await_subscriptions(&influx, 2);

    let written = AtomicU64::new(0);
    let write = || {
        let n = written.fetch_add(1, Ordering::Relaxed);
        influx.write("smoke", &format!("m,host=h{n} v=10 {}", n + 1));
    };
    for (name, objects) in [("cluster", &members), ("operator", &operators)] {
        let dashboard = dashboard(objects);
        until(&format!("every query of the dashboard of the {name} has an answer"), || {
            write();
            let empty = prometheus.empty(&dashboard)?;
            if empty.is_empty() { Ok(()) } else { Err(format!("nothing for {empty:#?}")) }
        });
    }
    // The values are right.
    let shows = |query: &str, expect: f64| {
        until(&format!("{query} is {expect}"), || match prometheus.query(query)?[..] {
            [(_, value)] if (value - expect).abs() < f64::EPSILON => Ok(()),
            ref other => Err(format!("{other:?}")),
        });
    };
    shows("sum(kapacitor_member_ready)", 2.0);
    shows("sum(kapacitor_operator_leader)", 1.0);
    shows("max(kapacitor_operator_members{state=\"InSync\"})", 2.0);
}
