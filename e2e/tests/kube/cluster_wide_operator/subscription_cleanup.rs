//! Subscriptions in InfluxDB when a resource is deleted, and when the login fails.

use std::time::Duration;

use e2e::{holds, until};
use serde_json::json;

use super::subscriptions::subscribed;
use crate::cluster::{BEST_EFFORT, Cluster, subscribing};
use crate::kubectl::{get, kubectl};
use crate::namespace::{Namespace, must};
use crate::operator::SYSTEM;

/// A Secret `login` with this user and password.
fn login(namespace: &Namespace, user: &str, password: &str) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"},
        "stringData": {"influxdb-user": user, "influxdb-password": password}});
    must(namespace.apply(&secret.to_string()));
}

/// The spec of one member that signs in with the Secret `login`.
fn signed_in() -> String {
    let open = subscribing(1, BEST_EFFORT, "");
    let signed = open.replace("name: main,", "name: main, credentialsSecretRef: {name: login},");
    assert_ne!(open, signed);
    signed
}

fn await_gone(cluster: &Cluster<'_>) {
    until("the resource is gone", || {
        if cluster.resource().is_null() { Ok(()) } else { Err(cluster.condition("Ready").1) }
    });
}

#[test]
fn a_deletion_while_influxdb_is_away_follows_the_cleanup_policy() {
    let namespace = Namespace::new("orphans");
    let (cluster, _) = subscribed(&namespace, 1);
    let id = cluster.member_ids(1)[&0].clone();
    namespace.stop_influxdb();
    cluster.delete();
    let events = namespace.events();
    let orphaned = events.iter().find(|(_, reason, _)| reason == "SubscriptionsOrphaned");
    let (.., note) = orphaned.unwrap_or_else(|| panic!("a warning is left: {events:?}"));
    assert!(note.contains(&format!("DROP SUBSCRIPTION \"kapacitor-{id}\"")), "{note}");

    // Required keeps it, until an annotation says otherwise. The volume is still there.
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    must(cluster.apply_spec(&subscribing(1, "{policy: Required}", "")));
    cluster.await_sync(1);
    cluster.await_subscriptions(&influx, 1);
    namespace.stop_influxdb();
    namespace.kubectl(&["delete", "kc", "demo", "--wait=false"]);
    cluster.await_pods(0);
    cluster.await_condition("Ready", "False", "Deleting");
    cluster.await_condition("SubscriptionsClean", "False", "");
    holds(Duration::from_secs(12), "Required holds the resource", || {
        if cluster.resource().is_null() { Err("it is gone") } else { Ok(()) }
    });
    cluster.annotate("kapacitor.dev/skip-subscription-cleanup=true");
    await_gone(&cluster);
}

/// The finalizer must not hold a namespace for ever when its Secret and its InfluxDB go first.
#[test]
fn a_namespace_can_be_deleted_after_the_secret_of_its_login() {
    let namespace = Namespace::new("delete-all");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    login(&namespace, "somebody", "secret");
    let cluster = Cluster::apply(&namespace, &signed_in());
    cluster.await_sync(1);
    cluster.await_subscriptions(&influx, 1);
    namespace.kubectl(&["delete", "secret", "login"]);
    must(kubectl(&["delete", "namespace", &namespace.name, "--wait=false"]));
    until("the namespace is gone", || {
        let left = get(&["namespace", &namespace.name]);
        if left.is_null() { Ok(()) } else { Err(left["status"].to_string()) }
    });
}

#[test]
fn a_refused_login_shows_as_a_problem_until_it_is_right() {
    let namespace = Namespace::new("wrong-login");
    namespace.influxdb();
    namespace.kubectl(&["set", "env", "deployment/influxdb", "INFLUXDB_HTTP_AUTH_ENABLED=true"]);
    namespace.kubectl(&["rollout", "status", "deployment/influxdb", "--timeout=120s"]);
    let influx = namespace.influxdb();
    // Creating the first administrator needs no login.
    influx.query("CREATE USER root WITH PASSWORD 'right-word' WITH ALL PRIVILEGES");
    influx.query_as("&u=root&p=right-word", "CREATE DATABASE smoke");
    login(&namespace, "root", "wrong-word");
    let cluster = Cluster::apply(&namespace, &signed_in());
    cluster.await_message("ProblemFree", "False", "(influxdb)");
    cluster.await_condition("Ready", "False", "WaitingForInfluxDB");
    let seen = (cluster.resource().to_string(), format!("{:?}", namespace.events()));
    let said = must(kubectl(&[
        "-n",
        SYSTEM,
        "logs",
        "-l",
        "app.kubernetes.io/name=kapacitor-operator",
        "--tail=-1",
    ]));
    for (text, place) in [(&seen.0, "resource"), (&seen.1, "events"), (&said, "log")] {
        assert!(!text.contains("wrong-word"), "a password in the {place}: {text}");
    }
    login(&namespace, "root", "right-word");
    cluster.await_condition("ProblemFree", "True", "");
    cluster.await_sync(1);
    until("the member is subscribed", || {
        let all = influx.subscriptions("&u=root&p=right-word");
        if all.keys().any(|(db, _)| db == "smoke") { Ok(()) } else { Err(format!("{all:?}")) }
    });
}

#[test]
fn a_missing_login_is_named_and_does_not_delay_the_deletion() {
    let namespace = Namespace::new("no-login");
    let cluster = Cluster::apply(&namespace, &signed_in().replace("deadline: 10s", "deadline: 1h"));
    cluster.await_message("Stalled", "True", "Secret login does not exist");
    cluster.delete();
}
