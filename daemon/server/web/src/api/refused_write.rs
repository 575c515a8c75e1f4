//! Follows up on a write whose sender lacks permission.

use std::net::IpAddr;
use std::time::Duration;

use app::App;
use axum::body::{Body, to_bytes};
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use dataplane::input::refused_writes::{MAX_BODY_BYTES, Refusals};
use member::{Member, Readiness};
use model::Str;
use platform::system::clock;
use tokio::sync::Semaphore;
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::response::ApiError;
use super::write::{is_packed, target};

/// Limits the bodies that are read at a time. They have a budget of their own, so that clients
/// without a login can't use up the memory for requests.
static READERS: Semaphore = Semaphore::const_new(4);

/// How long a response waits for its turn and its body. Telegraf gives up after 5 seconds.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the response for a writer whose credentials this member may just not have yet. After a
/// 401, Telegraf would drop its points instead of trying another member.
pub(super) async fn redirect_if_outdated(app: &App) -> Option<Response> {
    let shares_definitions = app.config.cluster.share_definitions;
    let is_outdated = move |member: &Member| {
        member.is_out_of_service(shares_definitions)
            || member.is_unconfirmed()
            || !matches!(member.readiness(), Readiness::Ready | Readiness::Unsynced)
    };
    if !app.member.look(is_outdated).await.unwrap_or(true) {
        return None;
    }
    let text = "this member isn't in sync with a cluster, so it can't check these credentials: \
                write to another member";
    let mut response = ApiError::unavailable(text).compact();
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    Some(response)
}

/// The database of a write, if an enabled task reads it.
pub(super) fn wanted_database(app: &App, head: &Parts) -> Option<Str> {
    let (database, ..) = target(&head.uri, "").ok()?;
    let mut tasks = app.tasks.enabled();
    tasks.any(|task| task.dbrps.iter().any(|dbrp| dbrp.db == database)).then_some(database)
}

/// Records the writer, and the series that a `deadman` must not report.
pub(super) async fn record(app: &App, database: &Str, writer: IpAddr, head: &Parts, body: Body) {
    let read = async {
        let _turn = READERS.acquire().await.ok()?;
        let lines = to_bytes(body, MAX_BODY_BYTES).await.ok()?;
        let is_packed = is_packed(&head.headers);
        Some(block_in_place(|| Refusals::from_write(database, writer, &lines, is_packed)))
    };
    // Where an admin has shut anonymous clients out, they must have no effect on any rule.
    let with_series = if app.config.auth.has_default_access {
        timeout(READ_TIMEOUT, read).await.ok().flatten()
    } else {
        None
    };
    let refusals =
        with_series.unwrap_or_else(|| Refusals::from_write(database, writer, &[], false));
    app.ingest.refused.add(clock::now(), refusals);
}
