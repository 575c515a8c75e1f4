//! `/inhibitions`: the inhibition rules that all members share. `POST /apply` creates them.

use alert::Glob;
use app::App;
use axum::extract::{Extension, Path};
use member::Member;
use notify::InhibitionRule;
use platform::access::auth::exec_permission::ExecRight;
use platform::access::auth::permissions::Needs::{Api, Read};
use rules::deploy;
use serde_json::json;

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, no_content, ok};
use super::routes::{Route, route};

pub(super) fn routes() -> Vec<Route> {
    vec![
        route("GET /inhibitions", Read, list).only(&["pattern"]),
        route("DELETE /inhibitions/{id}", Api, delete).only(&[]),
    ]
}

/// All rules, sorted by ID.
pub(crate) async fn all(app: &App) -> ApiResult<Vec<InhibitionRule>> {
    let look = |member: &Member| member.inhibition_rules().rules().cloned().collect();
    Ok(app.member.look_durable(look).await?)
}

async fn list(app: AppState, params: Params) -> ApiResult {
    let pattern = Glob::parse(params.get("pattern")).map_err(ApiError::bad)?;
    let describe = |InhibitionRule { id, source, target, equal, comment, .. }| json!({"id": id, "source": source, "target": target, "equal": equal, "comment": comment});
    let matching = all(&app).await?.into_iter().filter(|rule| pattern.matches(&rule.id));
    Ok(ok(&json!({"inhibitions": matching.map(describe).collect::<Vec<_>>()})))
}

async fn delete(app: AppState, right: Extension<ExecRight>, Path(id): Path<String>) -> ApiResult {
    deploy::inhibition::delete(&app.tasks, &id, &right).await?;
    Ok(no_content())
}
