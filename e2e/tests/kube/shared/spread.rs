//! With `cluster.taskMembers`, `kubectl scale` adds capacity.

use std::net::SocketAddr;
use std::sync::PoisonError;
use std::time::Duration;

use e2e::{Events, Load, until};
use serde_json::json;

use super::load::TURN;
use crate::cluster::{Cluster, LONG, SOON};
use crate::space::{Space, must};

const TASKS: usize = 120;
const POINTS_PER_SECOND: u64 = 100;

/// The CPU seconds that each of the members uses for ten seconds' worth of points.
fn cpu(cluster: &Cluster<'_>, members: usize, events: &Events) -> Vec<f64> {
    let used = |ordinal| {
        let metrics = must(cluster.metrics(ordinal));
        let seconds =
            metrics.lines().find_map(|it| it.strip_prefix("kapacitor_cpu_seconds_total "));
        seconds.and_then(|it| it.parse::<f64>().ok()).expect("members report their CPU time")
    };
    let before: Vec<_> = (0..members).map(used).collect();
    let goal = events.next() + 10 * POINTS_PER_SECOND;
    until(Duration::from_mins(1), "the points are written", || {
        (events.next() >= goal).then_some(()).ok_or("not yet")
    });
    (0..members).map(|ordinal| used(ordinal) - before[ordinal]).collect()
}

#[test]
fn scaling_out_lowers_the_cpu_of_each_member() {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(space) = Space::new("spread") else { return };
    let spec = "{replicas: 2, storage: {size: 64Mi}, cluster: {taskMembers: 2}}";
    let cluster = Cluster::apply(&space, spec);
    cluster.await_sync(2, SOON);
    let script = "stream|from().groupBy('host')|window().periodCount(20).everyCount(1)\
                  |median('value')|alert().crit(lambda: \"median\" > 100.0).topic('t')";
    for task in 0..TASKS {
        let task = json!({
            "id": format!("t{task}"), "status": "enabled", "script": script,
            "dbrps": [{"db": "telegraf", "rp": "autogen"}],
        });
        cluster.define(0, &task);
    }
    let events = Events::default();
    let load = Load::start(&events, POINTS_PER_SECOND, 1);
    let measure = |members: usize| {
        let address = |n| SocketAddr::new(must(space.pod_ip(&cluster.pod(n))), 9092);
        load.set(&events, &(0..members).map(address).collect::<Vec<_>>());
        until(LONG, "each task is warm on two members", || {
            let tasks = cluster.view(0)?["tasks"].as_array().cloned().unwrap_or_default();
            let runs = tasks.iter().flat_map(|task| task["runs"].as_array().into_iter().flatten());
            let all = runs.clone().count();
            let warm = runs.clone().filter(|it| it["warm"] == true).count();
            let hosts: std::collections::BTreeSet<_> =
                runs.map(|it| it["member"].to_string()).collect();
            let seen = (all, warm, hosts.len());
            if seen == (2 * TASKS, 2 * TASKS, members) { Ok(()) } else { Err(format!("{seen:?}")) }
        });
        // Points have queued up while the tasks were moving.
        cpu(&cluster, members, &events);
        cpu(&cluster, members, &events)
    };
    let before = measure(2);
    cluster.scale(5);
    cluster.await_sync(5, LONG);
    let after = measure(5);
    let least = before.iter().copied().fold(f64::MAX, f64::min);
    let figures = format!("CPU seconds of 2 members: {before:.2?}; of 5 members: {after:.2?}");
    let _ = std::io::Write::write_all(&mut std::io::stderr(), format!("{figures}\n").as_bytes());
    assert!(after.iter().all(|used| *used < 0.8 * least), "{figures}");
}

#[test]
fn a_member_knows_the_zone_and_the_name_of_its_node() {
    let Some(space) = Space::new("zone") else { return };
    let cluster = Cluster::apply(&space, "{replicas: 1, storage: {size: 64Mi}}");
    cluster.await_sync(1, SOON);
    let member = &must(cluster.view(0))["members"][0];
    assert_eq!((&member["zone"], &member["node"]), (&json!("zone-a"), &json!("e2e")));
}
