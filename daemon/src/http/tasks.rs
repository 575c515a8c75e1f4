//! `/tasks` and `/templates`: define, list, show, change, delete. Also serves `httpOut` nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Extension, Router};
use serde_json::json;
use tokio::task::block_in_place;

use super::request::{Params, read};
use super::response::{ApiError, ApiResult, no_content, ok, raw, with_notes};
use super::{AppState, missing_id};
use crate::app::App;
use crate::auth::host::HostRight;
use crate::tasks::definition::{TASK_KEYS, TEMPLATE_KEYS, TaskRequest};
use crate::tasks::view::{ViewOptions, stats};

type Right = Extension<HostRight>;

pub(super) fn routes() -> Router<Arc<App>> {
    let template = get(get_template).patch(patch_template).delete(delete_template);
    Router::new()
        .route("/tasks", get(list_tasks).post(create_task))
        .route("/tasks/", missing_id("task id"))
        .route("/tasks/{*path}", get(get_task).patch(patch_task).delete(delete_task))
        .route("/templates", get(list_templates).post(create_template))
        .route("/templates/", missing_id("template id"))
        .route("/templates/{*path}", template)
}

async fn list_tasks(app: AppState, params: Params) -> ApiResult {
    let ids = params.page(app.tasks.ids(), |id| id)?;
    let tasks = app.tasks.list(&ids, view_options(&params)?, &params.fields()).await;
    block_in_place(|| {
        let mut tasks = params.select(tasks)?;
        for task in &mut tasks {
            task.retain(|field, value| field != "template-id" || value != "");
        }
        Ok(ok(&BTreeMap::from([("tasks", tasks)])))
    })
}

async fn list_templates(app: AppState, params: Params) -> ApiResult {
    let (all, options) = (params.page(app.tasks.templates(), |t| &t.id)?, view_options(&params)?);
    let shown = all.iter().map(|t| app.tasks.template_json(t, &params.fields(), options));
    let mut templates = block_in_place(|| params.select(shown))?;
    // The original lists `vars` only on request.
    if params.fields().is_empty() {
        for template in &mut templates {
            template.shift_remove("vars");
        }
    }
    Ok(ok(&json!({"templates": templates})))
}

async fn create_task(app: AppState, right: Right, params: Params, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TASK_KEYS)?;
    if params.is_dry_run() {
        app.tasks.check(request, &right)?;
        return Ok(no_content());
    }
    let id = app.tasks.create(request, &right).await?;
    app.tasks.wait_until_ready(&id).await;
    changed_task(&app, &id, true).await
}

async fn create_template(app: AppState, right: Right, params: Params, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TEMPLATE_KEYS)?;
    if params.is_dry_run() {
        app.tasks.build_template(&request.id, &request.script, &right)?;
        return Ok(no_content());
    }
    let template = app.tasks.create_template(request, &right).await?;
    Ok(ok(&app.tasks.template_json(&template, &[], ViewOptions::default())))
}

/// `GET /tasks/ID` and `GET /tasks/ID/ENDPOINT`
async fn get_task(app: AppState, Path(id): Path<String>, params: Params) -> ApiResult {
    if let Some((id, endpoint)) = id.split_once('/') {
        let series = app.tasks.http_out(id, endpoint).await?;
        return Ok(raw(StatusCode::OK, series.ok_or_else(no_task)?.into_bytes()));
    }
    let (options, replay) = (view_options(&params)?, params.get("replay-id"));
    let mut task = app.tasks.show(&id, options).await.ok_or_else(no_task)?;
    if !replay.is_empty() {
        let name = id.clone();
        let inspect = move |task: &engine::Task, now| {
            (task.dot_running(&name, options.labels, now).into(), stats(&task.stats(now)))
        };
        (task["dot"], task["stats"]) = app.replays.inspect(replay, &id, inspect).await?;
        task["executing"] = true.into();
    }
    Ok(ok(&task))
}

async fn get_template(app: AppState, id: Path<String>, params: Params) -> ApiResult {
    let options = view_options(&params)?;
    let template =
        app.tasks.template(&id).ok_or_else(|| ApiError::missing("no template exists"))?;
    Ok(ok(&app.tasks.template_json(&template, &[], options)))
}

async fn patch_task(app: AppState, right: Right, id: Path<String>, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TASK_KEYS)?;
    let is_redefined = request.defines();
    let was_started = app.tasks.task(&id).is_some_and(|(_, state)| state.is_started());
    let id = app.tasks.patch(&id, request, &right).await?;
    if !was_started {
        app.tasks.wait_until_ready(&id).await;
    }
    changed_task(&app, &id, is_redefined).await
}

async fn patch_template(app: AppState, right: Right, id: Path<String>, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TEMPLATE_KEYS)?;
    let template = app.tasks.patch_template(&id, request, &right).await?;
    Ok(ok(&app.tasks.template_json(&template, &[], ViewOptions::default())))
}

async fn delete_task(app: AppState, id: Path<String>) -> ApiResult {
    app.tasks.delete(&id).await?;
    Ok(no_content())
}

async fn delete_template(app: AppState, id: Path<String>) -> ApiResult {
    app.tasks.delete_template(&id).await?;
    Ok(no_content())
}

/// Responds with a task and its notes. InfluxDB is consulted only if the definition has changed.
async fn changed_task(app: &App, id: &str, is_redefined: bool) -> ApiResult {
    let task = app.tasks.show(id, ViewOptions::default()).await.ok_or_else(no_task)?;
    Ok(with_notes(ok(&task), app.tasks.notes(id, is_redefined).await))
}

fn no_task() -> ApiError {
    ApiError::missing("no task exists")
}

fn view_options(params: &Params) -> ApiResult<ViewOptions> {
    let switch = |name, off, on| match params.get(name) {
        value if value.is_empty() || value == off || value == on => Ok(value == on),
        value => Err(ApiError::bad(format!("invalid {name} parameter {value:?}"))),
    };
    let raw = switch("script-format", "formatted", "raw")?;
    let labels = switch("dot-view", "attributes", "labels")?;
    Ok(ViewOptions { raw, labels, memory: switch("memory", "false", "true")? })
}
