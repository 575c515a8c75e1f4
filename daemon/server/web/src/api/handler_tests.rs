//! `POST /alerts/topics/TOPIC/handler-tests/ID`: sends a test alert with the options of a topic
//! handler.

use std::sync::Arc;

use alert::{AlertGroup, Body, Details, Event, GroupedAlert, HandlerName, Level};
use app::App;
use axum::extract::{Extension, Path};
use dataplane::output::deliver::secrets::redact;
use model::Str;
use notify::Handler;
use platform::access::auth::permissions::Caller;
use platform::system::{audit, clock};
use serde_json::json;

use super::AppState;
use super::response::{ApiError, ApiResult, ok};

/// The status is 200 even if the test fails, as for service tests.
pub(super) async fn post(
    app: AppState,
    caller: Extension<Caller>,
    Path((topic, handler)): Path<(Str, Str)>,
) -> ApiResult {
    let failure = send(&app, &caller, HandlerName { topic, handler }).await?;
    Ok(ok(&json!({"success": failure.is_none(), "message": failure.unwrap_or_default()})))
}

/// Sends an alert and its recovery from this member, whatever the handler's `match` and timers say.
/// Each gets one attempt. Returns the reason if one fails.
pub(crate) async fn send(
    app: &App,
    caller: &Caller,
    name: HandlerName,
) -> ApiResult<Option<String>> {
    let unknown = ApiError::missing(format!("unknown handler: {:?}", name.handler));
    let key = name.clone();
    let handler =
        app.member.look(move |member| member.handler(&key).cloned()).await?.ok_or(unknown)?;
    if app.config.disabled_handlers.contains(&*handler.spec().kind) {
        return Ok(Some(format!(
            "handler kind {:?} is disabled on this member",
            handler.spec().kind
        )));
    }
    let text = format!("This is a test alert for handler {name}, sent by {}.", caller.author());
    audit::record("test", rpc::RegisterKey::handler(&name.topic, &name.handler));
    if let Some(why) = attempt(app, &handler, Level::Critical, text).await {
        return Ok(Some(why));
    }
    let text = format!("The test alert for handler {name} has ended.");
    let failure = attempt(app, &handler, Level::Ok, text).await;
    Ok(failure.map(|why| format!("the receiver accepted the alert, but not its recovery: {why}")))
}

async fn attempt(app: &App, handler: &Handler, level: Level, text: String) -> Option<String> {
    let mut body = Body::from_rows("kapacitor-test", "test", clock::now(), Vec::new());
    body.level = level;
    body.details = Details::from_plain_text(&text);
    body.message = text.into();
    let mut event = Event::new(handler.name().topic, Arc::new(body));
    if level == Level::Ok {
        event.previous = Level::Critical;
    }
    if handler.policy().is_some() {
        let alert = GroupedAlert::new(Arc::new(event.clone()));
        event.group = Some(Arc::new(AlertGroup { alerts: vec![alert], ..AlertGroup::default() }));
    }
    let action = handler.action();
    let privileged = handler.spec().privileged;
    let event = Arc::new(event);
    let outcome = app.services.attempt(action.kind, &action.options, &event, privileged).await;
    outcome.error().map(|text| redact(handler.spec(), text))
}
