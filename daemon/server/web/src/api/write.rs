//! Accepts line protocol: `POST /write` for the tasks of this member, `POST /cluster/write` for the
//! tasks of all members, and `POST /subscription/write` for InfluxDB, which sends the same to each
//! member. `/api/v2/write` and `/api/v3/write_lp`, the routes of InfluxDB 2 and 3, are for all
//! members.

use std::sync::Arc;

use app::App;
use axum::Extension;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, FromRequest as _, Request};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::Response;
use dataplane::input::gzip::GzipError;
use dataplane::input::ingest::Written;
use dataplane::input::write_body::{WriteError, take};
use member::{Callee, Member};
use model::Str;
use model::line_protocol::Precision;
use platform::access::auth::permissions::Caller;
use platform::access::listener::BODY_LIMIT;
use platform::access::listener::bodies::OVERLOADED;
use platform::system::clock;
use rpc::{Write, WriteKind};
use serde_json::json;

use super::AppState;
use super::frame::error_for;
use super::request::{Accepted, Params};
use super::response::{ApiError, ApiResult, compact, no_content};

const REMOVED: &str = "this member was removed from its cluster: write to another member";
const EMPTIED: &str = "this member has lost its data, and must be added to its cluster again: write to another member";
const CUT_OFF: &str =
    "this member is isolated from the rest of its cluster: write to another member";

/// Responds with 204 if all lines are valid. Otherwise it accepts the valid ones, and lists the
/// others in the words of InfluxDB, after which Telegraf does not repeat the write.
pub(super) async fn write(
    app: AppState,
    caller: Extension<Caller>,
    mut request: Request,
) -> Response {
    let uri = request.uri().clone();
    let packed = is_packed(request.headers());
    DefaultBodyLimit::max(BODY_LIMIT).apply(&mut request);
    let accept = async {
        let lines = Bytes::from_request(request, &()).await;
        let lines = lines.map_err(|error| ApiError::new(error.status(), error.body_text()))?;
        let (database, retention_policy, precision) =
            target(&uri, &app.config.default_retention_policy)?;
        if !database.is_empty() && !caller.may_write_to(&database) {
            let user = caller.name();
            let text = format!("{user:?} user is not authorized to write to database {database:?}");
            return Err(ApiError::new(StatusCode::UNAUTHORIZED, text));
        }
        let write = Write {
            database: database.clone(),
            retention_policy,
            precision,
            time: clock::now(),
            packed,
            lines,
        };
        let Written { points, errors } = match kind(&uri) {
            WriteKind::Cluster => Box::pin(write_to_all(&app, write)).await?,
            WriteKind::Local if has_lost_its_tasks(&app).await? => {
                return Err(ApiError::unavailable(EMPTIED));
            }
            kind => take(&app.bodies, &app.ingest, kind, write).await?,
        };
        if errors.count() == 0 {
            return Ok(());
        }
        app.ingest.invalid_lines.note(&caller.address.to_string(), &database, &errors);
        let prefix = if points > 0 { "partial write: " } else { "" };
        Err(ApiError::bad(format!("{prefix}{errors}")))
    };
    let mut response = accept.await.map_or_else(|error| error_for(&uri, error), |()| no_content());
    // Behind a load balancer, a writer needs a new connection to reach another member.
    if response.status() == StatusCode::SERVICE_UNAVAILABLE {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

pub(super) fn is_packed(headers: &HeaderMap) -> bool {
    let encoding = headers.get(header::CONTENT_ENCODING);
    encoding.is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"gzip"))
}

async fn write_to_all(app: &App, write: Write) -> ApiResult<Written> {
    if app.tasks.is_held() {
        return Err(ApiError::unavailable(app::status::problems::UNCONFIRMED));
    }
    let others = recipients(app, &write).await?;

    // Each call to another member holds a copy of the body.
    let copies = app.bodies.reserve(write.lines.len() * others.len());
    let _copies = copies.ok_or_else(|| ApiError::unavailable(OVERLOADED))?;
    let written = take(&app.bodies, &app.ingest, WriteKind::Cluster, write.clone()).await?;
    let forwarded = app.forwarder.forward(&others, &write, written.points).await;
    forwarded.map_err(|_| ApiError::unavailable(REMOVED))?;
    // While it was waiting for the others, the member may have found that it is cut off or removed.
    // A removed member discards its cluster key, so its calls can fail without naming the removal.
    recipients(app, &write).await?;
    Ok(written)
}

/// The members to forward a write to. Fails if the writer has to use another member instead.
async fn recipients(app: &App, write: &Write) -> ApiResult<Arc<[Callee]>> {
    let Some(others) = app.forwarder.others(&app.config).await? else {
        let is_emptied = app.member.look(Member::is_emptied).await?;
        return Err(ApiError::unavailable(if is_emptied { EMPTIED } else { REMOVED }));
    };
    if app.ingest.refuses_writes(&write.database, &write.retention_policy) {
        return Err(ApiError::unavailable(CUT_OFF));
    }
    Ok(others)
}

/// True if this member has lost its data, so that no task would see a write.
async fn has_lost_its_tasks(app: &App) -> ApiResult<bool> {
    if app.member.peers().is_some() {
        return Ok(false);
    }
    Ok(app.member.look(|member| member.is_emptied() && !member.has_tasks()).await?)
}

/// `POST /cluster/query`: accepts the `CREATE DATABASE` that Telegraf sends before it writes, and
/// does nothing. Other queries are rejected.
pub(super) async fn query(Params(mut params): Params, form: String) -> ApiResult {
    params.extend(format!("/?{form}").parse().iter().flat_map(|uri| Params::from_uri(uri).0));
    if !Params(params).get("q").trim().to_uppercase().starts_with("CREATE DATABASE ") {
        return Err(ApiError::bad("members don't store points: send queries to InfluxDB"));
    }
    Ok(compact(&json!({"results": [{"statement_id": 0}]})))
}

impl From<WriteError> for ApiError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Overloaded => Self::unavailable(OVERLOADED),
            WriteError::TooManyLines | WriteError::Gzip(GzipError::TooLarge(_)) => {
                Self::new(StatusCode::PAYLOAD_TOO_LARGE, error.to_string())
            }
            WriteError::Gzip(_) | WriteError::Lines(_) | WriteError::NoDatabase => Self::bad(error),
        }
    }
}

/// Returns the database, retention policy and time precision of a write. `default_policy` is that
/// of the configuration.
pub(super) fn target(uri: &Uri, default_policy: &str) -> ApiResult<(Str, Str, Precision)> {
    let params = Params::from_uri(uri);
    params.check(Accepted::default())?;
    let (name, default_precision) = match uri.path().trim_start_matches("/cluster") {
        "/api/v2/write" => (params.get("bucket"), Precision::Nanos),
        "/api/v3/write_lp" => (params.get("db"), Precision::Auto),
        _ => {
            let precision = Precision::from_param(params.get("precision"));
            return Ok((params.get("db").into(), params.get("rp").into(), precision));
        }
    };
    let (database, policy) = name.split_once('/').unwrap_or((name, ""));
    let policy = [policy, default_policy].into_iter().find(|name| !name.is_empty());
    let precision = match params.get("precision") {
        "" => default_precision,
        "auto" => Precision::Auto,
        "ns" | "n" | "nanosecond" => Precision::Nanos,
        "us" | "u" | "microsecond" => Precision::Micros,
        "ms" | "millisecond" => Precision::Millis,
        "s" | "second" => Precision::Seconds,
        _ => return Err(ApiError::bad("invalid precision: expected ns, us, ms, s or auto")),
    };
    // InfluxDB 2 and 3 use the same name in queries.
    Ok((database.into(), policy.unwrap_or("autogen").into(), precision))
}

/// The replication of InfluxDB 2 and 3 cannot add a prefix to a path, so their routes always reach
/// all members.
fn kind(uri: &Uri) -> WriteKind {
    match uri.path().split('/').nth(1) {
        Some("cluster" | "api") => WriteKind::Cluster,
        Some("subscription") => WriteKind::Subscription,
        _ => WriteKind::Local,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_says_where_its_points_go_as_each_version_of_influxdb_has_it() {
        use Precision::{Auto, Micros, Millis, Nanos, Seconds};
        for (uri, expect) in [
            ("/write", Some(("", "", Nanos))),
            ("/write?db=d&rp=r&precision=u", Some(("d", "r", Micros))),
            ("/write?db=d&precision=us&consistency=all", Some(("d", "", Nanos))),
            ("/write?bucket=b", Some(("", "", Nanos))),
            ("/cluster/write?db=d%20d&db=e&precision=s", Some(("d d", "", Seconds))),
            ("/api/v2/write?bucket=d%2Fr&precision=us", Some(("d", "r", Micros))),
            ("/cluster/api/v2/write?bucket=d/r/s&org=o", Some(("d", "r/s", Nanos))),
            ("/cluster/api/v2/write?bucket=d&precision=ms", Some(("d", "autogen", Millis))),
            ("/cluster/api/v2/write?bucket=d/&precision=ns", Some(("d", "autogen", Nanos))),
            ("/cluster/api/v2/write?db=d", Some(("", "autogen", Nanos))),
            ("/api/v3/write_lp?db=d", Some(("d", "autogen", Auto))),
            ("/cluster/api/v3/write_lp?db=d/r&precision=second", Some(("d", "r", Seconds))),
            ("/cluster/api/v2/write?bucket=d&precision=m", None),
        ] {
            let target = target(&uri.parse().expect("a URI"), "").ok();
            let expect = expect
                .map(|(database, policy, precision)| (database.into(), policy.into(), precision));
            assert_eq!(target, expect, "{uri}");
        }
        let uri = "/api/v2/write?bucket=d".parse().expect("a URI");
        assert_eq!(&*target(&uri, "week").expect("valid").1, "week");
    }
}
