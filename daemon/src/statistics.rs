//! `[stats]`: the statistics of `/debug/vars` as points for the tasks that want them.

pub(crate) mod sets;

use std::sync::Arc;

use model::{Fields, Point, Str, Tags, Time, Value};
use serde_json::Value as Json;

use crate::app::App;
use crate::clock;

/// Gives all statistics to the tasks of their database, once in each interval.
pub(crate) async fn feed(app: Arc<App>) {
    let stats = app.config.stats.clone();
    if !stats.enabled {
        return;
    }
    let (database, policy) = (Str::from(stats.database), Str::from(stats.retention_policy));
    let mut interval = tokio::time::interval(stats.interval);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        interval.tick().await;
        if !app.ingest.is_wanted(&database, &policy) {
            continue;
        }
        let Ok(sets) = sets::sets(&app).await else { return };
        let now = clock::now();
        let points = sets.all.values().filter_map(|set| point(set, &database, &policy, now));
        app.ingest.take_own(&database, &policy, points.map(Arc::new).collect()).await;
    }
}

/// A set of statistics as a point; none without a value.
fn point(set: &Json, database: &Str, policy: &Str, time: Time) -> Option<Point> {
    let tags = set["tags"].as_object()?.iter();
    let tags = tags.filter_map(|(key, value)| Some((key.as_str().into(), value.as_str()?.into())));
    let fields = set["values"].as_object()?.iter();
    let fields = fields.filter_map(|(key, value)| Some((key.as_str().into(), field(value)?)));
    let (tags, fields): (Tags, Fields) = (tags.collect(), fields.collect());
    (!fields.is_empty()).then(|| Point {
        database: database.clone(),
        retention_policy: policy.clone(),
        name: set["name"].as_str().unwrap_or_default().into(),
        tags,
        fields,
        time,
    })
}

fn field(value: &Json) -> Option<Value> {
    match value {
        Json::Number(number) => {
            number.as_i64().map(Value::Int).or_else(|| number.as_f64().map(Value::Float))
        }
        Json::String(text) => Some(Value::Str(text.as_str().into())),
        Json::Bool(on) => Some(Value::Bool(*on)),
        _ => None,
    }
}
