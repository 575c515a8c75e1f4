//! `GET /debug/vars`: statistics in the original's form, read by Telegraf and Chronograf.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use serde_json::json;

use super::answer::{Reply, ok};
use crate::app::App;
use crate::clock;
use crate::statistics::sets::sets;
use crate::tasks::definition::Status;

/// Everything, members sorted by name.
pub(crate) async fn vars(State(app): State<Arc<App>>) -> Reply {
    let sets = sets(&app).await?;
    let tasks = app.tasks.tasks();
    let enabled = tasks.iter().filter(|(task, _)| task.status == Status::Enabled).count();
    let linked: usize = app.subscriptions.health().values().map(|h| h.linked).sum();
    let memory = memory();
    let vars = BTreeMap::from([
        ("cluster_id", sets.cluster),
        ("cmdline", json!(std::env::args().collect::<Vec<_>>())),
        ("host", sets.host),
        ("kapacitor", sets.all.into()),
        ("memstats", json!({"Alloc": memory, "HeapAlloc": memory, "Sys": memory, "NumGC": 0})),
        ("num_enabled_tasks", json!(enabled)),
        ("num_subscriptions", json!(linked)),
        ("num_tasks", json!(tasks.len())),
        ("platform", json!("OSS")),
        ("product", json!("kapacitor")),
        ("server_id", sets.server),
        ("uptime", json!(clock::elapsed().as_secs_f64())),
        ("version", json!(crate::VERSION)),
    ]);
    Ok(tokio::task::block_in_place(|| ok(&vars)))
}

/// Resident bytes of this process; 0 where the system does not tell.
pub(crate) fn memory() -> u64 {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages: u64 = statm.split(' ').nth(1).and_then(|n| n.parse().ok()).unwrap_or(0);
    pages * rustix::param::page_size() as u64
}
