//! `[stats]`: feeds the statistics of `/debug/vars` to tasks as points.

pub mod sets;

use std::sync::Arc;

use model::{Fields, Hashes, Point, Str, Time, Value};
use platform::system::{clock, memory};
use serde_json::{Value as Json, json};

use crate::App;

/// Sends all statistics to the tasks of their database, once per interval.
pub async fn feed(app: Arc<App>) {
    let stats = app.config.stats.clone();
    if !stats.enabled {
        return;
    }
    let database = Str::from(stats.database);
    let policy = Str::from(stats.retention_policy);
    let mut interval = tokio::time::interval(stats.interval);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        interval.tick().await;
        if app.ingest.is_wanted(&database, &policy) {
            let Ok(statistics) = sets::collect(&app).await else { return };
            let now = clock::now();
            let memory = memory::resident();
            let runtime =
                json!({"Alloc": memory, "HeapAlloc": memory, "HeapInUse": memory, "Sys": memory});
            let untagged = [("kapacitor", totals(&app)), ("runtime", runtime)]
                .map(|(name, values)| json!({"name": name, "tags": {}, "values": values}));
            let sets = untagged.iter().chain(&statistics.sets);
            let points = sets.filter_map(|set| point(set, &database, &policy, now));
            app.ingest.take_own(&database, &policy, points.map(Arc::new).collect()).await;
        }
    }
}

/// The numbers that describe the member as a whole.
pub fn totals(app: &App) -> Json {
    let enabled = app.tasks.enabled().count();
    let (_, tasks) = app.tasks.counts();
    let linked: usize = app.subscriptions.health().values().map(|health| health.linked).sum();
    json!({
        "num_enabled_tasks": enabled, "num_subscriptions": linked, "num_tasks": tasks,
        "uptime": clock::elapsed().as_secs_f64(),
    })
}

/// Converts a set of statistics to a point.
fn point(set: &Json, database: &Str, policy: &Str, time: Time) -> Option<Point> {
    let field = |value: &Json| match value {
        Json::Number(n) => n.as_i64().map(Value::Int).or_else(|| n.as_f64().map(Value::Float)),
        other => other.as_str().map(Value::from),
    };
    let tags = set["tags"].as_object()?.iter();
    let tags = tags.filter_map(|(key, tag)| Some((key.as_str().into(), tag.as_str()?.into())));
    let fields = set["values"].as_object()?.iter();
    let fields: Fields =
        fields.filter_map(|(key, v)| Some((key.as_str().into(), field(v)?))).collect();
    let name = set["name"].as_str()?.into();
    let tags = tags.collect();
    Some(Point {
        database: database.clone(),
        retention_policy: policy.clone(),
        name,
        tags,
        fields,
        time,
        hashes: Hashes::default(),
    })
}
