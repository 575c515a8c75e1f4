//! Statistics in the original's form: named sets of tags and values.

use std::sync::atomic::{AtomicU64, Ordering};

use engine::TaskStats;
use serde_json::{Map, Value as Json, json};

use crate::app::App;
use crate::clock;
use crate::member_handle::Gone;
use crate::tasks::definition::Definition;

/// All statistics as they are now.
pub(crate) async fn sets(app: &App) -> Result<Sets, Gone> {
    let member = app.member.look(|m| (m.cluster(), m.counters(), topics(m))).await?;
    let (cluster_id, counters, topics) = member;
    let mut sets = Sets {
        all: Map::new(),
        host: json!(app.config.hostname),
        cluster: json!(cluster_id.to_string()),
        server: json!(app.member_id.to_string()),
    };
    for ((database, policy, measurement), received) in app.ingest.received() {
        let tags = json!({
            "task_master": "main", "database": &*database, "retention_policy": &*policy,
            "measurement": &*measurement,
        });
        sets.add("ingress", tags, json!({"points_received": received}));
    }
    for (address, counts) in app.packets.counts() {
        let of = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let values = json!({
            "points_rx": of(&counts.points), "bytes_rx": of(&counts.bytes),
            "points_parse_fail": of(&counts.refused), "read_fail": of(&counts.failures),
            "points_tx": of(&counts.points), "tx_fail": of(&counts.dropped),
        });
        sets.add("udp", json!({"bind": address.to_string()}), values);
    }
    let tasks = app.tasks.tasks();
    let ids: Vec<&str> = tasks.iter().map(|(task, _)| task.id.as_str()).collect();
    let stats = app.tasks.runner.look_at(&ids, |running| running.task.stats(clock::now())).await;
    tokio::task::block_in_place(|| {
        for (task, _) in &tasks {
            if let Some(stats) = stats.get(task.id.as_str()) {
                add_task(&mut sets, task, stats);
            }
        }
    });
    for (topic, collected) in topics {
        sets.add("topics", json!({"id": topic}), json!({"collected": collected}));
    }
    sets.add("load", json!({}), json!({"errors": app.loader.count()}));
    sets.add("alert", json!({}), Json::Object(alert_values(&counters)));
    sets.add(
        "cluster",
        json!({}),
        json!({
            "dropped_member_events": counters.messages_dropped,
            "dropped_user_events": counters.gossip.dropped_broadcast,
            "query_handler_errors": counters.calls_refused,
        }),
    );
    Ok(sets)
}

fn topics(member: &member::Member) -> Vec<(String, u64)> {
    let everything = alert::Glob::any();
    let topics = member.topics().list(&everything, alert::Level::Ok);
    topics.map(|t| (t.id.to_string(), t.collected)).collect()
}

fn alert_values(counters: &member::Counters) -> Map<String, Json> {
    let mut values = Map::new();
    values.insert("notification_dropped".to_owned(), json!(counters.dedup.notification_dropped));
    values.insert("primary-handle-count".to_owned(), json!(counters.dedup.primary_handled));
    values.insert("secondary-handle-count".to_owned(), json!(counters.dedup.secondary_handled));
    values
}

fn add_task(sets: &mut Sets, task: &Definition, stats: &TaskStats) {
    for edge in &stats.edges {
        let tags = json!({
            "task": task.id, "parent": &*edge.parent, "child": &*edge.child, "type": edge.edge,
        });
        let values = json!({"collected": edge.collected, "emitted": edge.emitted});
        sets.add("edges", tags, values);
    }
    for node in &stats.nodes {
        let tags =
            json!({"task": task.id, "node": &*node.name, "type": task.kind, "kind": node.kind});
        let mut values = Map::new();
        // Telegraf expects text here.
        let average = model::Duration(node.avg_exec_time_ns).to_go_string();
        values.insert("avg_exec_time_ns".to_owned(), json!(average));
        values.insert("errors".to_owned(), json!(node.errors));
        values.insert("working_cardinality".to_owned(), json!(node.working_cardinality));
        for (name, value) in &node.extra {
            values.insert((*name).to_owned(), json!(value));
        }
        sets.add("nodes", tags, Json::Object(values));
    }
}

/// Sets of statistics, each under a key of its own: name, tags and values.
pub(crate) struct Sets {
    pub(crate) all: Map<String, Json>,
    pub(crate) host: Json,
    pub(crate) cluster: Json,
    pub(crate) server: Json,
}

impl Sets {
    fn add(&mut self, name: &str, tags: Json, values: Json) {
        let Json::Object(mut tags) = tags else { return };
        tags.insert("cluster_id".to_owned(), self.cluster.clone());
        tags.insert("server_id".to_owned(), self.server.clone());
        tags.insert("host".to_owned(), self.host.clone());
        let key = uuid::Uuid::from_u64_pair(0, self.all.len() as u64 + 1).to_string();
        let set = [("name", name.into()), ("tags", tags.into()), ("values", values)];
        self.all.insert(key, set.into_iter().collect());
    }
}
