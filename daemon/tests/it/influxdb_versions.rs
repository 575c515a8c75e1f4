//! InfluxDB 2 and 3, and Telegraf's outputs for them. No package has these programs, so their
//! requests and responses follow their source code: InfluxDB 2.8 and 3.10, and the plugin
//! `simple_data_replicator`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use axum::Router;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::{get, post};
use serde_json::{Value as Json, json};

use crate::cluster::{cluster, define_on_all};
use crate::daemon::{Daemon, MIRROR, alerts_in, holds_nothing, metric};
use crate::http_client::request;
use crate::wait::{same, until};
use crate::write::packed;

type Params = BTreeMap<String, String>;

/// A server with the measurement `cpu` in the database `telegraf`. Returns its URL, and the lines
/// that it gets.
async fn serve(version: &'static str) -> (String, Arc<Mutex<Vec<String>>>) {
    let lines = Arc::<Mutex<Vec<String>>>::default();
    let written = lines.clone();
    let write = move |Query(params): Query<Params>, body: String| async move {
        let lines = body.lines().map(|line| format!("{} {line}", params["db"]));
        written.lock().expect("no panic").extend(lines);
        StatusCode::NO_CONTENT
    };
    let query = move |form: String| async move {
        let uri = format!("/?{form}").parse().expect("a form");
        let Query(form) = Query::<Params>::try_from_uri(&uri).expect("a form");
        json!({"results": [respond(version, &form["q"])]}).to_string()
    };
    let router = Router::new()
        .route("/ping", get(move || async move { [("X-Influxdb-Version", version)] }))
        .route("/write", post(write))
        .route("/query", post(query));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    tokio::spawn(async { axum::serve(listener, router).await });
    (url, lines)
}

fn respond(version: &str, statement: &str) -> Json {
    let is_three = version.starts_with('3');
    let names = |name: &str| json!({"series": [{"columns": ["name"], "values": [[name]]}]});
    match statement.split(' ').take(2).collect::<Vec<_>>()[..] {
        ["SHOW", "DATABASES"] => names("telegraf"),
        ["SHOW", "RETENTION"] => names(if is_three { "telegraf" } else { "autogen" }),
        ["SHOW", "MEASUREMENTS"] => names("cpu"),
        ["SHOW", _] if is_three && statement.contains("\".") => {
            json!({"error": "This feature is not implemented: retention policy in from clause"})
        }
        ["SHOW", "FIELD"] => json!({"series": [{"name": "cpu", "values": [["value", "float"]]}]}),
        ["SHOW", "TAG"] => names("host"),
        ["SELECT", _] => {
            json!({"series": [{"name": "cpu", "columns": ["time", "value"], "values": [[1, 99]]}]})
        }
        ["CREATE", "DATABASE"] if is_three => json!({"error": "must specify a 'db' parameter"}),
        _ if is_three => json!({"error": "invalid SHOW statement"}),
        _ => json!({"error": format!("not implemented: {statement}")}),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tasks_query_and_write_without_a_problem_also_if_the_first_url_is_down() {
    for version in ["v2.8.0", "3.10.0"] {
        let (url, lines) = serve(version).await;
        let urls = format!("['http://127.0.0.1:1', '{url}']");
        let settings = [("enabled", "true"), ("compression", "'none'"), ("urls", &urls)];
        let member = Daemon::with(&settings.map(|(key, value)| ("[[influxdb]]", key, value))).await;
        let script = "batch|query('SELECT value FROM telegraf.autogen.cpu').period(1m).every(100ms)\
                      |influxDBOut().database('results').flushInterval(10ms)";
        let task = json!({
            "id": "t", "type": "batch", "status": "enabled", "script": script,
            "dbrps": [{"db": "telegraf", "rp": "autogen"}],
        });
        let defined = member.send("POST", "/tasks", &task).await;
        assert!(!defined.headers.contains_key("x-kapacitor-note"), "{version}: {defined:?}");
        until("the result is written", async || {
            let first = lines.lock().expect("no panic").first().cloned();
            same(&first.as_deref(), &Some("results cpu value=99 1"))
        })
        .await;
        let stats = &member.get("/tasks/t").await["stats"]["node-stats"];
        assert_eq!(stats["query1"]["errors"], 0, "{version}");
        let up = metric(&member, "kapacitor_influxdb_up{influxdb=\"default\"}").await;
        assert_eq!(up, 1, "{version}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_writer_reaches_all_members_and_a_repeated_write_counts_once() {
    let members = cluster(3).await;
    define_on_all(&members, "sum", "stream|from()|cumulativeSum('n')|httpOut('out')").await;
    let writers = [
        // The replication of InfluxDB 2.
        (
            "/api/v2/write?bucket=telegraf&org=0000000000000000",
            "Token any",
            "n=1u 1700000000000000000",
        ),
        // The plugin of InfluxDB 3.
        (
            "/api/v2/write?org=default&bucket=telegraf&precision=ns",
            "Token any",
            "n=2i 1700000001000000000",
        ),
        // Telegraf's `influxdb_v3` sends no precision.
        ("/api/v3/write_lp?db=telegraf", "Bearer any", "n=4u 1700000002000000000"),
        (
            "/cluster/api/v3/write_lp?db=telegraf%2Fautogen&no_sync=true",
            "Bearer any",
            "n=8u 1700000003",
        ),
    ];
    for (path, login, fields) in writers {
        for member in &members[..2] {
            let headers = [("Content-Encoding", "gzip"), ("Authorization", login)];
            let body = packed(format!("m {fields}").as_bytes());
            assert_eq!(request(member.http(), "POST", path, &headers, &body).await.status, 204);
        }
    }
    for member in &members {
        until("the member has each point once", async || {
            let out = member.get("/tasks/sum/out").await;
            same(&out["series"][0]["values"][0], &json!(["2023-11-14T22:13:23Z", 15]))
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn influxdb_2_can_check_a_replication_with_an_empty_write() {
    let member = Daemon::start().await;
    member.define("t", MIRROR).await;
    let path = "/api/v2/write?bucket=telegraf&org=0000000000000000";
    assert_eq!(request(member.http(), "POST", path, &[], b"").await.status, 204);
}

#[tokio::test(flavor = "multi_thread")]
async fn age_alone_suppresses_no_event() {
    let member = Daemon::start().await;
    let file = member.path("alerts.log");
    member.define_log_handler("cpu", "h", &file).await;
    member.define("t", "stream|from()|alert().crit(lambda: \"value\" > 90).topic('cpu')").await;
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let write = async |value: u8, minutes_ago: u64| {
        let line = format!("cpu value={value} {}", now - minutes_ago * 60);
        let path = "/api/v2/write?bucket=telegraf&precision=s";
        request(member.http(), "POST", path, &[], line.as_bytes()).await.success();
    };
    for (value, minutes_ago) in [(99, 180), (99, 170), (1, 120), (99, 20), (99, 19), (1, 0)] {
        write(value, minutes_ago).await;
    }
    until("each bad point is sent", async || {
        let levels: Vec<_> = alerts_in(&file).into_iter().map(|(_, level)| level).collect();
        same(&levels.join(" ").as_str(), &"CRITICAL CRITICAL OK CRITICAL CRITICAL OK")
    })
    .await;
    holds_nothing(&member).await;
}
