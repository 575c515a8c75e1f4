//! Accepts line protocol: `POST /write` for the tasks of this member, `POST /cluster/write` for the
//! tasks of all members, and `POST /subscription/write` for InfluxDB, which sends the same to each
//! member. `/api/v2/write` accepts the parameters of InfluxDB 2.

use axum::Extension;
use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::Response;
use model::Str;
use model::line_protocol::Precision;
use rpc::{Write, WriteKind};
use serde_json::json;

use super::AppState;
use super::frame::error_for;
use super::request::Params;
use super::response::{ApiError, ApiResult, compact, no_content};
use crate::access::auth::permissions::Caller;
use crate::access::listener::bodies::OVERLOADED;
use crate::input::gzip::GzipError;
use crate::input::write_body::{WriteError, take};
use crate::system::clock;

/// Responds with 204 if all lines are valid. Otherwise it accepts none, and lists the invalid ones.
pub(super) async fn write(
    app: AppState,
    caller: Extension<Caller>,
    uri: Uri,
    headers: HeaderMap,
    lines: Bytes,
) -> Response {
    let accept = async {
        let (database, retention_policy, precision) = target(&uri)?;
        if !database.is_empty() && !caller.may_write_to(&database) {
            let user = caller.name();
            let text = format!("{user:?} user is not authorized to write to database {database:?}");
            return Err(ApiError::new(StatusCode::UNAUTHORIZED, text));
        }
        let packed = headers.get(header::CONTENT_ENCODING).is_some_and(|v| v == "gzip");
        let write =
            Write { database, retention_policy, precision, time: clock::now(), packed, lines };
        if !uri.path().starts_with("/cluster/") {
            let is_subscription = uri.path().starts_with("/subscription/");
            let kind = if is_subscription { WriteKind::Subscription } else { WriteKind::Local };
            take(&app.bodies, &app.ingest, kind, write).await?;
            return Ok(());
        }
        let others = app.forwarder.others().await?;
        // Each call to another member holds a copy of the body.
        let copies = app.bodies.reserve(write.lines.len() * others.len());
        let _copies = copies.ok_or_else(|| ApiError::unavailable(OVERLOADED))?;
        let points = take(&app.bodies, &app.ingest, WriteKind::Cluster, write.clone()).await?;
        app.forwarder.forward(others, write, points).await;
        Ok(())
    };
    accept.await.map_or_else(|error| error_for(&uri, error), |()| no_content())
}

/// `POST /cluster/query`: accepts the `CREATE DATABASE` that Telegraf sends before it writes, and
/// does nothing. Other queries are rejected.
pub(super) async fn query(Params(mut params): Params, form: String) -> ApiResult {
    params.extend(format!("/?{form}").parse().iter().flat_map(|uri| Params::of(uri).0));
    if !Params(params).get("q").trim().to_uppercase().starts_with("CREATE DATABASE ") {
        return Err(ApiError::bad("a member stores no points: send queries to InfluxDB"));
    }
    Ok(compact(&json!({"results": [{"statement_id": 0}]})))
}

impl From<WriteError> for ApiError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Overloaded => Self::unavailable(OVERLOADED),
            WriteError::TooManyLines | WriteError::Gzip(GzipError::TooLarge) => {
                Self::new(StatusCode::PAYLOAD_TOO_LARGE, error.to_string())
            }
            WriteError::Gzip(_) | WriteError::Lines(_) | WriteError::NoDatabase => Self::bad(error),
        }
    }
}

/// Returns the database, retention policy and time precision of a write.
fn target(uri: &Uri) -> ApiResult<(Str, Str, Precision)> {
    let params = Params::of(uri);
    let (bucket, precision) = (params.get("bucket"), params.get("precision"));
    if !uri.path().ends_with("/api/v2/write") {
        let precision = Precision::from_param(precision);
        return Ok((params.get("db").into(), params.get("rp").into(), precision));
    }
    let (database, policy) = bucket.split_once('/').unwrap_or((bucket, ""));
    let precision = match precision {
        "" | "ns" => Precision::Nanos,
        "us" => Precision::Micros,
        "ms" => Precision::Millis,
        "s" => Precision::Seconds,
        _ => return Err(ApiError::bad("invalid precision: expected ns, us, ms or s")),
    };
    Ok((database.into(), policy.into(), precision))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_says_where_its_points_go_as_influxdb_1_or_2_has_it() {
        use Precision::{Micros, Millis, Nanos, Seconds};
        for (uri, expect) in [
            ("/write", Some(("", "", Nanos))),
            ("/write?db=d&rp=r&precision=u", Some(("d", "r", Micros))),
            ("/write?db=d&precision=us&consistency=all", Some(("d", "", Nanos))),
            ("/write?bucket=b", Some(("", "", Nanos))),
            ("/cluster/write?db=d%20d&db=e&precision=s", Some(("d d", "", Seconds))),
            ("/api/v2/write?bucket=d%2Fr&precision=us", Some(("d", "r", Micros))),
            ("/cluster/api/v2/write?bucket=d/r/s&org=o", Some(("d", "r/s", Nanos))),
            ("/cluster/api/v2/write?bucket=d&precision=ms", Some(("d", "", Millis))),
            ("/cluster/api/v2/write?bucket=d/&precision=ns", Some(("d", "", Nanos))),
            ("/cluster/api/v2/write?db=d", Some(("", "", Nanos))),
            ("/cluster/api/v2/write?bucket=d&precision=m", None),
        ] {
            let target = target(&uri.parse().expect("a URI")).ok();
            let expect = expect
                .map(|(database, policy, precision)| (database.into(), policy.into(), precision));
            assert_eq!(target, expect, "{uri}");
        }
    }
}
