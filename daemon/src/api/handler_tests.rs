//! `POST /alerts/topics/TOPIC/handler-tests/ID`: sends a test alert with the options of a topic handler.

use std::sync::Arc;

use alert::{AlertGroup, Body, Details, Event, GroupedAlert, HandlerName};
use axum::extract::{Extension, Path};
use model::Str;
use notify::Outcome;
use serde_json::json;

use super::AppState;
use super::response::{ApiError, ApiResult, ok};
use crate::access::auth::permissions::Caller;
use crate::app::App;
use crate::system::clock;

/// The status is 200 even if the test fails, as for service tests.
pub(super) async fn post(
    app: AppState,
    caller: Extension<Caller>,
    Path((topic, handler)): Path<(Str, Str)>,
) -> ApiResult {
    let failure = send(&app, &caller, HandlerName { topic, handler }).await?;
    Ok(ok(&json!({"success": failure.is_none(), "message": failure.unwrap_or_default()})))
}

/// Makes one attempt from this member, whatever the handler's `match` and timers say. Returns the reason if it fails.
pub(crate) async fn send(
    app: &App,
    caller: &Caller,
    name: HandlerName,
) -> ApiResult<Option<String>> {
    let unknown = ApiError::missing(format!("unknown handler: {:?}", name.handler));
    let key = name.clone();
    let handler =
        app.member.look(move |member| member.handler(&key).cloned()).await?.ok_or(unknown)?;
    if app.tasks.runner.context.disabled_handlers.contains(&*handler.spec().kind) {
        return Ok(Some(format!(
            "handler kind {:?} is disabled on this member",
            handler.spec().kind
        )));
    }
    let mut body = Body::of_rows("kapacitor-test", "test", clock::now(), Vec::new());
    body.message =
        format!("This is a test of the handler {name}, sent by {}.", caller.author()).into();
    body.details = Details::of_plain(&body.message);
    let mut event = Event::new(name.topic, Arc::new(body));
    if handler.policy().is_some() {
        let alert = GroupedAlert {
            event: Arc::new(event.clone()),
            was_missed: false,
            acknowledged_by: None,
        };
        event.group = Some(Arc::new(AlertGroup { alerts: vec![alert], ..AlertGroup::default() }));
    }
    let action = handler.action();
    let privileged = handler.spec().privileged;
    Ok(
        match app.services.attempt(action.kind, &action.options, &Arc::new(event), privileged).await
        {
            Outcome::Delivered => None,
            Outcome::Failed { text, .. } | Outcome::Busy { text, .. } => {
                Some(handler.spec().redact(&text))
            }
        },
    )
}
