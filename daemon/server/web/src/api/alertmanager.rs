//! The part of Alertmanager's `/api/v2` that amtool and Grafana read and silence through.
//!
//! Matchers have Alertmanager's meaning here: see [`LabelMatcher`]. As there, unknown parameters
//! and fields are ignored, and an error is a JSON string, which its clients print.

mod alerts;
mod listed;
mod silences;
mod status;

use axum::http::{Method, Uri};
use axum::response::{IntoResponse, Response};
use dataplane::cluster::member_handle::Gone;
use notify::{InvalidMatcher, LabelMatcher};
use platform::access::auth::permissions::Needs::{Read, Silence};

use super::request::Params;
use super::response::{ApiError, with_status};
use super::routes::{Route, route};

/// Maximum number of `filter` parameters.
const MAX_FILTERS: usize = 32;

pub(super) fn routes() -> Vec<Route> {
    vec![
        route("GET /api/v2/status", Read, status::get),
        route("GET /api/v2/receivers", Read, alerts::receivers),
        route("GET /api/v2/alerts", Read, alerts::list),
        route("GET /api/v2/alerts/groups", Read, alerts::groups),
        route("GET /api/v2/silences", Read, silences::list),
        route("POST /api/v2/silences", Silence, silences::save),
        route("GET /api/v2/silence/{id}", Read, silences::get),
        route("DELETE /api/v2/silence/{id}", Silence, silences::expire),
    ]
}

/// The response to a request that no route takes.
pub(super) fn no_route(method: &Method, uri: &Uri) -> Response {
    let path = uri.path();
    let in_topic = path.strip_prefix("/topics/").and_then(|rest| rest.split_once('/'));
    let advice = if in_topic.is_some_and(|(_, rest)| rest.starts_with("api/")) {
        "a topic's address only accepts POST /topics/NAME/api/v2/alerts; for queries and silences, \
         leave out /topics/NAME"
    } else if path.starts_with("/api/v1/") {
        "only version 2 of Alertmanager's API is served, under /api/v2"
    } else if path.starts_with("/api/v2/") {
        "/api/v2 has GET and POST alerts, GET alerts/groups, GET and POST silences, GET and DELETE \
         silence/ID, GET status, GET receivers and POST write"
    } else {
        return ApiError::no_route().into_response();
    };
    Refusal(ApiError::missing(format!("{method} {path} is not supported: {advice}")))
        .into_response()
}

/// An error in the form of Alertmanager.
struct Refusal(ApiError);

type Reply<T = Response> = Result<T, Refusal>;

impl Refusal {
    fn bad(text: impl ToString) -> Self {
        Self(ApiError::bad(text))
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        with_status(self.0.status, &self.0.text)
    }
}

impl From<ApiError> for Refusal {
    fn from(error: ApiError) -> Self {
        Self(error)
    }
}

impl From<Gone> for Refusal {
    fn from(gone: Gone) -> Self {
        Self(gone.into())
    }
}

impl From<InvalidMatcher> for Refusal {
    fn from(error: InvalidMatcher) -> Self {
        Self::bad(error)
    }
}

/// Reads the `filter` parameters.
fn filters(params: &Params) -> Reply<Vec<LabelMatcher>> {
    let texts = params.pairs().filter(|(name, text)| *name == "filter" && !text.is_empty());
    let texts: Vec<_> = texts.map(|(_, text)| text).collect();
    if texts.len() > MAX_FILTERS {
        return Err(Refusal::bad(format!("at most {MAX_FILTERS} filters are allowed")));
    }
    Ok(texts.into_iter().map(LabelMatcher::parse).collect::<Result<_, _>>()?)
}

/// Reads a parameter that includes one kind of item, as it does by default.
fn includes(params: &Params, name: &str) -> Reply<bool> {
    match &*params.get(name).to_lowercase() {
        "" | "true" | "1" => Ok(true),
        "false" | "0" => Ok(false),
        _ => Err(Refusal::bad(format!("{name} must be true or false"))),
    }
}
