//! `GET /debug/vars`: statistics in the original's format, read by Telegraf and Chronograf.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};

use super::AppState;
use super::response::{ApiResult, ok};
use crate::status::statistics::sets::collect;
use crate::system::{clock, memory};
use crate::tasks::definition::TaskStatus;

pub(super) async fn vars(app: AppState) -> ApiResult {
    let statistics = collect(&app).await?;
    let keys = (1..).map(|n| uuid::Uuid::from_u64_pair(0, n).to_string());
    let sets: Map<String, Json> = keys.zip(statistics.sets).collect();
    let tasks = app.tasks.tasks();
    let enabled = tasks.iter().filter(|(task, _)| task.status == TaskStatus::Enabled).count();
    let linked: usize = app.subscriptions.health().values().map(|h| h.linked).sum();
    let memory = memory::resident();
    let vars = BTreeMap::from([
        ("cluster_id", json!(statistics.cluster)),
        ("cmdline", json!(std::env::args().collect::<Vec<_>>())),
        ("host", json!(app.config.hostname)),
        ("kapacitor", sets.into()),
        ("memstats", json!({"Alloc": memory, "HeapAlloc": memory, "Sys": memory, "NumGC": 0})),
        ("num_enabled_tasks", json!(enabled)),
        ("num_subscriptions", json!(linked)),
        ("num_tasks", json!(tasks.len())),
        ("platform", json!("OSS")),
        ("product", json!("kapacitor")),
        ("server_id", json!(app.member_id)),
        ("uptime", json!(clock::elapsed().as_secs_f64())),
        ("version", json!(crate::VERSION)),
    ]);
    Ok(tokio::task::block_in_place(|| ok(&vars)))
}
