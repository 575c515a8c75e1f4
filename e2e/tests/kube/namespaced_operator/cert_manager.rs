//! Certificates from cert-manager, whose part the test plays, and points over UDP.

use e2e::until;
use serde_json::json;

use crate::cluster::{BEST_EFFORT, Cluster, subscribing, text};
use crate::cluster_wide_operator::maintenance::{await_roll, uids};
use crate::cluster_wide_operator::tls::{await_destinations, await_sync_by_exec, sign};
use crate::namespace::{Namespace, define_foreign_kinds};
use crate::operator::Operator;

#[test]
fn cert_manager_makes_the_certificate_and_influxdb_sends_over_udp() {
    let namespace = Namespace::new("cert");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    let operator = Operator::install(&namespace, &["replicas=1"]);
    let cluster = Cluster::apply(&namespace, &subscribing(2, BEST_EFFORT, ""));
    cluster.await_sync(2);
    await_destinations(&cluster, influx, "http", 2);

    let before = uids(&cluster);
    cluster.patch(&json!({"tls": {"certManager": {"issuerRef": {"name": "ca"}}}}));
    cluster.await_condition("Stalled", "True", "MissingDependency");
    assert_eq!(uids(&cluster), before, "nothing changes before it can be made");
    define_foreign_kinds();
    operator.upgrade(&["replicas=1", "rights.certificates=true"]);
    let names = until("a certificate is asked for", || {
        let certificate = namespace.get("certificate", "demo");
        let names = certificate["spec"]["dnsNames"].as_array().cloned();
        names.ok_or_else(|| certificate.to_string())
    });
    let names: Vec<String> = names.iter().map(text).collect();
    sign(&namespace, "demo-tls", names.iter().map(String::as_str));
    await_roll(&cluster, &before);
    await_sync_by_exec(&cluster, 2);

    // The InfluxDB does not trust the new authority: UDP needs none.
    let before = uids(&cluster);
    let mut influxdb = cluster.resource()["spec"]["influxdb"].clone();
    influxdb[0]["subscriptionProtocol"] = json!("udp");
    cluster.patch(&json!({"influxdb": influxdb}));
    await_roll(&cluster, &before);
    for ordinal in 0..2 {
        until(&format!("points reach member {ordinal}"), || {
            influx.write("smoke", "m v=1 1000000000");
            let said = cluster.exec(ordinal, &["kapacitor", "stats", "ingress"])?;
            if said.contains("smoke") { Ok(()) } else { Err(said) }
        });
    }
    cluster.scale(1);
    cluster.await_recorded(1);
    until("the subscriptions of the member that left are gone", || {
        let all = influx.subscriptions("");
        let ours: Vec<String> = all.into_values().flatten().collect();
        let host = format!("udp://{}:", cluster.host(0));
        if ours.iter().all(|to| to.starts_with(&host)) { Ok(()) } else { Err(format!("{ours:?}")) }
    });

    let before = uids(&cluster);
    cluster.patch(&json!({"tls": {"certManager": null}}));
    await_roll(&cluster, &before);
    cluster.await_sync(1);
    assert!(namespace.get("certificate", "demo").is_null(), "it is not needed any more");
}
