//! `POST /alerts/topics/TOPIC/handler-tests/ID`: sends a test alert with the options of a topic
//! handler.

use std::sync::Arc;

use alert::HandlerName;
use app::App;
use app::handler_tests::{self, TestResult};
use axum::extract::{Extension, Path};
use model::Str;
use platform::access::auth::permissions::Caller;
use serde_json::json;
use uuid::Uuid;

use super::AppState;
use super::response::{ApiError, ApiResult, ok};

/// The status is 200 even if the test fails, as for service tests.
pub(super) async fn post(
    app: AppState,
    caller: Extension<Caller>,
    Path((topic, handler)): Path<(Str, Str)>,
) -> ApiResult {
    let name = HandlerName { topic, handler };
    let result = send(&app, &caller, name, Uuid::new_v4().to_string()).await?;
    let message = if let TestResult::Failed(why) = &result { why } else { "" };
    Ok(ok(&json!({"success": result == TestResult::Passed, "message": message})))
}

/// See [`handler_tests::run`].
pub(crate) async fn send(
    app: &Arc<App>,
    caller: &Caller,
    name: HandlerName,
    request: String,
) -> ApiResult<TestResult> {
    let unknown = ApiError::missing(format!("unknown handler: {:?}", name.handler));
    let handler = app.member.look(move |member| member.handler(&name).cloned()).await?;
    Ok(handler_tests::run(app, handler.ok_or(unknown)?, caller.author(), request).await)
}
