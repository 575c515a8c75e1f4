//! `/tasks` and `/templates`: define, list, show, change, delete. Also serves `httpOut` nodes.

mod render;

use std::collections::BTreeMap;

use app::App;
use axum::Extension;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use dataplane::definition::{TASK_KEYS, TEMPLATE_KEYS, TaskRequest};
use platform::access::auth::exec_permission::ExecRight;
use platform::access::auth::permissions::Caller;
use platform::access::auth::permissions::Needs::{Api, Read};
use platform::system::audit;
use rpc::RegisterKey;
use rules::inspect::stats::stats;
use rules::{deploy, inspect};
use serde_json::{Value as Json, json};
use tokio::task::block_in_place;

use self::render::ViewOptions;
use super::request::{Params, read};
use super::response::{ApiError, ApiResult, no_content, ok, raw, with_notes};
use super::routes::{Route, missing_id, route};
use super::{AppState, login};

type Right = Extension<ExecRight>;

/// Stands in for a script. It is not a valid task, so it cannot be imported by mistake.
const HIDDEN: &str = "// Log in with the \"api\" permission to see the script and its vars.\n";

pub(super) fn routes() -> Vec<Route> {
    let mut routes = vec![
        route("GET /tasks", Read, list_tasks),
        route("POST /tasks", Api, create_task).with_dry_run(),
        route("GET /tasks/{*path}", Read, get_task),
        route("PATCH /tasks/{*path}", Api, patch_task),
        route("POST /tasks/{*path}", Api, reload_task),
        route("DELETE /tasks/{*path}", Api, delete_task),
        route("GET /templates", Api, list_templates),
        route("POST /templates", Api, create_template).with_dry_run(),
        route("GET /templates/{*path}", Api, get_template),
        route("PATCH /templates/{*path}", Api, patch_template),
        route("DELETE /templates/{*path}", Api, delete_template),
    ];
    routes.extend(missing_id("/tasks/", "task id"));
    routes.extend(missing_id("/templates/", "template id"));
    routes
}

async fn list_tasks(app: AppState, caller: Extension<Caller>, params: Params) -> ApiResult {
    if names_secrets(&params) {
        login::require(&app, &caller, Api)?;
    }
    let ids = params.page(app.tasks.ids(), |id| id)?;
    if caller.has(Api) && lists_secrets(&params) {
        audit::record_read(ids.iter().map(|id| RegisterKey::task(id)));
    }
    let tasks = render::list(&app.tasks, &ids, view_options(&params)?, &params.fields()).await;
    block_in_place(|| {
        let mut tasks = params.select(tasks.into_iter().map(|task| shown_to(&caller, task)))?;
        for task in &mut tasks {
            task.retain(|field, value| field != "template-id" || value != "");
        }
        Ok(ok(&BTreeMap::from([("tasks", tasks)])))
    })
}

async fn list_templates(app: AppState, params: Params) -> ApiResult {
    let all = params.page(app.tasks.templates(), |template| &template.id)?;
    let options = view_options(&params)?;
    if lists_secrets(&params) {
        audit::record_read(all.iter().map(|template| RegisterKey::template(&template.id)));
    }
    let shown = all
        .iter()
        .map(|template| render::template_json(&app.tasks, template, &params.fields(), options));
    let mut templates = block_in_place(|| params.select(shown))?;
    // The original lists `vars` only on request.
    if params.fields().is_empty() {
        for template in &mut templates {
            template.shift_remove("vars");
        }
    }
    Ok(ok(&json!({"templates": templates})))
}

fn names_secrets(params: &Params) -> bool {
    params.fields().iter().any(|field| ["script", "vars", "overrides"].contains(field))
}

/// A list has all fields unless the request names some.
fn lists_secrets(params: &Params) -> bool {
    params.fields().is_empty() || names_secrets(params)
}

async fn create_task(app: AppState, right: Right, params: Params, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TASK_KEYS)?;
    let template =
        (!request.template_id.is_empty()).then(|| RegisterKey::template(&request.template_id));
    let id = deploy::task::create(&app.tasks, request, &right, params.is_dry_run()).await?;
    if params.is_dry_run() {
        return Ok(no_content());
    }
    // The response shows the script of the template.
    audit::record_read(template);
    deploy::ready::wait_for_task(&app.tasks, &id).await;
    changed_task(&app, &id, true).await
}

async fn create_template(app: AppState, right: Right, params: Params, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TEMPLATE_KEYS)?;
    let template =
        deploy::template::create(&app.tasks, request, &right, params.is_dry_run()).await?;
    if params.is_dry_run() {
        return Ok(no_content());
    }
    Ok(ok(&render::template_json(&app.tasks, &template, &[], ViewOptions::default())))
}

/// `GET /tasks/ID` and `GET /tasks/ID/ENDPOINT`
async fn get_task(
    app: AppState,
    caller: Extension<Caller>,
    Path(id): Path<String>,
    params: Params,
) -> ApiResult {
    if let Some((id, endpoint)) = id.split_once('/') {
        // The points may come from an InfluxDB that asks for a login.
        login::require(&app, &caller, Api)?;
        let series = inspect::live::http_out(&app.tasks, id, endpoint).await?;
        return Ok(raw(StatusCode::OK, series.ok_or_else(no_task)?.into_bytes()));
    }
    let options = view_options(&params)?;
    let replay = params.get("replay-id");
    let mut task = render::show(&app.tasks, &id, options).await.ok_or_else(no_task)?;
    if !replay.is_empty() {
        let name = id.clone();
        let inspect = move |task: &engine::Task, now| {
            (task.dot_running(&name, options.labels, now).into(), stats(&task.stats(now)))
        };
        let (dot, counters) = app.replays.inspect(replay, &id, inspect).await?;
        task["dot"] = dot;
        task["stats"] = counters;
        task["executing"] = true.into();
    } else if let pending @ [_, ..] = &*inspect::alerts::pending(&app.tasks, &id).await {
        task["pending"] = json!(pending);
    }
    if caller.has(Api) {
        audit::record_read([RegisterKey::task(&id)]);
    }
    Ok(ok(&shown_to(&caller, task)))
}

/// Scripts and vars may hold the keys of receivers, so they need more than the permission `read`.
fn shown_to(caller: &Caller, mut task: Json) -> Json {
    if !caller.has(Api) {
        task["script"] = HIDDEN.into();
        task["vars"] = json!({});
        if let Some(fields) = task.as_object_mut() {
            fields.shift_remove("index");
            fields.shift_remove("overrides");
        }
    }
    task
}

async fn get_template(app: AppState, id: Path<String>, params: Params) -> ApiResult {
    let options = view_options(&params)?;
    let template =
        app.tasks.template(&id).ok_or_else(|| ApiError::missing("no template exists"))?;
    audit::record_read([RegisterKey::template(&id)]);
    Ok(ok(&render::template_json(&app.tasks, &template, &[], options)))
}

async fn patch_task(app: AppState, right: Right, id: Path<String>, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TASK_KEYS)?;
    let is_redefined = request.defines();
    let was_started = app.tasks.task(&id).is_some_and(|(_, state)| state.is_started());
    let id = deploy::task::patch(&app.tasks, &id, request, &right).await?;
    if !was_started {
        deploy::ready::wait_for_task(&app.tasks, &id).await;
    }
    // The response shows the script, even if the request has changed nothing.
    audit::record_read([RegisterKey::task(&id)]);
    changed_task(&app, &id, is_redefined).await
}

/// `POST /tasks/ID/reload`
async fn reload_task(app: AppState, right: Right, Path(path): Path<String>) -> ApiResult {
    let id = path.strip_suffix("/reload").ok_or_else(|| ApiError::missing("Not Found"))?;
    deploy::task::reload(&app.tasks, id, &right).await?;
    deploy::ready::wait_for_task(&app.tasks, id).await;
    changed_task(&app, id, false).await
}

async fn patch_template(app: AppState, right: Right, id: Path<String>, body: Bytes) -> ApiResult {
    let request = TaskRequest::from_json(read(&body)?, TEMPLATE_KEYS)?;
    let template = deploy::template::patch(&app.tasks, &id, request, &right).await?;
    audit::record_read([RegisterKey::template(&template.id)]);
    Ok(ok(&render::template_json(&app.tasks, &template, &[], ViewOptions::default())))
}

async fn delete_task(app: AppState, right: Right, id: Path<String>) -> ApiResult {
    deploy::task::delete(&app.tasks, &id, &right).await?;
    Ok(no_content())
}

async fn delete_template(app: AppState, right: Right, id: Path<String>) -> ApiResult {
    deploy::template::delete(&app.tasks, &id, &right).await?;
    Ok(no_content())
}

/// Responds with a task and its notes. InfluxDB is consulted only if the definition has changed.
async fn changed_task(app: &App, id: &str, is_redefined: bool) -> ApiResult {
    let task = render::show(&app.tasks, id, ViewOptions::default()).await.ok_or_else(no_task)?;
    Ok(with_notes(ok(&task), deploy::notes::for_task(&app.tasks, id, is_redefined).await))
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
    let memory = switch("memory", "false", "true")?;
    let usage = switch("usage", "false", "true")?;
    let arrivals = switch("arrivals", "false", "true")?;
    let health = switch("health", "false", "true")?;
    Ok(ViewOptions { raw, labels, memory, usage, arrivals, health })
}
