//! `/alerts`: lists the current alerts, and ends them in all of their topics and on all members.

use alert::{CurrentAlert, head};
use app::App;
use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use axum::extract::{Extension, Path};
use client::alerts::{Alert, AlertList, AlertState};
use model::Str;
use platform::access::auth::permissions::Caller;
use platform::access::auth::permissions::Needs::{Api, Read};
use rules::end_alerts;

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, no_content, ok};
use super::routes::{Route, route};

/// Maximum size of a listed message, in bytes.
const MAX_MESSAGE: usize = 2 << 10;

pub(super) fn routes() -> Vec<Route> {
    vec![
        route("GET /alerts", Read, list),
        route("DELETE /alerts", Api, end_matching),
        route("DELETE /alerts/topics/{topic}/events/{*id}", Api, end_event).only(&[]),
    ]
}

async fn list(app: AppState, params: Params) -> ApiResult {
    let selector = params.selector(&["state"])?;
    let wanted = parse_state(&params)?;
    let is_wanted = |state| wanted.map_or(state != AlertState::Recovered, |wanted| wanted == state);
    let selection = Selection::resolve(&app, &selector).await?;
    let mut snapshot = AlertSnapshot::take(&app).await?;
    snapshot.ask_tasks(&app, &selector).await;
    tokio::task::block_in_place(|| {
        let listed = snapshot.listed(&selection);
        let wanted = listed.iter().filter(|alert| is_wanted(alert.state()));
        let alerts = wanted.map(|alert| describe(alert, &snapshot)).collect();
        Ok(ok(&AlertList { alerts, incomplete: snapshot.is_incomplete }))
    })
}

/// Reads the parameter `state`.
pub(crate) fn parse_state(params: &Params) -> ApiResult<Option<AlertState>> {
    match params.get("state") {
        "" => Ok(None),
        name => name.parse().map(Some).map_err(ApiError::bad),
    }
}

fn describe(listed: &ListedAlert<'_>, snapshot: &AlertSnapshot) -> Alert {
    let CurrentAlert { topic, id, level, message, since, origin, .. } = listed.alert;
    let tags = origin.alert_tags().iter().map(|(name, value)| (name.clone(), value.clone()));
    Alert {
        id: id.clone(),
        state: listed.state(),
        level: *level,
        recovering: listed.alert.is_recovering,
        since: since.to_string(),
        topic: topic.clone(),
        task: origin.task.clone(),
        tags: tags.collect(),
        message: head(message, MAX_MESSAGE),
        due: listed.due().map(|due| due.to_string()),
        silenced_until: listed.silenced_until.map(|end| end.to_string()),
        acknowledged_by: listed.acknowledged_by.cloned(),
        inhibited_by: listed.inhibited_by.cloned(),
        no_data_since: snapshot.no_data_since(listed.alert).map(|since| since.to_string()),
    }
}

async fn end_matching(app: AppState, caller: Extension<Caller>, params: Params) -> ApiResult {
    let selector = params.selector(&[])?;
    selector.validate().map_err(ApiError::bad)?;
    let selection = Selection::resolve(&app, &selector).await?;
    let author = caller.author();
    Ok(ok(&end_alerts::end(&app.tasks, selection.matcher(), Some(&selector), &author).await?))
}

async fn end_event(
    app: AppState,
    caller: Extension<Caller>,
    Path((topic, id)): Path<(Str, Str)>,
) -> ApiResult {
    end_one(&app, &caller, topic, id, None).await?;
    Ok(no_content())
}

/// Succeeds if the alert is already OK. Without a `rule`, it ends the alerts of all rules that have
/// the ID.
pub(crate) async fn end_one(
    app: &App,
    caller: &Caller,
    topic: Str,
    id: Str,
    rule: Option<&str>,
) -> ApiResult<()> {
    let unknown = ApiError::missing(format!("unknown event {id:?} in topic {topic:?}"));
    let known = {
        let topic = topic.clone();
        let id = id.clone();
        app.member.look(move |member| member.topics().alerts_with_id(&topic, &id)).await?
    };
    if known.is_empty() {
        return Err(unknown);
    }
    let matches = |alert: &CurrentAlert| {
        alert.topic == topic && alert.id == id && rule.is_none_or(|rule| *alert.rule == *rule)
    };
    end_alerts::end(&app.tasks, matches, None, &caller.author()).await?;
    Ok(())
}
