//! Line protocol in, points to the tasks: `POST /write` for those of this member, `POST /cluster/write` for those of all
//! members. `/api/v2/write` takes the parameters of InfluxDB 2.

use std::io::Read as _;
use std::sync::Arc;

use axum::Extension;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::Response;
use model::line::Precision;
use rpc::Write;
use serde_json::json;

use super::answer::{Refusal, compact, no_content};
use super::frame::refused;
use super::lists::query_of;
use crate::app::App;
use crate::auth::access::Caller;
use crate::clock;
use crate::ingest::Ingest;
use crate::listener::BODY_LIMIT;
use crate::listener::bodies::{Bodies, LINES, TOO_MUCH};

/// What lies below this path concerns all members.
const CLUSTER: &str = "/cluster/";

/// 204 when every line was taken; 400 names each bad line and nothing was taken.
pub(crate) async fn write(
    State(app): State<Arc<App>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    match admit(&app, &caller, &uri, &headers, body).await {
        Ok(()) => no_content(),
        Err(Refusal { status, text }) => refused(&uri, status, &text),
    }
}

/// `POST /cluster/query`: Telegraf creates its database before it writes. Here every database may be written to, and
/// there is nothing else to ask for.
pub(crate) async fn query(uri: Uri, form: String) -> Response {
    let form: Vec<_> = format!("/?{form}").parse().as_ref().map(query_of).unwrap_or_default();
    let asked = query_of(&uri).into_iter().chain(form).find(|(name, _)| name == "q");
    let statement = asked.map_or_else(String::new, |(_, text)| text.trim().to_uppercase());
    if !statement.starts_with("CREATE DATABASE ") {
        let text = "a member keeps no points: send queries to InfluxDB";
        return refused(&uri, StatusCode::BAD_REQUEST, text);
    }
    compact(&json!({"results": [{"statement_id": 0}]}))
}

async fn admit(
    app: &App,
    caller: &Caller,
    uri: &Uri,
    headers: &HeaderMap,
    lines: Bytes,
) -> Result<(), Refusal> {
    let Target { database, retention_policy, precision } = Target::of(uri)?;
    if !database.is_empty() && !caller.may_write_to(&database) {
        let user = caller.name();
        let text = format!("{user:?} user is not authorized to write to database {database:?}");
        return Err(Refusal::new(StatusCode::UNAUTHORIZED, text));
    }
    let write = Write {
        database: database.into(),
        retention_policy: retention_policy.into(),
        precision,
        time: clock::now(),
        packed: headers.get(header::CONTENT_ENCODING).is_some_and(|v| v == "gzip"),
        lines,
    };
    if !uri.path().starts_with(CLUSTER) {
        return take(&app.bodies, &app.ingest, write).await.map(drop);
    }
    let others = app.forwarder.others().await?;
    // Each call has a copy of the body.
    let Some(_copies) = app.bodies.hold(write.lines.len() * others.len()) else {
        return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, TOO_MUCH));
    };
    let points = take(&app.bodies, &app.ingest, write.clone()).await?;
    app.forwarder.forward(others, write, points).await;
    Ok(())
}

/// Gives the points of a write to the tasks of this member; how many they were.
pub(crate) async fn take(
    bodies: &Arc<Bodies>,
    ingest: &Ingest,
    write: Write,
) -> Result<usize, Refusal> {
    let Write { database, retention_policy, precision, time, packed, lines } = write;
    let (lines, _share) = if packed {
        let lines: Bytes = unpack(&lines)?.into();
        let share = bodies.hold(lines.len());
        let busy = || Refusal::new(StatusCode::SERVICE_UNAVAILABLE, TOO_MUCH);
        (lines, Some(share.ok_or_else(busy)?))
    } else {
        (lines, None)
    };
    let Some(_lines) = bodies.read(&lines).await else {
        let text = format!("more than {LINES} lines; send less at once");
        return Err(Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, text));
    };
    if database.is_empty() {
        let text = Ingest::check(&lines).err().map(|errors| errors.to_string());
        return Err(Refusal::bad(text.unwrap_or_else(|| "database is required".to_owned())));
    }
    let taken = ingest.write(&database, &retention_policy, precision, time, lines).await;
    taken.map_err(|errors| Refusal::bad(errors.to_string()))
}

/// Where points are to go, and the unit of their times.
#[derive(Debug, PartialEq, Eq)]
struct Target {
    database: String,
    retention_policy: String,
    precision: Precision,
}

impl Target {
    fn of(uri: &Uri) -> Result<Self, Refusal> {
        let query = query_of(uri);
        let get = |name| query.iter().find(|(k, _)| k == name).map_or("", |(_, v)| v.as_str());
        let precision = get("precision");
        let (database, retention_policy, precision) = if uri.path().ends_with("/api/v2/write") {
            let (database, policy) = get("bucket").split_once('/').unwrap_or((get("bucket"), ""));
            let precision = match precision {
                "" | "ns" => Precision::Nanos,
                "us" => Precision::Micros,
                "ms" => Precision::Millis,
                "s" => Precision::Seconds,
                _ => return Err(Refusal::bad("invalid precision: it is one of ns, us, ms, s")),
            };
            (database, policy, precision)
        } else {
            (get("db"), get("rp"), Precision::from_param(precision))
        };
        let (database, retention_policy) = (database.to_owned(), retention_policy.to_owned());
        Ok(Self { database, retention_policy, precision })
    }
}

/// Unpacks gzip up to the limit of bodies; a small body may hold a large one.
fn unpack(body: &[u8]) -> Result<Vec<u8>, Refusal> {
    let mut unpacked = Vec::with_capacity(body.len().saturating_mul(4).min(BODY_LIMIT));
    flate2::read::MultiGzDecoder::new(body)
        .take(BODY_LIMIT as u64 + 1)
        .read_to_end(&mut unpacked)
        .map_err(|e| Refusal::bad(format!("gzip: {e}")))?;
    if unpacked.len() > BODY_LIMIT {
        let text =
            format!("the unpacked body is larger than {BODY_LIMIT} bytes; send less at once");
        return Err(Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, text));
    }
    Ok(unpacked)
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
            let target = Target::of(&uri.parse().expect("a URI")).ok();
            let expect = expect.map(|(database, policy, precision)| Target {
                database: database.to_owned(),
                retention_policy: policy.to_owned(),
                precision,
            });
            assert_eq!(target, expect, "{uri}");
        }
    }
}
