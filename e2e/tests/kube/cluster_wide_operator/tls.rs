//! The members' HTTP API under TLS, turned on and off while the cluster runs.

use std::collections::BTreeSet;

use e2e::program::make_certificate;
use e2e::{Influx, until};
use serde_json::json;

use super::maintenance::{await_roll, uids};
use crate::cluster::{BEST_EFFORT, Cluster, subscribing};
use crate::namespace::Namespace;

/// A Secret `api` with a certificate for all members and the Service of the cluster `demo`.
pub(super) fn certificate(namespace: &Namespace) {
    let members = format!("*.demo-members.{}.svc.cluster.local", namespace.name);
    sign(namespace, "api", ["demo", &members]);
}

/// A Secret with a certificate for these names, which is its own authority.
pub(crate) fn sign<'a>(
    namespace: &Namespace,
    secret: &str,
    names: impl IntoIterator<Item = &'a str>,
) {
    let dir = tempfile::tempdir().expect("a directory");
    let names: Vec<String> = names.into_iter().map(|name| format!("DNS:{name}")).collect();
    make_certificate(dir.path(), &names.join(","));
    let file = |name: &str| dir.path().join(name).display().to_string();
    let [chain, key, authority] = [
        format!("--from-file=tls.crt={}", file("tls.crt")),
        format!("--from-file=tls.key={}", file("tls.key")),
        format!("--from-file=ca.crt={}", file("tls.crt")),
    ];
    namespace.kubectl(&["create", "secret", "generic", secret, &chain, &key, &authority]);
}

/// The InfluxDB trusts the authority in `api` when it sends points.
fn trusting_influxdb(namespace: &Namespace) -> Influx {
    namespace.influxdb();
    let patch = json!({"spec": {"template": {"spec": {
        "containers": [{
            "name": "influxd",
            "env": [{"name": "INFLUXDB_SUBSCRIBER_CA_CERTS", "value": "/tls/ca.crt"}],
            "volumeMounts": [{"name": "tls", "mountPath": "/tls"}],
        }],
        "volumes": [{
            "name": "tls",
            "secret": {"secretName": "api", "items": [{"key": "ca.crt", "path": "ca.crt"}]},
        }],
    }}}});
    namespace.kubectl(&["patch", "deployment", "influxdb", "-p", &patch.to_string()]);
    namespace.kubectl(&["rollout", "status", "deployment", "influxdb", "--timeout=90s"]);
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    influx
}

/// All are in sync, and list one another, asked as the programs in their pods ask.
pub(crate) fn await_sync_by_exec(cluster: &Cluster<'_>, n: usize) {
    cluster.await_condition("Ready", "True", "InSync");
    until(&format!("each of {n} members lists all"), || {
        (0..n).try_for_each(|ordinal| {
            let said = cluster.exec(ordinal, &["kapacitorctl", "member", "list"])?;
            let alive = said.lines().filter(|line| line.trim_end().ends_with("alive")).count();
            if alive == n { Ok(()) } else { Err(format!("member {ordinal} says {said}")) }
        })
    });
}

pub(crate) fn await_destinations(cluster: &Cluster<'_>, influx: Influx, scheme: &str, n: usize) {
    let expected: BTreeSet<String> = (0..n)
        .map(|ordinal| format!("{scheme}://{}:9092/subscription", cluster.host(ordinal)))
        .collect();
    until(&format!("{expected:?} are subscribed"), || {
        let all = influx.subscriptions("");
        let ours = all.into_iter().filter(|((db, _), _)| db == "smoke");
        let seen: BTreeSet<String> = ours.flat_map(|(_, destinations)| destinations).collect();
        if seen == expected { Ok(()) } else { Err(format!("{seen:?}")) }
    });
}

#[test]
fn tls_is_turned_on_and_off_in_a_running_cluster() {
    let namespace = Namespace::new("tls");
    certificate(&namespace);
    let influx = trusting_influxdb(&namespace);
    let cluster = Cluster::apply(&namespace, &subscribing(2, BEST_EFFORT, ""));
    cluster.await_sync(2);
    let ids = cluster.member_ids(2);
    await_destinations(&cluster, influx, "http", 2);

    let before = uids(&cluster);
    cluster.patch(&json!({"tls": {"api": {"secretName": "api"}}}));
    await_roll(&cluster, &before);
    await_sync_by_exec(&cluster, 2);
    await_destinations(&cluster, influx, "https", 2);
    for ordinal in 0..2 {
        until(&format!("points reach member {ordinal}"), || {
            // The member misses points that come before InfluxDB has connected again.
            influx.write("smoke", "m v=1 1000000000");
            let said = cluster.exec(ordinal, &["kapacitor", "stats", "ingress"])?;
            if said.contains("smoke") { Ok(()) } else { Err(said) }
        });
    }

    cluster.scale(3);
    cluster.await_recorded(3);
    await_sync_by_exec(&cluster, 3);
    await_destinations(&cluster, influx, "https", 3);
    cluster.scale(2);
    cluster.await_recorded(2);
    await_sync_by_exec(&cluster, 2);
    await_destinations(&cluster, influx, "https", 2);

    let before = uids(&cluster);
    cluster.patch(&json!({"tls": {"api": null}}));
    await_roll(&cluster, &before);
    cluster.await_sync(2);
    await_destinations(&cluster, influx, "http", 2);
    assert_eq!(cluster.member_ids(2), ids, "they have the same IDs");
}
