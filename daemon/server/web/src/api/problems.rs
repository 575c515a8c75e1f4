//! `GET /problems`: everything that keeps alerts from being raised or delivered, on any member.

use std::sync::Arc;

use app::status::problems::{ClusterProblem, Problems};
use axum::Extension;
use serde_json::{Value as Json, json};

use super::AppState;
use super::response::{ApiResult, ok};

pub(super) async fn list(app: AppState, problems: Extension<Arc<Problems>>) -> ApiResult {
    let show = |ClusterProblem { problem, members }| {
        let mut shown = json!(problem);
        shown["since"] = problem.since.to_string().into();
        shown["members"] = json!(members);
        shown
    };
    let mut body = json!({"problems": problems.all().into_iter().map(show).collect::<Json>()});
    if let Some(idle) = problems.idle(&app) {
        body["idle"] = json!({"text": idle.text(), "remedy": idle.remedy()});
    }
    Ok(ok(&body))
}
