//! Accepts alerts from Prometheus, vmalert and Grafana: `POST /api/v2/alerts` for the topic
//! `alerts`, and `POST /topics/NAME/api/v2/alerts` for any other.

use std::sync::Arc;
use std::time::Duration;

use alert::received::{self, InvalidRequest, PostedAlert, Request};
use app::App;
use app::status::problems::Problems;
use axum::Extension;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use member::{Command, NotReceived};
use model::Str;
use platform::access::auth::permissions::Needs::WritePoints;
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::AppState;
use super::response::{ApiError, ApiResult};
use super::routes::{Route, route};

/// The member takes this many alerts at a time, so that a large request doesn't hold it up.
const CHUNK: usize = 500;

/// Parsing a larger body would hold up the other requests on its thread.
const SMALL_BODY: usize = 1 << 20;

const SAVE_TIME: Duration = Duration::from_secs(1);

pub(super) fn routes() -> [Route; 2] {
    [
        route("POST /api/v2/alerts", WritePoints, post),
        route("POST /topics/{topic}/api/v2/alerts", WritePoints, post_to_topic),
    ]
}

async fn post(app: AppState, problems: Extension<Arc<Problems>>, body: Bytes) -> Response {
    post_to_topic(app, problems, Path(received::DEFAULT_TOPIC.to_owned()), body).await
}

async fn post_to_topic(
    app: AppState,
    problems: Extension<Arc<Problems>>,
    Path(topic): Path<String>,
    body: Bytes,
) -> Response {
    let result = accept(&app, &topic, &body).await;
    if result.is_ok() {
        problems.note_received_alerts();
    }
    respond(result)
}

/// As in Alertmanager's specification, success has no body, and an error is a JSON string.
fn respond(result: ApiResult<()>) -> Response {
    let Err(ApiError { status, text }) = result else { return StatusCode::OK.into_response() };
    let mut response = super::response::with_status(status, &text);
    // Behind a load balancer, a sender needs a new connection to reach another member.
    if status == StatusCode::SERVICE_UNAVAILABLE {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Accepts the valid alerts, even if it returns an error about the others.
async fn accept(app: &App, topic: &str, body: &[u8]) -> ApiResult<()> {
    received::check_topic(topic).map_err(ApiError::bad)?;
    let parse = || Request::parse(body);
    let request = if body.len() <= SMALL_BODY { parse() } else { block_in_place(parse) };
    let request = request.map_err(|error| match error {
        InvalidRequest::NotAList(_) => ApiError::bad(error),
        InvalidRequest::TooManyAlerts(_) => ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, error),
    })?;
    let invalid = request.error();
    pass_on(app, topic.into(), request.valid).await?;
    invalid.map_or(Ok(()), |text| Err(ApiError::bad(text)))
}

async fn pass_on(app: &App, topic: Str, alerts: Vec<PostedAlert>) -> ApiResult<()> {
    // A removed member has lost its handlers.
    if app.forwarder.others(&app.config).await?.is_none() {
        return Err(NotReceived::OutOfService.into());
    }
    let mut refused = 0;
    let mut alerts = alerts.into_iter();
    loop {
        if !app.member.hears_peers() {
            return Err(ApiError::unavailable("this member's disk is too slow: try again later"));
        }
        match app.member.receive(topic.clone(), alerts.by_ref().take(CHUNK).collect()).await? {
            Ok(()) => {}
            Err(NotReceived::TooManyAlerts(count)) => refused += count,
            Err(error) => return Err(error.into()),
        }
        // A request is answered once its alerts are saved, but a disk that hangs mustn't hold up
        // the sender's other alerts.
        let _ = timeout(SAVE_TIME, app.member.command(Command::Barrier)).await;
        if alerts.len() == 0 {
            break;
        }
    }
    if refused == 0 { Ok(()) } else { Err(NotReceived::TooManyAlerts(refused).into()) }
}

impl From<NotReceived> for ApiError {
    fn from(error: NotReceived) -> Self {
        match error {
            NotReceived::OutOfService | NotReceived::OlderMember(_) => Self::unavailable(error),
            NotReceived::TooManyAlerts(_) | NotReceived::TooManyTopics => {
                Self::new(StatusCode::TOO_MANY_REQUESTS, error)
            }
        }
    }
}
