//! `GET /explain`: why a task has or has not sent an alert for a series.

use std::time::Duration;

use app::App;
use app::explain::{Access, ExplainError, Question, explain};
use axum::Extension;
use client::explain::Explanation;
use model::Time;
use notify::Selector;
use platform::access::auth::permissions::{Caller, Needs};
use platform::system::clock;

use super::history::parse_time;
use super::request::Params;
use super::response::{ApiError, ApiResult, ok};
use super::{AppState, login};

const MAX_WAIT: Duration = Duration::from_secs(90);

/// `GET /explain?task=cpu-high&match=host=db*&wait=20s`, or with `alert=ID` or `at=3h`
pub(super) async fn get(app: AppState, caller: Extension<Caller>, params: Params) -> ApiResult {
    let matchers = params.pairs().filter(|(name, _)| ["tag", "match"].contains(name));
    Ok(ok(&ask(&app, &caller, &params, matchers.collect(), params.get("at")).await?))
}

/// Explains as much as the caller may see. It reads `task`, `alert` and `wait`, because the page has
/// its own fields for the rest. `matchers` are parameters of a [`Selector`].
pub(crate) async fn ask(
    app: &App,
    caller: &Caller,
    params: &Params,
    matchers: Vec<(&str, &str)>,
    at: &str,
) -> ApiResult<Explanation> {
    let permission = login::require(app, caller, Needs::Api);
    let question = Question {
        task: params.get("task").to_owned(),
        alert: params.get("alert").to_owned(),
        matchers: Selector::parse(matchers).map_err(ApiError::bad)?.matchers,
        wait: parse_wait(params.get("wait"))?,
        at: parse_at(at)?,
        access: if permission.is_ok() { Access::Rules } else { Access::Alerts },
    };
    if !question.alert.is_empty() && !question.matchers.is_empty() {
        return Err(ApiError::bad("specify either an alert ID or matchers, not both"));
    }
    explain(app, question).await.map_err(|error| match (error, permission) {
        (ExplainError::NeedsRules, Err(denied)) => denied,
        (error, _) => error.into(),
    })
}

fn parse_wait(text: &str) -> ApiResult<Duration> {
    let wait = model::Duration::parse_go(if text.is_empty() { "0s" } else { text });
    let wait = wait.filter(|wait| wait.0 >= 0).map(model::Duration::to_std);
    let invalid = || ApiError::bad(format!("invalid wait {text:?}: expected 0s to {MAX_WAIT:?}"));
    wait.filter(|wait| *wait <= MAX_WAIT).ok_or_else(invalid)
}

pub(crate) fn parse_at(text: &str) -> ApiResult<Option<Time>> {
    let now = clock::now();
    match parse_time(text, now) {
        _ if text.is_empty() => Ok(None),
        Some(at) if at <= now => Ok(Some(at)),
        Some(at) => {
            Err(ApiError::bad(format!("{at} is in the future: specify a time in the past")))
        }
        None => Err(ApiError::bad(format!(
            "invalid time {text:?}: expected a duration such as 3h, or a time such as \
             2026-01-31T03:00:00Z"
        ))),
    }
}

impl From<ExplainError> for ApiError {
    fn from(error: ExplainError) -> Self {
        match error {
            ExplainError::UnknownTask { .. } | ExplainError::UnknownAlert(_) => {
                Self::missing(error)
            }
            ExplainError::Ambiguous(_)
            | ExplainError::Matcher(_)
            | ExplainError::NeedsRules
            | ExplainError::Replay(_) => Self::bad(error),
            ExplainError::Task(error) => error.into(),
            ExplainError::Gone(gone) => gone.into(),
        }
    }
}
