//! How InfluxDB 3 Core answers `/query`, by the source of 3.6.0 and 3.10.1 (influxdata/influxdb).
//!
//! The retention policy `weekly` of the store stands for the database `telegraf/weekly`.

use std::net::SocketAddr;

use serde_json::{Deserializer, Value as Json, json};

use super::influxdb::{Form, Version, ask};

/// The default of `--query-file-limit`. A file holds ten minutes of one measurement.
const MAX_FILES: usize = 432;

/// Returns the status and the body, or `None` if the connection is to be closed.
pub(super) fn respond(
    version: Version,
    store: SocketAddr,
    mut form: Form,
) -> Option<(u16, String)> {
    let is_early = version == Version::EarlyThree;
    let statement = form.get("q")?.clone();
    // influxdb3_server/src/http/v1.rs fails on rows without a measurement.
    if is_early && statement == "SHOW DATABASES" {
        return None;
    }
    if let Some(error) = unsupported(&statement).or_else(|| too_many_files(store, &statement)) {
        return Some(refuse(version, 500, &error));
    }

    form.insert("q".into(), statement.replace(r#"/weekly" FROM "#, r#"" FROM "weekly"."#));
    let is_chunked = form.contains_key("chunked");
    let (status, stored) = ask(store, &form)?;

    // core/iox_v1_query_api/src/response/{chunked,json}.rs: each series begins an object, nothing
    // separates the objects, and a result without rows has none.
    let mut body = String::new();
    for chunk in Deserializer::from_str(&stored).into_iter::<Json>() {
        let chunk = chunk.ok()?;
        let result = &chunk["results"][0];
        if result["error"].as_str().is_some_and(|error| error.contains("not found")) {
            let error = "Cannot retrieve database: External error: database not found: it";
            return Some(refuse(version, 404, error));
        }
        if is_early {
            body.extend([&chunk.to_string(), "\r\n"]);
        } else if is_chunked && status == 200 && result["error"].is_null() {
            for series in result["series"].as_array().into_iter().flatten() {
                body += &json!({"results": [{"statement_id": 0, "series": [series]}]}).to_string();
            }
        } else {
            body += &chunk.to_string();
        }
    }
    Some((status, body))
}

fn refuse(version: Version, early_status: u16, error: &str) -> (u16, String) {
    if version == Version::EarlyThree {
        return (early_status, error.to_owned());
    }
    (200, json!({"results": [{"statement_id": 0, "error": error}]}).to_string())
}

/// See `core/iox_query_influxql/src/plan/{planner,rewriter}.rs`.
fn unsupported(statement: &str) -> Option<String> {
    let error = if statement.contains("SUBSCRIPTION") || statement.starts_with("SHOW STATS") {
        "error in InfluxQL statement: parsing error: invalid SHOW statement"
    } else if statement.starts_with("CREATE DATABASE") {
        "must specify a 'db' parameter, or provide the database in the InfluxQL query"
    } else if statement.contains(" SLIMIT ") || statement.contains(" SOFFSET ") {
        "datafusion error: This feature is not implemented: SLIMIT or SOFFSET"
    } else if statement.starts_with("SHOW") && statement.contains("\".") {
        "datafusion error: This feature is not implemented: retention policy in from clause"
    } else {
        return None;
    };
    Some(error.to_owned())
}

/// See `influxdb3_write/src/write_buffer/mod.rs`. Neither tags nor `LIMIT` spare a file.
fn too_many_files(store: SocketAddr, statement: &str) -> Option<String> {
    let (_, from) = statement.strip_prefix("SELECT")?.split_once(" FROM ")?;
    let ends = [" AND (", " GROUP BY", " ORDER BY"].into_iter().filter_map(|text| from.find(text));
    let range = &from[..ends.min().unwrap_or(from.len())];
    let count = format!("SELECT count(*) FROM {range} GROUP BY time(10m) fill(none)");
    let (_, body) = ask(store, &Form::from([("q".into(), count)]))?;

    let body: Json = serde_json::from_str(&body).ok()?;
    let measurements = body["results"][0]["series"].as_array()?.iter();
    let files =
        measurements.filter_map(|series| series["values"].as_array().map(Vec::len)).max()?;
    (files > MAX_FILES).then(|| {
        format!(
            "datafusion error: External error: Query would scan {MAX_FILES} Parquet files, \
             exceeding the file limit."
        )
    })
}
