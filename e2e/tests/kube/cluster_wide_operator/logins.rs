//! The members' HTTP API asks for a login, turned on and off while the cluster runs.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use e2e::{Influx, http, until};
use serde_json::json;

use super::maintenance::{await_roll, uids};
use super::tls::await_sync_by_exec;
use crate::cluster::{BEST_EFFORT, Cluster, subscribing, text};
use crate::namespace::{Namespace, must};

/// `Authorization` of ann with the password sesame, of ann with another one, and of bob.
const ANN: &str = "Basic YW5uOnNlc2FtZQ==";
const NOT_ANN: &str = "Basic YW5uOndyb25n";
const BOB: &str = "Basic Ym9iOnNlc2FtZQ==";

/// The Secret `people` with these users, each with the password sesame.
pub(super) fn users(namespace: &Namespace, names: &[&str]) {
    let user = |name: &&str| format!("- {{name: {name}, password: sesame, permissions: [api]}}\n");
    let list: String = names.iter().map(user).collect();
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "people"},
        "stringData": {"users.yaml": list}});
    must(namespace.apply(&secret.to_string()));
}

/// HTTP status that a member answers to a login.
fn answer(cluster: &Cluster<'_>, ordinal: usize, path: &str, login: &str) -> Result<u16, String> {
    let to = SocketAddr::new(cluster.namespace.pod_ip(&cluster.pod(ordinal))?, 9092);
    let headers = [("Authorization", login)];
    let headers = if login.is_empty() { &[][..] } else { &headers };
    let path = format!("/kapacitor/v1{path}");
    Ok(http::request(to, "GET", &path, headers, b"").map_err(|e| format!("{to}: {e}"))?.status)
}

/// Exactly the first `n` members are subscribed, each with a token.
fn await_subscribers(cluster: &Cluster<'_>, influx: Influx, n: usize) {
    let expected: BTreeSet<(bool, String)> = (0..n)
        .map(|ordinal| (true, format!("{}:9092/subscription", cluster.host(ordinal))))
        .collect();
    until(&format!("{n} members are subscribed with a token"), || {
        let all = influx.subscriptions_with_tokens("");
        let ours = all.into_iter().filter(|((db, _), _)| db == "smoke").flat_map(|(_, to)| to);
        let seen = ours.map(|destination| {
            let address = destination.trim_start_matches("http://");
            match address.strip_prefix("~subscriber:").and_then(|rest| rest.split_once('@')) {
                Some((_, host)) => (true, host.to_owned()),
                None => (false, address.to_owned()),
            }
        });
        let seen: Vec<(bool, String)> = seen.collect();
        let each_once =
            seen.len() == n && seen.iter().cloned().collect::<BTreeSet<_>>() == expected;
        if each_once { Ok(()) } else { Err(format!("{seen:?}")) }
    });
}

#[test]
fn logins_are_turned_on_and_off_in_a_running_cluster() {
    let namespace = Namespace::new("logins");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    let cluster = Cluster::apply(&namespace, &subscribing(2, BEST_EFFORT, ""));
    cluster.await_sync(2);
    await_subscribers(&cluster, influx, 2);
    let ids = cluster.member_ids(2);
    let before = uids(&cluster);

    let locked = json!({"http": {"authEnabled": true, "usersSecretRef": {"name": "people"}}});
    cluster.patch(&locked);
    cluster.await_condition("Stalled", "True", "MissingDependency");
    assert_eq!(uids(&cluster), before, "nothing changes before the users are there");
    users(&namespace, &["ann"]);
    await_roll(&cluster, &before);
    await_sync_by_exec(&cluster, 2);
    for (path, login, expect) in [
        ("/tasks", "", 401),
        ("/tasks", NOT_ANN, 401),
        ("/tasks", BOB, 401),
        ("/tasks", ANN, 200),
        ("/ready", "", 200),
        ("/live", "", 204),
    ] {
        assert_eq!(answer(&cluster, 0, path, login), Ok(expect), "{path} {login}");
    }
    await_subscribers(&cluster, influx, 2);
    for ordinal in 0..2 {
        until(&format!("points reach member {ordinal}"), || {
            // The member misses points that come before InfluxDB has connected again.
            influx.write("smoke", "m v=1 1000000000");
            let said = cluster.exec(ordinal, &["kapacitor", "stats", "ingress"])?;
            if said.contains("smoke") { Ok(()) } else { Err(said) }
        });
    }

    // The operator gets another key, and members come to know it.
    let key = || text(&namespace.get("secret", "demo-admin-key")["metadata"]["uid"]);
    let old = key();
    let before = uids(&cluster);
    namespace.kubectl(&["delete", "secret", "demo-admin-key"]);
    until("there is another key", || match key() {
        new if new == old || new == "?" => Err(new),
        _ => Ok(()),
    });
    cluster.scale(3);
    cluster.await_recorded(3);
    await_sync_by_exec(&cluster, 3);
    await_subscribers(&cluster, influx, 3);
    cluster.scale(2);
    cluster.await_recorded(2);
    await_sync_by_exec(&cluster, 2);
    await_subscribers(&cluster, influx, 2);

    users(&namespace, &["ann", "bob"]);
    until("both members know bob", || {
        (0..2).try_for_each(|ordinal| match answer(&cluster, ordinal, "/tasks", BOB)? {
            200 => Ok(()),
            status => Err(format!("member {ordinal} says {status}")),
        })
    });
    assert_eq!(uids(&cluster), before, "no pod was replaced");

    cluster.patch(&json!({"http": null}));
    await_roll(&cluster, &before);
    cluster.await_sync(2);
    await_subscribers(&cluster, influx, 2);
    assert_eq!(cluster.member_ids(2), ids, "they have the same IDs");
}
