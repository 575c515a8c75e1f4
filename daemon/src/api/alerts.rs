//! Ends alerts on request, in all of their topics and on all members.

use alert::CurrentAlert;
use axum::extract::{Extension, Path};
use model::Str;
use notify::Silence;
use serde_json::json;

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, no_content, ok};
use super::routes::{Route, route};
use crate::access::auth::permissions::Caller;
use crate::access::auth::permissions::Needs::Api;
use crate::app::App;

pub(super) fn routes() -> Vec<Route> {
    vec![
        route("DELETE /alerts", Api, end_matching),
        route("DELETE /alerts/topics/{topic}/events/{*id}", Api, end_event),
    ]
}

/// `alert` and `topic` are patterns, as in a silence. An empty `alert` matches only the empty id.
async fn end_matching(app: AppState, caller: Extension<Caller>, params: Params) -> ApiResult {
    let (alert, topic) = (params.get("alert").to_owned(), params.get("topic").to_owned());
    let patterns = Silence { alert, topic, ..Silence::default() };
    let mut fits = patterns.matcher();
    let matches = |it: &CurrentAlert| fits(it) && (!patterns.alert.is_empty() || it.id.is_empty());
    let ended = app.tasks.end_alerts(matches, &caller.author()).await?;
    Ok(ok(&json!({"ended": ended})))
}

async fn end_event(
    app: AppState,
    caller: Extension<Caller>,
    Path((topic, id)): Path<(Str, Str)>,
) -> ApiResult {
    end_one(&app, &caller, topic, id).await?;
    Ok(no_content())
}

/// Succeeds if the alert is already OK.
pub(crate) async fn end_one(app: &App, caller: &Caller, topic: Str, id: Str) -> ApiResult<()> {
    let unknown = ApiError::missing(format!("unknown event {id:?} in topic {topic:?}"));
    let key = (topic.clone(), id.clone());
    app.member.look(move |it| it.topics().level_of(&key.0, &key.1)).await?.ok_or(unknown)?;
    app.tasks.end_alerts(|it| it.topic == topic && it.id == id, &caller.author()).await?;
    Ok(())
}
