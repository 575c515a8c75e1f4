//! Alerts while membership changes: none is lost, none comes twice.

use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use e2e::{Events, Load, Receiver, repeated, until};
use serde_json::json;

use crate::cluster::{BEST_EFFORT, Cluster, node, subscribing};
use crate::namespace::{Namespace, must};

/// Alerts a second, each raised by every member that runs the task.
fn rate() -> u64 {
    // Debug builds and busy machines need a lower one.
    std::env::var("KUBE_ALERT_RATE").map_or(200, |rate| rate.parse().expect("a number"))
}

/// A delay that no pause of a busy machine reaches: a member that acts too early sends a second
/// copy.
#[test]
fn scaling_under_load_sends_each_alert_once() {
    three_to_five_to_two("load", 10);
}

/// A member that stands still for the delay is overtaken, so `e2e/kube/run.sh` runs this test
/// alone.
#[test]
fn scaling_with_a_short_delay_per_member_sends_each_alert_once() {
    three_to_five_to_two("short-delay", 2);
}

/// One load at a time: two would measure the machine.
pub(super) static TURN: Mutex<()> = Mutex::new(());

fn three_to_five_to_two(test: &str, delay_seconds: u64) {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let namespace = Namespace::new(test);
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    let receiver = Receiver::start_on(node());
    let alert = format!("alert: {{delayPerMember: {delay_seconds}s}}");
    let cluster = Cluster::apply(&namespace, &subscribing(3, BEST_EFFORT, &alert));
    cluster.await_sync(3);
    let task = json!({
        "id": "t0", "type": "stream", "status": "enabled", "script": Load::script(0),
        "dbrps": [{"db": "telegraf", "rp": "autogen"}],
    });
    let handler = json!({"id": "tell", "kind": "post", "options": {"url": receiver.url("/")}});
    let send = |ordinal: usize, path: &str, body: &serde_json::Value| {
        must(
            cluster
                .http(ordinal, "POST", path, &body.to_string())
                .and_then(e2e::http::Answer::success),
        );
    };
    cluster.define(0, &task);
    cluster.await_task("t0", 3);
    send(0, "/alerts/topics/t0/handlers", &handler);
    until("the handler is on every member", || {
        (0..3).try_for_each(|ordinal| {
            cluster.http(ordinal, "GET", "/alerts/topics/t0/handlers/tell", "")?.success().map(drop)
        })
    });
    let address =
        |ordinal: usize| SocketAddr::new(must(namespace.pod_ip(&cluster.pod(ordinal))), 9092);
    let events = Events::with_write_token(&must(cluster.write_token()));
    let load = Load::start(&events, rate(), 1);
    let write_to = |n: usize| load.set(&events, &(0..n).map(address).collect::<Vec<_>>());
    write_to(3);
    cluster.scale(5);
    cluster.await_sync(5);
    cluster.await_task("t0", 5);
    write_to(5);
    cluster.scale(2);
    cluster.await_sync(2);
    cluster.await_recorded(2);
    cluster.await_subscriptions(&influx, 2);
    load.stop();
    assert!(events.taken() > 0, "something was written");
    events.all_received(&receiver);
    receiver.settle(Duration::from_secs(delay_seconds + 2));
    // No member crashed and no link was cut: each event was sent once.
    let twice = repeated(&receiver);
    // A delivery that is tried again may have arrived before; without one, two members have acted.
    let retries = |ordinal| {
        let all = cluster.metrics(ordinal).unwrap_or_default();
        let ours = all.lines().filter(|l| l.starts_with("kapacitor_alert_delivery_retries_total"));
        ours.collect::<Vec<_>>().join(", ")
    };
    assert!(
        twice.is_empty(),
        "of {} alerts these came more than once: {twice:?}; members 0 and 1: {:?}",
        events.taken(),
        [retries(0), retries(1)]
    );
}
