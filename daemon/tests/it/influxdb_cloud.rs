//! The hosted editions of InfluxDB, as their documentation describes them. They send no version,
//! and have no subscriptions.

use std::collections::BTreeMap;
use std::time::SystemTime;

use axum::Router;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::{get, post};
use serde_json::{Value as Json, json};

use crate::daemon::{Daemon, metric};
use crate::http_client::request;
use crate::wait::{same, until};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Edition {
    Serverless,
    /// Lists no databases.
    Dedicated,
    /// Behind a proxy that passes on only queries.
    WithoutPing,
}

/// The database `telegraf` has the measurement `cpu`, and `week` is its default retention policy.
fn respond(edition: Edition, statement: &str) -> Json {
    let table = |columns: Json, rows: Json| json!({"series": [{"name": "cpu", "columns": columns, "values": rows}]});
    match statement.split(' ').take(2).collect::<Vec<_>>()[..] {
        ["SHOW", "DATABASES"] if edition == Edition::Dedicated => {
            json!({"error": "must specify a 'db' parameter"})
        }
        ["SHOW", "DATABASES"] => table(json!(["name"]), json!([["telegraf"]])),
        ["SHOW", "RETENTION"] => {
            table(json!(["name", "default"]), json!([["autogen", false], ["week", true]]))
        }
        ["SHOW", "MEASUREMENTS"] => table(json!(["name"]), json!([["cpu"]])),
        ["SHOW", "FIELD"] => table(json!(["fieldKey", "fieldType"]), json!([["value", "float"]])),
        ["SHOW", "TAG"] => json!({}),
        ["SELECT", _] => {
            let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
            table(json!(["time", "value"]), json!([[(now - 1) * 1_000_000_000, 99]]))
        }
        _ => json!({"error": format!("not implemented: {statement}")}),
    }
}

/// Starts a member with a task that shows the latest point of a measurement in `telegraf.week`.
async fn member_of(edition: Edition, measurement: &str) -> Daemon {
    let query = move |form: String| async move {
        let uri = format!("/?{form}").parse().expect("a form");
        let Query(form) = Query::<BTreeMap<String, String>>::try_from_uri(&uri).expect("a form");
        json!({"results": [respond(edition, &form["q"])]}).to_string()
    };
    let mut router = Router::new().route("/query", post(query));
    if edition != Edition::WithoutPing {
        router = router.route("/ping", get(async || StatusCode::NO_CONTENT));
    }
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let urls = format!("['http://{}']", listener.local_addr().expect("bound"));
    tokio::spawn(async { axum::serve(listener, router).await });

    let settings = [("[[influxdb]]", "enabled", "true"), ("[[influxdb]]", "urls", &urls)];
    let member = Daemon::with(&settings).await;
    let task = json!({
        "id": "t", "type": "stream", "status": "enabled", "dbrps": [{"db": "telegraf", "rp": "week"}],
        "script": format!("stream|from('{measurement}')|httpOut('out')"),
    });
    member.send("POST", "/tasks", &task).await.success();
    member
}

async fn shows(member: &Daemon, value: i64) -> Result<(), String> {
    same(&member.get("/tasks/t/out").await["series"][0]["values"][0][1], &json!(value))
}

#[tokio::test(flavor = "multi_thread")]
async fn polling_needs_only_the_right_to_read() {
    let editions = [Edition::Serverless, Edition::Dedicated, Edition::WithoutPing];
    let check = async |edition| {
        let member = member_of(edition, "cpu").await;
        until(&format!("{edition:?} is polled"), async || shows(&member, 99).await).await;
        let up = metric(&member, "kapacitor_influxdb_up{influxdb=\"default\"}").await;
        assert_eq!(up, 1, "{edition:?}");
    };
    futures::future::join_all(editions.map(check)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn points_without_a_policy_go_to_the_default_one_of_their_database() {
    let member = member_of(Edition::Serverless, "disk").await;
    until("the task gets a point", async || {
        request(member.http(), "POST", "/cluster/write?db=telegraf", &[], b"disk value=7")
            .await
            .success();
        shows(&member, 7).await
    })
    .await;
}
