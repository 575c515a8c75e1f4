//! `GET /incident`: one incident with its timeline.

use app::App;
use app::status::incidents::story::{IncidentName, Story};
use app::status::incidents::timeline;
use axum::Extension;
use model::Time;
use platform::access::auth::permissions::{Caller, Needs};
use platform::system::clock;

use super::AppState;
use super::history::time_parameter;
use super::request::Params;
use super::response::{ApiError, ApiResult, ok, text};

pub(super) const PARAMETERS: [&str; 6] = ["alert", "task", "topic", "rule", "at", "format"];

pub(super) async fn get(app: AppState, caller: Extension<Caller>, params: Params) -> ApiResult {
    let is_markdown = match params.get("format") {
        "" | "json" => false,
        "markdown" => true,
        other => {
            let text = format!("invalid format {other:?}: expected json or markdown");
            return Err(ApiError::bad(text));
        }
    };
    if params.get("alert").is_empty() {
        return Err(ApiError::bad("specify the ID of an alert in the parameter alert"));
    }
    let story = find(&app, params.get("alert"), &params).await?;
    let tasks = story.tasks.iter().map(|task| &**task);
    let tasks: Vec<&str> = tasks.filter(|task| app.tasks.task(task).is_some()).collect();
    if tasks.len() > 1 && params.get("rule").is_empty() {
        return Err(ApiError::bad(format!(
            "several tasks have raised the alert {:?}: specify one of {}, as in \
             `kapacitor incident ID -task TASK`",
            params.get("alert"),
            tasks.join(", ")
        )));
    }
    let report = tokio::task::block_in_place(|| timeline::report(&story, caller.has(Needs::Api)));
    if is_markdown {
        return Ok(text("text/markdown; charset=utf-8", report.to_markdown()));
    }
    Ok(ok(&report))
}

/// Reads the incident of an alert that the parameters `topic`, `task`, `rule` and `at` name.
pub(crate) async fn find(app: &App, id: &str, params: &Params) -> ApiResult<Story> {
    let at = time_parameter(params.get("at"), clock::now())?.unwrap_or(Time(i64::MAX));
    let [topic, task, rule] = ["topic", "task", "rule"].map(|name| params.get(name));
    let story = Story::read(app, IncidentName { id, topic, task, rule, at }).await?;
    let unknown = "incident not found: it may have expired from the alert history";
    story.ok_or_else(|| ApiError::missing(unknown))
}
