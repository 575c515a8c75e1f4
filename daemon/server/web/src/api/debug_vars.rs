//! `GET /debug/vars`: statistics in the original's format, read by Telegraf and Chronograf.

use app::status::statistics::sets::collect;
use app::status::statistics::totals;
use platform::system::memory;
use serde_json::{Map, Value as Json, json};

use super::AppState;
use super::response::{ApiResult, ok};

pub(super) async fn vars(app: AppState) -> ApiResult {
    let statistics = collect(&app).await?;
    let keys = (1..).map(|n| uuid::Uuid::from_u64_pair(0, n).to_string());
    let sets: Map<String, Json> = keys.zip(statistics.sets).collect();
    let memory = memory::resident();
    let mut vars = totals(&app);
    vars["cluster_id"] = json!(statistics.cluster);
    vars["cmdline"] = std::env::args().collect();
    vars["host"] = json!(app.config.hostname);
    vars["kapacitor"] = sets.into();
    vars["memstats"] = json!({"Alloc": memory, "HeapAlloc": memory, "Sys": memory, "NumGC": 0});
    vars["platform"] = json!("OSS");
    vars["product"] = json!("kapacitor");
    vars["server_id"] = json!(app.member_id);
    vars["version"] = json!(platform::VERSION);
    vars.as_object_mut().expect("an object").sort_keys();
    Ok(tokio::task::block_in_place(|| ok(&vars)))
}
