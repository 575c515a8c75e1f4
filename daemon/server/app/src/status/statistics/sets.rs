//! Collects statistics in the original's format: named sets of tags and values.

use std::sync::atomic::{AtomicU64, Ordering};

use alert::{Glob, Level};
use dataplane::cluster::member_handle::Gone;
use member::Member;
use model::ClusterId;
use platform::system::clock;
use rules::inspect::stats::with_node_counters;
use serde_json::{Value as Json, json};

use crate::App;

pub struct Statistics {
    pub cluster: ClusterId,
    /// Objects with `name`, `tags` and `values`.
    pub sets: Vec<Json>,
}

/// # Errors
/// [`Gone`] if this member is shutting down.
pub async fn collect(app: &App) -> Result<Statistics, Gone> {
    let look = |member: &Member| {
        (
            member.cluster(),
            member.counters(),
            member.topics().list(&Glob::any(), Level::Ok).collect::<Vec<_>>(),
        )
    };
    let (cluster, counters, topics) = app.member.look(look).await?;

    let mut sets = Vec::new();
    let mut add = |name: &str, mut tags: Json, values: Json| {
        tags["cluster_id"] = json!(cluster);
        tags["server_id"] = json!(app.member_id);
        tags["host"] = json!(app.config.hostname);
        sets.push(Json::from_iter([("name", name.into()), ("tags", tags), ("values", values)]));
    };

    for ((database, policy, measurement), received) in app.ingest.received() {
        let tags = json!({
            "task_master": "main", "database": database, "retention_policy": policy,
            "measurement": measurement,
        });
        add("ingress", tags, json!({"points_received": received}));
    }
    for (address, counts) in app.udp_inputs.counts() {
        let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let values = json!({
            "points_rx": load(&counts.points), "bytes_rx": load(&counts.bytes),
            "points_parse_fail": load(&counts.refused), "read_fail": load(&counts.failures),
            "points_tx": load(&counts.points), "tx_fail": load(&counts.dropped),
        });
        add("udp", json!({"bind": address.to_string()}), values);
    }

    let runner = &app.runner;
    let running =
        runner.look_at(&runner.running(), |running| running.task().stats(clock::now())).await;
    tokio::task::block_in_place(|| {
        for (id, stats) in running {
            let Some((task, _)) = app.tasks.task(&id) else { continue };
            for edge in &stats.edges {
                let tags = json!({
                    "task": id, "parent": edge.parent, "child": edge.child, "type": edge.edge,
                });
                add("edges", tags, json!({"collected": edge.collected, "emitted": edge.emitted}));
            }
            for node in &stats.nodes {
                let tags =
                    json!({"task": id, "node": node.name, "type": task.kind, "kind": node.kind});
                // Telegraf expects a string here.
                let average = model::Duration(node.avg_exec_time_ns).to_go_string();
                add("nodes", tags, with_node_counters(json!({"avg_exec_time_ns": average}), node));
            }
        }
    });

    for topic in topics {
        add("topics", json!({"id": topic.id}), json!({"collected": topic.collected}));
    }
    add("load", json!({}), json!({"errors": app.loader.error_count()}));
    let alert = json!({
        "notification_dropped": counters.dedup.notification_dropped,
        "primary-handle-count": counters.dedup.primary_handled,
        "secondary-handle-count": counters.dedup.secondary_handled,
    });
    add("alert", json!({}), alert);
    let values = json!({
        "dropped_member_events": counters.messages_dropped,
        "dropped_user_events": counters.gossip.dropped_broadcast,
        "query_handler_errors": counters.calls_refused,
    });
    add("cluster", json!({}), values);
    Ok(Statistics { cluster, sets })
}
