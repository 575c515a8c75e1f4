//! With `cluster.taskMembers`, `kubectl scale` adds capacity.

use std::net::SocketAddr;
use std::sync::PoisonError;

use e2e::{Events, Load, until};
use serde_json::json;

use super::scale_under_load::TURN;
use crate::cluster::Cluster;
use crate::kubectl::get;
use crate::namespace::{Namespace, must};

const TASKS: usize = 120;
const POINTS_PER_SECOND: u64 = 100;

/// For each member, the number of tasks that handle a point, on average over ten seconds.
fn tasks_per_point(cluster: &Cluster<'_>, members: usize, events: &Events) -> Vec<f64> {
    let counts = |ordinal| {
        let metrics = must(cluster.metrics(ordinal));
        let sum = |prefix| -> f64 {
            let series = metrics.lines().filter(|line| line.starts_with(prefix));
            series.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
        };
        let handled = sum(r#"kapacitor_node_collected_total{node="window2""#);
        let received = sum(r#"kapacitor_points_received_total{database="telegraf""#);
        (handled, received)
    };
    let before: Vec<_> = (0..members).map(counts).collect();
    let goal = events.next() + 10 * POINTS_PER_SECOND;
    until("the points are written", || (events.next() >= goal).then_some(()).ok_or("not yet"));
    let after = (0..members).map(counts);
    after.zip(before).map(|(after, before)| (after.0 - before.0) / (after.1 - before.1)).collect()
}

#[test]
fn scaling_out_lowers_the_load_of_each_member() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let namespace = Namespace::new("spread");
    let spec = "{replicas: 2, storage: {size: 64Mi}, cluster: {taskMembers: 2}}";
    let cluster = Cluster::apply(&namespace, spec);
    cluster.await_sync(2);
    let script = "stream|from().groupBy('host')|window().periodCount(20).everyCount(1)\
                  |median('value')|alert().crit(lambda: \"median\" > 100.0).topic('t')";
    for task in 0..TASKS {
        let task = json!({
            "id": format!("t{task}"), "status": "enabled", "script": script,
            "dbrps": [{"db": "telegraf", "rp": "autogen"}],
        });
        cluster.define(0, &task);
    }
    let events = Events::with_write_token(&must(cluster.write_token()));
    let load = Load::start(&events, POINTS_PER_SECOND, 1);
    let measure = |members: usize| {
        let address = |n| SocketAddr::new(must(namespace.pod_ip(&cluster.pod(n))), 9092);
        load.set(&events, &(0..members).map(address).collect::<Vec<_>>());
        until("each task is warm on two members", || {
            let tasks = cluster.view(0)?["tasks"].as_array().cloned().unwrap_or_default();
            let runs = tasks.iter().flat_map(|task| task["runs"].as_array().into_iter().flatten());
            let all = runs.clone().count();
            let warm = runs.clone().filter(|run| run["warm"] == true).count();
            let hosts: std::collections::BTreeSet<_> =
                runs.map(|run| run["member"].to_string()).collect();
            let seen = (all, warm, hosts.len());
            if seen == (2 * TASKS, 2 * TASKS, members) { Ok(()) } else { Err(format!("{seen:?}")) }
        });
        // Points have queued up while the tasks were moving.
        tasks_per_point(&cluster, members, &events);
        tasks_per_point(&cluster, members, &events)
    };
    let before = measure(2);
    cluster.scale(5);
    cluster.await_sync(5);
    let after = measure(5);
    let least = before.iter().copied().fold(f64::MAX, f64::min);
    // An even share is two fifths.
    let is_share = |tasks: &f64| (0.2..0.6).contains(&(tasks / least));
    assert!(after.iter().all(is_share), "tasks per point: {before:.0?}, then {after:.0?}");
}

#[test]
fn a_member_knows_the_zone_and_the_name_of_its_node() {
    let namespace = Namespace::new("zone");
    let cluster = Cluster::apply(&namespace, "{replicas: 1, storage: {size: 64Mi}}");
    cluster.await_sync(1);
    let member = &must(cluster.view(0))["members"][0];
    // Before 1.33, Kubernetes has no feature gate that gives pods their zone.
    let node = get(&["node", "e2e"]);
    let version = node["status"]["nodeInfo"]["kubeletVersion"].as_str().expect("a version");
    let minor: u32 = version.split('.').nth(1).and_then(|text| text.parse().ok()).expect("v1.N");
    let zone = if minor < 33 { "" } else { "zone-a" };
    assert_eq!((&member["zone"], &member["node"]), (&json!(zone), &json!("e2e")));
}
